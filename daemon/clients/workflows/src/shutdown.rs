//! Switches all boards off together.

use anyhow::{bail, ensure};
use client::ApiClient;
use client::operations::{Polled, Watch};
use futures::future::join_all;
use management::{OperationSpec, Phase, api};
use model::errdefs::Error;
use model::{Node, NodeId, NodeState, OperationId, Protocol};
use std::time::Duration;

/// How long a shutdown waits for a leader.
const LEADER_PATIENCE: Duration = Duration::from_secs(20);

/// The boards that can be shut down.
pub struct Shutdown {
    /// Their host names and nodes.
    pub boards: Vec<(String, NodeId)>,
    /// A sentence for each other board.
    pub notes: Vec<String>,
}

impl Shutdown {
    /// Chooses among a cluster's nodes.
    ///
    /// # Errors
    /// If a board's release can't shut down, or no board is left.
    pub fn of(mut nodes: Vec<Node>) -> anyhow::Result<Self> {
        nodes.sort_by(|one, other| one.description.hostname.cmp(&other.description.hostname));
        let (mut boards, mut notes) = (Vec::new(), Vec::new());
        for node in &nodes {
            let name = &node.description.hostname;
            match node.status.state {
                _ if !node.runs_image() => {
                    notes.push(format!("{name} does not run Bramble's image, and stays on"))
                }
                NodeState::Down => notes.push(format!("{name} does not answer: make sure that it is off")),
                // A member that is too old for the cluster stays ready, and would be the only board that stays on.
                _ if node.protocol() < Protocol::V3 => {
                    bail!(
                        "{name} runs an older release, so no board was shut down: run poweroff on each board"
                    )
                }
                _ => boards.push((name.clone(), node.id.clone())),
            }
        }
        ensure!(
            !boards.is_empty(),
            "there is no board to shut down: {}",
            notes.join("; ")
        );
        Ok(Self { boards, notes })
    }

    /// Has the leader stop the services that depend on services of other boards. The shutdown goes on without that if the leader can't, as
    /// with a release before this operation.
    async fn prepare(api_client: &ApiClient) -> Result<(), Error> {
        let id = OperationId::generate(&mut rand::rng());
        api_client
            .call(api::start_operation(id.as_str(), &OperationSpec::PrepareShutdown))
            .await?;

        let mut watch = Watch::new(api_client, id.as_str()).with_patience(LEADER_PATIENCE);
        loop {
            if let Polled::Current(operation) = watch.poll().await?
                && (operation.status.state.has_ended() || operation.status.phase == Phase::SwitchingOff)
            {
                return Ok(());
            }
        }
    }

    /// Asks all boards at once, and returns each board's name with its answer.
    pub async fn perform(&self, api_client: &ApiClient) -> Vec<(&str, Result<(), Error>)> {
        let _ = Box::pin(Self::prepare(api_client)).await;

        let answers = join_all(
            self.boards
                .iter()
                .map(|(_, id)| api_client.call(api::shut_down(id.as_str()))),
        )
        .await;
        self.boards
            .iter()
            .map(|(name, _)| name.as_str())
            .zip(answers)
            .collect()
    }
}
