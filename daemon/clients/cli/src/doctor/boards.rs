//! Asks the boards for their measurements, all boards at once: several may share a power supply.

use super::findings::{Finding, Level};
use super::verdicts;
use anyhow::Context as _;
use client::ApiClient;
use futures::future::join_all;
use management::api;
use model::{
    BoardReport, ClockCheckup, Condition, ConditionKind, HardwareCheckup, Node, NodeState, PathTrial,
    Timestamp,
};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The most boards of one run.
const MAX_BOARDS: usize = 32;
/// For one part of a board's checkup. A board gives up on its card after 60 s.
const TIMEOUT: Duration = Duration::from_secs(75);
/// For boards to report that they have found the leader: some heartbeats.
const SETTLING: Duration = Duration::from_secs(20);

/// A board that is tried.
pub struct Board {
    pub name: String,
    /// None if no manager lists the boards. Only the board that answers is tried then.
    pub node: Option<Node>,
    /// None if the board has not answered. It is asked nothing more then.
    pub hardware: Option<HardwareCheckup>,
    /// True if a condition keeps new tasks off the board.
    pub is_unfit: bool,
}

/// A part of the checkup, and the name that it needs.
type Part<'a> = (&'a str, Option<&'a str>);

impl Board {
    fn new(name: String, node: Option<Node>) -> Self {
        Self {
            name,
            node,
            hardware: None,
            is_unfit: false,
        }
    }

    async fn checkup(&self, api_client: &ApiClient, (part, name): Part<'_>) -> anyhow::Result<Value> {
        let call = match &self.node {
            Some(node) => api::node_checkup(node.id.as_str(), part, name),
            None => api::checkup(part, name),
        };
        timeout(TIMEOUT, Box::pin(api_client.work(call)))
            .await
            .ok()
            .context("no answer in time")?
    }

    fn silence(&self, topic: &'static str, error: &anyhow::Error) -> Finding {
        Finding::problem(topic, format!("{} was not tried: {error:#}", self.name))
    }
}

/// The boards that are up.
///
/// # Errors
/// If the daemon does not answer at all, or the client's role allows no trials.
pub async fn list(api_client: &ApiClient) -> anyhow::Result<(Vec<Board>, Vec<Finding>)> {
    let own: BoardReport = api_client.call(api::board()).await?;
    if let Err(error) = Board::new(own.name.clone(), None)
        .checkup(api_client, ("clock", None))
        .await
        && client::status(&error) == Some(403)
    {
        return Err(error);
    }

    let mut nodes: Vec<Node> = match api_client.get("/nodes").await {
        Ok(nodes) => nodes,
        Err(error) => {
            let text = format!(
                "only {} is tried, as no manager lists the boards: {error:#}",
                own.name
            );
            return Ok((
                vec![Board::new(own.name, None)],
                vec![Finding::problem("cluster", text)],
            ));
        }
    };
    let total = nodes.len();
    nodes.retain(|node| node.status.state != NodeState::Down);
    let level = if nodes.len() < total {
        Level::Note
    } else {
        Level::Ok
    };
    let mut found = vec![Finding::new(
        level,
        "cluster",
        format!("{} of {total} boards are up", nodes.len()),
    )];
    if nodes.len() > MAX_BOARDS {
        found.push(Finding::note(
            "cluster",
            format!("only the first {MAX_BOARDS} boards are tried"),
        ));
    }
    let boards = nodes
        .into_iter()
        .map(|node| Board::new(node.description.hostname.clone(), Some(node)));
    let mut boards: Vec<Board> = boards.collect();
    boards.sort_by(|a, b| a.name.cmp(&b.name));
    boards.truncate(MAX_BOARDS);
    Ok((boards, found))
}

/// The answers of the boards that have answered before.
async fn ask<'a>(
    api_client: &ApiClient,
    boards: &'a [Board],
    part: Part<'_>,
) -> Vec<(&'a Board, anyhow::Result<Value>)> {
    let asked = boards.iter().filter(|board| board.hardware.is_some());
    join_all(asked.map(|board| async move { (board, board.checkup(api_client, part).await) })).await
}

