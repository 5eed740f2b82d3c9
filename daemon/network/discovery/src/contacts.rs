//! The table of addresses that a board calls to find boards beyond multicast: when each is due, and what answered there. Pure.
//!
//! An address is *listed* by a source, or *learned*: a board has called from there, or a listed board has referred to it. Only the answer
//! to this board's own call makes an address a peer. A peer stays for as long as it answers, whether or not a source still lists it.

use crate::Announcement;
use model::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Concurrent calls.
const MAX_CALLS: usize = 64;
/// Of these, calls to addresses that are not known to have a board. A sweep of a range leaves the rest to peers and callers.
const MAX_SWEEP_CALLS: usize = 48;
/// Addresses that no source lists, as any host can call.
const MAX_LEARNED: usize = 256;
/// Of these, ports of one host.
const MAX_PORTS: usize = 4;
/// The polling interval of a board that looks for its cluster or its leader.
const SEEKING_INTERVAL: Duration = Duration::from_millis(1_500);
/// The polling interval is at least this long for each peer, which limits a large cluster's handshakes.
const INTERVAL_PER_PEER: Duration = Duration::from_millis(50);
/// The shortest time between two calls to one address.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
/// The first delay after a call that found no board.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// The longest such delay, unless the polling interval is longer.
const MAX_RETRY: Duration = Duration::from_secs(10);
/// How long a silent peer stays, and a learned address without a board.
const EXPIRY: Duration = Duration::from_secs(30);

/// The result of a call to an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// A board with the same cluster name, or a member of this board's cluster.
    Board(Announcement),
    /// A board with the same cluster name and a different join key.
    OtherKey(Announcement),
    /// Another machine with this board's key: one of the two cards is a copy.
    Duplicate(Announcement),
    /// A member of an earlier release, which can't introduce itself. The announcement is derived from its certificate.
    EarlierMember(Announcement),
    /// A board of an earlier release with the same join key, which is in no cluster or locked.
    EarlierOutsider,
    /// A board of another cluster, or of none; its host name, if it has sent one.
    OtherCluster(Option<String>),
    /// This board.
    Itself,
    /// A server that is not a board.
    NoBoard,
    /// No answer.
    Silent,
}

impl Found {
    /// The announcement of a board that has introduced itself in full.
    fn introduction(&mut self) -> Option<&mut Announcement> {
        match self {
            Self::Board(announcement) | Self::OtherKey(announcement) | Self::Duplicate(announcement) => {
                Some(announcement)
            }
            _ => None,
        }
    }

    /// True of a board that concerns this board's cluster.
    fn is_peer(&self) -> bool {
        !matches!(
            self,
            Self::OtherCluster(_) | Self::Itself | Self::NoBoard | Self::Silent
        )
    }

    /// True if something answers that can't be in this board's cluster.
    pub fn is_stranger(&self) -> bool {
        matches!(self, Self::OtherKey(_) | Self::OtherCluster(_) | Self::NoBoard)
    }
}

impl std::fmt::Display for Found {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = |hostname: &str| hostname.replace(char::is_control, " ");
        match self {
            Self::Board(board) => write!(out, "{}, {}", name(&board.hostname), board.role.as_str()),
            Self::OtherKey(board) => write!(out, "{}, with another join key", name(&board.hostname)),
            Self::Duplicate(board) => write!(out, "{}, with this board's key", name(&board.hostname)),
            Self::EarlierMember(board) => write!(out, "a {} of an earlier release", board.role.as_str()),
            Self::EarlierOutsider => out.write_str("a board of an earlier release"),
            Self::OtherCluster(Some(hostname)) => write!(out, "{}, not of this cluster", name(hostname)),
            Self::OtherCluster(None) => out.write_str("a board that is not of this cluster"),
            Self::Itself => out.write_str("this board"),
            Self::NoBoard => out.write_str("not a board"),
            Self::Silent => out.write_str("no answer"),
        }
    }
}

/// How often peers are polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// Quickly: the board looks for its cluster, or has no session or leader.
    Seeking,
    /// At this heartbeat.
    Settled(Duration),
}

/// A call to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    /// The address to call.
    pub address: SocketAddr,
    /// True if a board of this cluster answered there last, which gets the complete announcement.
    pub is_known: bool,
}

