//! Downloads and deletes selected files and folders.

use super::Context;
use crate::downloads::Content;
use crate::files::coverage::Coverage;
use crate::files::selection::{Entries, Selection};
use crate::form::{Fields, Reply};
use crate::html::deletion;
use crate::place::file_link;
use management::api;
use model::errdefs::Error;
use model::{FileChange, FileKind, file_path};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use workflows::files::Place;

/// The paths of one request to delete.
const BATCH: usize = 500;

/// One file is saved as it is, and anything else as an archive.
pub(super) async fn download(context: &Context, selection: Selection) -> Result<Reply, Error> {
    // The download itself could not explain a failure.
    let tree = selection.tree(&context.engine).await?;
    let Place { node, volume, .. } = &selection.place;
    let top = Vec::from_iter(tree.iter().filter(|(path, _)| !path.contains('/')));
    let stem = match top[..] {
        [(name, facts)] if facts.kind == FileKind::File => {
            let path = file_path(&selection.folder, name);
            return Ok(context.download(&path, api::read_file(node, volume, &path, None, None)));
        }
        [(name, _)] => name.as_str(),
        _ => selection
            .folder
            .rsplit('/')
            .find(|name| !name.is_empty())
            .unwrap_or(volume),
    };
    let name = format!("{stem}.zip");
    Ok(context.offer(&name, Content::Archive(selection)))
}

/// Ties an answer to the names that the question was about: "all" must not include a later upload.
fn fingerprint(entries: &Entries) -> String {
    let mut hasher = DefaultHasher::new();
    entries.keys().for_each(|name| name.hash(&mut hasher));
    hasher.finish().to_string()
}

/// Ties an answer to every file below those names, as the verdict on the backups is about these versions.
fn deep_fingerprint(tree: &Entries) -> String {
    let mut hasher = DefaultHasher::new();
    for (path, facts) in tree {
        (path, facts.size, facts.modified).hash(&mut hasher);
    }
    hasher.finish().to_string()
}

/// Asks, and deletes once the user has agreed.
pub(super) async fn remove(context: &Context, selection: Selection, form: &Fields) -> Result<Reply, Error> {
    let engine = &context.engine;
    let entries = selection.entries(engine).await?;
    let tree = selection.tree(engine).await;
    let (shallow, deep) = (fingerprint(&entries), tree.as_ref().ok().map(deep_fingerprint));
    let (answer, is_agreed) = (form.text(deletion::TOKEN), form.act() == deletion::AGREED);
    if !is_agreed || (answer != shallow && Some(answer) != deep.as_deref()) {
        let coverage = match tree {
            Ok(tree) => Ok(Coverage::of(engine, &selection, tree).await),
            Err(error) => Err(error),
        };
        // A file that keeps changing can be deleted after a second question, which has warned of the loss.
        let is_saved = coverage
            .as_ref()
            .is_ok_and(|coverage| coverage.unsaved.is_empty());
        let token = deep.filter(|_| !is_agreed || is_saved).unwrap_or(shallow);

        let outlook = workflows::undo::outlook_of_files(engine, &selection.place.volume).await;
        let outlook = crate::html::undo::outlook(&context.names, &outlook);
        return Ok(Reply::Shown(deletion::question(
            &entries, &coverage, &outlook, &token, is_agreed,
        )));
    }

    let undo = model::OperationId::generate(&mut rand::rng());
    for change in removals(&selection, &entries) {
        engine
            .call(api::change_files(
                &selection.place.node,
                &selection.place.volume,
                Some(undo.as_str()),
                &change,
            ))
            .await?;
    }
    let message = format!("Deleted {}.", deletion::subject(&entries));
    // A folder's form stays on its page of the listing, whereas an entry's own place is gone.
    Ok(match form.has("all") {
        true => Reply::Said(message),
        false => Reply::Go(message, file_link(form.text("volume"), &selection.folder, &[])),
    })
}

fn removals(selection: &Selection, entries: &Entries) -> Vec<FileChange> {
    let paths = Vec::from_iter(entries.keys().map(|name| file_path(&selection.folder, name)));
    // `RemoveAll` syncs the whole disk.
    if paths.len() <= 1 {
        return paths.into_iter().map(FileChange::Remove).collect();
    }

    let batches = paths.chunks(BATCH);
    batches
        .map(|batch| FileChange::RemoveAll(batch.to_vec()))
        .collect()
}
