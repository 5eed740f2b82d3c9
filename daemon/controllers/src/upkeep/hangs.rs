//! Reports the containers that hang.

use crate::Backend;
use appliance::conditions::Source;
use model::{Condition, ConditionKind, first_names};
use node::loop_inputs::Inputs;
use runtime::Hung;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Keeps the condition current.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let condition = condition(&backend.runtime.hung().borrow());
        backend.node.conditions.set(Source::Hangs, condition);
        inputs.changed().await;
    }
}

fn condition(hung: &Hung) -> Option<Condition> {
    let names = Vec::from_iter(hung.values().cloned().collect::<BTreeSet<_>>());
    let message = format!("starting or stopping a process hangs in {}", first_names(&names));
    let advice = "check the NAS or disk that is mounted there; if that is gone for good, restart the board";
    (!names.is_empty()).then(|| Condition::new(ConditionKind::ContainerHangs, message).advise(advice))
}
