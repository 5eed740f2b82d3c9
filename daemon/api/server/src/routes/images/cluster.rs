//! Images of all boards, for any board that is asked. Boards of earlier releases take part: they are asked what their users could ask.
//! A board that is off keeps what it has. Workers that are not trusted are told to remove images, but their names and objections don't count.

use super::is_dangling;
use crate::Error;
use crate::engine_client::{ask_others, ask_those};
use crate::http::Query;
use crate::state::ApiState;
use containers::images::{self, familiar, repository};
use model::{Labels, LocalImage, LocalLayer, NameClaim, Node, Platform, Protocol, Timestamp};
use serde::Deserialize;
use serde::de::IgnoredAny;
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
struct Listed {
    id: String,
    created: i64,
    labels: Labels,
    repo_tags: Vec<String>,
    repo_digests: Vec<String>,
    size: u64,
    /// -1 on boards of earlier releases.
    containers: i64,
    /// The time at which each tag became its. Boards of earlier releases don't tell it.
    bramble_tag_times: BTreeMap<String, Timestamp>,
    /// The names that users gave it, not a registry. Boards of earlier releases don't tell them.
    bramble_users_tags: Option<BTreeSet<String>>,
    /// The platform that it is for. Boards of earlier releases don't tell it either.
    bramble_platform: String,
}

