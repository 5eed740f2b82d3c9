//! The images of all boards, under the names that the store has for them.
//!
//! Untrusted workers are told to remove images, but their names and objections don't count.

use super::is_dangling;
use crate::Error;
use crate::peers::calls;
use crate::state::ApiState;
use containers::images;
use httpd::Query;
use model::{Labels, LocalImage, LocalLayer, NameClaim, Node, Platform, Timestamp, familiar};
use serde::Deserialize;
use serde_json::Value;
use spec::ServiceReferences;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// For another board to list its images.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);
/// For another board to remove images.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(60);

/// An image as a board lists it.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ListedImage {
    id: String,
    created: i64,
    labels: Labels,
    repo_tags: Vec<String>,
    repo_digests: Vec<String>,
    size: u64,
    containers: i64,
    bramble_tag_times: BTreeMap<String, Timestamp>,
    bramble_users_tags: BTreeSet<String>,
    bramble_marked_tags: BTreeSet<String>,
    bramble_platform: String,
}

impl From<ListedImage> for LocalImage {
    fn from(listed: ListedImage) -> Self {
        let created = Timestamp::from_second(listed.created).ok();
        Self {
            id: listed.id,
            tags: listed.repo_tags,
            digests: listed.repo_digests,
            tag_times: listed.bramble_tag_times,
            users_tags: listed.bramble_users_tags,
            marked_tags: listed.bramble_marked_tags,
            created: created.filter(|_| listed.created != 0),
            labels: listed.labels,
            platform: Platform::read(&listed.bramble_platform).unwrap_or_default(),
            // Only the total size is known.
            layers: vec![LocalLayer {
                size: listed.size,
                ..LocalLayer::default()
            }],
            containers: u64::try_from(listed.containers).unwrap_or(0),
            ..Self::default()
        }
    }
}

/// A board's answer to `POST /images/prune`.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PrunedImages {
    pub images_deleted: Vec<Value>,
    pub space_reclaimed: u64,
}

/// The images of other boards.
type Others = Vec<(Node, Vec<LocalImage>)>;

/// The result of a lookup.
pub(super) struct Found {
    pub image: LocalImage,
    /// A board that has the image, if this board lacks it.
    pub node: Option<Node>,
}

/// The images of all boards at one moment.
pub(super) struct ClusterImages {
    own: Vec<LocalImage>,
    others: Others,
}

impl ClusterImages {
    /// Asks all trusted boards; only this board for a `forwarded` request.
    ///
    /// # Errors
    /// If this board's containerd does not answer.
    pub async fn read(state: &ApiState, forwarded: bool) -> Result<Self, Error> {
        let mut own = state.runtime.images().await?;
        let mut others = match forwarded {
            true => Vec::new(),
            false => images_on(state, Node::is_trusted).await,
        };
        apply_names(state, &mut own, &mut others).await;
        Ok(Self { own, others })
    }

    /// True if every trusted board has answered.
    pub async fn has_all(&self, state: &ApiState) -> bool {
        let has_answered = |node: &Node| self.others.iter().any(|(other, _)| other.id == node.id);
        let is_covered = |node: &Node| !node.is_trusted() || state.backend.is_me(node) || has_answered(node);
        state
            .backend
            .members()
            .await
            .is_ok_and(|nodes| nodes.iter().all(is_covered))
    }

    /// All images, newest first.
    pub fn list(&self) -> Vec<LocalImage> {
        let others = self.others.iter().map(|(_, images)| images.clone());
        merge(self.own.clone(), others)
    }

    /// Finds an image by its id, a prefix of its id, or a name.
    ///
    /// # Errors
    /// 404 if there is none.
    pub fn find(&self, wanted: &str) -> Result<Found, Error> {
        if let Some(image) = find_settled(&self.own, wanted) {
            return Ok(Found { image, node: None });
        }
        let image = images::find(self.list(), wanted)?;
        let has = |images: &[LocalImage]| images.iter().any(|other| other.id == image.id);
        let holder = match has(&self.own) {
            true => None,
            false => self.others.iter().find(|(_, images)| has(images)),
        };
        let node = holder.map(|(node, _)| node.clone());
        Ok(Found { image, node })
    }
}

