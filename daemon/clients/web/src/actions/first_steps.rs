//! Actions of a new cluster's first steps. Each notes its progress, and then does what the same action does elsewhere on the page.

use super::{Context, backups, settings};
use crate::first_steps::{self, BEGUN, CLOSED, Step};
use crate::form::{Fields, Reply};
use crate::html::first_steps::{is_offered, question};
use crate::place::link;
use crate::refusal::Refusal;
use futures::future::join_all;
use management::api;
use model::errdefs::Error;
use model::{AccessRole, ClusterSpec, DataDisk, DiskAction, DiskState};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    match form.act() {
        "name" => {
            note(context, BEGUN).await?;
            settings::rename_cluster(context, form).await
        }
        "disk" => Box::pin(ask_about_disk(context, form)).await,
        "use-disk" => Box::pin(use_disk(context, form)).await,
        "app" => {
            note(context, BEGUN).await?;
            Ok(Reply::Go(String::new(), link(&["add"])))
        }
        "back-up" => {
            let reply = Box::pin(backups::back_up(context, &context.engine, form)).await?;
            note(context, CLOSED).await?;
            Ok(reply)
        }
        "skip" => {
            let step = Step::ALL
                .into_iter()
                .find(|step| step.word() == form.text("step"));
            note(context, step.ok_or_else(|| form.unknown())?.word()).await?;
            Ok("Skipped.".into())
        }
        "close" => {
            note(context, CLOSED).await?;
            Ok("The first steps are closed. You find all of them in Apps, Backups and Settings.".into())
        }
        _ => Err(form.unknown().into()),
    }
}

async fn note(context: &Context, word: &str) -> Result<(), Error> {
    let add = |spec: &mut ClusterSpec| first_steps::note(spec, word);
    context.engine.change("/swarm", add).await
}

/// The field `disk` is a node's ID, a slash, and the disk's name or device.
async fn chosen_disk(context: &Context, form: &Fields) -> Result<DataDisk, Refusal> {
    let (node, id) = form.required("disk")?.split_once('/').unwrap_or_default();
    let disk = find_disk(context, node, id).await?;
    if !is_offered(&disk) {
        let text = format!(
            "{} can't be used from here any more: see Storage.",
            disk.summary()
        );
        return Err(Error::Conflict(text).into());
    }
    Ok(disk)
}

async fn find_disk(context: &Context, node: &str, id: &str) -> Result<DataDisk, Error> {
    let mut all = context.engine.call(api::disks()).await?.disks.into_iter();
    all.find(|disk| disk.node_id == node && disk.is_called(id))
        .ok_or_else(|| Error::NotFound("That disk is gone. Plug it in again.".to_owned()))
}

async fn ask_about_disk(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let disk = chosen_disk(context, form).await?;

    let partitions = disk.readable.iter().filter(|_| disk.state == DiskState::Unused);
    let listings = partitions.map(|partition| async {
        let call = api::list_partition(&disk.node_id, &partition.id, "/", None);
        let listing = context.engine.call(call).await;
        (partition.name(), listing.map_err(|error| error.to_string()))
    });
    Ok(Reply::Shown(question(&disk, &join_all(listings).await)))
}

/// Formats the disk if it needs that, and makes it the place for nightly backups. After a failure in between, the disk is offered again
/// as one that is in use.
async fn use_disk(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let mut disk = chosen_disk(context, form).await?;
    note(context, BEGUN).await?;

    if disk.state == DiskState::Unused {
        // The board refuses if the disk or its content differs from what the owner has seen.
        let erase = DiskAction::Erase(form.text("consent").to_owned());
        let call = api::change_node_disk(&disk.node_id, disk.id(), &erase);
        context.engine.call(call).await?;
        let device = disk.device.clone().unwrap_or_default();
        disk = find_disk(context, &disk.node_id.clone(), &device).await?;
    }

    let unmounted = || Error::Conflict(format!("{} is not in use: see Storage.", disk.summary()));
    let place = format!(
        "{}:{}/backups",
        disk.board,
        disk.path.as_ref().ok_or_else(unmounted)?
    );
    let fields = form_urlencoded::Serializer::new(String::new())
        .extend_pairs([
            ("kind", "disk"),
            ("place", &place),
            ("zone", form.text("zone")),
            ("nightly", "on"),
        ])
        .finish();

    let reply = Box::pin(backups::set_up(
        &context.engine,
        &Fields::parse(fields.as_bytes()),
    ))
    .await?;
    Ok(match reply {
        Reply::Go(message, _) => Reply::Go(message, link(&["backups", "key", "first"])),
        other => other,
    })
}