#[derive(Debug, Default)]
struct Contact {
    is_listed: bool,
    is_calling: bool,
    /// True if one side has news for the other.
    is_urgent: bool,
    /// The end of the last call; `None` if the address was not tried from this board's current network.
    called_at: Option<Instant>,
    /// The time of the announcement in `found`.
    heard_at: Option<Instant>,
    found: Option<Found>,
    /// Consecutive calls that found no peer.
    misses: u32,
    /// The end of the first of these calls.
    missing_since: Option<Instant>,
}

impl Contact {
    fn is_peer(&self) -> bool {
        self.found.as_ref().is_some_and(Found::is_peer)
    }

    fn is_answering(&self) -> bool {
        self.is_peer() && self.missing_since.is_none()
    }

    fn due_at(&self, interval: Duration, now: Instant) -> Instant {
        let delay = match self.misses {
            _ if self.is_urgent => MIN_INTERVAL,
            0 => interval,
            misses => Backoff::new(FIRST_RETRY, interval.max(MAX_RETRY)).nth(misses - 1),
        };
        self.called_at.map_or(now, |called_at| called_at + delay)
    }
}

/// The addresses that a board calls.
#[derive(Debug, Default)]
pub struct Contacts(BTreeMap<SocketAddr, Contact>);

impl Contacts {
    /// Replaces the addresses that sources list.
    pub fn list(&mut self, listed: &BTreeSet<SocketAddr>) {
        self.0.retain(|address, contact| {
            let was_listed = std::mem::replace(&mut contact.is_listed, listed.contains(address));
            contact.is_listed || !was_listed || contact.is_peer() || contact.is_calling
        });
        for address in listed {
            self.0.entry(*address).or_default().is_listed = true;
        }
    }

    /// Notes a call from a board of this cluster that listens at `address`. Only a known peer's complete announcement is taken as it is;
    /// any other caller is called back.
    pub fn note_caller(
        &mut self,
        address: SocketAddr,
        caller: Announcement,
        is_complete: bool,
        now: Instant,
    ) {
        let Some(contact) = self.learn(address) else {
            return;
        };
        let is_update = is_complete && contact.is_answering();
        match contact.found.as_mut().and_then(Found::introduction) {
            Some(known) if is_update && known.board == caller.board => {
                // The reply to a call in progress may be older than this announcement.
                contact.is_urgent |= contact.is_calling && *known != caller;
                *known = caller;
                contact.heard_at = Some(now);
            }
            _ => contact.is_urgent = true,
        }
    }

    /// Notes the addresses that the board at `referrer` has named. They count only if a source lists that board: otherwise any caller
    /// could make this board connect to addresses of its choice.
    pub fn note_referrals(&mut self, referrer: SocketAddr, referrals: &[SocketAddr]) {
        if !self.0.get(&referrer).is_some_and(|contact| contact.is_listed) {
            return;
        }
        for address in referrals {
            if let Some(contact) = self.learn(*address) {
                contact.is_urgent |= contact.called_at.is_none() && !contact.is_calling;
            }
        }
    }

    /// The contact of an address, which is added if there is room. A full table drops an address that has no peer.
    fn learn(&mut self, address: SocketAddr) -> Option<&mut Contact> {
        if !self.0.contains_key(&address) {
            let learned = || self.0.iter().filter(|(_, contact)| !contact.is_listed);
            if learned().filter(|(known, _)| known.ip() == address.ip()).count() >= MAX_PORTS {
                return None;
            }
            if learned().count() >= MAX_LEARNED {
                let spare = learned().find(|(_, contact)| !contact.is_peer() && !contact.is_calling);
                let spare = *spare?.0;
                self.0.remove(&spare);
            }
        }
        Some(self.0.entry(address).or_default())
    }

    /// Makes all peers due, because this board's announcement has changed.
    pub fn notify_peers(&mut self) {
        for contact in self.0.values_mut() {
            contact.is_urgent |= contact.is_peer();
        }
    }

    /// Makes all addresses untried, because this board's own addresses have changed. The caller drops its calls in progress.
    pub fn start_over(&mut self) {
        for contact in self.0.values_mut() {
            (contact.is_calling, contact.called_at, contact.misses) = (false, None, 0);
            contact.is_urgent |= contact.is_peer();
        }
    }

