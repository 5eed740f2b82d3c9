//! Observation of the boards during faults: answers at published ports, lines that programs sync to volumes, and the daemons' memory.

use std::{
    collections::BTreeMap,
    fmt,
    ops::AddAssign,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};
use lab::{Lab, Name, Stopwatch};

use super::{health::Health, kinds::Kind, notes};

/// The services whose ports are asked in turn: name, port and options. Replicas of the first gather on the boards that were lost least recently,
/// so a single fault may take all of them.
pub const SERVICES: [(&str, u16, &str); 2] =
    [("web", 8080, ""), ("spread", 8079, "--replicas-max-per-node 1")];
/// Between two requests to a board.
const PAUSE: Duration = Duration::from_millis(100);
/// Lines are written to volumes every so many requests.
const NOW_AND_THEN: u64 = 10;
/// Memory is measured every so many requests.
const SELDOM: u64 = 50;

/// The observations of one board.
#[derive(Debug, Clone, Default)]
pub struct Seen {
    /// For each of [`SERVICES`]: the requests while the board was well.
    pub by_service: [Requests; SERVICES.len()],
    /// The same requests by the other boards' faults; `None` for no fault. A request counts for each kind that was in effect.
    pub by_fault: BTreeMap<Option<Kind>, Requests>,
    /// Memory of its daemon in kB: the most, and the last.
    pub most: u64,
    pub last: u64,
    /// Lines that its programs have synced.
    pub synced: Vec<String>,
}

/// Requests to a published port.
#[derive(Debug, Clone, Copy, Default)]
pub struct Requests {
    pub sent: u64,
    pub failed: u64,
}

impl AddAssign for Requests {
    fn add_assign(&mut self, more: Self) {
        self.sent += more.sent;
        self.failed += more.failed;
    }
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{} of {}", self.failed, self.sent))
    }
}

/// Those who look, one for each board.
pub struct Watch {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<Seen>>>,
}

impl Watch {
    /// Each request that fails at a board that is well is printed, with its time since then.
    pub fn start(name: &Name, boards: usize, health: &Health, since: Stopwatch) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let threads = (1..=boards).map(|number| {
            let (name, stop, health) = (name.clone(), stop.clone(), health.clone());
            thread::spawn(move || look(&Lab::open(name)?, number, &stop, &health, since))
        });
        Watch {
            threads: threads.collect(),
            stop,
        }
    }

    /// Ends them; what each board showed.
    pub fn stop(mut self) -> Result<Vec<Seen>> {
        self.stop.store(true, Ordering::Relaxed);
        let seen = self
            .threads
            .drain(..)
            .map(|thread| thread.join().map_err(|_| anyhow!("a watcher panicked"))?);
        seen.collect()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a thread of its own, with no runtime to block"
)]
fn look(lab: &Lab, number: usize, stop: &AtomicBool, health: &Health, since: Stopwatch) -> Result<Seen> {
    let (board, mut seen) = (lab.board(number), Seen::default());
    for (round, turn) in (0_u64..).zip((0..SERVICES.len()).cycle()) {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        if round % SELDOM == 0
            && let Ok(memory) = board.daemon_memory()
        {
            (seen.most, seen.last) = (seen.most.max(memory), memory);
        }
        if round % NOW_AND_THEN == 0 {
            seen.synced.extend(notes::write(lab, number, round));
        }
        let (before, asked) = (health.faults_around(number), since.seconds());
        let (service, port, _) = SERVICES[turn];
        let answer = lab.get((board.address(), port).into(), "/").and_then(|answer| {
            ensure!(answer.status == 200, "status {}", answer.status);
            Ok(())
        });
        // What fails while a fault begins is that fault's.
        if let (Some(before), Some(after)) = (before, health.faults_around(number)) {
            let request = Requests {
                sent: 1,
                failed: u64::from(answer.is_err()),
            };
            seen.by_service[turn] += request;
            let kinds: Vec<_> = before.union(&after).copied().map(Some).collect();
            for kind in if kinds.is_empty() { vec![None] } else { kinds } {
                *seen.by_fault.entry(kind).or_default() += request;
            }
            if let Err(error) = answer {
                println!(
                    "[{asked:6.1} s]       board-{number} is well, but a request to {service} failed: {error:#}"
                );
            }
        }
        thread::sleep(PAUSE);
    }
    Ok(seen)
}
