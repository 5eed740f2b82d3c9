//! The error of a wait that timed out: the only failure after which `cargo lab test` retries a test.
//!
//! Rust's harness only prints the error that a test returns, so the error's type has to be reported before. A test that ends with an
//! error drops its lab while that error exists, whereas errors that the test has handled are gone by then. So the lab's `Drop` calls
//! [`Timeout::report_pending`]. Add to a timeout with `.context(…)`: formatting it into a new error makes it an ordinary failure.

use std::{
    error::Error,
    fmt, io,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use verdict::{Kind, Note};

/// The number of [`Timeout`]s that exist.
static PENDING: AtomicUsize = AtomicUsize::new(0);

/// A wait reached its time limit.
#[derive(Debug)]
pub struct Timeout(String);

impl Timeout {
    /// A timeout with this message.
    pub fn error(message: String) -> anyhow::Error {
        PENDING.fetch_add(1, Ordering::Relaxed);
        Timeout(message).into()
    }

    /// Makes a timeout of an error that was caused by a socket's time limit; other errors stay as they are.
    pub(crate) fn of_socket(error: anyhow::Error) -> anyhow::Error {
        let kind = error.downcast_ref().map(io::Error::kind);
        match kind {
            Some(io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => Timeout::error(format!("{error:#}")),
            _ => error,
        }
    }

    /// Tells the runner if the test is ending with a timeout.
    pub fn report_pending() {
        if PENDING.load(Ordering::Relaxed) > 0 && !thread::panicking() {
            Note::write(Kind::TimedOut, "see its error");
        }
    }
}

impl Drop for Timeout {
    fn drop(&mut self) {
        PENDING.fetch_sub(1, Ordering::Relaxed);
        // The test has unwrapped it.
        if thread::panicking() {
            Note::write(Kind::TimedOut, &self.0);
        }
    }
}

impl fmt::Display for Timeout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for Timeout {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{must_become, run, wait_for};
    use anyhow::bail;
    use std::{process::Command, time::Duration};

    #[test]
    fn waits_commands_and_sockets_time_out_and_checks_of_data_do_not() {
        let waited = wait_for::<()>("a leader", Duration::ZERO, || Ok(None)).unwrap_err();
        assert!(waited.context("a part").is::<Timeout>());
        let checked = must_become("all lines", Duration::ZERO, || bail!("line 3 is lost")).unwrap_err();
        assert!(!checked.is::<Timeout>());

        let command = |words: &[&str]| run(Command::new("timeout").args(words)).ok().unwrap_err();
        assert!(command(&["0.01", "sleep", "100"]).is::<Timeout>());
        assert!(!command(&["100", "false"]).is::<Timeout>());

        let socket = |kind| Timeout::of_socket(anyhow::Error::from(io::Error::from(kind)).context("GET /"));
        assert!(socket(io::ErrorKind::WouldBlock).is::<Timeout>());
        assert!(!socket(io::ErrorKind::ConnectionRefused).is::<Timeout>());
    }
}
