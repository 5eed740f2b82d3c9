//! Reports the containers that hang.

use crate::Backend;
use appliance::conditions::Source;
use model::{Condition, ConditionKind, first_names};
use runtime::Hung;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) async fn follow(backend: Arc<Backend>) {
    let mut hung = backend.runtime.hung();
    loop {
        let condition = condition(&hung.borrow_and_update());
        backend.node.conditions.set(Source::Hangs, condition);
        if hung.changed().await.is_err() {
            return;
        }
    }
}

fn condition(hung: &Hung) -> Option<Condition> {
    let names = Vec::from_iter(hung.values().cloned().collect::<BTreeSet<_>>());
    let message = format!("starting or stopping a process hangs in {}", first_names(&names));
    let advice = "check the NAS or disk that is mounted there; if that is gone for good, restart the board";
    (!names.is_empty()).then(|| Condition::new(ConditionKind::ContainerHangs, message).advise(advice))
}
