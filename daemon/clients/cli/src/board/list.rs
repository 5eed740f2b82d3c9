//! `bramble board ls`

use crate::options::Output;
use crate::terminal::table;
use client::ApiClient;
use management::adoption::Arrival;
use management::api;
use model::{Availability, Condition, LocalVolume, Node, NodeRole, NodeState, SubjectKind};
use serde::Serialize;

/// The state of a board that is not in the cluster yet.
const ASKS_TO_JOIN: &str = "asks to join";

/// A board in the list.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    name: String,
    #[serde(rename = "ID")]
    id: String,
    state: &'static str,
    role: &'static str,
    address: Option<String>,
    release: Option<String>,
    /// The local volumes whose files are on it.
    volumes: Vec<String>,
    /// The kinds of its warnings.
    warnings: Vec<&'static str>,
}

pub(super) async fn run(api_client: &ApiClient, output: Output) -> anyhow::Result<()> {
    let mut nodes = super::nodes(api_client).await?;
    nodes.sort_by_key(|node| (node.description.hostname.clone(), node.meta.created_at));
    let volumes = api_client.call(api::local_volumes()).await?;
    let conditions = api_client.call(api::conditions()).await?;

    let mut boards: Vec<Listed> = nodes
        .iter()
        .map(|node| listed(node, &volumes, &conditions))
        .collect();

    // A board of the previous release lacks this route.
    let arrivals = api_client.call(api::arrivals()).await.unwrap_or_default();
    boards.extend(arrivals.boards.into_iter().map(listed_arrival));
    output.print(&boards, |boards| text(boards))
}

fn listed_arrival(arrival: Arrival) -> Listed {
    Listed {
        name: arrival.name,
        id: arrival.id,
        state: ASKS_TO_JOIN,
        role: "",
        address: Some(arrival.address),
        release: None,
        volumes: Vec::new(),
        warnings: Vec::new(),
    }
}

fn listed(node: &Node, volumes: &[LocalVolume], conditions: &[Condition]) -> Listed {
    let state = match (node.status.state, node.spec.availability) {
        (NodeState::Down, _) => "down",
        (NodeState::Unknown | NodeState::Disconnected, _) => "connecting",
        (NodeState::Ready, Availability::Drain) if !node.description.witness => "drained",
        (NodeState::Ready, Availability::Pause) => "paused",
        (NodeState::Ready, _) => "ready",
    };
    let role = match node.membership.role {
        _ if node.manager_status.as_ref().is_some_and(|status| status.leader) => "leader",
        _ if node.description.witness => "witness",
        NodeRole::Manager => "manager",
        NodeRole::Worker if node.membership.standby => "standby",
        NodeRole::Worker => "worker",
    };

    let is_here = |volume: &&LocalVolume| {
        !volume.is_folder() && volume.copy_on(&node.id).is_some_and(|copy| copy.has_data())
    };
    let is_own =
        |one: &&Condition| one.subject.kind == SubjectKind::Board && one.subject.id == node.id.as_str();
    let warnings = conditions.iter().filter(is_own).filter(|one| one.is_warning());
    let engine = &node.description.engine;
    // The API adds the kinds of the warnings to the version.
    let version = engine
        .engine_version
        .as_deref()
        .and_then(|version| version.split(' ').next());

    Listed {
        name: node.description.hostname.clone(),
        id: node.id.to_string(),
        state,
        role,
        address: node.status.addr.clone(),
        release: engine.label(model::SYSTEM_LABEL).or(version).map(str::to_owned),
        volumes: volumes
            .iter()
            .filter(is_here)
            .map(|volume| volume.name.clone())
            .collect(),
        warnings: warnings.map(|one| one.kind.as_str()).collect(),
    }
}

fn text(boards: &[Listed]) -> String {
    let row = |board: &Listed| {
        [
            board.name.clone(),
            board.state.to_owned(),
            board.role.to_owned(),
            board.address.clone().unwrap_or_default(),
            board.release.clone().unwrap_or_default(),
            board.volumes.len().to_string(),
            board.id.clone(),
            board.warnings.join(", "),
        ]
    };
    let head = [
        "BOARD", "STATE", "ROLE", "ADDRESS", "RELEASE", "VOLUMES", "ID", "WARNINGS",
    ];
    let mut lines = table(head, boards.iter().map(row).collect());

    if let Some(board) = boards.iter().find(|board| board.state == ASKS_TO_JOIN) {
        lines.push(format!(
            "\nIf {0} is your board, run: bramble board adopt {0}",
            board.name
        ));
    }
    lines.join("\n")
}
