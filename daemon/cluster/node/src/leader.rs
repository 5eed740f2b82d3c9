//! The node's one source for the leader's identity: Raft on a manager, the session on a worker.

use crate::node::Node;
use agent::SessionState;
use store::FAILOVER_TIMEOUT;
use tokio::time::{Instant, timeout_at};

impl Node {
    /// The id of the node that leads, as far as this node knows.
    pub fn leader(&self) -> Option<String> {
        match self.store() {
            Some(store) => store.status().borrow().leader.as_ref().map(ToString::to_string),
            None => leader_of(&self.session_state.borrow()),
        }
    }

    /// Like [`Self::leader`], but waits for the result of a failover. If the leader has been missing for longer, this returns at once.
    pub async fn wait_for_leader(&self) -> Option<String> {
        match self.store() {
            Some(store) => store.wait_for_leader().await.map(|leader| leader.to_string()),
            None => wait_for_session(self.session_state.clone()).await,
        }
    }
}

fn leader_of(session: &SessionState) -> Option<String> {
    let leader = session.managers.first().filter(|_| session.connected);
    leader.map(|leader| leader.node.clone())
}

async fn wait_for_session(mut session: tokio::sync::watch::Receiver<SessionState>) -> Option<String> {
    let lost_at = {
        let state = session.borrow();
        state
            .lost_at
            .filter(|_| !state.connected)
            .unwrap_or_else(Instant::now)
    };
    let connected = session.wait_for(|session| leader_of(session).is_some());
    let connected = timeout_at(lost_at + FAILOVER_TIMEOUT, connected)
        .await
        .ok()?
        .ok()?;
    leader_of(&connected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::sync::watch;

    fn session(leader: &str, connected: bool) -> SessionState {
        let leader = rpc::proto::Manager {
            node: leader.to_owned(),
            address: String::new(),
        };
        SessionState {
            managers: vec![leader],
            connected,
            lost_at: (!connected).then(Instant::now),
            ..SessionState::default()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_waits_for_a_failover_but_not_through_an_outage() {
        let (sessions, watched) = watch::channel(session("old", false));
        let (leader, _) = tokio::join!(wait_for_session(watched.clone()), async {
            sessions.send_replace(session("new", true))
        });
        assert_eq!(leader.as_deref(), Some("new"));

        sessions.send_replace(session("new", false));
        assert_eq!(wait_for_session(watched.clone()).await, None);
        let waited = tokio::time::timeout(Duration::from_secs(1), wait_for_session(watched));
        assert_eq!(waited.await, Ok(None));
    }
}
