//! Heartbeats of a node to its leader. Nothing else of the session keeps them back: a card may take longer to write an assignment than the
//! leader waits, which would give the board's tasks to others.

use crate::node_info::NodeInfo;
use model::{NodeDescription, Timestamp};
use rpc::proto::{self, FromNode, from_node};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tonic::Status;

/// A heartbeat, with the board's description if that is new.
pub(super) fn heartbeat(me: &NodeInfo, description: Option<&NodeDescription>) -> from_node::Message {
    let raft_numbers = *me.raft_numbers.borrow();
    from_node::Message::Heartbeat(proto::Heartbeat {
        raft_id: raft_numbers.open.unwrap_or_default(),
        lost: raft_numbers.lost.unwrap_or_default(),
        description: description.map(rpc::encode).unwrap_or_default(),
        unfit: me.unfit(),
        conditions: me.encoded_conditions(),
        // As the clock says, however hard that is to believe.
        time_ms: Timestamp::now().as_millisecond(),
        clock_synchronized: me.clock_sync.is_synchronized(),
        clock_set_seconds_ago: me.clock_sync.set_seconds_ago(),
    })
}

/// Sends one in every period, and at once when the period, or what they report, has changed. The status says why it ended.
pub(super) async fn send(
    me: &NodeInfo,
    out: mpsc::Sender<FromNode>,
    mut period: watch::Receiver<Duration>,
) -> Status {
    let (mut raft_numbers, mut conditions) = (me.raft_numbers.clone(), me.conditions.clone());
    loop {
        let message = Some(heartbeat(me, None));
        if out.send(FromNode { message }).await.is_err() {
            return Status::unavailable("sending to the leader failed");
        }
        let next = *period.borrow_and_update();
        let changed = tokio::select! {
            () = tokio::time::sleep(next) => Ok(()),
            changed = period.changed() => changed,
            changed = raft_numbers.changed() => changed,
            changed = conditions.changed() => changed,
        };
        if changed.is_err() {
            return Status::cancelled("closing");
        }
    }
}
