//! Stops and starts the old containers. On the boards they are removed and recreated too, since a stopped container keeps its ports there.

use super::Job;
use super::engine::text;
use anyhow::{Context as _, Result};
use apps::import::{Container, OldProject};
use client::operations::retry;
use futures::future::join_all;
use http::Method;
use management::api::Call;
use serde_json::{Value, json};
use std::collections::BTreeSet;

impl Job {
    /// Sends `stop` or `start` without a timeout: a container has its own grace period.
    async fn act(&self, container: &Container, verb: &str) -> Result<()> {
        let name = container.name();
        let request = || {
            self.engine
                .api
                .open(Call::<Value>::new("POST", format!("/containers/{name}/{verb}")))
        };
        retry(request, drop)
            .await
            .map(drop)
            .with_context(|| format!("docker {verb} {name} failed"))
    }

    /// Stops dependants first.
    pub(super) async fn stop_old(&self) -> Result<()> {
        for group in self.old.start_order().into_iter().rev() {
            let stopped = join_all(group.into_iter().map(|container| self.act(container, "stop"))).await;
            stopped.into_iter().collect::<Result<()>>()?;
        }
        Ok(())
    }

    /// Starts as many of the named containers as possible.
    pub(super) async fn start_old(&self, names: &BTreeSet<String>) -> Result<()> {
        let mut outcome = Ok(());
        for container in self
            .old
            .start_order()
            .into_iter()
            .flatten()
            .filter(|one| names.contains(one.name()))
        {
            outcome = outcome.and(self.act(container, "start").await);
        }
        outcome
    }

    /// The networks that Compose has created for the project on the boards.
    pub(super) async fn old_networks(&self) -> Result<Vec<Value>> {
        let mut networks: Vec<Value> = self.cluster.get("/networks").await?;
        networks.retain(|network| network["Labels"][model::PROJECT_LABEL] == self.old.name);
        Ok(networks)
    }

    /// Removes the project's containers and networks from the boards. Volumes and folders stay.
    pub(super) async fn remove_old(&self, networks: &[Value]) -> Result<()> {
        for container in self.old.start_order().into_iter().flatten().rev() {
            let path = format!("/containers/{}", text(&container.details["Id"]));
            if let Err(error) = retry(|| self.cluster.ask(Method::DELETE, &path, None), drop).await
                && !client::is_missing(&error)
            {
                return Err(error.into());
            }
        }
        for network in networks {
            // A network that another project uses stays, and the app joins it.
            let _ = self
                .cluster
                .ask(
                    Method::DELETE,
                    &format!("/networks/{}", text(&network["Id"])),
                    None,
                )
                .await;
        }
        Ok(())
    }

    /// Undoes [`Self::remove_old`], however far that has come.
    pub(super) async fn recreate_old(&self, networks: &[Value]) -> Result<()> {
        let keys = [
            "Name",
            "Driver",
            "Labels",
            "Internal",
            "Attachable",
            "EnableIPv6",
            "IPAM",
        ];
        for network in networks {
            let spec = keys.into_iter().map(|key| (key, network[key].clone())).collect();
            self.create("/networks/create", spec).await?;
        }
        for container in self.old.start_order().into_iter().flatten() {
            let path = format!("/containers/create?name={}", container.name());
            self.create(&path, creation(container, &self.old)).await?;
        }
        Ok(())
    }

    async fn create(&self, path: &str, spec: Value) -> Result<()> {
        match retry(|| self.cluster.ask(Method::POST, path, Some(spec.clone())), drop).await {
            Err(error) if error.status() != 409 => Err(error.into()),
            _ => Ok(()),
        }
    }
}

fn push(list: &mut Value, item: String) {
    *list = list
        .as_array()
        .into_iter()
        .flatten()
        .cloned()
        .chain([Value::String(item)])
        .collect();
}

/// The request that creates a removed container again, on its board and with its anonymous volumes.
fn creation(container: &Container, old: &OldProject) -> Value {
    let details = &container.details;
    let (mut request, mut host) = (details["Config"].clone(), details["HostConfig"].clone());
    push(
        &mut request["Env"],
        format!("constraint:node=={}", text(&details["Node"]["Name"])),
    );
    for mount in container
        .mounts()
        .filter(|mount| model::is_anonymous_name(text(&mount["Name"])))
    {
        let bind = format!("{}:{}", text(&mount["Name"]), text(&mount["Destination"]));
        if let Some(mounts) = host["Mounts"].as_array_mut() {
            mounts.retain(|asked| asked["Target"] != mount["Destination"]);
        }
        if !host["Binds"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|known| text(known).starts_with(&bind))
        {
            push(&mut host["Binds"], bind);
        }
    }
    let shared = text(&details["HostConfig"]["NetworkMode"]).strip_prefix("container:");
    if let Some(owner) = shared.and_then(|id| old.containers.iter().find(|other| other.details["Id"] == id)) {
        host["NetworkMode"] = format!("container:{}", owner.name()).into();
        (request["Hostname"], request["ExposedPorts"]) = (json!(""), json!({}));
    }
    for (name, endpoint) in details["NetworkSettings"]["Networks"]
        .as_object()
        .into_iter()
        .flatten()
    {
        request["NetworkingConfig"]["EndpointsConfig"][name] =
            json!({ "Aliases": endpoint["Aliases"], "IPAMConfig": endpoint["IPAMConfig"] });
    }
    request["HostConfig"] = host;
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recreated_container_finds_its_board_and_anonymous_volume() {
        let volume = "a".repeat(64);
        let details = json!({
            "Node": { "Name": "home-2" },
            "HostConfig": { "Mounts": [{ "Type": "volume", "Target": "/data" }] },
            "Mounts": [{ "Type": "volume", "Name": volume, "Destination": "/data" }],
        });
        let request = creation(
            &Container {
                details,
                ..Container::default()
            },
            &OldProject::default(),
        );
        assert_eq!(request["Env"], json!(["constraint:node==home-2"]));
        assert_eq!(
            request["HostConfig"],
            json!({ "Mounts": [], "Binds": [format!("{volume}:/data")] })
        );
    }
}
