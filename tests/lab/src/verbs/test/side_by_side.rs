//! Runs tests side by side, as most of them wait more than they compute.
//!
//! Beside another one a test has less of the machine than it was written for. If a wait times out, the test is retried once by itself, and
//! listed as flaky if it passes then. Any other failure is final.

use std::{
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use lab::CommandOutput;

use super::{
    cases::Case,
    outcome::{self, Outcome},
    queue::Coming,
    report::Report,
    room,
};

/// So many tests always run.
const ALWAYS: usize = 2;
/// So many do while there is room: without, managers miss heartbeats, and clusters lose their leaders.
const MOST: usize = 4;

/// Runs all tests that come, until no more can come.
pub fn run_all(coming: Coming, report: &Report) {
    let (coming, commands, timed_out) = (Mutex::new(coming), AtomicUsize::new(0), Mutex::new(Vec::new()));
    // One looks for room at a time: several would take the same.
    let turns = Mutex::new(());
    thread::scope(|scope| {
        let (coming, commands, timed_out, turns) = (&coming, &commands, &timed_out, &turns);
        for number in 1..=MOST {
            scope.spawn(move || {
                let next = || {
                    if number > ALWAYS {
                        let _turn = lock(turns);
                        room::wait(|| lock(coming).is_over());
                    }
                    lock(coming).next(commands)
                };
                while let Some(case) = next() {
                    report.waits_no_more();
                    let to_retry = first_run(&case, report);
                    if case.is_command() {
                        commands.fetch_sub(1, Ordering::Relaxed);
                    }
                    lock(timed_out).extend(to_retry.map(|first| (case, first)));
                }
            });
        }
    });
    for (case, first) in timed_out.into_inner().unwrap_or_else(PoisonError::into_inner) {
        retry(&case, &first, report);
    }
}

/// Runs a test while no other runs.
pub fn run_alone(case: &Case, report: &Report) {
    if let Some(first) = first_run(case, report) {
        retry(case, &first, report);
    }
}

/// Runs a test and reports its result, unless it timed out: then its output is returned for the retry.
fn first_run(case: &Case, report: &Report) -> Option<CommandOutput> {
    let (began, ran) = (report.now(), run(case, report));
    if Outcome::of(&ran) == Outcome::TimedOut {
        return Some(ran);
    }
    report.test(case.part, began, &case.title, &ran);
    None
}

fn retry(case: &Case, first: &CommandOutput, report: &Report) {
    println!("retrying by itself after a timeout: {}", case.title);
    let (began, ran) = (report.now(), run(case, report));
    report.test(case.part, began, &case.title, &ran);
    if ran.success() {
        report.flaky(case.part, &case.title, first);
    }
}

/// Runs a test and prints its result.
fn run(case: &Case, report: &Report) -> CommandOutput {
    let began = report.now();
    let ran = report.during(&case.title, || case.run());
    let skipped = outcome::skipped(&ran);
    let verdict = match Outcome::of(&ran) {
        Outcome::Passed if skipped.iter().any(|note| note.test == case.title) => "skipped",
        Outcome::Passed => "ok",
        Outcome::TimedOut => "TIMED OUT",
        Outcome::Failed => "FAILED",
    };
    println!(
        "test {} ... {verdict} in {:.0} s",
        case.title,
        report.now() - began
    );
    if case.is_command() || !ran.success() {
        println!("{}{}", ran.stdout, ran.stderr);
    } else {
        skipped.iter().for_each(|note| println!("{note}"));
    }
    ran
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
