//! Images that users have named. They may exist in no registry, so backups have them as archives.

use super::Repository;
use super::process::{self, Process};
use crate::lines::Lines;
use backup::job::Work;
use backup::{Saved, Saving};
use bytes::Bytes;
use futures::StreamExt as _;
use images::Images;
use model::{IMAGE_ARCHIVE, IMAGES_PATH, ImageName, Snapshot, SnapshotTag};
use serde_json::json;
use server::Error;
use server::backend::Stream;

/// Saves the named images that this board has and the repository lacks. `template` has the host and the tags.
pub(super) async fn save(
    images: &Images,
    repository: &Repository,
    template: &Saving,
    lines: &Lines,
) -> Result<(), String> {
    let names = images.names().await;
    if names.names.is_empty() {
        return Ok(());
    }
    let local = images.list().await.map_err(|error| error.to_string())?;
    let own: Vec<&ImageName> = names
        .names
        .values()
        .filter(|name| local.iter().any(|image| image.id == name.image))
        .collect();
    if own.is_empty() {
        return Ok(());
    }
    let all: Vec<Snapshot> = process::run(&repository.job(Work::ListCached), "", lines).await?;
    let cluster = Snapshot {
        tags: template.tags.clone(),
        ..Snapshot::default()
    }
    .mark();
    for name in own {
        // Only the last snapshot of a name is sure to stay.
        let last = all
            .iter()
            .rfind(|one| one.image() == Some(&name.name) && one.mark() == cluster);
        if last.is_some_and(|last| last.is_whole() && last.tag(SnapshotTag::Image) == Some(&name.image)) {
            continue;
        }
        let id = format!("image {}", name.name);
        let line = match save_one(images, repository, template, name, (&id, lines)).await {
            Ok(saved) => json!({ "id": id, "aux": saved }),
            Err(_) if is_removed(images, name).await => json!({ "id": id, "removed": true }),
            Err(error) => json!({ "id": id, "error": error }),
        };
        lines.send(&line).await?;
    }
    Ok(())
}

/// True if the image has lost its name, or this board no longer has it.
async fn is_removed(images: &Images, name: &ImageName) -> bool {
    let names = images.names().await;
    let is_named = names
        .names
        .values()
        .any(|now| now.name == name.name && now.image == name.image);
    let local = images.list().await;
    !is_named || local.is_ok_and(|local| local.iter().all(|image| image.id != name.image))
}

async fn save_one(
    images: &Images,
    repository: &Repository,
    template: &Saving,
    name: &ImageName,
    (id, lines): (&str, &Lines),
) -> Result<Saved, String> {
    let archive = images
        .save(vec![(name.image.clone(), vec![name.name.clone()])])
        .map_err(|error| error.to_string())?;
    let mut saving = Saving {
        name: format!("{IMAGES_PATH}{}", name.name),
        entries: vec![IMAGE_ARCHIVE.to_owned()],
        ..template.clone()
    };
    saving.tags.push(SnapshotTag::Image.with(&name.image));
    let mut process = Process::start(&repository.job(Work::SaveStream(saving)))
        .await
        .map_err(|error| error.to_string())?;
    let saved = async {
        tokio::select! {
            fed = feed(&mut process, archive, (id, lines)) => fed?,
            () = lines.closed() => return Err("the client disconnected".to_owned()),
        }
        process.result(id, lines).await
    };
    let saved = saved.await;
    process.kill().await;
    saved
}

async fn feed(
    process: &mut Process,
    mut archive: Stream<Bytes>,
    (id, lines): (&str, &Lines),
) -> Result<(), String> {
    lines.send(&json!({ "id": id, "status": "Saving" })).await?;
    while let Some(piece) = archive.next().await.transpose()? {
        if !piece.is_empty() {
            process.send(&piece).await?;
        }
    }
    process.send(&[]).await
}

/// Loads an image on this board, which gives it its name in the cluster.
pub(super) async fn load(
    images: &Images,
    repository: &Repository,
    name: &str,
    snapshot: &str,
) -> Result<(), Error> {
    let work = Work::File {
        snapshot: snapshot.to_owned(),
        path: format!("{IMAGES_PATH}{name}/{IMAGE_ARCHIVE}"),
    };
    images
        .load(process::output(&repository.job(work)).await?)
        .await
        .map(drop)
}
