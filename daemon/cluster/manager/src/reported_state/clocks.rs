//! Clock handling: jumps of this board's clock, and skew between the nodes' clocks.

use super::{Inner, ReportedState};
use jiff::SignedDuration;
use model::{NodeId, Timestamp};
use std::sync::Arc;
use tokio::time::Instant;

/// Smaller adjustments are routine corrections, not jumps.
const JUMP: SignedDuration = SignedDuration::from_secs(5);

/// Every heartbeat to a node needs the median of all clocks. The median is used again once for every so many nodes, so that a heartbeat costs
/// the same in a cluster of any size.
const NODES_PER_USE: usize = 8;

/// Converts a node's timestamp to our clock. A timestamp in the future was taken before the node's clock was corrected.
pub(super) fn by_our_clock(noted: Timestamp, ahead: SignedDuration, now: Timestamp) -> Timestamp {
    let moment = match ahead.abs() < JUMP {
        true => noted,
        false => noted.checked_sub(ahead).unwrap_or(now),
    };
    match moment.duration_since(now) < JUMP {
        true => moment,
        false => now,
    }
}

impl Inner {
    /// Shifts the recorded times when the clock jumps. Otherwise a briefly silent board would appear dead for years after a clock
    /// without a battery jumps from 1970 to today.
    pub(super) fn follow(&mut self, now: Timestamp, instant: Instant) {
        let (began, noted) = *self.moment.get_or_insert((instant, now));
        let passed = SignedDuration::try_from(instant.duration_since(began)).unwrap_or_default();
        let jump = now.duration_since(noted) - passed;
        if jump.abs() < JUMP {
            return;
        }
        tracing::info!(seconds = jump.as_secs(), "the system clock jumped");
        self.moment = Some((instant, now));
        let reports = Arc::make_mut(&mut self.reports);
        reports.steady_since = now;
        reports.edit_nodes(|_, report| report.since = report.since.checked_add(jump).unwrap_or(now));
        // Otherwise the nodes' reports until their next heartbeat would appear long past.
        for ahead in self.ahead.values_mut() {
            *ahead -= jump;
        }
        self.usual_ahead = None;
    }
}

impl ReportedState {
    /// Notes the time that a node's clock shows.
    pub fn note_time(&self, id: &NodeId, time: Timestamp) {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        inner.follow(now, Instant::now());
        inner.ahead.insert(id.clone(), time.duration_since(now));
    }

    /// How far a node's clock is ahead of the majority's; zero if there is no majority.
    pub fn ahead(&self, id: &NodeId) -> SignedDuration {
        let now = self.clock.now();
        let mut inner = self.inner.lock();
        let Some(ahead) = inner.ahead.get(id).copied() else {
            return SignedDuration::ZERO;
        };
        // A clock without a battery may show a time before the build's, which is surely wrong.
        let believable = |ahead: &SignedDuration| {
            now.checked_add(*ahead)
                .is_ok_and(|time| time >= pki::build_time())
        };
        if let Some((usual, uses @ 1..)) = inner.usual_ahead {
            inner.usual_ahead = Some((usual, uses - 1));
            return ahead - usual;
        }
        // Only count nodes that are currently connected.
        let here = inner.ahead.iter().filter(|(id, _)| inner.heard.contains_key(*id));
        let mut all: Vec<SignedDuration> = here.map(|(_, ahead)| *ahead).filter(believable).collect();
        match all.as_mut_slice() {
            [] => SignedDuration::ZERO,
            [_, _] if believable(&ahead) => SignedDuration::ZERO,
            all => {
                let usual = *all.select_nth_unstable(all.len() / 2).1;
                inner.usual_ahead = Some((usual, all.len() / NODES_PER_USE));
                ahead - usual
            }
        }
    }

    /// The same in milliseconds.
    pub fn ahead_ms(&self, id: &NodeId) -> i64 {
        i64::try_from(self.ahead(id).as_millis()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reported_state::{RaftReport, report};
    use model::NodeState;
    use pki::Clock;
    use std::net::SocketAddr;
    use std::time::Duration;

    /// A board without a clock battery starts in 1970, and has the right time a moment later.
    #[test]
    fn noted_times_move_when_the_clock_is_set() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let (mut inner, begin) = (Inner::default(), Instant::now());
        let reports = Arc::make_mut(&mut inner.reports);
        reports.nodes.insert("n1".into(), report(NodeState::Down, at(7)));
        // Its clock was set before ours.
        let ahead = SignedDuration::from_secs(1_800_000_002);
        inner.ahead.insert("n1".into(), ahead);
        let mut since = |now, passed| {
            inner.follow(at(now), begin + Duration::from_secs(passed));
            inner.reports.nodes[&NodeId::from("n1")].since.as_second()
        };
        assert_eq!(since(10, 0), 7);
        assert_eq!(since(22, 10), 7, "a clock is corrected in everyday life");
        assert_eq!(since(1_800_000_030, 20), 1_800_000_007);
        assert_eq!(since(1_800_000_040, 30), 1_800_000_007);
        assert_eq!(inner.ahead[&NodeId::from("n1")].as_secs(), 2);
        assert_eq!(inner.reports.steady_since, at(1_800_000_030));
    }

    /// Pauses before restarts and the time for which updates are watched are counted from them.
    #[test]
    fn a_nodes_timestamps_are_converted_to_the_leaders_clock() {
        let at = |second| Timestamp::from_second(second).unwrap();
        for (what, noted, ahead, expected) in [
            ("an ordinary clock", 990, 2, 990),
            ("an hour ahead", 4590, 3600, 990),
            ("an hour behind", -2610, -3600, 990),
            ("ahead until a moment ago", 4590, 0, 1000),
        ] {
            let told = by_our_clock(at(noted), SignedDuration::from_secs(ahead), at(1000));
            assert_eq!(told, at(expected), "{what}");
        }
    }

    #[test]
    fn the_clock_of_most_boards_is_right() {
        let now = pki::build_time() + SignedDuration::from_hours(1);
        let reported = ReportedState::new(Clock::new(move || now));
        let raft_report = RaftReport {
            address: SocketAddr::from(([10, 0, 0, 1], 2377)),
            raft_id: None,
            lost: None,
        };
        let year = SignedDuration::from_hours(8760);
        for (id, time) in [("a", now), ("b", now), ("c", now + year)] {
            reported.note_heartbeat(&id.into(), raft_report, None);
            reported.note_time(&id.into(), time);
        }
        let ahead = |id: &str| reported.ahead(&id.into());
        assert_eq!((ahead("a"), ahead("c")), (SignedDuration::ZERO, year));
        assert_eq!(ahead("stranger"), SignedDuration::ZERO);
        // Two that differ are no majority, unless one shows a time that can't be.
        reported.session_ended(&"b".into());
        assert_eq!(
            (ahead("a"), ahead("c")),
            (SignedDuration::ZERO, SignedDuration::ZERO)
        );
        reported.note_time(&"c".into(), Timestamp::UNIX_EPOCH);
        assert_eq!(ahead("a"), SignedDuration::ZERO);
        assert_eq!(ahead("c"), Timestamp::UNIX_EPOCH.duration_since(now));
    }
}