/// Applies the stored names to lists of images. Call it after listing: a record that is newer than the names would look removed.
pub(super) async fn apply_names(state: &ApiState, own: &mut [LocalImage], others: &mut Others) {
    let names = state.runtime.image_names().await;
    names.apply(own);
    for (_, images) in others {
        names.apply(images);
    }
}

/// This board's images, under their stored names.
pub(super) async fn own_images(state: &ApiState) -> Result<Vec<LocalImage>, Error> {
    Ok(ClusterImages::read(state, true).await?.own)
}

/// Finds an image of this board. Returns none for a user's tag that the store lacks: another board may have a greater claim to it.
fn find_settled(own: &[LocalImage], wanted: &str) -> Option<LocalImage> {
    let (image, tag) = (images::find(own.to_vec(), wanted).ok()?, familiar(wanted));
    (!image.users_tags.contains(&tag) || image.marked_tags.contains(&tag)).then_some(image)
}

/// All images of the cluster, newest first.
pub(super) async fn list(state: &ApiState) -> Result<Vec<LocalImage>, Error> {
    Ok(ClusterImages::read(state, false).await?.list())
}

/// The ids of images that a prune may remove, as far as other boards are concerned. An image that no registry has stays while a container of
/// another board uses it: if that board is lost, its services can start only where a copy is.
pub(super) fn prunable(
    own: &[LocalImage],
    others: Others,
    only_dangling: bool,
    references: &ServiceReferences,
) -> BTreeSet<String> {
    let others = others.into_iter().map(|(_, images)| images);
    let all = merge(own.to_vec(), others).into_iter();
    let is_needed = |image: &LocalImage| {
        is_referenced(image, references) || image.containers > 0 && !image.is_in_registry()
    };
    let prunable = all.filter(|image| !is_needed(image) && (!only_dangling || is_dangling(image)));
    prunable.map(|image| image.id).collect()
}

/// True if a service refers to the image: by a tag, by its id, or by a digest in any repository. Other boards list no digest of an
/// image that a user made, so its tag counts.
fn is_referenced(image: &LocalImage, references: &ServiceReferences) -> bool {
    references.images.iter().any(|name| match name.split_once('@') {
        Some((tag, digest)) => {
            image.digests.iter().any(|known| known.ends_with(digest))
                || image.users_tags.contains(&familiar(tag))
        }
        None => *name == image.id || image.tags.contains(&familiar(name)),
    })
}

/// Like [`ClusterImages::find`], but asks other boards only if this board can't decide.
///
/// # Errors
/// 404 if there is no such image.
pub(super) async fn find(state: &ApiState, wanted: &str, forwarded: bool) -> Result<Found, Error> {
    if !forwarded && let Some(image) = find_settled(&own_images(state).await?, wanted) {
        return Ok(Found { image, node: None });
    }
    ClusterImages::read(state, forwarded).await?.find(wanted)
}

/// The images of all other boards that answer. Of untrusted workers, only the use by containers is kept.
pub(super) async fn others_for_prune(state: &ApiState) -> Others {
    let mut all = images_on(state, |_| true).await;
    let untrusted = all.iter_mut().filter(|(node, _)| !node.is_trusted());
    for image in untrusted.flat_map(|(_, images)| images) {
        *image = LocalImage {
            id: std::mem::take(&mut image.id),
            containers: image.containers,
            ..LocalImage::default()
        };
    }
    all
}

async fn images_on(state: &ApiState, is_asked: fn(&Node) -> bool) -> Others {
    let answers = state
        .peers()
        .call_all(is_asked, calls::images(), LIST_TIMEOUT)
        .await;
    let listed = answers
        .into_iter()
        .filter_map(|(node, answer)| Some((node, answer.ok()?)));
    listed
        .map(|(node, images)| (node, images.into_iter().map(LocalImage::from).collect()))
        .collect()
}

/// The error for a trusted board's objection to a removal.
fn objection(node: &Node, error: &Error) -> Result<(), Error> {
    match error.kind() {
        Error::Conflict(text) if node.is_trusted() => Err(Error::Conflict(format!(
            "{text} on {}",
            node.description.hostname
        ))),
        Error::Internal(text) if node.is_trusted() => Err(Error::Internal(format!(
            "removing the image on {} failed: {text}",
            node.description.hostname
        ))),
        // The board lacks the image, or does not answer.
        _ => Ok(()),
    }
}

