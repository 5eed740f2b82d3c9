//! The last events of a board or of the cluster, for `docker events`. They are in memory only. This module must not know what they are
//! about.

use futures::StreamExt as _;
use futures::stream::BoxStream;
use model::{Event, Timestamp};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};
use tokio::sync::broadcast;
use tokio_stream::wrappers::BroadcastStream;

/// Past events that a board keeps (Docker's number).
const OF_BOARD: usize = 256;
/// The limit on the events' total text size: container events carry all labels, and exec events the whole command.
const MAX_PAST_BYTES: usize = 2 << 20;

/// The last events, and their subscribers.
pub struct EventLog {
    /// Weak: an event that waits for a slow subscriber takes no memory once it is no longer kept.
    subscribers: broadcast::Sender<Weak<Event>>,
    past: Mutex<PastEvents>,
    /// By their container's id.
    deferred: Mutex<HashMap<String, Vec<Event>>>,
}

impl Default for EventLog {
    fn default() -> Self {
        Self::with_limit(OF_BOARD)
    }
}

/// The last events, and the bytes of their text.
struct PastEvents {
    /// The maximum number of events.
    limit: usize,
    events: VecDeque<Arc<Event>>,
    bytes: usize,
}

impl PastEvents {
    /// Adds an event, whatever its size, and evicts the oldest events that exceed the limits.
    fn add(&mut self, event: Arc<Event>) {
        self.bytes += text_bytes(&event);
        self.events.push_back(event);
        while self.events.len() > self.limit || (self.bytes > MAX_PAST_BYTES && self.events.len() > 1) {
            let dropped = self.events.pop_front();
            self.bytes -= dropped.map_or(0, |event| text_bytes(&event));
        }
    }
}

fn text_bytes(event: &Event) -> usize {
    let attributes = event.attributes.iter();
    let attributes = attributes.map(|(name, value)| name.len() + value.len());
    event.action.len() + attributes.sum::<usize>()
}

impl EventLog {
    /// A log that keeps so many events, at least one.
    pub fn with_limit(limit: usize) -> Self {
        let past = PastEvents {
            limit,
            events: VecDeque::new(),
            bytes: 0,
        };
        Self {
            subscribers: broadcast::channel(limit).0,
            past: Mutex::new(past),
            deferred: Mutex::default(),
        }
    }

    /// Adds an event and sends it to all subscribers.
    pub fn publish(&self, event: Event) {
        let event = Arc::new(event);
        let mut past = self.past.lock();
        let sent = Arc::downgrade(&event);
        past.add(event);
        // Sent under the lock: a new subscriber gets each event once. There may be none.
        let _ = self.subscribers.send(sent);
    }

    /// Stores the events of a container's exit for [`Self::publish_deferred`], replacing any stored earlier.
    pub fn defer(&self, container: &str, events: Vec<Event>) {
        self.deferred.lock().insert(container.to_owned(), events);
    }

    /// Publishes a container's deferred events once, with the current time.
    pub fn publish_deferred(&self, container: &str) {
        let events = self.deferred.lock().remove(container);
        for event in events.into_iter().flatten() {
            self.publish(Event {
                at: Timestamp::now(),
                ..event
            });
        }
    }

    /// Drops a container's deferred events.
    pub fn forget(&self, container: &str) {
        self.deferred.lock().remove(container);
    }

    /// Returns the retained events, and a receiver for new ones. An event that is evicted before it is read is lost.
    pub fn subscribe(&self) -> (Vec<Arc<Event>>, broadcast::Receiver<Weak<Event>>) {
        let past = self.past.lock();
        (
            past.events.iter().cloned().collect(),
            self.subscribers.subscribe(),
        )
    }

