//! Services with a local volume and no constraint. Wherever such a program runs, it must have every line that it has synced.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Result, anyhow, ensure};
use lab::{
    Board, Lab, Stopwatch,
    ask::{TIMEOUT, docker},
};

/// The name of each service and of its volume, and its published port.
pub const JOURNALS: [(&str, u16); 2] = [("journal-a", 8071), ("journal-b", 8072)];
/// Every backup has this line: it is synced before the first one.
const FIRST: &str = "first";
/// Between two lines.
const PAUSE: Duration = Duration::from_millis(200);

/// The lines that a service has synced, in their order.
#[derive(Debug, Clone)]
pub struct Journal {
    pub name: &'static str,
    port: u16,
    pub synced: Vec<String>,
}

/// Creates the services, and has each sync its first line.
pub fn begin(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for (name, port) in JOURNALS {
        let create = format!(
            "service create -d --name {name} --publish {port}:80 --restart-delay 1s --mount source={name},target=/data whoami"
        );
        docker(board, &create)?;
        lab.wait_for(&format!("the first line of {name}"), TIMEOUT, || {
            write(lab, board, port, FIRST).map(Some)
        })?;
    }
    Ok(())
}

/// Removes the services. What was removed before does no harm.
pub fn end(lab: &Lab) {
    for (name, _) in JOURNALS {
        let _ = docker(lab.board(1), &format!("service rm {name}"));
    }
}

fn write(lab: &Lab, board: &Board, port: u16, line: &str) -> Result<()> {
    let answer = lab.get((board.address(), port).into(), &format!("/notes/{line}"))?;
    answer.ok().map(drop)
}

impl Journal {
    /// The program's file; an error if no program answers, or its card can't be read.
    fn read(&self, lab: &Lab, board: &Board) -> Result<String> {
        let answer = lab.get((board.address(), self.port).into(), "/notes")?;
        match answer.status {
            404 => Ok(String::new()),
            _ => Ok(answer.ok()?.body),
        }
    }

    /// Checks that a file has every line that was synced.
    pub fn is_whole(&self, file: &str) -> Result<()> {
        has_all(&self.synced, file)
    }

    /// Checks that a file is the journal as it was at some moment: it lacks no line before its last one.
    pub fn is_earlier_state(&self, file: &str) -> Result<()> {
        let lines: BTreeSet<&str> = file.lines().collect();
        let last = self.synced.iter().rposition(|line| lines.contains(line.as_str()));
        has_all(&self.synced[..=last.unwrap_or(0)], file)
    }

    /// Waits until the program answers, and checks its file.
    pub fn check(&self, lab: &Lab) -> Result<()> {
        let what = format!("{} to answer", self.name);
        let file = lab.wait_for(&what, TIMEOUT, || self.read(lab, lab.board(1)).map(Some))?;
        self.is_whole(&file)
            .map_err(|error| error.context(format!("{} runs without its data", self.name)))
    }
}

fn has_all(synced: &[String], file: &str) -> Result<()> {
    let lines: BTreeSet<&str> = file.lines().collect();
    let lost = synced.iter().filter(|line| !lines.contains(line.as_str()));
    let lost: Vec<&String> = lost.collect();
    ensure!(
        lost.is_empty(),
        "{} of {} synced lines are missing, beginning with {:?}",
        lost.len(),
        synced.len(),
        &lost[..lost.len().min(5)]
    );
    Ok(())
}

/// A client for each service, which reads the program's file before each line that it writes.
pub struct Writers {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<Journal>>>,
}

impl Writers {
    pub fn start(lab: &Lab, since: Stopwatch) -> Self {
        let stop = Arc::<AtomicBool>::default();
        let threads = JOURNALS.map(|(name, port)| {
            let (lab, stop) = (lab.name().clone(), stop.clone());
            let synced = vec![FIRST.to_owned()];
            let journal = Journal { name, port, synced };
            thread::spawn(move || keep(&Lab::open(lab)?, journal, &stop, since))
        });
        Writers {
            threads: threads.into(),
            stop,
        }
    }

    /// True once a client has found a program without its data.
    pub fn have_failed(&self) -> bool {
        self.threads.iter().any(JoinHandle::is_finished)
    }

    /// Ends them, and returns what was synced.
    pub fn stop(mut self) -> Result<Vec<Journal>> {
        self.stop.store(true, Ordering::Relaxed);
        let threads = self.threads.drain(..);
        threads
            .map(|thread| thread.join().map_err(|_| anyhow!("a writer panicked"))?)
            .collect()
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Asks the boards in turn: one that is cut off may still lead to a task that the others have replaced.
#[expect(
    clippy::disallowed_methods,
    reason = "a thread of its own, with no runtime to block"
)]
fn keep(lab: &Lab, mut journal: Journal, stop: &AtomicBool, since: Stopwatch) -> Result<Journal> {
    let turns = lab.boards().iter().cycle().zip(1_u64..);
    for (board, number) in turns.take_while(|_| !stop.load(Ordering::Relaxed)) {
        if let Ok(file) = journal.read(lab, board) {
            journal.is_whole(&file).map_err(|error| {
                let (name, at, board) = (journal.name, since.seconds(), board.name());
                error.context(format!(
                    "{name} runs without its data at {at:.1} s, asked at {board}"
                ))
            })?;
            let line = format!("line-{number}");
            if write(lab, board, journal.port, &line).is_ok() {
                journal.synced.push(line);
            }
        }
        thread::sleep(PAUSE);
    }
    Ok(journal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_may_lack_the_last_lines_and_a_program_none() {
        let journal = Journal {
            name: "journal",
            port: 0,
            synced: ["first", "a", "b"].map(str::to_owned).into(),
        };
        for (file, is_whole, is_earlier) in [
            ("first\na\nunanswered\nb\n", true, true),
            ("first\na\n", false, true),
            ("first\nb\n", false, false),
            ("a\nb\n", false, false),
            ("", false, false),
        ] {
            assert_eq!(journal.is_whole(file).is_ok(), is_whole, "{file}");
            assert_eq!(journal.is_earlier_state(file).is_ok(), is_earlier, "{file}");
        }
    }
}
