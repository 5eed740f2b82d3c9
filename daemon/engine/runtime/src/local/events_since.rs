//! `docker events` of this board.

use super::Local;
use futures::stream::BoxStream;
use model::{Event, Labels, Timestamp};

impl Local {
    /// Returns the events since then, as far as they are kept, and a stream of those to come.
    pub fn events_since(
        &self,
        since: Option<Timestamp>,
    ) -> (Vec<Event>, BoxStream<'static, Result<Event, String>>) {
        self.engine.events.since(since)
    }

    /// Publishes that unused objects were removed, and how many bytes that freed.
    pub fn publish_pruned(&self, kind: &'static str, reclaimed: u64) {
        self.engine.events.publish(Event {
            kind,
            action: "prune".to_owned(),
            id: String::new(),
            attributes: Labels::from([("reclaimed".to_owned(), reclaimed.to_string())]),
            at: Timestamp::now(),
            only_here: false,
        });
    }
}
