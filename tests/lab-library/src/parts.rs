//! Parts of a test that share a cluster. A part that fails hides no later part: the lab notes the failure, and fails the test when it is dropped.

use std::{
    any::Any,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

use anyhow::{Result, anyhow, ensure};
use verdict::{Kind, Note};

use crate::{Board, Lab, Stopwatch, Timeout};

/// After so many failures, the remaining parts most likely wait in vain for what the failed ones should have made.
const MOST_FAILURES: usize = 3;

/// The failed parts of a test, in order.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<Vec<Failure>>);

#[derive(Debug)]
struct Failure {
    text: String,
    is_timeout: bool,
}

impl Lab {
    /// Runs a part of a test. If the part fails or panics, the boards that ran before it are started and plugged in again, and the test continues.
    ///
    /// # Errors
    /// After the third failure, or when a board can't be brought back.
    pub fn part(&self, name: &str, act: impl FnOnce() -> Result<()>) -> Result<()> {
        println!("--- {name}");
        let since = Stopwatch::now();
        let boards = self.boards().iter();
        let running: Vec<&Board> = boards.filter(|board| board.daemon_pid().is_some()).collect();
        let Err(error) = catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| Err(error_of(&*panic)))
        else {
            println!("--- {name}: passed in {:.0} s", since.seconds());
            return Ok(());
        };
        println!("--- {name}: FAILED: {error:?}");
        let count = self.failures.add(name, &error);
        ensure!(count < MOST_FAILURES, "{count} parts have failed");
        self.bring_back(&running)
    }

    fn bring_back(&self, boards: &[&Board]) -> Result<()> {
        for board in boards {
            board.heal()?;
            if board.daemon_pid().is_none() {
                board.start()?;
            }
        }
        // The next part may not need a whole cluster, and fails by itself if it does.
        if boards.len() == self.boards().len()
            && let Err(error) = self.ready()
        {
            println!("the cluster is not whole after the failed part: {error:#}");
        }
        Ok(())
    }
}

impl Failures {
    /// Notes a failure, and returns the number of all.
    fn add(&self, part: &str, error: &anyhow::Error) -> usize {
        let mut all = self.lock();
        all.push(Failure {
            text: format!("{part}: {error:#}"),
            is_timeout: error.is::<Timeout>(),
        });
        all.len()
    }

    /// Fails the test if a part has failed. The first failure decides on a retry, as later ones may only follow from it.
    pub(crate) fn fail_test(&self) {
        let all = std::mem::take(&mut *self.lock());
        let Some(first) = all.first() else {
            return;
        };
        let kind = if first.is_timeout {
            Kind::TimedOut
        } else {
            Kind::WrongValue
        };
        Note::write(kind, &first.text);
        let texts: Vec<&str> = all.iter().map(|failure| failure.text.as_str()).collect();
        // A second panic would abort the process.
        assert!(thread::panicking(), "parts have failed:\n{}", texts.join("\n"));
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Failure>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn error_of(panic: &(dyn Any + Send)) -> anyhow::Error {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
    anyhow!("panicked: {}", message.unwrap_or("without a message"))
}
