//! The clocks that nodes report with their heartbeats, and the time that each node is told to take.

use crate::best_clock::{self, Best, Origin, Reading, TOLERANCE};
use model::{NodeId, Timestamp};
use parking_lot::Mutex;
use rpc::proto;
use state::View;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The choice is made once for all nodes in this time, so that a heartbeat costs the same in a cluster of any size.
const CHOICE_AGE: Duration = Duration::from_secs(1);
/// The clock of a node that has been silent for so long is forgotten.
const REPORT_AGE: Duration = Duration::from_secs(20);

/// The nodes' clocks. They are advanced by the monotonic clock, as the leader's own wall clock may be set at any moment.
#[derive(Default)]
pub(crate) struct BoardClocks(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    reports: HashMap<NodeId, (Reading, Instant)>,
    choice: Option<Choice>,
}

struct Choice {
    made: Instant,
    /// The best clock at that moment, and its board's name.
    best: Option<(Best, String)>,
}

fn advanced(reading: Reading, passed: Duration) -> Reading {
    let time = reading.time.checked_add(passed).unwrap_or(reading.time);
    Reading { time, ..reading }
}

impl BoardClocks {
    /// Notes the clock in a node's heartbeat.
    pub fn note(&self, node: &NodeId, heartbeat: &proto::Heartbeat) {
        let Ok(time) = Timestamp::from_millisecond(heartbeat.time_ms) else {
            return;
        };
        let origin = match heartbeat.clock_set_seconds_ago {
            _ if heartbeat.clock_synchronized => Origin::Server,
            Some(seconds) => Origin::Owner(Duration::from_secs(seconds)),
            None => Origin::Free,
        };

        let mut inner = self.0.lock();
        let before = inner
            .reports
            .insert(node.clone(), (Reading { time, origin }, Instant::now()));
        // An outdated choice would undo a step that the owner or a time server has just made.
        // A new node that agrees with the best clock is no reason to choose again: after an election, all nodes are new.
        let best = inner
            .choice
            .as_ref()
            .and_then(|choice| Some((choice.best.as_ref()?.0.reading, choice.made)));
        let expected = before
            .or(best)
            .map(|(reading, at)| advanced(reading, at.elapsed()).time);
        if expected.is_none_or(|expected| time.duration_since(expected).abs() >= TOLERANCE / 2) {
            inner.choice = None;
        }
    }

    /// The time that a node is to take, and the name of the board that has it; none if the node keeps its own.
    pub fn advice(&self, node: &NodeId, view: impl FnOnce() -> View) -> Option<(Timestamp, String)> {
        let mut inner = self.0.lock();
        if inner
            .choice
            .as_ref()
            .is_none_or(|choice| choice.made.elapsed() >= CHOICE_AGE)
        {
            inner.reports.retain(|_, (_, at)| at.elapsed() < REPORT_AGE);
            inner.choice = Some(inner.choose(&view()));
        }

        let choice = inner.choice.as_ref()?;
        let (best, board) = choice.best.as_ref()?;
        let reading = advanced(best.reading, choice.made.elapsed());
        let (own, at) = inner.reports.get(node)?;
        let own = advanced(*own, at.elapsed());
        best_clock::should_follow(own, Best { reading, ..*best }, pki::build_time())
            .then(|| (reading.time, board.clone()))
    }
}

impl Inner {
    fn choose(&self, view: &View) -> Choice {
        let cluster = view.cluster().map(|cluster| &**cluster);
        let trusted = self.reports.iter().filter_map(|(id, (reading, at))| {
            let node = view.node(id).filter(|node| node.is_trusted_by(cluster))?;
            Some((&node.description.hostname, advanced(*reading, at.elapsed())))
        });
        let (names, readings): (Vec<&String>, Vec<Reading>) = trusted.unzip();

        let best = best_clock::best(&readings, pki::build_time());
        Choice {
            made: Instant::now(),
            best: best.map(|best| (best, names[best.index].clone())),
        }
    }
}
