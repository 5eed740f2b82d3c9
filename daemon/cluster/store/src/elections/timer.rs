//! Decides when a manager stands for election. Pure.

use crate::leader_contact::Heard;
use crate::options::Timing;
use crate::types::{Member, Metrics, Vote, no_vote};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// For an election: each voter writes its vote to its card before it answers, and the elected manager writes twice before the others hear it.
pub(super) const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);
/// After elections without a result, the next one may take longer: up to this many times.
const MOST_PATIENCE: u32 = 3;
/// For the slowest election.
pub(crate) const LONGEST_ELECTION: Duration = ELECTION_TIMEOUT.saturating_mul(MOST_PATIENCE);
/// A silent leader is asked whether it is there this long before it is time to stand.
pub(super) const ASK_TIME: Duration = Duration::from_millis(300);
/// More time for a silent leader that answers: its messages may be on their way.
const LEADER_GRACE: Duration = Duration::from_secs(2);

/// A manager that is never elected, although others have a leader, stands again after so long: that leader may be out of reach for all of them.
const UNHEARD_LEADER_PAUSE: Duration = Duration::from_secs(300);

/// Leaders that began longer ago don't count.
const WINDOW: Duration = Duration::from_secs(60);
/// This many leaders within that time are normal: boards restart.
const TOLERATED: usize = 3;
/// More time for a leader that answers, after the first, second and third leader above `TOLERATED`. Where all boards are too busy to hear each
/// other, leaders would otherwise replace one another before they get anything done.
const EXTRA_DELAYS: [Duration; 3] = [
    Duration::from_secs(2),
    Duration::from_secs(4),
    Duration::from_secs(8),
];
/// Each manager then waits up to this much longer, so that they don't all stand at the same time.
const JITTER: Duration = Duration::from_secs(2);

/// A part of `most` that differs by manager and term.
fn part(most: Duration, me: u64, term: u64) -> Duration {
    // Any hash of the two will do.
    let mixed = (me ^ term).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    most * u32::try_from(mixed).unwrap_or_default() / u32::MAX
}

/// The times at which the last leaders began to lead.
#[derive(Default)]
struct RecentLeaders {
    term: u64,
    elected_at: VecDeque<Instant>,
}

impl RecentLeaders {
    /// Notes that there is a leader in this term.
    fn note(&mut self, term: u64, now: Instant) {
        if term > self.term {
            self.term = term;
            self.elected_at.push_back(now);
        }
        while self.elected_at.len() > TOLERATED + EXTRA_DELAYS.len() {
            self.elected_at.pop_front();
        }
    }

    /// The time that the manager `me` waits longer for a leader that answers; none if there were no more than `TOLERATED` leaders lately.
    fn extra_delay(&self, me: u64, now: Instant) -> Option<Duration> {
        let lately = self
            .elected_at
            .iter()
            .filter(|at| now.duration_since(**at) < WINDOW);
        let more = EXTRA_DELAYS
            .get(lately.count().checked_sub(TOLERATED + 1)?)
            .or(EXTRA_DELAYS.last())?;
        Some(*more + part(JITTER, me, self.term))
    }
}

/// The state by which the time of the next election is decided.
pub(super) struct ElectionTimer {
    timing: Timing,
    leaders: RecentLeaders,
    /// The newest vote that this manager knows.
    vote: Vote,
    /// The time at which it became known.
    since: Instant,
    /// Elections since a leader was known.
    elections: u32,
    /// The last message of a leader that has fallen silent, and the time at which it answered.
    answered: Option<(Instant, Instant)>,
}

impl ElectionTimer {
    pub fn new(timing: Timing, now: Instant) -> Self {
        Self {
            timing,
            leaders: RecentLeaders::default(),
            vote: no_vote(),
            since: now,
            elections: 0,
            answered: None,
        }
    }

    /// The newest vote that was noted.
    pub fn vote(&self) -> Vote {
        self.vote
    }

    /// Notes the newest vote and the leader.
    pub fn note(&mut self, metrics: &Metrics, now: Instant) {
        if metrics.vote != self.vote {
            (self.vote, self.since) = (metrics.vote, now);
            self.elections = match metrics.vote.committed {
                true => 0,
                false => self.elections.saturating_add(1),
            };
        }
        if metrics.current_leader.is_some() {
            self.leaders.note(metrics.current_term, now);
        }
    }

    /// Notes that the silent leader has answered.
    pub fn leader_answered(&mut self, heard: Heard, now: Instant) {
        self.answered = Some((heard.leader, now));
    }

    /// The time at which the silent leader answered; none if it has sent messages since.
    fn answered_at(&self, heard: Heard) -> Option<Instant> {
        let (silent_since, at) = self.answered?;
        (silent_since == heard.leader).then_some(at)
    }

