//! Containers whose processes, memory or volumes a new one shares (`--pid`, `--ipc`, `--volumes-from`). It runs on their board.

use super::mounts::cleaned;
use crate::cluster::find_by;
use crate::{ClusterContainer, Containers, Error};
use model::{
    ANONYMOUS, BindOptions, CONTAINER_MODE, ContainerSpec, CreateRequest, LocalMount, Mount, Standalone,
    Task, VolumeOptions, container_id,
};
use std::sync::Arc;

/// Mounts and the board that follow from the containers with which a new one shares.
#[derive(Debug, Default)]
pub(super) struct Shared {
    /// One of the others: it runs on the board of all.
    other: Option<ClusterContainer>,
    /// Mounts that it inherits by `--volumes-from`.
    mounts: Vec<Mount>,
}

impl Containers {
    /// Finds the containers with which a new one shares, and puts their ids in the place of their names.
    ///
    /// # Errors
    /// 400 if one is not there, or they are on several boards.
    pub(super) async fn shared(&self, request: &mut CreateRequest) -> Result<Shared, Error> {
        let mut shared = Shared::default();
        let host = &mut *request.host_config;
        for mode in [&mut host.pid_mode, &mut host.ipc_mode] {
            if let Some(name) = mode.strip_prefix(CONTAINER_MODE) {
                let other = self.named(name).await?;
                *mode = format!("{CONTAINER_MODE}{}", other.id);
                shared.on_board_of(other)?;
            }
        }
        for text in host.volumes_from.iter().flatten() {
            let (name, read_only) = volumes_from(text)?;
            let other = self.named(name).await?;
            let status = self.boards.of(&other.node).container(&other.id, 0).await?;
            let spec = other.task.spec.container_spec.clone().unwrap_or_default();
            let mounts = status.mounts.iter();
            let mounts = mounts.filter_map(|mount| inherited(mount, read_only, is_anonymous(&spec, mount)));
            shared.mounts.extend(mounts);
            shared.on_board_of(other)?;
        }
        Ok(shared)
    }

    /// Finds a container that is named in a request to create another one: a standalone one, or a service's.
    pub(super) async fn named(&self, name: &str) -> Result<ClusterContainer, Error> {
        let found = match self.find(name).await? {
            None => Box::pin(self.of_service(name)).await?,
            found => found,
        };
        // On a 404 the docker command would assume that the image is missing.
        found.ok_or_else(|| Error::Invalid(format!("No such container: {name}")))
    }

    async fn of_service(&self, name: &str) -> Result<Option<ClusterContainer>, Error> {
        let tasks = self.cluster.view().await?.tasks().into_iter();
        let tasks = tasks.filter(|task| !task.is_standalone() && task.node_id.is_some());
        let containers: Vec<_> = tasks.map(|task| (container_id(&task.id), task)).collect();
        let Some((id, task)) = find_by(containers, name, |(id, task)| (id.as_str(), &**task))? else {
            return Ok(None);
        };
        let mut members = self.cluster.members().await?.into_iter();
        let node = members.find(|node| task.node_id.as_ref() == Some(&node.id));
        Ok(node.map(|node| ClusterContainer {
            id,
            task: Task::clone(&task),
            standalone: Standalone::default(),
            here: self.cluster.is_me(&node),
            start_refusal: None,
            node: Arc::new(node),
        }))
    }
}

impl Shared {
    fn on_board_of(&mut self, other: ClusterContainer) -> Result<(), Error> {
        match &self.other {
            Some(first) if first.node.id != other.node.id => Err(Error::Invalid(format!(
                "a container can't share resources with both {} and {}: they are on {} and {}",
                first.task.name(),
                other.task.name(),
                first.node.description.hostname,
                other.node.description.hostname
            ))),
            _ => {
                self.other = Some(other);
                Ok(())
            }
        }
    }

    /// The node that it has to run on, if there is one: that of the others, which has to be the `network`'s too, and the one whose
    /// folders it mounts (`binds`).
    ///
    /// # Errors
    /// 400 if they are several.
    pub fn board(&self, network: Option<String>, binds: Option<&str>) -> Result<Option<String>, Error> {
        let Some(other) = &self.other else {
            return Ok(network);
        };
        let node = other.node.id.as_str();
        let elsewhere = |wanted: Option<&str>| wanted.is_some_and(|wanted| wanted != node);
        if !elsewhere(network.as_deref()) && !elsewhere(binds) {
            return Ok(Some(node.to_owned()));
        }
        Err(Error::Invalid(format!(
            "the container shares resources with {name}, which is on {board}, but also needs a folder or network of another \
             board: send the command to {board}, or create {name} on the other board (-e constraint:node==NAME)",
            name = other.task.name(),
            board = other.node.description.hostname
        )))
    }