    /// Returns the retained events since a time, and a stream of new ones. The stream reports when a slow reader has missed events.
    pub fn since(&self, since: Option<Timestamp>) -> (Vec<Event>, BoxStream<'static, Result<Event, String>>) {
        let (past, live) = self.subscribe();
        let past = past
            .into_iter()
            .filter(|event| since.is_some_and(|since| event.at >= since))
            .map(Arc::unwrap_or_clone);
        let live = BroadcastStream::new(live).map(|event| {
            let event = event.ok().and_then(|event| event.upgrade());
            event
                .map(Arc::unwrap_or_clone)
                .ok_or_else(|| "the client reads too slowly: events were dropped".to_owned())
        });
        (past.collect(), Box::pin(live))
    }

    /// Drops the events that are kept.
    pub fn clear(&self) {
        let mut past = self.past.lock();
        past.events.clear();
        past.bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(number: usize) -> Event {
        Event {
            kind: "container",
            action: "start".to_owned(),
            id: number.to_string(),
            attributes: model::Labels::new(),
            at: Timestamp::UNIX_EPOCH,
            only_here: false,
        }
    }

    #[test]
    fn events_are_kept_up_to_a_bound() {
        let log = EventLog::default();
        for number in 0..OF_BOARD + 3 {
            log.publish(event(number));
        }
        let (past, mut live) = log.subscribe();
        assert_eq!((past.len(), past[0].id.as_str()), (OF_BOARD, "3"));
        log.publish(event(7));
        assert_eq!(live.try_recv().unwrap().upgrade().unwrap().id, "7");
        assert!(live.try_recv().is_err());
    }

    #[test]
    fn large_labels_take_little_memory_however_many_events_have_them() {
        let log = EventLog::default();
        let large = |number| Event {
            attributes: model::Labels::from([("text".to_owned(), "x".repeat(MAX_PAST_BYTES / 2 - 100))]),
            ..event(number)
        };
        let (_, mut slow) = log.subscribe();
        for number in 0..5 {
            log.publish(large(number));
        }
        let waiting = std::iter::from_fn(|| slow.try_recv().ok());
        assert_eq!(waiting.filter_map(|event| event.upgrade()).count(), 2);
        let ids = |log: &EventLog| -> Vec<String> {
            let (past, _) = log.subscribe();
            past.iter().map(|event| event.id.clone()).collect()
        };
        assert_eq!(ids(&log), ["3", "4"]);
        log.publish(Event {
            action: "x".repeat(MAX_PAST_BYTES + 1),
            ..event(5)
        });
        assert_eq!(ids(&log), ["5"]);
        log.publish(event(6));
        assert_eq!(ids(&log), ["6"]);
        log.publish(event(7));
        assert_eq!(ids(&log), ["6", "7"]);
    }

    #[tokio::test]
    async fn a_reader_gets_the_events_since_a_time_and_those_to_come() {
        let log = EventLog::with_limit(3);
        let at = |second| Event {
            at: Timestamp::from_second(second).unwrap(),
            ..event(0)
        };
        for second in 1..=5 {
            log.publish(at(second));
        }
        let past = |since| log.since(Timestamp::from_second(since).ok()).0;
        assert_eq!(past(0), [at(3), at(4), at(5)]);
        assert_eq!(past(5), [at(5)]);
        assert!(log.since(None).0.is_empty());
        let (_, coming) = log.since(None);
        log.publish(at(6));
        let next: Vec<_> = coming.take(1).collect().await;
        assert_eq!(next, [Ok(at(6))]);
        log.clear();
        assert!(past(0).is_empty());
    }

    #[test]
    fn deferred_events_are_published_once() {
        let log = EventLog::default();
        log.defer("a", vec![event(1)]);
        log.defer("b", vec![event(2)]);
        log.publish_deferred("a");
        log.publish_deferred("a");
        log.forget("b");
        log.publish_deferred("b");
        let (past, _) = log.subscribe();
        assert_eq!((past.len(), past[0].id.as_str()), (1, "1"));
        assert!(past[0].at > Timestamp::UNIX_EPOCH);
    }
}
