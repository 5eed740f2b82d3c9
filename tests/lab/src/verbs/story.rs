//! Output of long tests for people: each step with its time, a sign of life while it takes long, and a table at the end.

use std::{
    io::{IsTerminal, Write},
    path::{Path, PathBuf},
    sync::mpsc::{RecvTimeoutError, Sender, channel},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Result, ensure};
use lab::Stopwatch;
use machine::last_line;

/// Between two signs of life, on a terminal and in a log.
const OFTEN: Duration = Duration::from_secs(1);
const SELDOM: Duration = Duration::from_secs(30);

/// A test in steps.
pub struct Story<'a> {
    name: String,
    act: Act<'a>,
}

type Act<'a> = Box<dyn FnOnce(&mut StepReport) -> Result<()> + 'a>;

impl<'a> Story<'a> {
    pub fn new(name: impl Into<String>, act: impl FnOnce(&mut StepReport) -> Result<()> + 'a) -> Self {
        Story {
            name: name.into(),
            act: Box::new(act),
        }
    }

    /// Returns its lines of the table, and whether it passed.
    fn run(self) -> (String, bool) {
        let Story { name, act } = self;
        println!("=== {name}");
        let (since, mut report) = (Stopwatch::now(), StepReport::default());
        let result = act(&mut report);
        if let Err(error) = &result {
            println!("=== {name}: FAILED: {error:#}");
        }
        let verdict = if result.is_ok() { "good" } else { "FAILED" };
        let row = format!("{name:14} {:6.0} s  {verdict}", since.seconds());
        println!("=== {row}");
        let notes = report.lines().into_iter().map(|line| format!("\n    {line}"));
        (row + &notes.collect::<String>(), result.is_ok())
    }
}

/// Runs all tests, also after a failure, and prints a table. One at a time: emulated processors that share a core spin on each other.
pub fn run_all(stories: Vec<Story<'_>>) -> Result<()> {
    let rows: Vec<(String, bool)> = stories.into_iter().map(Story::run).collect();
    println!();
    rows.iter().for_each(|(row, _)| println!("{row}"));
    let failed = rows.iter().filter(|(_, passed)| !passed).count();
    ensure!(failed == 0, "{failed} of {} parts failed", rows.len());
    Ok(())
}

/// The steps of a part so far.
#[derive(Debug, Default)]
pub struct StepReport {
    steps: Vec<(String, f64, bool)>,
    notes: Vec<String>,
}

impl StepReport {
    /// Does a step. `log` is where a machine's serial port writes, whose last line shows that something moves.
    pub fn step<T>(&mut self, what: &str, log: &Path, act: impl FnOnce() -> Result<T>) -> Result<T> {
        let since = Stopwatch::now();
        let ticker = Ticker::start(what.to_owned(), log.to_owned());
        let result = act();
        ticker.end();
        let sign = if result.is_ok() { '✓' } else { '✗' };
        println!("{sign}  {what:60} {:7.1} s", since.seconds());
        self.steps
            .push((what.to_owned(), since.seconds(), result.is_ok()));
        result
    }

    /// Something measured, for the table at the end.
    pub fn note(&mut self, text: String) {
        println!("   {text}");
        self.notes.push(text);
    }

    /// Lines for the table at the end: measurements, and the step that failed.
    pub fn lines(&self) -> Vec<String> {
        let failed = self.steps.iter().filter(|(.., good)| !good);
        let failed = failed.map(|(what, seconds, _)| format!("✗ {what} ({seconds:.0} s)"));
        self.notes.iter().cloned().chain(failed).collect()
    }
}

/// Tells how long a step has taken so far.
struct Ticker {
    end: Sender<()>,
    thread: JoinHandle<()>,
}

impl Ticker {
    fn start(what: String, log: PathBuf) -> Self {
        let (end, ended) = channel();
        let terminal = std::io::stdout().is_terminal();
        let thread = thread::spawn(move || {
            let since = Stopwatch::now();
            let every = if terminal { OFTEN } else { SELDOM };
            while ended.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                let (seconds, line) = (since.seconds(), last_line(&log));
                let text: String = format!("…  {what} {seconds:.0} s  {line}")
                    .chars()
                    .take(110)
                    .collect();
                if terminal {
                    print!("\r\u{1b}[K{text}");
                    // A terminal that is gone sees nothing.
                    let _ = std::io::stdout().flush();
                } else {
                    println!("{text}");
                }
            }
            if terminal {
                print!("\r\u{1b}[K");
            }
        });
        Ticker { end, thread }
    }

    fn end(self) {
        drop(self.end);
        let _ = self.thread.join();
    }
}