impl From<Listed> for LocalImage {
    fn from(listed: Listed) -> Self {
        let created = Timestamp::from_second(listed.created).ok();
        let users_tags = listed.bramble_users_tags.unwrap_or_else(|| {
            let digests = &listed.repo_digests;
            let is_pulled = |tag: &str| digests.iter().any(|digest| repository(digest) == repository(tag));
            let tags = listed.repo_tags.iter().filter(|tag| !is_pulled(tag));
            tags.cloned().collect()
        });
        Self {
            id: listed.id,
            tags: listed.repo_tags,
            digests: listed.repo_digests,
            tag_times: listed.bramble_tag_times,
            users_tags,
            created: created.filter(|_| listed.created != 0),
            labels: listed.labels,
            platform: Platform::read(&listed.bramble_platform).unwrap_or_default(),
            // Only the size of all of them is known.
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
struct Pruned {
    images_deleted: Vec<Value>,
    space_reclaimed: u64,
}

/// An image that somebody asks for.
pub(super) struct Found {
    pub image: LocalImage,
    /// A board that has it, if this one has not.
    pub node: Option<Node>,
}

/// The images of all boards at one moment.
pub(super) struct ClusterImages {
    own: Vec<LocalImage>,
    others: Vec<(Node, Vec<LocalImage>)>,
}

impl ClusterImages {
    /// Asks all boards; only this one if another one has `forwarded` the request.
    ///
    /// # Errors
    /// If this board's own images can't be told.
    pub async fn read(state: &ApiState, forwarded: bool) -> Result<Self, Error> {
        let own = state.runtime.images().await?;
        let others = match forwarded {
            true => Vec::new(),
            false => others(state).await,
        };
        Ok(Self { own, others })
    }

    /// One list of them, newest first.
    pub fn list(&self) -> Vec<LocalImage> {
        let others = self.others.iter().map(|(_, images)| images.clone());
        merge(self.own.clone(), others)
    }

    /// Finds an image by its id, the beginning of its id, or a name.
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

/// Finds an image of this board without asking the others; none if they have to be asked: a user gave it the name, and may have given that to a
/// newer image on another board.
fn find_settled(own: &[LocalImage], wanted: &str) -> Option<LocalImage> {
    let here = images::find(own.to_vec(), wanted).ok()?;
    Some(here).filter(|image| !image.users_tags.contains(&familiar(wanted)))
}

/// All images of the cluster, newest first; only this board's if another one has `forwarded` the request.
pub(super) async fn list(state: &ApiState, forwarded: bool) -> Result<Vec<LocalImage>, Error> {
    Ok(ClusterImages::read(state, forwarded).await?.list())
}

/// Ids of images that a prune may remove, as far as other boards are concerned. With `only_dangling` those that users see without a tag, also
/// because another board has a newer image by their tag. An image that no registry has stays while a container of another board uses it: if
/// that board is lost, its services can start only where a copy is.
pub(super) fn prunable(
    own: &[LocalImage],
    others: Vec<(Node, Vec<LocalImage>)>,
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

/// The same as [`ClusterImages::find`], for one image: other boards are asked only if they may have another one.
///
/// # Errors
/// 404 if there is none.
pub(super) async fn find(state: &ApiState, wanted: &str, forwarded: bool) -> Result<Found, Error> {
    let own = state.runtime.images().await?;
    if let Some(image) = find_settled(&own, wanted) {
        return Ok(Found { image, node: None });
    }
    let others = match forwarded {
        true => Vec::new(),
        false => others(state).await,
    };
    ClusterImages { own, others }.find(wanted)
}

/// The other trusted boards that answer, with their images.
async fn others(state: &ApiState) -> Vec<(Node, Vec<LocalImage>)> {
    images_on(state, Node::is_trusted).await
}

/// All other boards that answer, with their images. Of workers that are not trusted only the use by containers is kept.
pub(super) async fn others_for_prune(state: &ApiState) -> Vec<(Node, Vec<LocalImage>)> {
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

async fn images_on(state: &ApiState, is_asked: fn(&Node) -> bool) -> Vec<(Node, Vec<LocalImage>)> {
    let answers =
        ask_those::<Vec<Listed>>(&*state.backend, is_asked, "GET", "/images/json", LIST_TIMEOUT).await;
    let answers = answers.into_iter();
    let listed = answers.filter_map(|(node, answer)| Some((node, answer.ok()?)));
    listed
        .map(|(node, images)| (node, images.into_iter().map(LocalImage::from).collect()))
        .collect()
}

/// Asks the other trusted boards whether they can let an image go. Those of earlier releases don't object.
///
/// # Errors
/// 409 if a container of another board needs it.
pub(super) async fn check_removal(state: &ApiState, wanted: &str, force: bool) -> Result<(), Error> {
    let path = format!("/bramble/images/{wanted}?remove=1&force={force}");
    let answers =
        ask_those::<IgnoredAny>(&*state.backend, Node::is_trusted, "GET", &path, LIST_TIMEOUT).await;
    let refusal = answers.into_iter().find_map(|(node, answer)| match answer {
        Err(Error::Conflict(text)) => Some(format!("{text} on {}", node.description.hostname)),
        _ => None,
    });
    refusal.map_or(Ok(()), |text| Err(Error::Conflict(text)))
}

/// Has all other boards remove an image, by its whole id or by a name: their lines of the answer.
///
/// # Errors
/// 409 if a container of another board needs it.
pub(super) async fn remove_elsewhere(
    state: &ApiState,
    wanted: &str,
    force: bool,
) -> Result<Vec<Value>, Error> {
    let path = format!("/images/{wanted}?force={force}");
    let mut removed = Vec::new();
    for (node, answer) in ask_others::<Vec<Value>>(&*state.backend, "DELETE", &path, REMOVE_TIMEOUT).await {
        match answer {
            Ok(lines) => removed.extend(lines),
            Err(Error::Conflict(text)) if node.is_trusted() => {
                let board = node.description.hostname;
                return Err(Error::Conflict(format!("{text} on {board}")));
            }
            // It has no such image, or keeps it as a board does that is off.
            Err(_) => {}
        }
    }
    Ok(removed)
}

/// Has all other boards remove images that they don't use: their lines of the answer, and the bytes that are free now. A board of an
/// earlier release is left out if it has an image that a service refers to.
pub(super) async fn prune_elsewhere(
    state: &ApiState,
    query: &Query,
    references: &ServiceReferences,
) -> (Vec<Value>, u64) {
    let is_earlier = |node: &Node| node.protocol() < Protocol::V2;
    let earlier = ask_those::<Vec<Listed>>(&*state.backend, is_earlier, "GET", "/images/json", LIST_TIMEOUT);
    let harmless = earlier.await.into_iter().filter_map(|(node, listed)| {
        let mut images = listed.ok()?.into_iter().map(LocalImage::from);
        (!images.any(|image| is_referenced(&image, references))).then_some(node.id)
    });
    let harmless: Vec<_> = harmless.collect();
    let is_asked = |node: &Node| !is_earlier(node) || harmless.contains(&node.id);
    let path = form_urlencoded::Serializer::new("/images/prune?".to_owned())
        .append_pair("filters", query.text("filters").unwrap_or("{}"))
        .finish();
    let answers = ask_those::<Pruned>(&*state.backend, is_asked, "POST", &path, REMOVE_TIMEOUT).await;
    let (mut removed, mut bytes) = (Vec::new(), 0);
    for pruned in answers.into_iter().filter_map(|(_, answer)| answer.ok()) {
        removed.extend(pruned.images_deleted);
        bytes += pruned.space_reclaimed;
    }
    (removed, bytes)
}

/// Makes one list of several boards' images. A name that several have belongs to the one that new containers get: the one that a registry
/// gave this board, or else the one that got the name last.
fn merge(own: Vec<LocalImage>, others: impl Iterator<Item = Vec<LocalImage>>) -> Vec<LocalImage> {
    let mut owners: BTreeMap<String, (bool, NameClaim)> = BTreeMap::new();
    let mut all: Vec<LocalImage> = Vec::new();
    let own = own.into_iter().map(|image| (true, image));
    for (is_here, image) in own.chain(others.flatten().map(|image| (false, image))) {
        for tag in &image.tags {
            let is_pulled = is_here && !image.users_tags.contains(tag);
            let tagged = image.tag_times.get(tag).copied();
            let claim = (is_pulled, NameClaim::new(tagged, &image.id));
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
            LocalImage::from(serde_json::from_value::<Listed>(listed).unwrap())
        };
        // The second one has an earlier release.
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
