//! Election of the board that founds a cluster: every board makes the same decision from what it sees, and promises make it safe.
//!
//! - A cluster in sight is joined, whatever else is there.
//! - No board founds while its discovery sources may hide a cluster ([`crate::coverage`]).
//! - Else the board with the lowest key is the candidate; all others wait for it. Boards whose cards have another join key don't count:
//!   they can't come together, and one of them would keep all others from founding.
//! - The candidate asks the others for their promises (over an authenticated channel, not over mDNS). A board gives one
//!   promise at a time. With N boards expected the candidate needs a majority of N, itself included, so two
//!   candidates that don't see each other can't both have it. Without a number it needs all boards in sight, and one that sees none
//!   listens longer: the others may still start, or wait for their network.
//! - A promise is forgotten when its founder has not made a cluster of it in [`PROMISE_LIFETIME`].

use crate::coverage::{Coverage, Gap};
use crate::{Announcement, Role};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// How long a candidate waits after the last new board appeared, unless all expected boards are present.
pub const SETTLE_TIME: Duration = Duration::from_secs(3);
/// The same for a candidate that sees no other board, and has no expected number.
pub const ALONE_TIMEOUT: Duration = Duration::from_secs(20);
/// The life of a promise. A founder takes a second or two.
pub const PROMISE_LIFETIME: Duration = Duration::from_secs(30);

/// The boards that one board sees.
#[derive(Clone, Debug)]
pub struct Situation<'a> {
    /// Itself.
    pub me: &'a Announcement,
    /// The others in sight, of any cluster.
    pub others: &'a [Announcement],
    /// Boards whose cards have another join key.
    pub strangers: &'a BTreeSet<String>,
    /// The number of boards that are to found the cluster, if the card says so.
    pub expected: Option<usize>,
    /// The time since the last board was first seen, or since this one started or got another address.
    pub quiet_for: Duration,
    /// To whom this board has promised itself, if that still holds.
    pub promised: Option<&'a str>,
    /// The state of its discovery sources.
    pub coverage: &'a Coverage,
    /// The current time.
    pub now: Instant,
}

/// The next step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Ask these members to join, managers first.
    Join(Vec<String>),
    /// Listen on, at most for so long.
    Wait(Duration, WaitReason),
    /// Ask these boards for their promises; found if at least so many grant it.
    Ask {
        /// All others that could found.
        boards: Vec<String>,
        /// The number of them that must grant it.
        needed: usize,
    },
}

/// The reason why a board waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// More boards may come into sight.
    Listening,
    /// Too few of those expected are in sight.
    TooFew {
        /// In sight, this board included.
        seen: usize,
        /// Needed.
        needed: usize,
    },
    /// Another board is the candidate.
    Candidate {
        /// Its key.
        board: String,
        /// Its host name.
        name: String,
    },
    /// The only other visible boards have a different join key; this is the host name of one.
    OtherKey(String),
    /// This board has promised itself to another.
    Promised(String),
    /// The discovery sources may hide a cluster.
    Sources(Gap),
}

impl std::fmt::Display for WaitReason {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Listening => out.write_str("listening for other boards"),
            Self::TooFew { seen, needed } => {
                write!(
                    out,
                    "found {seen} of the {needed} boards needed to form a cluster"
                )
            }
            Self::Candidate { name, .. } => write!(out, "waiting for {name} to found the cluster"),
            Self::OtherKey(name) => write!(
                out,
                "the card of {name} has the same cluster name but a different join-key: write the same join-key on both cards, \
                 or change one card's cluster name"
            ),
            Self::Promised(board) => write!(out, "waiting for board {board} to found the cluster, as agreed"),
            Self::Sources(gap) => write!(out, "{gap}"),
        }
    }
}

