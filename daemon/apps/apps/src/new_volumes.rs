//! Creates an app's volumes before its first start, so that they can take files. The app's tasks then follow the volumes.

use crate::check::Check;
use crate::cluster::{self, mounts};
use crate::data;
use client::ApiClient;
use http::Method;
use model::errdefs::Error;
use model::{Labels, Mount, Node, ServiceSpec};
use serde_json::json;

/// The name and labels of a mount's volume, if that is a plain local volume.
fn local_volume(mount: &Mount) -> Option<(&str, Option<&Labels>)> {
    let (name, options) = (mount.source.as_deref()?, mount.volume_options.as_ref()?);
    let is_local = options.driver_config.as_ref().is_none_or(|driver| {
        matches!(driver.name.as_deref(), None | Some("" | "local"))
            && driver.options.iter().all(Labels::is_empty)
    });
    (is_local && !name.is_empty() && data::is_plain_volume(name)).then_some((name, options.labels.as_ref()))
}

impl Check {
    fn specs(&self) -> impl Iterator<Item = &ServiceSpec> {
        self.wanted.services.iter().map(|service| &service.spec)
    }

    fn board_of_volume(&self, volume: &str) -> Option<&str> {
        cluster::named(&self.cluster.listed_volumes, volume)?["Status"]["Board"].as_str()
    }

    /// The first of the `preferred` boards on which all these services may run, or else any such board.
    fn board_for(&self, specs: &[&ServiceSpec], preferred: &[&str]) -> Option<&Node> {
        let nodes = &self.cluster.nodes;
        let preferred = preferred.iter().filter_map(|name| Node::named(nodes, name));
        preferred.chain(nodes).find(|node| {
            node.status.state == model::NodeState::Ready
                && node.spec.availability == model::Availability::Active
                && specs
                    .iter()
                    .all(|one| spec::fits(&one.task_template, &one.labels, node))
        })
    }

    /// The board for the app's new volumes: that of its other volumes, or else the scheduler's choice. None if no board suits all services
    /// with volumes.
    pub fn data_board(&self) -> Option<&Node> {
        let specs: Vec<&ServiceSpec> = self
            .specs()
            .filter(|one| one.task_template.volumes().next().is_some())
            .collect();
        let volumes = specs.iter().flat_map(|one| one.task_template.volumes());
        let mut preferred: Vec<&str> = volumes.filter_map(|name| self.board_of_volume(name)).collect();
        preferred.extend(self.forecast_board.as_deref());
        self.board_for(&specs, &preferred)
    }

    /// True if a service of any app mounts this volume today.
    pub fn is_mounted(&self, volume: &str) -> bool {
        self.cluster
            .services
            .iter()
            .any(|service| service.spec.task_template.mounts_volume(volume))
    }
}

/// Creates the local volumes that the checked app lacks, on `board` or else on [`Check::data_board`], as far as its services may run there.
/// Returns each new volume with its board's host name.
///
/// # Errors
/// If no board may run a volume's services; else the API's error.
pub async fn create_volumes(
    api: &ApiClient,
    check: &Check,
    board: Option<&str>,
) -> Result<Vec<(String, String)>, Error> {
    let board = board.or_else(|| check.data_board().map(|node| node.description.hostname.as_str()));
    let wanted: Vec<(&str, Option<&Labels>)> =
        check.specs().flat_map(mounts).filter_map(local_volume).collect();
    let mut created: Vec<(String, String)> = Vec::new();
    for (name, labels) in wanted {
        let is_listed = check
            .cluster
            .listed_volumes
            .iter()
            .any(|volume| cluster::volume_name(volume) == name);
        // The leader also knows the volumes of boards that are down.
        let is_known = check
            .cluster
            .status
            .iter()
            .flat_map(|status| &status.volumes)
            .any(|volume| volume.name == name && !volume.boards.is_empty());
        if is_listed || is_known || created.iter().any(|(volume, _)| volume == name) {
            continue;
        }
        let users: Vec<&ServiceSpec> = check
            .specs()
            .filter(|one| one.task_template.mounts_volume(name))
            .collect();
        // A task needs all its volumes on one board.
        let mut preferred: Vec<&str> = Vec::new();
        for other in users.iter().flat_map(|one| one.task_template.volumes()) {
            let new = created.iter().find(|(volume, _)| volume == other);
            preferred.extend(
                check
                    .board_of_volume(other)
                    .or(new.map(|(_, board)| board.as_str())),
            );
        }
        preferred.extend(board);
        let node = check.board_for(&users, &preferred).ok_or_else(|| {
            Error::Conflict(format!("the volume {name} was not created, as no available board may run its services: see docker node ls"))
        })?;
        let (path, body) = (
            format!("/volumes/create?node={}", node.id),
            json!({ "Name": name, "Labels": labels }),
        );
        api.ask(Method::POST, &path, Some(body)).await?;
        created.push((name.to_owned(), node.description.hostname.clone()));
    }
    Ok(created)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_local_volumes_are_created_early() {
        for (source, driver, is_created) in [
            ("db", json!({}), true),
            ("db", json!({ "Name": "local" }), true),
            ("db", json!({ "Name": "replicated" }), false),
            ("db", json!({ "Options": { "type": "nfs" } }), false),
            ("db-{{.Task.Slot}}", json!({}), false),
        ] {
            let mount =
                json!({ "Type": "volume", "Source": source, "VolumeOptions": { "DriverConfig": driver } });
            let mount: Mount = serde_json::from_value(mount).unwrap();
            assert_eq!(local_volume(&mount).is_some(), is_created, "{mount:?}");
        }
    }
}
