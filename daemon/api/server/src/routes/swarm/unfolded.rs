//! Services and tasks in answers: Docker lists each port of a range.

use model::{RestartPolicy, Service, Task, unfold_ports};
use serde::{Serialize, Serializer};
use std::sync::Arc;

/// An object whose ranges are unfolded while it is written, so that a list has only one such object in memory at a time.
pub(crate) struct Unfolded<T>(pub T);

impl Serialize for Unfolded<Service> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if !self.0.has_port_ranges() {
            return self.0.serialize(out);
        }
        let mut service = self.0.clone();
        service.unfold_ports();
        service.serialize(out)
    }
}

impl Serialize for Unfolded<Arc<Task>> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let mut task = Task::clone(&self.0);
        // Docker's engine shows an empty list of ports for a task that has none.
        let status = task.status.port_status.get_or_insert_default();
        if let Some(ports) = status.ports.as_mut().filter(|_| self.0.has_port_ranges()) {
            *ports = unfold_ports(ports);
        }
        task.spec.restart_policy = task.spec.restart_policy.map(RestartPolicy::with_defaults);
        task.serialize(out)
    }
}