/// Asks the other trusted boards whether they can remove an image.
///
/// # Errors
/// 409 if a container of another board needs the image.
pub(super) async fn check_removal(state: &ApiState, wanted: &str, force: bool) -> Result<(), Error> {
    let call = calls::check_image_removal(wanted, force);
    for (node, answer) in state.peers().call_all(Node::is_trusted, call, LIST_TIMEOUT).await {
        if let Err(error) = answer {
            objection(&node, &error)?;
        }
    }
    Ok(())
}

/// Has all other boards remove an image by its full id or a name, and returns the lines of their answers.
///
/// # Errors
/// 409 if a container of another board needs the image.
pub(super) async fn remove_elsewhere(
    state: &ApiState,
    wanted: &str,
    force: bool,
) -> Result<Vec<Value>, Error> {
    let (call, mut removed) = (calls::remove_image(wanted, force), Vec::new());
    for (node, answer) in state
        .peers()
        .call_all(|_: &Node| true, call, REMOVE_TIMEOUT)
        .await
    {
        match answer {
            Ok(lines) => removed.extend(lines),
            Err(error) => objection(&node, &error)?,
        }
    }
    Ok(removed)
}

/// Has all other boards prune their images.
pub(super) async fn prune_elsewhere(state: &ApiState, query: &Query) -> Vec<(Node, PrunedImages)> {
    let call = calls::prune_images(query.text("filters").unwrap_or("{}"));
    let answers = state
        .peers()
        .call_all(Node::is_compatible, call, REMOVE_TIMEOUT)
        .await;
    let pruned = answers
        .into_iter()
        .filter_map(|(node, answer)| Some((node, answer.ok()?)));
    pruned.collect()
}

