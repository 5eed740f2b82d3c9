//! `docker rmi` and `docker image prune`.

use super::list::{dangling, meant, users};
use super::{cluster, platforms, repository, short};
use crate::Error;
use crate::peers::Forwarded;
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use httpd::{HttpError, Query};
use jiff::ZonedDateTime;
use model::{ImageNames, LocalContainer, LocalImage, LocalState, familiar};
use serde_json::{Value, json};
use spec::ServiceReferences;
use std::collections::BTreeSet;

/// The steps to remove an image.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Plan {
    /// The records to remove: names, and possibly the image's id.
    names: Vec<String>,
    /// True if nothing holds the image afterwards.
    gone: bool,
}

impl Plan {
    /// Removes all names of an image. An image that was made without a name also has a record of its id, which goes only with the image.
    fn of_all(image: &LocalImage, gone: bool) -> Self {
        let mut names: Vec<String> = image.tags.iter().chain(&image.digests).cloned().collect();
        if gone || names.is_empty() {
            names.push(image.id.clone());
        }
        Self { names, gone }
    }
}

/// `DELETE /images/{name}`: removes an image from all boards, or from none if a container needs it.
pub(super) async fn remove(
    state: &ApiState,
    wanted: &str,
    query: &Query,
    forwarded: bool,
) -> Result<Response, Error> {
    let force = query.flag("force");
    let found = match cluster::find(state, wanted, forwarded).await {
        Err(error @ Error::NotFound(_)) if !forwarded => return remove_name_only(state, wanted, error).await,
        found => found?.image,
    };
    platforms::check(&found, wanted, query, "platforms")?;
    // A prefix of an id may match another image on another board.
    let name = meant(&found, wanted).unwrap_or(&found.id);
    let mut own = None;
    if let Ok(image) = super::find(state, name).await {
        let containers = state.runtime.containers().await?;
        own = Some((plan(&image, wanted, force, &containers)?, image));
    }
    let goes =
        |tag: &&String| !forwarded && found.users_tags.contains(*tag) && (*name == found.id || *tag == name);
    let users_names: Vec<String> = found.tags.iter().filter(goes).cloned().collect();
    if !users_names.is_empty() {
        // Boards find the image by its stored names, so those go last. Without a quorum, fail before anything is removed.
        state.runtime.remove_image_names(Vec::new()).await?;
    }
    let elsewhere = if forwarded {
        Vec::new()
    } else {
        cluster::check_removal(state, name, force).await?;
        cluster::remove_elsewhere(state, name, force).await?
    };
    let mut removed = match &own {
        Some((plan, image)) => carry_out(state, image, plan).await?,
        None => Vec::new(),
    };
    for line in elsewhere {
        if !removed.contains(&line) {
            removed.push(line);
        }
    }
    if own.is_none() && removed.is_empty() {
        let text = format!("the board with the image {wanted} does not answer: try again");
        return Err(Error::Unavailable(text));
    }
    if !users_names.is_empty() {
        state.runtime.remove_image_names(users_names).await?;
    }
    Ok(Json(removed).into_response())
}

/// Removes a stored name whose image is on no board that is up. Fails with `not_found` if the store lacks the name too.
async fn remove_name_only(state: &ApiState, wanted: &str, not_found: Error) -> Result<Response, Error> {
    let (name, stored) = (familiar(wanted), state.runtime.image_names().await);
    if !stored.is_trusted || !stored.names.contains_key(&name) {
        return Err(not_found);
    }
    state.runtime.remove_image_names(vec![name.clone()]).await?;
    Ok(Json(json!([{ "Untagged": name }])).into_response())
}

/// Checks that this board can remove an image.
///
/// # Errors
/// 409 if a container needs it.
pub(super) async fn check(
    state: &ApiState,
    image: &LocalImage,
    wanted: &str,
    force: bool,
) -> Result<(), Error> {
    let containers = state.runtime.containers().await?;
    plan(image, wanted, force, &containers).map(drop)
}

async fn carry_out(state: &ApiState, image: &LocalImage, plan: &Plan) -> Result<Vec<Value>, Error> {
    let before = state.runtime.images().await?;
    let mut removed = Vec::new();
    for name in &plan.names {
        state.runtime.untag(image, name).await?;
        if *name != image.id {
            removed.push(json!({ "Untagged": name }));
        }
    }
    if plan.gone {
        removed.push(json!({ "Deleted": image.id }));
        // Layers that other images share stay.
        let others = before.iter().filter(|other| other.id != image.id);
        let kept: BTreeSet<&String> = others
            .flat_map(|other| &other.layers)
            .map(|layer| &layer.chain)
            .collect();
        let layers = image.layers.iter().rev().map(|layer| &layer.chain);
        removed.extend(
            layers
                .filter(|chain| !kept.contains(chain))
                .map(|chain| json!({ "Deleted": chain })),
        );
    }
    Ok(removed)
}

