//! Messages from a node, for as long as its session lasts.

use super::log_broker::unsubscribe;
use super::registration::{self, note_time, unfit};
use super::sessions::SessionHandle;
use super::volumes;
use crate::ManagerContext;
use crate::reported_state::{RaftReport, grace};
use model::{NodeDescription, NodeId, TaskId, TaskStatus, Unfit};
use rpc::proto::{self, FromNode, from_node};
use std::sync::Arc;
use tokio::sync::watch;
use tonic::{Status, Streaming};

/// The state that a node reports of itself with each heartbeat.
pub(super) type Heartbeat = (RaftReport, Option<Unfit>);

/// Takes messages until the node ends its session, or is silent for too long. New descriptions of it go to `descriptions`.
pub(super) async fn run(
    inner: &Arc<ManagerContext>,
    node: &NodeId,
    handle: &SessionHandle,
    (mut raft_report, mut unfit_now): Heartbeat,
    descriptions: &watch::Sender<NodeDescription>,
    mut incoming: Streaming<FromNode>,
) -> Status {
    loop {
        let patience = grace(&inner.store.view());
        let message = match tokio::time::timeout(patience, incoming.message()).await {
            Err(_) => return Status::deadline_exceeded("the node missed three heartbeats"),
            Ok(Err(status)) => return status,
            Ok(Ok(None)) => return Status::ok("ended by the node"),
            Ok(Ok(Some(message))) => message,
        };
        handle.note_contact();
        match message.message {
            Some(from_node::Message::Heartbeat(heartbeat)) => {
                raft_report.raft_id = Some(heartbeat.raft_id).filter(|id| *id != 0);
                raft_report.lost = Some(heartbeat.lost).filter(|id| *id != 0);
                note_time(inner, node, heartbeat.time_ms);
                inner.board_clocks.note(node, &heartbeat);
                inner.reported.take_conditions(node, &heartbeat.conditions);
                match unfit(&heartbeat.unfit) {
                    Ok(now) => unfit_now = now,
                    Err(status) => return status,
                }
                if !heartbeat.description.is_empty() {
                    match registration::description(&heartbeat.description) {
                        Ok(new) => drop(descriptions.send_replace(new)),
                        Err(status) => return status,
                    }
                }
            }
            Some(from_node::Message::Statuses(statuses)) => {
                let view = inner.store.view();
                inner.reported.take_statuses(&view, node, parse(statuses));
            }
            Some(from_node::Message::NetworkApplied(applied)) => {
                inner.network_states.acknowledge(node, applied.number)
            }
            Some(from_node::Message::Lines(lines)) => {
                let subscription = lines.subscription;
                let is_read = inner.logs.take(node, lines).await;
                if !is_read {
                    inner.sessions.send(node, unsubscribe(subscription));
                }
            }
            Some(from_node::Message::LinesEnd(end)) => inner.logs.end(node, end),
            Some(from_node::Message::VolumeReports(reports)) => {
                inner.reported.take_volumes(node, volumes::parse(reports));
            }
            Some(from_node::Message::Inventory(inventory)) => {
                // An unreadable report counts as empty: keeping the previous one would hide the change.
                inner
                    .reported
                    .take_inventory(node, serde_json::from_slice(&inventory).ok());
            }
            Some(from_node::Message::Usage(usage)) => {
                let usage = serde_json::from_slice(&usage).ok();
                inner.reported.take_usage(&inner.store.view(), node, usage);
            }
            Some(from_node::Message::ProbeResult(result)) => inner.witnesses.take(node, result),
            Some(from_node::Message::Hello(_)) | None => {}
        }
        inner
            .reported
            .note_heartbeat(node, raft_report, unfit_now.as_ref());
    }
}

/// Parses a node's task statuses. An unreadable status, from a newer release for example, is skipped: ending the session would lose the
/// node with all its tasks.
fn parse(statuses: proto::Statuses) -> Vec<(TaskId, TaskStatus)> {
    let parse = |status: proto::Status| match serde_json::from_slice(&status.status) {
        Ok(read) => Some((status.task.into(), read)),
        Err(error) => {
            tracing::warn!(task = status.task, %error, "ignored an unreadable task status");
            None
        }
    };
    statuses.statuses.into_iter().filter_map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TaskState;

    #[test]
    fn a_status_that_can_not_be_read_hides_no_other() {
        let status = |task: &str, status: &'static str| proto::Status {
            task: task.to_owned(),
            status: status.into(),
        };
        let statuses = proto::Statuses {
            statuses: vec![
                status("a", r#"{"State":"levitating"}"#),
                status("b", r#"{"State":"running"}"#),
            ],
        };
        let read = parse(statuses);
        assert_eq!(read.len(), 1);
        assert_eq!((read[0].0.as_str(), read[0].1.state), ("b", TaskState::Running));
    }
}