    /// The calls to start now, and the time of the next. Each call must end with [`Self::record`], after which more may be due.
    pub fn start_calls(&mut self, pace: Pace, now: Instant) -> (Vec<Call>, Option<Instant>) {
        let peers = self.0.values().filter(|contact| contact.is_peer()).count();
        let interval = match pace {
            Pace::Seeking => SEEKING_INTERVAL,
            Pace::Settled(heartbeat) => heartbeat,
        };
        let interval =
            interval.max(INTERVAL_PER_PEER.saturating_mul(u32::try_from(peers).unwrap_or(u32::MAX)));
        let in_progress = self.0.values().filter(|contact| contact.is_calling).count();
        let idle = self.0.iter_mut().filter(|(_, contact)| !contact.is_calling);
        let (mut due, later): (Vec<_>, Vec<_>) =
            idle.partition(|(_, contact)| contact.due_at(interval, now) <= now);
        let is_sweep = |contact: &Contact| !contact.is_urgent && !contact.is_answering();
        due.sort_by_key(|(_, contact)| (is_sweep(contact), contact.called_at));
        let mut calls = Vec::new();
        for (address, contact) in due {
            let limit = if is_sweep(contact) {
                MAX_SWEEP_CALLS
            } else {
                MAX_CALLS
            };
            if in_progress + calls.len() >= limit {
                break;
            }
            (contact.is_calling, contact.is_urgent) = (true, false);
            calls.push(Call {
                address: *address,
                is_known: contact.found.as_mut().and_then(Found::introduction).is_some(),
            });
        }
        let next = later.iter().map(|(_, contact)| contact.due_at(interval, now));
        (calls, next.min())
    }

    /// Records the result of a call.
    pub fn record(&mut self, address: SocketAddr, found: Found, now: Instant) {
        let Some(contact) = self.0.get_mut(&address) else {
            return;
        };
        (contact.is_calling, contact.called_at) = (false, Some(now));
        if found.is_peer() {
            (contact.misses, contact.missing_since) = (0, None);
            (contact.found, contact.heard_at) = (Some(found), Some(now));
            return;
        }
        contact.misses = contact.misses.saturating_add(1);
        let is_expired = now - *contact.missing_since.get_or_insert(now) >= EXPIRY;
        if is_expired || found != Found::Silent || !contact.is_peer() {
            contact.found = Some(found);
        }
        if is_expired && !contact.is_listed {
            self.0.remove(&address);
        }
    }

    /// What answered at an address; `None` before the first call has ended.
    pub fn found_at(&self, address: SocketAddr) -> Option<&Found> {
        self.0.get(&address)?.found.as_ref()
    }

    /// The addresses that were not yet tried from this board's current network.
    pub fn untried(&self) -> impl Iterator<Item = SocketAddr> + '_ {
        let untried = self.0.iter().filter(|(_, contact)| contact.called_at.is_none());
        untried.map(|(address, _)| *address)
    }

    /// How long an address has not answered; `None` if something is known to be there.
    pub fn silent_for(&self, address: SocketAddr, now: Instant) -> Option<Duration> {
        let contact = self.0.get(&address)?;
        let since = contact.missing_since?;
        (contact.found == Some(Found::Silent)).then(|| now - since)
    }

    /// All peers: first those that answered their last call, and of these the latest announcement first.
    pub fn peers(&self) -> Vec<Reached<'_>> {
        let mut peers: Vec<_> = self.0.iter().filter(|(_, contact)| contact.is_peer()).collect();
        peers.sort_by_key(|(_, contact)| std::cmp::Reverse((contact.is_answering(), contact.heard_at)));
        let mut reached = Vec::new();
        for (address, contact) in peers {
            reached.extend(contact.found.as_ref().map(|found| Reached {
                address: *address,
                found,
                is_answering: contact.is_answering(),
            }));
        }
        reached
    }
}

/// A peer at one of its addresses.
#[derive(Clone, Copy, Debug)]
pub struct Reached<'a> {
    /// The address.
    pub address: SocketAddr,
    /// The last answer.
    pub found: &'a Found,
    /// False if the last call failed.
    pub is_answering: bool,
}

#[cfg(test)]
#[path = "contacts_tests.rs"]
mod tests;
