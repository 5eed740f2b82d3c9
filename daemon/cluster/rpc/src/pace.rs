//! How often the two sides of a session hear from each other.

use crate::{HEARTBEAT, SILENCE};
use std::time::Duration;

/// Up to so many nodes, a cluster has the usual pace. Their heartbeats then take about a third of one of the leader's cores.
const LARGE: usize = 1000;
/// The slow pace is so many times slower: its heartbeats stay within the default period of 5 s.
const SLOWDOWN: u32 = 10;

/// The pace of heartbeats, and of a connection's pings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pace {
    /// True in a large cluster, whose leader would otherwise do nothing but hear its nodes.
    pub is_slow: bool,
}

impl Pace {
    /// The pace of large clusters, and of a leader's session with its own board, which can't be lost without the leader.
    pub const SLOW: Self = Self { is_slow: true };

    /// The pace of a cluster of so many nodes.
    pub fn of_cluster(nodes: usize) -> Self {
        Self {
            is_slow: nodes > LARGE,
        }
    }

    /// [`HEARTBEAT`] at this pace.
    pub fn heartbeat(self) -> Duration {
        self.scale(HEARTBEAT)
    }

    /// [`SILENCE`] at this pace.
    pub fn silence(self) -> Duration {
        self.scale(SILENCE)
    }

    /// The time over which workers spread their attempts to reconnect. The handshakes of thousands at once would time out, and
    /// crowd out the managers' election. With the time since its last heartbeat, a worker stays within its three periods.
    pub fn spread(self) -> Duration {
        if self.is_slow {
            2 * self.heartbeat()
        } else {
            Duration::ZERO
        }
    }

    /// A time of the usual pace at this one.
    pub fn scale(self, usual: Duration) -> Duration {
        if self.is_slow { usual * SLOWDOWN } else { usual }
    }
}
