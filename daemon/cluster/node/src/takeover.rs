//! What this board knows for a takeover: its copy of the store, and the manager's signs of life.

use crate::candidates;
use crate::node::Node;
use futures::future::join_all;
use manager::standby::only_manager;
use manager::takeover::{self, Contact};
use model::{Condition, ConditionKind, TakeoverStatus};
use rpc::Probed;
use state::View;
use std::time::Duration;

/// A manager that has sent a Raft message within this time is running.
const ALIVE_WITHIN: Duration = Duration::from_secs(3);
/// The time without a session after which a takeover is suggested: longer than a restart of the manager's daemon.
const LOST_AFTER: Duration = Duration::from_secs(15);

impl Node {
    /// This standby's copy of the store, once it is complete.
    pub fn complete_copy(&self) -> Option<View> {
        let copy = self.standby.borrow().clone()?;
        Some(copy.view()).filter(|view| takeover::is_complete(view, &copy.me().node, copy.me().id))
    }

    /// What a takeover would do now. Probes a silent manager's addresses, which takes a moment.
    pub async fn takeover_status(&self) -> TakeoverStatus {
        let mut contact = self.manager_contact();
        let manager = self.complete_copy().and_then(|view| only_manager(&view).cloned());
        if let Some(manager) = manager.filter(|_| !contact.is_alive) {
            let addresses = candidates::of_node(self, manager.id.as_str());
            let probed = join_all(addresses.into_iter().map(rpc::probe)).await;
            contact = self.manager_contact();
            contact.answers = probed.iter().any(|probed| *probed != Probed::Silent);
        }
        takeover::status(self.complete_copy().as_ref(), &self.id().into(), contact)
    }

    fn manager_contact(&self) -> Contact {
        let copy = self.standby.borrow().clone();
        let heard = copy.filter(|copy| copy.last_followed().is_some());
        let silence = heard.map(|copy| copy.leader_heard_at().elapsed());
        Contact {
            last: silence.and_then(|silence| self.clock.now().checked_sub(silence).ok()),
            is_alive: self.session_state.borrow().connected
                || silence.is_some_and(|silence| silence < ALIVE_WITHIN),
            answers: false,
        }
    }

    /// The condition of a standby whose manager has been silent for a while.
    pub(crate) fn manager_lost(&self) -> Option<Condition> {
        let lost_at = self.session_state.borrow().lost_at?;
        if lost_at.elapsed() < LOST_AFTER || self.manager_contact().is_alive {
            return None;
        }
        let view = self.complete_copy()?;
        let manager = &only_manager(&view)?.description.hostname;
        let message = format!("the only manager, {manager}, does not answer; this board is its standby");
        Some(
            Condition::new(ConditionKind::ManagerLost, message).advise(format!(
                "if {manager} won't be back soon, switch it off, and run on this board: bramble takeover"
            )),
        )
    }
}
