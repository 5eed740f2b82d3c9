//! The remedies for a full card or disk: the files and the move of its largest volume, and the deletion of unused images.

use super::forms::Target;
use super::{volume, whole_app};
use crate::app::Object;
use crate::boards::size;
use crate::lookups::Query;
use crate::place::{file_link, link};
use crate::view::View;
use management::diagnosis::short_image;
use maud::{Html, html};
use model::{Condition, ConditionKind, Service};
use serde::Deserialize;

/// Pruning is no remedy if it frees fewer bytes.
const WORTH_PRUNING: u64 = 20_000_000;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DiskUsage {
    images: Option<Vec<Image>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Image {
    repo_tags: Option<Vec<String>>,
    repo_digests: Option<Vec<String>>,
    containers: i64,
    size: u64,
    shared_size: u64,
}

impl Image {
    fn is_named(&self, reference: &str) -> bool {
        match reference.split_once('@') {
            Some((_, digest)) => self
                .repo_digests
                .iter()
                .flatten()
                .any(|own| own.ends_with(digest)),
            None => {
                let name = short_image(reference);
                self.repo_tags
                    .iter()
                    .flatten()
                    .any(|tag| *tag == name || tag.strip_suffix(":latest") == Some(name.as_str()))
            }
        }
    }
}

/// The bytes that only unused images have. Pruning keeps the images of services and of their rollbacks.
fn unused_bytes(images: &[Image], services: &[Service]) -> u64 {
    let is_kept = |image: &Image| {
        services.iter().any(|service| {
            image.is_named(service.spec.image())
                || service
                    .previous_spec
                    .as_ref()
                    .is_some_and(|spec| image.is_named(spec.image()))
        })
    };
    let unused = images
        .iter()
        .filter(|image| image.containers == 0 && !is_kept(image));
    unused
        .map(|image| image.size.saturating_sub(image.shared_size))
        .fold(0, u64::saturating_add)
}

/// The bytes that pruning frees, or the note to show while they are unknown.
pub(super) fn prunable(view: &View<'_>) -> Result<u64, Html> {
    let usage: DiskUsage = view.get(Query::Slow("/system/df?type=image".to_owned()))?;
    Ok(unused_bytes(
        &usage.images.unwrap_or_default(),
        &view.state.services,
    ))
}

pub(super) fn pruning(id: &str, bytes: u64) -> Html {
    let loss = "Deletes the images that no app uses, on all boards. Volumes stay. An image that you built yourself and never pushed is lost.";
    let amount = html! { @if bytes > 0 { p { "That frees about " (size(bytes)) "." } } };
    Target("/act/storage", &[]).discard(id, loss, amount, ("prune", "Free space"))
}

/// `largest` is empty if no volume is the cause.
pub(super) fn remedies(view: &View<'_>, condition: &Condition, largest: &str, id: &str) -> Html {
    let board = &condition.subject.name;
    html! {
        @if largest.is_empty() {
            a.button href="#/storage" { "See the volumes" }
        } @else {
            @let listed = volume::listed_name(view, board, largest);
            a.button href=(file_link(&listed, "", &[])) { "Files" }
            // An app's move takes its other volumes and its constraints along.
            @if let Some(user) = Object::all(view.state).into_iter().find(|object| object.uses(largest)) {
                (whole_app::moving(view, user.app(), &format!("move-{id}"), Some(board.as_str())))
            } @else {
                a.button href=(link(&["storage", &listed])) { "Move or delete …" }
            }
        }
        // Images are on the card. The ID stays when the largest volume changes, and so does an open fold.
        @if condition.kind == ConditionKind::Full {
            @match prunable(view) {
                Ok(bytes) => { @if bytes >= WORTH_PRUNING { (pruning(&format!("prune-{}", condition.subject.id), bytes)) } }
                Err(note) => (note),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_images_that_pruning_deletes_count() {
        let images = json!([
            { "Size": 1000, "Containers": 1 },
            { "Size": 1000, "RepoTags": ["stopped:latest"] },
            { "Size": 1000, "RepoDigests": ["old@sha256:aa"] },
            { "Size": 70, "SharedSize": 20, "RepoTags": ["unused:1"] },
        ]);
        let images: Vec<Image> = serde_json::from_value(images).unwrap();
        let spec = |image: &str| json!({ "TaskTemplate": { "ContainerSpec": { "Image": image } } });
        let service = json!({ "Spec": spec("stopped"), "PreviousSpec": spec("old:1@sha256:aa") });
        assert_eq!(
            unused_bytes(&images, &[serde_json::from_value(service).unwrap()]),
            50
        );
    }
}