    /// Adds mounts of the others, unless the container has a mount of its own there.
    pub fn mount(&self, container: &mut ContainerSpec) {
        for mount in &self.mounts {
            let all = container.mounts.get_or_insert_default();
            let anonymous = |mount: &Mount| mount.source.as_deref().unwrap_or_default().is_empty();
            match all.iter_mut().find(|known| known.target == mount.target) {
                // A volume of its own is what it gets where it has nothing else.
                Some(known) if known.kind.as_deref() == Some("volume") && anonymous(known) => {
                    known.clone_from(mount);
                }
                Some(_) => {}
                None => all.push(mount.clone()),
            }
        }
    }
}

/// `container[:ro]`
fn volumes_from(text: &str) -> Result<(&str, bool), Error> {
    let (name, mode) = text.split_once(':').unwrap_or((text, "rw"));
    let known = ["ro", "rw", "z", "Z", "nocopy"];
    match !name.is_empty() && mode.split(',').all(|word| known.contains(&word)) {
        true => Ok((name, mode.split(',').any(|word| word == "ro"))),
        false => Err(Error::Invalid(format!(
            "invalid volumes-from specification: '{text}'"
        ))),
    }
}

/// True if a container did not name a volume that it has. One that its image asks for is not in its spec.
fn is_anonymous(container: &ContainerSpec, mount: &LocalMount) -> bool {
    let path = |target: &str| target.trim_end_matches('/').to_owned();
    let mut named = container.mounts.iter().flatten();
    let named = named.find(|known| known.target.as_deref().map(path) == Some(path(&mount.target)));
    named.is_none_or(Mount::is_anonymous)
}

/// The same mount in another container; none of a tmpfs, which is a container's own. An `anonymous` volume goes with the last container
/// that has it, whichever that is.
fn inherited(mount: &LocalMount, read_only: bool, anonymous: bool) -> Option<Mount> {
    let is_volume = match mount.kind.as_str() {
        "volume" => true,
        "bind" => false,
        _ => return None,
    };
    Some(Mount {
        kind: Some(mount.kind.clone()),
        source: Some(if is_volume { &mount.name } else { &mount.source }.clone()),
        target: Some(cleaned(&mount.target)),
        read_only: Some(read_only || !mount.writable).filter(|set| *set),
        bind_options: (!is_volume).then(|| BindOptions {
            propagation: Some(mount.propagation.clone()).filter(|text| !text.is_empty()),
            ..BindOptions::default()
        }),
        volume_options: (is_volume && anonymous).then(|| VolumeOptions {
            labels: Some([(ANONYMOUS.to_owned(), String::new())].into()),
            ..VolumeOptions::default()
        }),
        ..Mount::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_of_others_give_way_to_its_own() {
        let volume = |name: &str, target: &str| LocalMount {
            kind: "volume".to_owned(),
            name: name.to_owned(),
            target: target.to_owned(),
            writable: true,
            ..LocalMount::default()
        };
        let mut shared = Shared::default();
        for (name, target) in [("a", "/a"), ("b", "/b"), ("c", "/c")] {
            shared.mounts.extend(inherited(
                &volume(name, &format!("{target}/")),
                name == "c",
                name == "b",
            ));
        }
        let own = |source: Option<&str>, target: &str| Mount {
            kind: Some("volume".to_owned()),
            source: source.map(str::to_owned),
            target: Some(target.to_owned()),
            ..Mount::default()
        };
        let mut container = ContainerSpec {
            mounts: Some(vec![own(Some("mine"), "/a"), own(None, "/b")]),
            ..ContainerSpec::default()
        };
        shared.mount(&mut container);
        let all = container.mounts.unwrap();
        let sources: Vec<_> = all.iter().filter_map(|mount| mount.source.as_deref()).collect();
        assert_eq!(sources, ["mine", "b", "c"]);
        assert_eq!((all[1].read_only, all[2].read_only), (None, Some(true)));
        let anonymous: Vec<bool> = all.iter().map(Mount::is_anonymous).collect();
        assert_eq!(anonymous, [false, true, false]);
    }

    #[test]
    fn a_volume_that_nobody_named_stays_without_a_name() {
        let container = ContainerSpec {
            mounts: serde_json::from_value(serde_json::json!([
                { "Type": "volume", "Source": "data", "Target": "/named/" },
                { "Type": "volume", "Target": "/own" },
            ]))
            .unwrap(),
            ..ContainerSpec::default()
        };
        for (target, anonymous) in [("/named", false), ("/own", true), ("/of-the-image", true)] {
            let mount = LocalMount {
                target: target.to_owned(),
                ..LocalMount::default()
            };
            assert_eq!(is_anonymous(&container, &mount), anonymous, "{target}");
        }
    }

    #[test]
    fn a_container_is_named_with_a_mode() {
        assert_eq!(volumes_from("db:ro"), Ok(("db", true)));
        assert_eq!(volumes_from("db"), Ok(("db", false)));
        for wrong in ["", ":ro", "db:x", "db:ro:x"] {
            assert!(volumes_from(wrong).is_err(), "{wrong}");
        }
    }
}
