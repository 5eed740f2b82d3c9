//! Orders that the node gets from the managers in its session.

use agent::SessionState;
use tokio::sync::watch;

/// The managers' orders. The agent writes them; the node's life voids those that no manager stands behind any more.
#[derive(Default)]
pub(crate) struct Session(watch::Sender<SessionState>);

impl Session {
    pub fn subscribe(&self) -> watch::Receiver<SessionState> {
        self.0.subscribe()
    }

    /// For the agent.
    pub fn sender(&self) -> &watch::Sender<SessionState> {
        &self.0
    }

    /// Voids all: the node is in another cluster, or in none.
    pub fn reset(&self) {
        self.0.send_replace(SessionState::default());
    }

    /// Voids a role under a number in Raft that counts no more.
    pub fn invalidate_role(&self, raft_id: Option<u64>) {
        self.0.send_modify(|session_state| {
            session_state.role = session_state.role.filter(|role| Some(role.raft_id) != raft_id)
        });
    }

    /// Adds nodes that may be managers by now.
    pub fn expect_managers(&self, members: Vec<store::MemberInfo>) {
        let managers = members.into_iter().map(|member| rpc::proto::Manager {
            node: member.node.to_string(),
            address: member.address,
        });
        self.0
            .send_modify(|session_state| session_state.managers.extend(managers));
    }

    /// Voids all that other managers said.
    pub fn only(&self, me: &str) {
        self.0.send_modify(|session_state| {
            session_state.role = None;
            session_state.managers.retain(|manager| manager.node == me);
        });
    }
}
