//! Actions on the files of a volume. Uploads have a route of their own.

use super::{Context, operation, selection};
use crate::downloads::{Content, Video};
use crate::files::media;
use crate::files::selection::Selection;
use crate::form::{Fields, Reply};
use crate::html;
use crate::place::file_link;
use crate::refusal::{Refusal, at, of_workflow};
use client::Upload;
use management::{Import, OperationSpec, api};
use model::errdefs::{Error, Reason};
use model::{
    AccessRole, BackupPlace, FileAttributes, FileChange, FileOwner, FileUpload, Replace, Timestamp, file_path,
};
use workflows::files::Place;
use workflows::put_back::{self, Begun, IfPresent, Wanted};

/// Precedes the ID in a form's field `snapshot`, if the second place has the snapshot.
const SECOND: &str = "second:";

/// The value of a form's field `snapshot`.
pub(crate) fn snapshot_field(place: BackupPlace, id: &str) -> String {
    format!("{}{id}", if place.is_first() { "" } else { SECOND })
}

/// The place and the ID in such a value.
pub(super) fn chosen_snapshot(field: &str) -> (BackupPlace, &str) {
    field
        .strip_prefix(SECOND)
        .map_or((BackupPlace::First, field), |id| (BackupPlace::Second, id))
}

pub(crate) fn parent(path: &str) -> &str {
    path.trim_end_matches('/')
        .rsplit_once('/')
        .map_or("", |(parent, _)| parent)
}

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let (volume, path) = (form.required("volume")?, form.raw("path"));
    let place = Place::find(&context.engine, volume).await?;
    let go = |message: &str, path: &str| Reply::Go(message.to_owned(), file_link(volume, path, &[]));
    let change = async |change| {
        context
            .engine
            .call(api::change_files(&place.node, &place.volume, None, &change))
            .await
    };
    Ok(match form.act() {
        "search" => Reply::Go(
            String::new(),
            file_link(volume, path, &[&format!("search={}", form.text("search"))]),
        ),
        "download" => context.download(path, api::read_file(&place.node, &place.volume, path, None, None)),
        "download-selected" => {
            Box::pin(selection::download(context, Selection::of(place.clone(), form))).await?
        }
        "play" => play(context, &place, path).await?,
        "set-permissions" => {
            change(FileChange::SetAttributes(path.to_owned(), permissions(form)?)).await?;
            "The permissions are saved.".into()
        }
        "make-folder" => {
            let folder = file_path(path, form.required("name")?);
            change(FileChange::MakeFolder(folder.clone()))
                .await
                .map_err(at("name"))?;
            go("The folder is made.", &folder)
        }
        "rename" => {
            let to = form.required("to")?;
            change(FileChange::Rename(path.to_owned(), to.to_owned()))
                .await
                .map_err(at("to"))?;
            go("It has its new path.", to)
        }
        "remove" | html::deletion::AGREED => {
            Box::pin(selection::remove(
                context,
                Selection::of(place.clone(), form),
                form,
            ))
            .await?
        }
        "save" => {
            save(context, &place, form).await.map_err(at("text"))?;
            go(
                &format!("{path} is saved. Most apps read it when they restart."),
                parent(path),
            )
        }
        "put-back" | "put-back-beside" | "put-back-replacing" => {
            Box::pin(put_back(context, &place, form)).await?
        }
        "import" => {
            let import = Import {
                node: place.node.as_str().into(),
                partition: form.required("partition")?.to_owned(),
                from: form.raw("from").to_owned(),
                volume: place.volume.clone(),
                to: form.text("to").to_owned(),
            };
            operation::start(context, OperationSpec::Import(import)).await?
        }
        _ => return Err(form.unknown().into()),
    })
}

async fn play(context: &Context, place: &Place, path: &str) -> Result<Reply, Error> {
    let media_type =
        media::video_type(path).ok_or_else(|| Error::Invalid(format!("{path} is not a video.")))?;
    let call = api::list_files(&place.node, &place.volume, path, None, None, true);
    let size = context.engine.call(call).await?.entry.size;
    let video = Video {
        place: place.clone(),
        path: path.to_owned(),
        size,
        media_type,
    };
    Ok(context.offer(path, Content::Video(video)))
}

fn permissions(form: &Fields) -> Result<FileAttributes, Refusal> {
    let mode = u32::from_str_radix(form.text("mode"), 8)
        .ok()
        .filter(|mode| *mode <= 0o7777);
    let mode = mode.ok_or_else(|| at("mode")(Error::invalid("Enter an octal mode, such as 644.")))?;
    let owner = form.text("owner").parse::<FileOwner>();
    let owner = owner.map_err(|_| at("owner")(Error::invalid("Enter two numbers, such as 1000:1000.")))?;
    Ok(FileAttributes {
        mode: Some(mode),
        owner: Some(owner),
        modified: None,
    })
}

/// Replaces only the version that the editor has shown. A text area has no line ends but its own, so the file's are put back.
async fn save(context: &Context, place: &Place, form: &Fields) -> Result<(), Error> {
    let text = form.raw("text").replace("\r\n", "\n");
    let text = if form.is_set("crlf") {
        text.replace('\n', "\r\n")
    } else {
        text
    };
    let upload = FileUpload {
        path: form.raw("path").to_owned(),
        size: Some(text.len() as u64),
        modified: Timestamp::now(),
        offset: Some(0),
        replace: Replace::Version(form.text("version").parse().map_err(Error::internal)?),
        ..FileUpload::default()
    };
    let saved = context
        .engine
        .put(
            management::api::upload_file(&place.node, &place.volume, &upload),
            Upload::bytes(text.into_bytes()),
        )
        .await;
    saved.map(drop).map_err(|error| match error.status() {
        409 => Error::Conflict(format!(
            "Nothing was saved: {error}. Copy your text, and load this page again."
        )),
        _ => error,
    })
}

/// The field `name`, if the form has it, is below `path`.
async fn put_back(context: &Context, place: &Place, form: &Fields) -> Result<Reply, Refusal> {
    let path = match form.has("name") {
        true => file_path(form.raw("path"), form.required("name")?),
        false => form.raw("path").to_owned(),
    };
    let (backup_place, snapshot) = chosen_snapshot(form.required("snapshot")?);
    let wanted = Wanted {
        place: backup_place,
        snapshot,
        path: &path,
        if_present: match form.act() {
            "put-back-beside" => IfPresent::Beside,
            "put-back-replacing" => IfPresent::Over,
            _ => IfPresent::Refuse,
        },
    };
    match put_back::begin(&context.engine, place, wanted).await {
        Ok(Begun::File(path)) => Ok(format!("{path} is back.").into()),
        Ok(Begun::Operation(spec)) => Ok(operation::start(context, OperationSpec::PutBack(spec)).await?),
        Err(error)
            if error
                .downcast_ref::<Error>()
                .is_some_and(|error| error.is(Reason::AlreadyExists)) =>
        {
            let outlook = workflows::undo::outlook_of_files(&context.engine, &place.volume).await;
            let outlook = html::undo::outlook(&context.names, &outlook);
            Ok(Reply::Shown(html::put_back::question(&outlook)))
        }
        Err(error) => Err(at("name")(of_workflow(error))),
    }
}
