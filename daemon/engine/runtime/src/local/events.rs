//! `docker events` of this board.

use super::Local;
use crate::container::container_event;
use exec::local::{LocalEvents, Stream};
use model::{Event, Labels, LocalContainer, Timestamp};

impl LocalEvents for Local {
    fn publish_event(&self, container: &LocalContainer, action: &str, more: &[(&str, String)]) {
        let event = container_event(&container.id, &container.task, action, more);
        self.engine.events.publish(event);
    }

    fn publish_pruned(&self, kind: &'static str, reclaimed: u64) {
        self.engine.events.publish(Event {
            kind,
            action: "prune".to_owned(),
            id: String::new(),
            attributes: Labels::from([("reclaimed".to_owned(), reclaimed.to_string())]),
            at: Timestamp::now(),
            only_here: false,
        });
    }

    fn events_since(&self, since: Option<Timestamp>) -> (Vec<Event>, Stream<Event>) {
        self.engine.events.since(since)
    }
}