/// Docker's rules: while an image has other names, only the name is removed. An image that a container uses needs force, or stays.
fn plan(image: &LocalImage, wanted: &str, force: bool, containers: &[LocalContainer]) -> Result<Plan, Error> {
    let id = short(&image.id);
    let lives =
        |container: &&LocalContainer| matches!(container.state, LocalState::Running | LocalState::Paused);
    let running = users(image, containers).find(lives);
    let stopped = users(image, containers).next();
    if let Some(name) = meant(image, wanted) {
        let others = image.tags.iter().any(|tag| tag != name)
            || image
                .digests
                .iter()
                .any(|digest| digest != name && repository(digest) != repository(name));
        if others {
            return Ok(Plan {
                names: vec![name.clone()],
                gone: false,
            });
        }
        if let Some(user) = stopped.filter(|_| !force) {
            return Err(Error::Conflict(format!(
                "conflict: unable to remove repository reference \"{wanted}\" (must force) - container {} is using its \
                 referenced image {id}",
                short(&user.id)
            )));
        }
        // A container that uses it keeps its layers.
        return Ok(Plan::of_all(image, stopped.is_none()));
    }
    if let Some(user) = running {
        return Err(Error::Conflict(format!(
            "conflict: unable to delete {id} (cannot be forced) - image is being used by running container {}",
            short(&user.id)
        )));
    }
    let names = image.tags.iter().chain(&image.digests);
    let repositories: BTreeSet<String> = names.map(|name| repository(name)).collect();
    if repositories.len() > 1 && !force {
        return Err(Error::Conflict(format!(
            "conflict: unable to delete {id} (must be forced) - image is referenced in multiple repositories"
        )));
    }
    if let Some(user) = stopped.filter(|_| !force) {
        return Err(Error::Conflict(format!(
            "conflict: unable to delete {id} (must be forced) - image is being used by stopped container {}",
            short(&user.id)
        )));
    }
    Ok(Plan::of_all(image, stopped.is_none()))
}

/// `POST /images/prune`: removes images without a tag, or with `dangling=false` all unused ones. BuildKit's image and the images of services
/// stay. Each board prunes its own images, and keeps those that other boards may need.
pub(super) async fn prune(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let mut references = state.backend.service_references().await?;
    let mut pinned: Vec<String> = references.images.iter().cloned().collect();
    pinned.retain(|name| name.contains('@'));
    let ids = state.runtime.image_ids(pinned).await?;
    references.images.extend(ids);
    let stored = state.runtime.image_names().await;
    let (mut removed, mut bytes) = prune_own(&state, &query, &references, stored.is_trusted).await?;
    if forwarded.is_none() {
        let mut trusted = removed.clone();
        for (node, pruned) in cluster::prune_elsewhere(&state, &query).await {
            if node.is_trusted() {
                trusted.extend_from_slice(&pruned.images_deleted);
            }
            removed.extend(pruned.images_deleted);
            bytes += pruned.space_reclaimed;
        }
        prune_names(&state, &stored, &trusted).await?;
        state.runtime.publish_pruned("image", bytes);
    }
    let removed = if removed.is_empty() {
        Value::Null
    } else {
        removed.into()
    };
    Ok(Json(json!({ "ImagesDeleted": removed, "SpaceReclaimed": bytes })))
}

/// Removes the stored names that no board has an image for after a prune. A board that does not answer may have one, so then only names
/// go that the prune has untagged (`lines`).
async fn prune_names(state: &ApiState, before: &ImageNames, lines: &[Value]) -> Result<(), Error> {
    if before.names.is_empty() || !before.is_trusted {
        return Ok(());
    }
    let after = cluster::ClusterImages::read(state, false).await?;
    let is_complete = after.has_all(state).await;
    let left: BTreeSet<String> = after.list().into_iter().flat_map(|image| image.tags).collect();
    let untagged: BTreeSet<&str> = lines
        .iter()
        .filter_map(|line| line["Untagged"].as_str())
        .collect();
    let goes = |name: &&String| !left.contains(*name) && (is_complete || untagged.contains(name.as_str()));
    let names = before.names.keys().filter(goes).cloned().collect();
    state.runtime.remove_image_names(names).await
}

async fn prune_own(
    state: &ApiState,
    query: &Query,
    references: &ServiceReferences,
    may_remove_names: bool,
) -> Result<(Vec<Value>, u64), Error> {
    let filters = query.filters(&["dangling", "label", "label!", "until"])?;
    let (only_dangling, until) = (
        dangling(&filters)?.unwrap_or(true),
        filters.time("until", &ZonedDateTime::now())?,
    );
    // Other boards are asked first, as that takes time: an image that gets a tag or a container meanwhile stays.
    let mut others = cluster::others_for_prune(state).await;
    let containers = state.runtime.containers().await?;
    let mut own = state.runtime.images().await?;
    cluster::apply_names(state, &mut own, &mut others).await;
    let used_elsewhere = others
        .iter()
        .flat_map(|(_, images)| images)
        .filter(|image| image.containers > 0);
    let used_elsewhere: BTreeSet<String> = used_elsewhere.map(|image| image.id.clone()).collect();
    let prunable = cluster::prunable(&own, others, only_dangling, references);
    let (mut removed, mut bytes) = (Vec::new(), 0);
    for image in own {
        let builds = state.builds.image();
        let plan = prune_plan(&image, &containers);
        // The names that another board's containers use are not known here.
        let keeps_names = !plan.gone && (!may_remove_names || used_elsewhere.contains(&image.id));
        let spared = keeps_names
            || builds.is_some_and(|name| meant(&image, name).is_some())
            || !prunable.contains(&image.id)
            || until.is_some_and(|until| image.created.is_some_and(|created| created >= until))
            || !filters.prunes(&image.labels);
        if spared {
            continue;
        }
        let done = carry_out(state, &image, &plan).await?;
        let stored = plan
            .names
            .iter()
            .filter(|name| !plan.gone && image.users_tags.contains(*name));
        if let Some(names) = Some(stored.cloned().collect::<Vec<_>>()).filter(|names| !names.is_empty()) {
            state.runtime.remove_image_names(names).await?;
        }
        let gone: BTreeSet<&str> = done.iter().filter_map(|line| line["Deleted"].as_str()).collect();
        bytes += image
            .layers
            .iter()
            .filter(|layer| gone.contains(layer.chain.as_str()))
            .map(|layer| layer.size)
            .sum::<u64>();
        removed.extend(done);
    }
    Ok((removed, bytes))
}

