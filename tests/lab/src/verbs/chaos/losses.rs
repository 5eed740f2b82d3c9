//! The check that no task leaves a board that is well. Tasks leave a board only if it is drained or counts as down, and each leader logs when
//! a board does: polling the API would miss a mistake that the next heartbeat corrects.

use std::{
    fs::File,
    io::{BufRead, BufReader, Seek, SeekFrom},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use lab::{Lab, Stopwatch, ask::docker, patience};

use super::kinds::{Event, Kind, Outage};

/// The daemon's log lines. `faults::a_board_is_cut_off` in tests/e2e pins their common beginning.
const DOWN: &str = "node is down: ";
const ELECTED: &str = "became the leader";
const BY_WITNESS: &str = "witness";
/// A witness's word may be logged and read this long after the board's silence has ended.
const WITNESS_DELAY: Duration = Duration::from_secs(8);
/// Missed heartbeats may count this long after an outage: the board has to start, and to find the leader.
const HEARTBEAT_DELAY: Duration = Duration::from_secs(30);

/// The outages of one board.
#[derive(Debug, Clone, Default)]
struct History {
    /// The node whose card is in the board.
    node: String,
    /// The end of the last outage of its daemon, and of its network; the maximum while one lasts.
    daemon: Option<Duration>,
    network: Option<Duration>,
}

#[derive(Debug, Default)]
struct State {
    boards: Vec<History>,
    /// How often a board counted as down by its heartbeats, and by a witness.
    counts: [usize; 2],
    /// How often a manager became the leader.
    elections: usize,
    mistakes: Vec<String>,
    is_over: bool,
}

impl State {
    /// Judges a line that the board with index `leader` has logged.
    fn read(&mut self, leader: usize, line: &str, now: Duration) {
        self.elections += usize::from(line.contains(ELECTED));
        let Some((_, reason)) = line.split_once(DOWN) else {
            return;
        };
        let by_witness = reason.contains(BY_WITNESS);
        self.counts[usize::from(by_witness)] += 1;
        let within =
            |end: Option<Duration>, delay| end.is_some_and(|end| now.saturating_sub(end) <= patience(delay));
        let lost = self.boards.iter().position(|board| reason.contains(&board.node));
        let is_excused = lost.is_some_and(|lost| match by_witness {
            true => within(self.boards[lost].network, WITNESS_DELAY),
            // A leader that is cut off hears no heartbeats, but can't commit what it decides either.
            false => {
                within(self.boards[lost].daemon, HEARTBEAT_DELAY)
                    || within(self.boards[leader].network, HEARTBEAT_DELAY)
            }
        });
        if !is_excused {
            let lost = lost.map_or("an unknown node".to_owned(), |lost| format!("board-{}", lost + 1));
            let (seconds, leader) = (now.as_secs_f64(), leader + 1);
            self.mistakes.push(format!(
                "[{seconds:6.1} s] {lost} was well, but board-{leader} took it for down: {reason}"
            ));
        }
    }

    /// Notes that a fault lasts until `end`.
    fn note(&mut self, event: &Event, end: Duration) {
        let outage = event.kind.outage();
        for (number, board) in (1..).zip(&mut self.boards) {
            if event.kind.is_everywhere() || number == event.board {
                board.daemon = (outage >= Outage::Daemon).then_some(end).or(board.daemon);
                board.network = (outage == Outage::Network).then_some(end).or(board.network);
            }
        }
    }
}

/// Reads the boards' logs until it is dropped.
pub struct Losses {
    state: Arc<Mutex<State>>,
    since: Stopwatch,
    reader: JoinHandle<Result<()>>,
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Losses {
    pub fn start(lab: &Lab, since: Stopwatch) -> Result<Self> {
        let (mut state, mut logs) = (State::default(), Vec::new());
        for board in lab.boards() {
            let node = docker(board, "info --format {{.Swarm.NodeID}}")?
                .trim()
                .to_owned();
            ensure!(!node.is_empty(), "{} is no node", board.name());
            state.boards.push(History {
                node,
                ..History::default()
            });
            let mut log = File::open(board.log()).context("cannot open a board's log")?;
            log.seek(SeekFrom::End(0))?;
            logs.push((BufReader::new(log), Vec::new()));
        }
        let state = Arc::new(Mutex::new(state));
        let shared = state.clone();
        let reader = thread::spawn(move || {
            while !lock(&shared).is_over {
                for (board, (log, line)) in logs.iter_mut().enumerate() {
                    // The rest of a line may come later.
                    while log.read_until(b'\n', line)? > 0 && line.ends_with(b"\n") {
                        lock(&shared).read(board, String::from_utf8_lossy(line).trim_end(), since.elapsed());
                        line.clear();
                    }
                }
                lab::pause();
            }
            Ok(())
        });
        Ok(Self { state, since, reader })
    }

    /// Notes that a fault begins.
    pub fn begin(&self, event: &Event) {
        let mut state = lock(&self.state);
        state.note(event, Duration::MAX);
        if event.kind == Kind::SwapCards {
            let other = event.board % state.boards.len();
            state.boards.swap(event.board - 1, other);
        }
    }

    /// Notes that a fault has ended.
    pub fn end(&self, event: &Event) {
        lock(&self.state).note(event, self.since.elapsed());
    }

    /// Fails if a board that was well has counted as down so far; else sums up.
    pub fn check(&self) -> Result<String> {
        ensure!(!self.reader.is_finished(), "reading the boards' logs failed");
        let state = lock(&self.state);
        ensure!(state.mistakes.is_empty(), "{}", state.mistakes.join("\n"));
        let [heartbeats, witness] = state.counts;
        Ok(format!(
            "boards counted as down {witness} times by a witness and {heartbeats} times by their heartbeats; none of them was well\n\
             a leader was elected {} times",
            state.elections
        ))
    }
}

impl Drop for Losses {
    fn drop(&mut self) {
        lock(&self.state).is_over = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_outage_excuses_that_a_board_counts_as_down() {
        let witness = "WARN node is down: a witness confirms its silence node=n2";
        let heartbeats = "WARN node is down: it has missed its heartbeats node=n2";
        let (lasts, long_ago) = (Duration::MAX, Duration::ZERO);
        for (kind, board, end, line, is_mistake) in [
            (Kind::Power, 2, lasts, witness, false),
            (Kind::Power, 2, long_ago, witness, true),
            (Kind::Kill, 2, lasts, witness, true),
            (Kind::Kill, 2, lasts, heartbeats, false),
            (Kind::Busy, 2, lasts, heartbeats, true),
            (Kind::DiskSlow, 2, lasts, heartbeats, true),
            (Kind::Cut, 1, lasts, heartbeats, false),
            (Kind::Cut, 1, lasts, witness, true),
            (Kind::Hang, 1, lasts, heartbeats, true),
        ] {
            let history = |node: &str| History {
                node: node.to_owned(),
                ..History::default()
            };
            let mut state = State {
                boards: ["n1", "n2"].map(history).into(),
                ..State::default()
            };
            let event = Event {
                kind,
                board,
                lasts: Duration::ZERO,
                random: 0,
                next: Duration::ZERO,
            };
            state.note(&event, end);
            state.read(0, line, Duration::from_secs(10_000));
            assert_eq!(state.mistakes.len(), usize::from(is_mistake), "{event:?}: {line}");
        }
    }
}