/// Merges the images of several boards. A tag that several images have goes to the one that new containers get: the image that this board
/// pulled, or else the one with the greatest claim.
fn merge(own: Vec<LocalImage>, others: impl Iterator<Item = Vec<LocalImage>>) -> Vec<LocalImage> {
    let mut owners: BTreeMap<String, (bool, NameClaim)> = BTreeMap::new();
    let mut all: Vec<LocalImage> = Vec::new();
    let own = own.into_iter().map(|image| (true, image));
    for (is_here, image) in own.chain(others.flatten().map(|image| (false, image))) {
        for tag in &image.tags {
            let is_pulled = is_here && !image.users_tags.contains(tag);
            let claim = (is_pulled, image.claim(tag));
            let owner = owners.entry(tag.clone()).or_default();
            if claim > *owner {
                *owner = claim;
            }
        }
        match all.iter_mut().find(|known| known.id == image.id) {
            Some(known) => {
                // A digest that a registry gave to one of the boards is a registry's.
                let is_given = |has: &LocalImage, name: &String| {
                    has.digests.contains(name) && !has.users_tags.contains(name)
                };
                let users = known.users_tags.union(&image.users_tags);
                let users = users.filter(|name| !is_given(known, name) && !is_given(&image, name));
                known.users_tags = users.cloned().collect();
                known.tags.extend(image.tags);
                known.digests.extend(image.digests);
                known.containers = known.containers.saturating_add(image.containers);
            }
            None => all.push(image),
        }
    }
    for image in &mut all {
        let id = &image.id;
        image
            .tags
            .retain(|tag| owners.get(tag).is_some_and(|(_, owner)| owner.id == *id));
        for names in [&mut image.tags, &mut image.digests] {
            names.sort();
            names.dedup();
        }
    }
    all.sort_by_key(|image| std::cmp::Reverse(image.created));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(id: &str, tag: &str, second: i64, digest: Option<&str>) -> LocalImage {
        LocalImage {
            id: id.to_owned(),
            tags: vec![tag.to_owned()],
            digests: digest.map(str::to_owned).into_iter().collect(),
            tag_times: [(tag.to_owned(), Timestamp::from_second(second).unwrap())].into(),
            users_tags: digest.is_none().then(|| tag.to_owned()).into_iter().collect(),
            ..LocalImage::default()
        }
    }

    fn shown(own: &[LocalImage], other: &[LocalImage]) -> Vec<String> {
        let all = merge(own.to_vec(), [other.to_vec()].into_iter());
        let line = |image: LocalImage| format!("{} {}", image.id, image.tags.join(" "));
        let mut lines: Vec<String> = all.into_iter().map(line).collect();
        lines.sort();
        lines
    }

    #[test]
    fn an_image_that_several_boards_have_is_one() {
        let both = [image("a", "x:1", 1, None), image("a", "y:1", 1, None)];
        assert_eq!(shown(&both[..1], &both), ["a x:1 y:1"]);
    }

    #[test]
    fn containers_of_all_boards_count() {
        let told = |containers: i64| {
            let listed = serde_json::json!({ "Id": "a", "Containers": containers });
            LocalImage::from(serde_json::from_value::<ListedImage>(listed).unwrap())
        };
        // -1 stands for an unknown number.
        let others = [2, -1, 1].map(|containers| vec![told(containers)]);
        assert_eq!(merge(Vec::new(), others.into_iter())[0].containers, 3);
    }

    #[test]
    fn a_tag_that_has_moved_on_on_another_board_keeps_no_image_from_prune() {
        let (old, new) = (image("a", "x:1", 1, None), image("b", "x:1", 2, None));
        for (own, other) in [(&old, &new), (&new, &old)] {
            let others = vec![(Node::default(), vec![other.clone()])];
            let prunable = prunable(
                std::slice::from_ref(own),
                others,
                true,
                &ServiceReferences::default(),
            );
            assert!(prunable.iter().eq(["a"]));
        }
    }

    #[test]
    fn an_image_that_a_service_refers_to_is_not_prunable() {
        let own = [image("a", "x:latest", 1, Some("x@sha256:1"))];
        for (name, is_kept) in [
            ("docker.io/library/x", true),
            ("x:2@sha256:1", true),
            ("mirror/x@sha256:1", true),
            ("a", true),
            ("x:latest@sha256:2", false),
            ("x:2", false),
        ] {
            let references = ServiceReferences {
                images: [name.to_owned()].into(),
                ..ServiceReferences::default()
            };
            let prunable = prunable(&own, Vec::new(), false, &references);
            assert_eq!(prunable.is_empty(), is_kept, "{name}");
        }
    }

    #[test]
    fn a_copy_of_an_image_that_only_the_cluster_has_is_kept_while_another_board_uses_it() {
        for (digest, containers, is_prunable) in
            [(None, 1, false), (None, 0, true), (Some("x@sha256:1"), 1, true)]
        {
            let own = image("a", "x:1", 1, digest);
            let used = LocalImage {
                containers,
                ..own.clone()
            };
            let others = vec![(Node::default(), vec![used])];
            let prunable = prunable(&[own], others, false, &ServiceReferences::default());
            assert_eq!(prunable.contains("a"), is_prunable, "{digest:?} {containers}");
        }
    }

    #[test]
    fn a_digest_that_one_board_has_from_a_registry_is_a_registrys() {
        let given = image("a", "x:1", 1, Some("x@sha256:1"));
        let mut users = given.clone();
        users.users_tags.insert("x@sha256:1".to_owned());
        for (own, other, is_in_registry) in [
            (&given, &users, true),
            (&users, &given, true),
            (&users, &users, false),
        ] {
            let all = merge(vec![own.clone()], [vec![other.clone()]].into_iter());
            assert_eq!(all[0].is_in_registry(), is_in_registry);
        }
    }

    #[test]
    fn a_name_means_what_new_containers_get() {
        let (old, new) = (image("a", "x:1", 1, None), image("b", "x:1", 2, None));
        for (own, other) in [(&old, &new), (&new, &old)] {
            let shown = shown(std::slice::from_ref(own), std::slice::from_ref(other));
            assert_eq!(shown, ["a ", "b x:1"]);
        }
        let pulled = image("a", "x:1", 1, Some("x@sha256:1"));
        assert_eq!(shown(&[pulled], &[new]), ["a x:1", "b "]);
    }
}