    /// True if this manager has just lost several elections in a row. If others have a leader, its messages don't arrive here. Another try would be
    /// a write to the card for nothing, and a newer term, for which that leader is replaced as soon as it gets through again.
    pub fn keeps_losing(&self, now: Instant) -> bool {
        self.elections > MOST_PATIENCE && now < self.since + UNHEARD_LEADER_PAUSE
    }

    /// The time to stand; none for a manager that leads, or has no vote.
    pub fn due(&self, metrics: &Metrics, heard: Heard, now: Instant) -> Option<Instant> {
        let me = metrics.id;
        let voters = || metrics.membership_config.voter_ids();
        if metrics.state.is_leader() || !voters().any(|id| id == me) {
            return None;
        }
        let stands = metrics.state.is_candidate();
        if !stands && voters().all(|id| id == me) {
            return Some(now);
        }
        let (shortest, longest) = self.timing.election;
        let from = if self.vote.committed {
            // During the leader's lease, managers grant no vote. Who led until now has heard no other leader yet.
            heard.leader.max(self.since) + longest
        } else if stands || heard.voted == Some(self.vote) {
            self.since + ELECTION_TIMEOUT * self.elections.clamp(1, MOST_PATIENCE)
        } else {
            self.since
        };
        let grace = || LEADER_GRACE + self.leaders.extra_delay(me, now).unwrap_or_default();
        let from = match self.answered_at(heard) {
            Some(at) => from.max(at + grace()),
            None => from,
        };
        let pause = shortest + part(longest.saturating_sub(shortest), me, metrics.current_term);
        Some(from + pause)
    }

