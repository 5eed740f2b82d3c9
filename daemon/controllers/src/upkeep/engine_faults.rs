//! Reports a containerd that fails, and images that are damaged. A board whose containerd fails gets no new tasks.

use crate::Backend;
use appliance::conditions::Source;
use node::loop_inputs::Inputs;
use std::sync::Arc;

/// Keeps the conditions current.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let faults = [
            backend.runtime.containerd_fault(),
            backend.runtime.damaged_images(),
        ];
        let conditions = faults.into_iter().filter_map(|fault| fault.borrow().clone());
        backend.node.conditions.set(Source::Containerd, conditions);
        inputs.changed().await;
    }
}
