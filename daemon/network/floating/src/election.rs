//! The election of the holder, similar to VRRP. Pure: the caller passes the time, and carries out the [`Action`]s.
//!
//! ```text
//!  standby ── the holder is silent, or ranks lower ──→ candidate ── no objection ──→ holder
//!     ↑                                                  │    ↑                        │
//!     │                                 ARP is answered  ↓    │  no longer             │
//!     └────────────── a holder's claim ───────────────── blocked      a better holder ─┘
//! ```
//! A holder keeps the address until it hears a better holder, so a planned handover has no gap. Boards of equal rank never preempt
//! each other, as a move breaks open connections. ARP is the safety net: while any kernel answers at the address, lost claims cause
//! no second holder.

use crate::Mac;
use crate::claim::{Claim, Rank};
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::time::Instant;

/// Between two claims of the holder.
const CLAIM_INTERVAL: Duration = Duration::from_millis(250);
/// The holder counts as lost after this time without a claim.
const SILENCE: Duration = Duration::from_millis(850);
/// Between a candidate's rounds, each a claim and a probe. Rounds are counted, so a stalled process still waits for answers.
const ROUND: Duration = Duration::from_millis(100);
const ROUNDS: u8 = 3;
/// A board preempts a holder of lower rank after hearing it for this long, so that a flapping link moves nothing.
const PREEMPT_DELAY: Duration = Duration::from_secs(3);
/// A new holder announces itself with so many claims, and then at [`ANNOUNCE_INTERVAL`].
const ANNOUNCEMENTS: u8 = 4;
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(10);
/// Another machine's use of the address is a conflict after this time. The address of a crashed daemon expires earlier.
const CONFLICT_AFTER: Duration = Duration::from_secs(6);
/// A machine that has not used the address for this long is forgotten.
const CONFLICT_MEMORY: Duration = Duration::from_secs(25);
/// Between the probes of a blocked board: before the conflict is reported, and after.
const BLOCKED_INTERVALS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// A silent holder is still shown for this long, so that names and pages don't flap during a failover.
const HOLDER_MEMORY: Duration = Duration::from_secs(3);

/// Something to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Broadcast(Claim),
    /// A claim for the sender of the last claim. Wi-Fi retransmits unicast, but not broadcasts.
    Reply(Claim),
    Probe(Ipv4Addr),
    Announce(Ipv4Addr),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// `outranks_since`: since when the holder has had a lower rank.
    Standby {
        outranks_since: Option<Instant>,
    },
    /// Without `probes`, the address is known to be a member's.
    Candidate {
        rounds: u8,
        probes: bool,
    },
    Blocked {
        unanswered: u8,
    },
    Holder {
        announcements: u8,
        announced: Instant,
    },
}

const STANDBY: Phase = Phase::Standby { outranks_since: None };

/// Another machine that uses the address.
#[derive(Clone, Copy)]
struct Stranger {
    mac: Mac,
    first: Instant,
    last: Instant,
}

/// One board's state in the election.
pub(crate) struct Election {
    me: Claim,
    phase: Phase,
    wake_at: Instant,
    holder: Option<(Claim, Instant)>,
    stranger: Option<Stranger>,
}

impl Election {
    /// A board that listens first, and has no rank yet.
    pub fn new(node: String, hostname: String, address: Option<Ipv4Addr>, now: Instant) -> Self {
        Self {
            me: Claim {
                node,
                hostname,
                address,
                ..Claim::default()
            },
            phase: STANDBY,
            wake_at: now + SILENCE,
            holder: None,
            stranger: None,
        }
    }

    /// When [`Self::tick`] has work.
    pub fn wake_at(&self) -> Instant {
        self.wake_at
    }

    pub fn holds(&self) -> bool {
        self.me.holds
    }

    pub fn address(&self) -> Option<Ipv4Addr> {
        self.me.address
    }

    /// The claim of the holder, which may be this board.
    pub fn holder(&self, now: Instant) -> Option<&Claim> {
        if self.holds() {
            return Some(&self.me);
        }
        let (claim, heard) = self.holder.as_ref()?;
        (now < *heard + HOLDER_MEMORY).then_some(claim)
    }

    /// The machine that keeps using the address without a claim.
    pub fn conflict(&self, now: Instant) -> Option<Mac> {
        let Stranger { mac, first, last } = self.stranger?;
        (last >= first + CONFLICT_AFTER && now < last + CONFLICT_MEMORY).then_some(mac)
    }

    /// Without a rank, a board does not take the address, and a holder asks to be replaced.
    pub fn set_rank(&mut self, rank: Option<Rank>, now: Instant) {
        if std::mem::replace(&mut self.me.rank, rank) == rank {
            return;
        }
        match self.phase {
            Phase::Holder { .. } => self.wake_at = now,
            Phase::Candidate { .. } | Phase::Blocked { .. } if rank.is_none() => {
                self.enter(STANDBY, now + SILENCE)
            }
            _ => {}
        }
    }

    /// Takes the result of DHCP. A new address is probed before it is used.
    pub fn set_address(&mut self, address: Option<Ipv4Addr>, now: Instant) {
        if std::mem::replace(&mut self.me.address, address) != address {
            (self.holder, self.stranger) = (None, None);
            self.stand(true, now);
        }
    }