    /// The leader that is to be asked before this manager stands, and the time until which it may answer.
    pub fn leader_to_ask(
        &self,
        metrics: &Metrics,
        due: Instant,
        heard: Heard,
        now: Instant,
    ) -> Option<(Member, Instant)> {
        let leader = metrics.current_leader?;
        if leader == metrics.id || self.answered_at(heard).is_some() {
            return None;
        }
        // Where leaders follow one another, they are busy.
        let busy = self.leaders.extra_delay(metrics.id, now).is_some();
        let more = if busy { ELECTION_TIMEOUT } else { Duration::ZERO };
        // A board that was too busy to ask in time has not read its leader's messages either.
        let until = (due + more).max(now + ASK_TIME);
        Some((Member::of(metrics, leader)?, until))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::leader_contact::LeaderContact;
    use crate::types::{ManagerNode, StoredMembership};
    use openraft::{Membership, ServerState};
    use std::collections::{BTreeMap, BTreeSet};
    use std::sync::Arc;

    fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    #[test]
    fn the_more_leaders_there_were_the_longer_a_manager_waits_for_one() {
        let (mut leaders, start) = (RecentLeaders::default(), Instant::now());
        let mut waits = Vec::new();
        for term in 1..=8 {
            let now = start + seconds(term);
            leaders.note(term, now);
            // Noted twice, it counts once.
            leaders.note(term, now);
            waits.push(leaders.extra_delay(1, now));
        }
        assert_eq!(waits[..3], [None; 3]);
        for (wait, least) in waits[3..].iter().zip([2, 4, 8, 8, 8]) {
            let range = seconds(least)..=seconds(least) + JITTER;
            assert!(range.contains(&wait.unwrap()), "{wait:?}");
        }
        assert_eq!(leaders.extra_delay(1, start + seconds(90)), None);
    }

    #[test]
    fn managers_wait_for_different_times() {
        let (mut leaders, now) = (RecentLeaders::default(), Instant::now());
        (1..=4).for_each(|term| leaders.note(term, now));
        let [one, other] = [1, 2].map(|me| leaders.extra_delay(me, now).unwrap());
        assert!(
            one.abs_diff(other) > Duration::from_millis(100),
            "{one:?} {other:?}"
        );
    }

    /// The metrics of manager 1 of several.
    fn metrics(voters: &[u64], state: ServerState, vote: Vote) -> Metrics {
        let voters: BTreeSet<u64> = voters.iter().copied().collect();
        let places: BTreeMap<u64, ManagerNode> =
            voters.iter().map(|id| (*id, ManagerNode::default())).collect();
        Metrics {
            state,
            vote,
            current_term: vote.leader_id.term,
            current_leader: vote.committed.then_some(vote.leader_id.node_id),
            membership_config: Arc::new(StoredMembership::new(
                None,
                Membership::new(vec![voters], places).unwrap(),
            )),
            ..Metrics::new_initial(1)
        }
    }

    fn heard(leader: Instant) -> Heard {
        Heard {
            leader,
            ..LeaderContact::new().heard()
        }
    }

    #[test]
    fn a_manager_stands_once_the_leader_is_silent_and_gives_each_election_time() {
        let start = Instant::now();
        let (lease, pauses) = (Duration::from_millis(800), 500..=800);
        let (of_other, by_other, mine) = (Vote::new_committed(7, 2), Vote::new(8, 3), Vote::new(8, 1));
        let (follower, candidate) = (ServerState::Follower, ServerState::Candidate);
        let silence = heard(start);
        let voted = Heard {
            voted: Some(by_other),
            ..silence
        };
        for (what, state, vote, heard, least) in [
            ("the leader is silent", follower, of_other, silence, lease),
            ("another can't win", follower, by_other, silence, Duration::ZERO),
            ("it voted", follower, by_other, voted, ELECTION_TIMEOUT),
            ("it stands", candidate, mine, silence, ELECTION_TIMEOUT),
        ] {
            let metrics = metrics(&[1, 2, 3], state, vote);
            let mut timer = ElectionTimer::new(Timing::default(), start);
            timer.note(&metrics, start);
            let pause = timer.due(&metrics, heard, start).unwrap() - start - least;
            assert!(pauses.contains(&pause.as_millis()), "{what}: {pause:?}");
        }
    }

    /// It has heard no other leader for as long as it led.
    #[test]
    fn a_manager_that_led_gives_the_next_leader_time_to_speak() {
        let start = Instant::now();
        let mut timer = ElectionTimer::new(Timing::default(), start);
        let followed = metrics(&[1, 2, 3], ServerState::Follower, Vote::new_committed(7, 2));
        let now = start + seconds(3600);
        timer.note(&followed, now);
        let due = timer.due(&followed, heard(start), now).unwrap();
        assert!(due > now + Timing::default().election.1, "{:?}", due - start);
    }

    #[test]
    fn an_election_has_more_time_after_others_that_led_to_nobody() {
        let start = Instant::now();
        for (state, candidate) in [(ServerState::Follower, 2), (ServerState::Candidate, 1)] {
            let mut timer = ElectionTimer::new(Timing::default(), start);
            let waits = [1, 2, 3, 4].map(|term| {
                let vote = Vote::new(term, candidate);
                let metrics = metrics(&[1, 2, 3], state, vote);
                timer.note(&metrics, start);
                let voted = Heard {
                    voted: (candidate != 1).then_some(vote),
                    ..heard(start)
                };
                (timer.due(&metrics, voted, start).unwrap() - start).as_secs()
            });
            assert_eq!(waits, [2, 4, 6, 6]);
            let elected = metrics(&[1, 2, 3], state, Vote::new_committed(4, 2));
            timer.note(&elected, start);
            assert_eq!(timer.elections, 0);
        }
    }

    #[test]
    fn a_manager_that_is_never_elected_stands_seldom_if_others_have_a_leader() {
        let start = Instant::now();
        let mut timer = ElectionTimer::new(Timing::default(), start);
        let lost = [1, 2, 3, 4].map(|term| {
            let metrics = metrics(&[1, 2, 3], ServerState::Candidate, Vote::new(term, 1));
            timer.note(&metrics, start);
            timer.keeps_losing(start)
        });
        assert_eq!(lost, [false, false, false, true]);
        assert!(!timer.keeps_losing(start + UNHEARD_LEADER_PAUSE));
    }

    #[test]
    fn a_silent_leader_that_answers_gets_more_time_until_it_speaks_again() {
        let start = Instant::now();
        let metrics = metrics(&[1, 2, 3], ServerState::Follower, Vote::new_committed(7, 2));
        let mut timer = ElectionTimer::new(Timing::default(), start);
        timer.note(&metrics, start);
        let due = timer.due(&metrics, heard(start), start).unwrap();
        for (now, answer_by) in [(start, due), (due + seconds(9), due + seconds(9) + ASK_TIME)] {
            let (leader, until) = timer.leader_to_ask(&metrics, due, heard(start), now).unwrap();
            assert_eq!((leader.id, until), (2, answer_by));
        }

        timer.leader_answered(heard(start), due);
        let later = timer.due(&metrics, heard(start), due).unwrap();
        assert!(later > due + LEADER_GRACE);
        assert_eq!(timer.leader_to_ask(&metrics, due, heard(start), due), None);
        let later = start + seconds(1);
        assert_eq!(timer.due(&metrics, heard(later), later), Some(due + seconds(1)));
    }

    #[test]
    fn a_manager_alone_leads_at_once_and_one_without_a_vote_never() {
        let start = Instant::now();
        let timer = ElectionTimer::new(Timing::default(), start);
        let due = |voters, state| timer.due(&metrics(voters, state, no_vote()), heard(start), start);
        assert_eq!(due(&[1], ServerState::Follower), Some(start));
        assert_eq!(due(&[2, 3], ServerState::Learner), None);
        assert_eq!(due(&[1, 2, 3], ServerState::Leader), None);
    }
}
