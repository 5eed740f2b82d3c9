//! Backups while the leader has a release without operations, as in the middle of an update: the command asks the boards itself.

use anyhow::ensure;
use client::{ApiClient, Upload};
use model::{Backup, Cluster, Contents, LocalVolume, Node, TrustedWorkers};
use serde_json::{Value, json};
use workflows::backup::Settings;
use workflows::volume::find;

/// The local volumes of these names, as the boards report them.
pub(super) async fn local_volumes(
    api_client: &ApiClient,
    nodes: &[Node],
    names: [&str; 2],
) -> anyhow::Result<Vec<LocalVolume>> {
    let mut all = Vec::new();
    for name in names {
        let shown = find(api_client, name)
            .await?
            .filter(|volume| volume.driver != model::REPLICATED);
        let Some(status) = shown.and_then(|volume| volume.status) else {
            continue;
        };
        let mut volume = LocalVolume {
            name: name.to_owned(),
            ..LocalVolume::default()
        };
        for node in [&status.board]
            .into_iter()
            .chain(&status.also_on)
            .filter_map(|board| Node::named(nodes, board))
        {
            volume.chosen.get_or_insert_with(|| node.id.clone());
            volume.copy_entry(&node.id, &node.description.hostname).contents = Contents::Files;
        }
        all.push(volume);
    }
    Ok(all)
}

/// The nodes that may get the key. Prints the others.
async fn trusted_nodes(api_client: &ApiClient) -> anyhow::Result<Vec<Node>> {
    let cluster: Cluster = api_client.get("/swarm").await?;
    let mut nodes: Vec<Node> = api_client.get("/nodes").await?;
    nodes.retain(|node| {
        let is_trusted = match TrustedWorkers::of(&cluster.spec) {
            // Clients are not told whether the cluster has a join key.
            TrustedWorkers::JoinKey => node.is_trusted(),
            TrustedWorkers::All | TrustedWorkers::None => node.is_trusted_by(Some(&cluster)),
        };
        if !is_trusted {
            println!("left out: {}", node.backup_refusal());
        }
        is_trusted
    });
    Ok(nodes)
}

pub(super) async fn back_up(
    api_client: &ApiClient,
    settings: &Settings,
    spec: &Backup,
) -> anyhow::Result<()> {
    let nodes = trusted_nodes(api_client).await?;
    let leads = |node: &&Node| node.manager_status.as_ref().is_some_and(|status| status.leader);
    let leader = nodes.iter().find(leads).filter(|_| spec.volumes.is_empty());
    let steps = nodes
        .iter()
        .map(|node| (node, "save"))
        .chain(leader.map(|node| (node, "cluster")));
    let (mut failures, mut unsaved) = (Vec::new(), spec.volumes.clone());
    for (node, action) in steps {
        let board = &node.description.hostname;
        let on_line = |line: &[u8]| {
            let line: Value = serde_json::from_slice(line).unwrap_or_default();
            let volume = line["id"].as_str().unwrap_or_default();
            let problems = line["aux"]["Problems"]
                .as_array()
                .into_iter()
                .flatten()
                .chain([&line["error"]]);
            failures.extend(
                problems
                    .filter_map(Value::as_str)
                    .map(|problem| format!("{board}: {volume}: {problem}")),
            );
            if line["aux"].is_object() {
                println!("{board}: {volume} saved");
                unsaved.retain(|name| name != volume);
            }
        };
        let upload =
            Upload::json(&settings.request(action, json!({ "Volumes": spec.volumes, "Pause": !spec.live })));
        if let Err(error) = api_client
            .post(&format!("/bramble/nodes/{}/backup", node.id), upload, on_line)
            .await
        {
            failures.push(format!("{board}: {error:#}"));
        }
    }
    failures.extend(
        unsaved
            .iter()
            .map(|name| format!("no board has saved a volume {name}")),
    );
    ensure!(
        failures.is_empty(),
        "not everything was saved:\n  {}",
        failures.join("\n  ")
    );
    Ok(())
}