fn parse<T: serde::de::DeserializeOwned>(answer: anyhow::Result<Value>) -> anyhow::Result<T> {
    Ok(model::json::from_value(&answer?)?)
}

pub async fn try_hardware(api_client: &ApiClient, boards: &mut [Board]) -> Vec<Finding> {
    let answers = join_all(
        boards
            .iter()
            .map(|board| board.checkup(api_client, ("hardware", None))),
    )
    .await;
    let mut found = Vec::new();
    for (board, answer) in boards.iter_mut().zip(answers) {
        match parse(answer) {
            Ok(hardware) => board.hardware = Some(hardware),
            Err(error) => found.push(board.silence("board", &error)),
        }
    }
    for verdict in [verdicts::power, verdicts::card, verdicts::watchdog] {
        found.extend(
            boards
                .iter()
                .filter_map(|board| Some(verdict(&board.name, board.hardware.as_ref()?))),
        );
    }
    found
}

pub async fn compare_clocks(api_client: &ApiClient, boards: &[Board]) -> Vec<Finding> {
    let began = Instant::now();
    let answers = ask(api_client, boards, ("clock", None)).await;
    let (mut clocks, mut found) = (Vec::new(), Vec::new());
    for (board, answer) in answers {
        match parse::<ClockCheckup>(answer) {
            Ok(clock) => clocks.push((board.name.as_str(), clock)),
            Err(error) => found.push(board.silence("clock", &error)),
        }
    }
    found.extend(verdicts::clocks(&clocks, Timestamp::now(), began.elapsed()));
    found
}

pub async fn try_paths(api_client: &ApiClient, boards: &[Board]) -> Vec<Finding> {
    let mut found = Vec::new();
    for (board, answer) in ask(api_client, boards, ("paths", None)).await {
        match parse::<Vec<PathTrial>>(answer) {
            Ok(paths) => found.extend(verdicts::paths(&board.name, &paths)),
            Err(error) => found.push(board.silence("path", &error)),
        }
    }
    found
}

pub async fn try_registry(api_client: &ApiClient, boards: &[Board], image: &str) -> Vec<Finding> {
    let answers = ask(api_client, boards, ("image", Some(image))).await;
    let verdict = |(board, answer): (&Board, anyhow::Result<Value>)| {
        verdicts::registry(&board.name, image, answer.err())
    };
    answers.into_iter().map(verdict).collect()
}

/// The conditions, once a cluster that has just formed or elected a leader has settled.
async fn settled_conditions(api_client: &ApiClient) -> anyhow::Result<Vec<Condition>> {
    use ConditionKind::{Incomplete, ManagerUnreachable, NoLeader, NoSession};
    let may_pass = |one: &Condition| {
        one.is_warning() && matches!(one.kind, Incomplete | ManagerUnreachable | NoLeader | NoSession)
    };
    let deadline = Instant::now() + SETTLING;
    loop {
        let conditions: Vec<Condition> = api_client.call(api::conditions()).await?;
        if !conditions.iter().any(may_pass) || Instant::now() >= deadline {
            return Ok(conditions);
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// The cluster's conditions as findings. Marks the boards that get no new tasks.
pub async fn read_conditions(api_client: &ApiClient, boards: &mut [Board]) -> Vec<Finding> {
    let conditions = match settled_conditions(api_client).await {
        Ok(conditions) => conditions,
        Err(error) => {
            return vec![Finding::problem(
                "condition",
                format!("reading them failed: {error:#}"),
            )];
        }
    };
    for board in boards {
        let blocks = |one: &Condition| one.blocks_scheduling && one.subject.name == board.name;
        board.is_unfit = conditions.iter().any(blocks);
    }
    verdicts::conditions(&conditions)
}