    /// Takes a member's claim.
    pub fn hear(&mut self, claim: Claim, now: Instant) -> Option<Action> {
        if claim.node == self.me.node {
            return None;
        }
        let is_better = (claim.rank, &claim.node) > (self.me.rank, &self.me.node);
        if claim.holds {
            // The rival's ARP packets were no stranger's.
            self.stranger = None;
        }
        match &mut self.phase {
            Phase::Holder { announcements, .. } if !(claim.holds && is_better) => {
                if claim.holds {
                    // Neighbours may have the rival's MAC address.
                    *announcements = ANNOUNCEMENTS;
                }
                return Some(Action::Reply(self.me.clone()));
            }
            Phase::Holder { .. } => {
                // The winner may not have heard this board, and must announce itself to this board's clients.
                let last = self.me.clone();
                self.follow(claim, now);
                return Some(Action::Reply(last));
            }
            _ if claim.holds => self.follow(claim, now),
            Phase::Standby { .. } | Phase::Candidate { .. } if is_better => {
                self.enter(STANDBY, now + SILENCE)
            }
            _ => {}
        }
        None
    }

    /// Takes the claim of the board that has the address.
    fn follow(&mut self, claim: Claim, now: Instant) {
        self.me.address = claim.address.or(self.me.address);
        match self.phase {
            _ if self.me.rank <= claim.rank => self.enter(STANDBY, now + SILENCE),
            Phase::Candidate { rounds, .. } => {
                self.phase = Phase::Candidate {
                    rounds,
                    probes: false,
                }
            }
            _ if claim.rank.is_none() => self.stand(false, now),
            Phase::Standby {
                outranks_since: Some(since),
            } if now >= since + PREEMPT_DELAY => self.stand(false, now),
            Phase::Standby {
                outranks_since: Some(_),
            } => self.wake_at = now + SILENCE,
            _ => self.enter(
                Phase::Standby {
                    outranks_since: Some(now),
                },
                now + SILENCE,
            ),
        }
        self.holder = Some((claim, now));
    }

    /// Takes the sender of another machine's ARP packet. A holder only reports a conflict: its clients depend on the address.
    pub fn hear_arp(&mut self, mac: Mac, address: Ipv4Addr, now: Instant) {
        if self.me.address != Some(address) {
            return;
        }
        match self.phase {
            Phase::Standby { .. } | Phase::Candidate { probes: false, .. } => return,
            Phase::Candidate { .. } | Phase::Blocked { .. } => self.phase = Phase::Blocked { unanswered: 0 },
            Phase::Holder { .. } => {}
        }
        let known = self.stranger.filter(|known| now < known.last + CONFLICT_MEMORY);
        let first = known.map_or(now, |known| known.first);
        self.stranger = Some(Stranger {
            mac,
            first,
            last: now,
        });
    }

    /// Does what is due.
    pub fn tick(&mut self, now: Instant) -> Vec<Action> {
        let mut actions = Vec::new();
        while now >= self.wake_at {
            self.step(now, &mut actions);
        }
        actions
    }

    fn step(&mut self, now: Instant, actions: &mut Vec<Action>) {
        let address = self.me.address;
        match self.phase {
            Phase::Standby { .. } | Phase::Blocked { unanswered: ROUNDS.. } => self.stand(true, now),
            Phase::Blocked { unanswered } => {
                actions.extend(address.map(Action::Probe));
                let interval = BLOCKED_INTERVALS[usize::from(self.conflict(now).is_some())];
                self.enter(
                    Phase::Blocked {
                        unanswered: unanswered + 1,
                    },
                    now + interval,
                );
            }
            Phase::Candidate { rounds: ROUNDS.., .. } => {
                self.stranger = None;
                let (announcements, announced) = (ANNOUNCEMENTS, now);
                self.enter(
                    Phase::Holder {
                        announcements,
                        announced,
                    },
                    now,
                );
            }
            Phase::Candidate { rounds, probes } => {
                actions.push(Action::Broadcast(self.me.clone()));
                actions.extend(address.filter(|_| probes).map(Action::Probe));
                self.enter(
                    Phase::Candidate {
                        rounds: rounds + 1,
                        probes,
                    },
                    now + ROUND,
                );
            }
            Phase::Holder {
                announcements,
                mut announced,
            } => {
                actions.push(Action::Broadcast(self.me.clone()));
                let is_due = now >= announced + ANNOUNCE_INTERVAL;
                if is_due {
                    actions.extend(address.map(Action::Probe));
                }
                if is_due || announcements > 0 {
                    actions.extend(address.map(Action::Announce));
                    announced = now;
                }
                let announcements = announcements.saturating_sub(1);
                self.enter(
                    Phase::Holder {
                        announcements,
                        announced,
                    },
                    now + CLAIM_INTERVAL,
                );
            }
        }
    }

    /// Becomes a candidate, if this board has a rank.
    fn stand(&mut self, probes: bool, now: Instant) {
        match self.me.rank {
            Some(_) => self.enter(Phase::Candidate { rounds: 0, probes }, now),
            None => self.enter(STANDBY, now + SILENCE),
        }
    }

    fn enter(&mut self, phase: Phase, wake_at: Instant) {
        (self.phase, self.wake_at) = (phase, wake_at);
        self.me.holds = matches!(phase, Phase::Holder { .. });
    }
}

#[cfg(test)]
#[path = "election_tests.rs"]
mod tests;
