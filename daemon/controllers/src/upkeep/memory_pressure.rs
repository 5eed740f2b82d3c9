//! Reports when the containers keep waiting for memory, and names the app that has the most.

use crate::Backend;
use appliance::conditions::Source;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use model::{Condition, ConditionKind, LocalContainer, size_in_words};
use node::loop_inputs::Inputs;
use runtime::memory;
use std::sync::Arc;

/// Keeps the condition current.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut is_reported = false;
    loop {
        inputs.changed().await;
        let is_under_pressure = run_blocking(memory::is_under_pressure).await.unwrap_or(false);
        if is_under_pressure == is_reported {
            continue;
        }
        let condition = match is_under_pressure {
            true => {
                let containers = backend.runtime.local().containers().await.unwrap_or_default();
                run_blocking(move || condition(&containers)).await.ok()
            }
            false => None,
        };
        is_reported = condition.is_some();
        backend.node.conditions.set(Source::Memory, condition);
    }
}

/// Blocks.
fn condition(containers: &[LocalContainer]) -> Condition {
    let largest = containers
        .iter()
        .map(|one| (memory::used_by(one), &one.task.origin.service_name))
        .max();
    let (message, name) = (
        "the containers keep waiting for memory",
        largest.map_or("the largest app", |(_, name)| name),
    );
    let most = largest.map(|(bytes, _)| format!("; {name} has the most, {}", size_in_words(bytes)));
    Condition::new(
        ConditionKind::MemoryPressure,
        format!("{message}{}", most.unwrap_or_default()),
    )
    .advise(format!(
        "move {name} to a board with more memory, or change its memory limit"
    ))
}
