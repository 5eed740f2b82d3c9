//! Services and tasks in answers: Docker lists each port of a range.

use model::{Service, Task, unfold_ports};
use serde::{Serialize, Serializer};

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

impl Serialize for Unfolded<Task> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if !self.0.has_port_ranges() {
            return self.0.serialize(out);
        }
        let mut task = self.0.clone();
        if let Some(ports) = task
            .status
            .port_status
            .as_mut()
            .and_then(|status| status.ports.as_mut())
        {
            *ports = unfold_ports(ports);
        }
        task.serialize(out)
    }
}
