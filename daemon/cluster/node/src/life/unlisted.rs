//! The condition for containers that the managers' store is too old to list, and that the leader can't adopt again. The agent keeps
//! them; this module reports them.

use super::Parts;
use crate::node::changed;
use agent::Worker;
use appliance::conditions::Source;
use model::{Condition, ConditionKind, first_names};
use std::convert::Infallible;

impl Parts {
    /// Keeps the condition up to date while this board is a member.
    pub(super) async fn report_unlisted(&self, tasks: &Worker) -> Infallible {
        let mut unlisted = tasks.unlisted();
        loop {
            let reasons: Vec<String> = unlisted.borrow_and_update().values().flatten().cloned().collect();
            let condition = (!reasons.is_empty()).then(|| {
                let message = format!(
                    "docker ps omits containers of this board, because the managers were restored from a backup that is older \
                     than these containers: {}",
                    first_names(&reasons)
                );
                Condition::new(ConditionKind::UnlistedContainers, message)
                    .advise("they keep running, and are listed again once the cause is fixed")
            });
            self.node.conditions.set(Source::Unlisted, condition);
            changed(&mut unlisted).await;
        }
    }
}