/// Decides what to do next.
pub fn decide(situation: &Situation<'_>) -> Step {
    let Situation { me, others, .. } = situation;
    let ours = || {
        others
            .iter()
            .filter(|announcement| announcement.cluster == me.cluster)
    };
    let mut members: Vec<_> = ours()
        .filter(|announcement| announcement.role.is_member())
        .collect();
    if members.is_empty() {
        return elect(situation, ours());
    }
    members.sort_by_key(|announcement| (announcement.role != Role::Manager, announcement.board.clone()));
    Step::Join(
        members
            .into_iter()
            .map(|announcement| announcement.board.clone())
            .collect(),
    )
}

/// The next step of a board that sees no member. `ours`: the other boards with the same cluster name.
fn elect<'a>(situation: &Situation<'_>, ours: impl Iterator<Item = &'a Announcement>) -> Step {
    let Situation {
        me,
        strangers,
        expected,
        promised,
        coverage,
        ..
    } = situation;
    let (new, with_other_key): (Vec<_>, Vec<_>) = ours
        .filter(|announcement| announcement.role == Role::New && announcement.board != me.board)
        .partition(|announcement| !strangers.contains(&announcement.board));
    let seen = new.len() + 1;
    let all_here = expected.is_some_and(|expected| seen >= expected);
    if let Some((wait, gap)) = coverage.gap(all_here, situation.now) {
        return Step::Wait(wait, WaitReason::Sources(gap));
    }
    if let Some(other) = with_other_key.first()
        && new.is_empty()
        && *expected != Some(1)
    {
        return Step::Wait(SETTLE_TIME, WaitReason::OtherKey(other.hostname.clone()));
    }
    let needed = expected.map_or(seen, |expected| expected / 2 + 1);
    if seen < needed {
        return Step::Wait(SETTLE_TIME, WaitReason::TooFew { seen, needed });
    }
    if let Some(other) = promised.filter(|board| *board != me.board) {
        return Step::Wait(SETTLE_TIME, WaitReason::Promised(other.to_owned()));
    }
    if let Some(candidate) = new
        .iter()
        .filter(|announcement| announcement.board < me.board)
        .min_by_key(|announcement| &announcement.board)
    {
        let (board, name) = (candidate.board.clone(), candidate.hostname.clone());
        return Step::Wait(SETTLE_TIME, WaitReason::Candidate { board, name });
    }
    let quiet = match expected {
        None if new.is_empty() => ALONE_TIMEOUT,
        _ => SETTLE_TIME,
    };
    let up_for = coverage.up_for(situation.now).unwrap_or(Duration::MAX);
    let quiet_for = situation.quiet_for.min(up_for);
    if !all_here && quiet_for < quiet {
        return Step::Wait(quiet - quiet_for, WaitReason::Listening);
    }
    Step::Ask {
        boards: new
            .into_iter()
            .map(|announcement| announcement.board.clone())
            .collect(),
        needed: needed - 1,
    }
}

/// The spelling that boards agree on when their cards differ in letter case, such as `Home` and `home`: their own if a visible cluster
/// uses it, otherwise that cluster's, otherwise the first among all boards.
pub fn spelling<'a>(mine: &'a str, others: &'a [Announcement]) -> &'a str {
    let same = others
        .iter()
        .filter(|other| other.cluster.eq_ignore_ascii_case(mine));
    let of = |member: bool| {
        let those = same.clone().filter(move |other| match member {
            true => other.role.is_member(),
            false => other.role == Role::New,
        });
        those.map(|other| other.cluster.as_str())
    };
    if of(true).any(|name| name == mine) {
        return mine;
    }
    let founded = of(true).min();
    founded.unwrap_or_else(|| of(false).fold(mine, Ord::min))
}

/// A promise that a board has given, to itself perhaps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promise {
    /// To whom.
    pub board: String,
    /// The time since then.
    pub age: Duration,
}

/// Decides if a board that is in no cluster promises itself to `asker`.
///
/// # Errors
/// The board that it is promised to.
pub fn grant(asker: &str, held: Option<&Promise>) -> Result<(), String> {
    match held {
        Some(promise) if promise.board != asker && promise.age < PROMISE_LIFETIME => {
            Err(promise.board.clone())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "founding_tests.rs"]
mod tests;
