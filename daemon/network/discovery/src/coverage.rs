//! Whether a board has seen enough of its discovery sources to conclude that its cluster does not exist yet. Pure.
//!
//! A gap only keeps the board from founding a cluster; it may always join one.

use crate::founding::{ALONE_TIMEOUT, SETTLE_TIME};
use model::first_names;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// The shortest wait for boards to register again in a store that has restarted. They retry every 3 seconds.
const MIN_REFILL_TIME: Duration = Duration::from_secs(6);

/// What a board knows of its sources other than mDNS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The sources.
    pub sources: Vec<SourceCoverage>,
    /// True if any address, listed or learned, was not tried yet.
    pub has_untried: bool,
    /// A board of an earlier release with the same join key that is in no cluster, and that mDNS does not show. It can't see this board, so
    /// it founds a cluster regardless.
    pub earlier_outsider: Option<SocketAddr>,
}

/// What a board knows of one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceCoverage {
    /// The source's URL without secrets.
    pub name: String,
    /// Its state.
    pub state: SourceState,
    /// The heartbeat, if the source is a store, in which running boards register.
    pub store_heartbeat: Option<Duration>,
    /// True if one of its addresses was not tried yet.
    pub has_untried: bool,
    /// A store's entries that don't answer.
    pub unanswered: Vec<SocketAddr>,
}

/// The state of a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SourceState {
    /// Not read yet.
    Unread,
    /// Unavailable.
    Away {
        /// The beginning of the outage.
        since: Instant,
        /// The last error.
        why: String,
    },
    /// Readable.
    Up {
        /// The first read, or the end of the last outage.
        since: Instant,
        /// True after an outage.
        has_returned: bool,
    },
}

impl SourceState {
    /// The state after a successful read.
    #[must_use]
    pub fn up(&self, now: Instant) -> Self {
        match self {
            Self::Up { .. } => self.clone(),
            _ => Self::Up {
                since: now,
                has_returned: *self != Self::Unread,
            },
        }
    }

    /// The state after a failure.
    #[must_use]
    pub fn away(&self, why: &str, now: Instant) -> Self {
        Self::Away {
            since: match self {
                Self::Away { since, .. } => *since,
                _ => now,
            },
            why: why.to_owned(),
        }
    }
}

/// The reason why a board can't rule out that its cluster exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// This source was not read yet.
    Unread(String),
    /// A source is unavailable, and why.
    Away(String, String),
    /// Addresses of this source, or learned ones, were not tried yet.
    Untried(Option<String>),
    /// A store may have lost its entries, and their boards may be about to register again.
    Refilling(String),
    /// A store's entries don't answer.
    Unanswered(String, Vec<SocketAddr>),
    /// See [`Coverage::earlier_outsider`].
    EarlierOutsider(SocketAddr),
}

impl std::fmt::Display for Gap {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unread(source) => write!(out, "waiting for the discovery source {source}: not read yet"),
            Self::Away(source, why) => write!(out, "waiting for the discovery source {source}: {why}"),
            Self::Untried(Some(source)) => write!(out, "trying the addresses of {source}"),
            Self::Untried(None) => out.write_str("trying the addresses of other boards"),
            Self::Refilling(source) => write!(out, "waiting for other boards to register in {source}"),
            Self::Unanswered(source, addresses) => {
                let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
                let addresses = first_names(&addresses);
                write!(
                    out,
                    "waiting for an answer from {addresses}, registered in {source}"
                )
            }
            Self::EarlierOutsider(address) => write!(
                out,
                "waiting for the board at {address} to be in the cluster, because its release only finds boards by mDNS: update or \
                 unlock that board, or remove it from the discovery source"
            ),
        }
    }
}

impl Coverage {
    /// The gap that keeps a board from founding, and the time after which to ask again. `all_here`: the card names a number of founding
    /// boards, and all of them are in sight.
    pub fn gap(&self, all_here: bool, now: Instant) -> Option<(Duration, Gap)> {
        let unavailable = self.sources.iter().find_map(|source| match &source.state {
            SourceState::Unread => Some(Gap::Unread(source.name.clone())),
            SourceState::Away { why, .. } => Some(Gap::Away(source.name.clone(), why.clone())),
            SourceState::Up { .. } => None,
        });
        let untried = self.has_untried.then(|| {
            let source = self.sources.iter().find(|source| source.has_untried);
            Gap::Untried(source.map(|source| source.name.clone()))
        });
        let earlier = self.earlier_outsider.map(Gap::EarlierOutsider);
        match unavailable.or(earlier).or(untried) {
            Some(gap) => Some((SETTLE_TIME, gap)),
            None => self
                .sources
                .iter()
                .find_map(|source| source.store_gap(all_here, now)),
        }
    }

    /// The time since the last source came up.
    pub fn up_for(&self, now: Instant) -> Option<Duration> {
        let up = self.sources.iter().filter_map(|source| match source.state {
            SourceState::Up { since, .. } => Some(now - since),
            _ => None,
        });
        up.min()
    }
}

impl SourceCoverage {
    /// Both waits count from the moment when the store came up, so no entry can delay founding for ever.
    fn store_gap(&self, all_here: bool, now: Instant) -> Option<(Duration, Gap)> {
        let (SourceState::Up { since, has_returned }, Some(heartbeat)) = (&self.state, self.store_heartbeat)
        else {
            return None;
        };
        let left = |wait: Duration| Some(wait.saturating_sub(now - *since)).filter(|left| !left.is_zero());
        if !self.unanswered.is_empty()
            && let Some(left) = left(heartbeat.max(SETTLE_TIME))
        {
            return Some((left, Gap::Unanswered(self.name.clone(), self.unanswered.clone())));
        }
        // Even at the first read, the store may have restarted a moment ago.
        let refill = left(heartbeat.clamp(MIN_REFILL_TIME, ALONE_TIMEOUT))?;
        (*has_returned || !all_here).then(|| (refill, Gap::Refilling(self.name.clone())))
    }
}

#[cfg(test)]
#[path = "coverage_tests.rs"]
mod tests;