/// An image that containers use keeps the tags that they name, or else its last one.
fn prune_plan(image: &LocalImage, containers: &[LocalContainer]) -> Plan {
    if users(image, containers).next().is_none() {
        return Plan::of_all(image, true);
    }
    let specs = users(image, containers).filter_map(|user| user.task.spec.container_spec.as_ref());
    let named: BTreeSet<String> = specs
        .flat_map(model::ContainerSpec::images)
        .map(familiar)
        .collect();
    let mut names = image.tags.clone();
    names.retain(|tag| !named.contains(tag));
    if names.len() == image.tags.len() {
        names.sort();
        names.pop();
    }
    Plan { names, gone: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(tags: &[&str], digests: &[&str]) -> LocalImage {
        LocalImage {
            id: "sha256:aabbccddeeff00".into(),
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            digests: digests.iter().map(|digest| (*digest).to_owned()).collect(),
            ..LocalImage::default()
        }
    }

    fn container(state: LocalState) -> LocalContainer {
        LocalContainer {
            id: "c".repeat(64),
            image_id: "sha256:aabbccddeeff00".into(),
            state,
            ..LocalContainer::default()
        }
    }

    #[test]
    fn a_name_goes_alone_while_there_are_others() {
        let two = image(&["foo:1", "nginx:1"], &["nginx@sha256:a"]);
        let done = plan(&two, "foo:1", false, &[container(LocalState::Running)]).unwrap();
        assert_eq!((done.names, done.gone), (vec!["foo:1".to_owned()], false));
        let one = image(&["nginx:1"], &["nginx@sha256:a"]);
        let done = plan(&one, "nginx:1", false, &[]).unwrap();
        assert_eq!((done.names.len(), done.gone), (3, true));
        let none = plan(&image(&[], &[]), "aabb", false, &[]).unwrap();
        assert_eq!(none.names, ["sha256:aabbccddeeff00"]);
    }

    /// Built or committed without a name, and tagged later.
    #[test]
    fn an_image_that_is_gone_is_not_recorded_by_its_id_either() {
        let tagged = image(&["mine:1"], &[]);
        let done = plan(&tagged, "mine:1", false, &[]).unwrap();
        assert_eq!(done.names, ["mine:1", "sha256:aabbccddeeff00"]);
        let used = plan(&tagged, "mine:1", true, &[container(LocalState::Exited)]).unwrap();
        assert_eq!(used.names, ["mine:1"]);
    }

    #[test]
    fn used_images_are_kept_in_dockers_words() {
        let one = image(&["nginx:1"], &[]);
        let says = |wanted, force, state| {
            plan(&one, wanted, force, &[container(state)]).map_err(|error| error.to_string())
        };
        assert!(
            says("nginx:1", false, LocalState::Running)
                .unwrap_err()
                .contains("(must force) - container cccccccccccc")
        );
        assert!(
            says("aabb", true, LocalState::Running)
                .unwrap_err()
                .contains("cannot be forced")
        );
        assert!(
            says("aabb", false, LocalState::Exited)
                .unwrap_err()
                .contains("must be forced")
        );
        assert!(!says("aabb", true, LocalState::Exited).unwrap().gone);
        let two = image(&["a:1", "b:1"], &[]);
        assert!(
            plan(&two, "aabb", false, &[])
                .unwrap_err()
                .to_string()
                .contains("multiple repositories")
        );
    }

    #[test]
    fn a_prune_leaves_a_used_image_the_names_in_use() {
        let three = image(&["app:c", "app:a", "app:b"], &[]);
        let pruned = |name: &str| {
            let mut user = container(LocalState::Exited);
            user.task.spec.container_spec.get_or_insert_default().image = Some(name.to_owned());
            let done = prune_plan(&three, &[user]);
            assert!(!done.gone);
            done.names
        };
        assert_eq!(pruned("docker.io/library/app:a"), ["app:c", "app:b"]);
        assert_eq!(pruned("aabbccddeeff"), ["app:a", "app:b"]);
    }
}
