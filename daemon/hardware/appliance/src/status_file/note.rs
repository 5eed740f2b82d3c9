//! What the status file says of a board whose daemon runs. Pure.

use model::{BoardState, Condition, ConditionKind};
use std::time::Duration;

/// The kinds of conditions that can keep an owner from reaching the board. The board itself reports all others.
const OF_THE_BOARD: [ConditionKind; 3] = [
    ConditionKind::NoNetwork,
    ConditionKind::Settings,
    ConditionKind::NetworkDegraded,
];
/// The file is short.
const MAX_PROBLEMS: usize = 3;
const MAX_TEXT: usize = 400;

/// How far the board got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    NoNetwork,
    NoCluster,
    /// The card names no cluster.
    Idle,
    Member,
}

#[derive(Clone, Debug)]
pub(super) struct Note {
    progress: Progress,
    /// Each with its advice.
    problems: Vec<(String, String)>,
}

impl Note {
    pub fn of(state: BoardState, conditions: &[Condition]) -> Self {
        let is_offline = conditions
            .iter()
            .any(|condition| condition.kind == ConditionKind::NoNetwork);
        let progress = match state {
            _ if is_offline => Progress::NoNetwork,
            BoardState::Searching | BoardState::Trouble | BoardState::Locked => Progress::NoCluster,
            BoardState::Idle => Progress::Idle,
            BoardState::Worker | BoardState::Manager | BoardState::Leader => Progress::Member,
        };
        let matters = |condition: &&Condition| {
            let explains_cluster = condition.is_warning() || condition.kind == ConditionKind::Joining;
            OF_THE_BOARD.contains(&condition.kind) || (progress == Progress::NoCluster && explains_cluster)
        };
        let problem = |condition: &Condition| {
            (
                card::plain(&condition.message, MAX_TEXT),
                card::plain(&condition.advice, MAX_TEXT),
            )
        };
        let problems = conditions
            .iter()
            .filter(matters)
            .take(MAX_PROBLEMS)
            .map(problem)
            .collect();
        Self { progress, problems }
    }

    /// True if both tell of the same failure. The messages of a board without a cluster change with each attempt to reach the cluster.
    pub fn is_like(&self, other: &Self) -> bool {
        self.progress == other.progress
            && (self.progress == Progress::NoCluster || self.problems == other.problems)
    }

    /// The time for which the note must hold before it is written.
    pub fn delay(&self) -> Duration {
        Duration::from_secs(match self.progress {
            Progress::NoNetwork => 15,
            // Longer than `uplink` takes to report a fault, so that a board without a network is not first called healthy.
            Progress::Idle | Progress::Member => 60,
            // Longer than the other boards take to start after a power cut.
            Progress::NoCluster => 120,
        })
    }

    /// The arguments of `write-status`: progress, problem, and what to do.
    pub fn fields(&self) -> [String; 3] {
        let (progress, problem, advice) = match self.progress {
            Progress::NoNetwork => ("the system runs, but has no network", "", ""),
            Progress::NoCluster => (
                "the system runs and has a network, but has not reached its cluster",
                "no other board answers",
                "switch on the other boards, in the same network; their cards need the same cluster and join-key",
            ),
            Progress::Idle => (
                "the system runs and has a network; it is in no cluster",
                "none",
                "to form a cluster, write cluster and join-key into bramble.toml, or run docker swarm init",
            ),
            Progress::Member => (
                "the system runs, and the board is in its cluster",
                "none",
                "open http://ADDRESS:2378 in a browser, with the board's address from below",
            ),
        };
        let (problems, advices): (Vec<&str>, Vec<&str>) = self
            .problems
            .iter()
            .map(|(problem, advice)| (problem.as_str(), advice.as_str()))
            .unzip();
        [
            progress.to_owned(),
            lines(problems, problem),
            lines(advices, advice),
        ]
    }
}

/// The distinct texts that are not empty, one on each line, or else `default`.
fn lines(mut texts: Vec<&str>, default: &str) -> String {
    texts.retain(|text| !text.is_empty());
    texts.dedup();
    match texts.is_empty() {
        true => default.to_owned(),
        false => texts.join("\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ConditionKind::{NoLeader, NoNetwork, Settings};

    #[test]
    fn a_board_without_a_network_names_that_cause_and_not_its_effects() {
        let conditions = [
            Condition::new(NoNetwork, "no link").advise("check the cable"),
            Condition::new(NoLeader, "no leader").advise("switch on the managers"),
            Condition::new(Settings, "line 3:\nunknown key"),
        ];
        let [progress, problem, advice] = Note::of(BoardState::Trouble, &conditions).fields();
        assert!(progress.contains("no network"));
        assert_eq!(
            (&*problem, &*advice),
            ("no link\nline 3: unknown key", "check the cable")
        );
        let [_, problem, _] = Note::of(BoardState::Trouble, &conditions[1..2]).fields();
        assert_eq!(problem, "no leader");
    }
}
