//! Counts containerd's crashes. A bad page in one of its databases makes it panic, at its start or at the first request that reads there.

use nix::sys::signal::Signal;
use parking_lot::Mutex;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;
use tokio::time::Instant;

/// So many crashes within [`WINDOW`] are no accident.
const REPEATED: usize = 3;
const WINDOW: Duration = Duration::from_secs(300);
/// The beginnings of the lines in which containerd or Go's runtime say why they end.
const LAST_WORDS: [&str; 3] = ["panic: ", "fatal error: ", "containerd: "];
/// The number of characters quoted from such a line.
const MAX_LINE: usize = 300;

/// The latest crashes, each with its time and its reason.
#[derive(Default)]
pub(crate) struct Crashes(Mutex<Vec<(Instant, String)>>);

impl Crashes {
    pub fn note(&self, reason: String) {
        let mut all = self.0.lock();
        all.insert(0, (Instant::now(), reason));
        all.truncate(REPEATED);
    }

    /// The latest reason, if containerd keeps crashing.
    pub fn repeated(&self) -> Option<String> {
        let all = self.0.lock();
        let (earliest, _) = all.get(REPEATED - 1)?;
        let (_, reason) = all.first()?;
        (earliest.elapsed() < WINDOW).then(|| reason.clone())
    }

    pub fn forget(&self) {
        self.0.lock().clear();
    }
}

/// False of a process that was stopped or killed, by a user or for lack of memory.
pub(crate) fn is_crash(status: ExitStatus) -> bool {
    match status.signal().map(Signal::try_from) {
        Some(signal) => matches!(signal, Ok(Signal::SIGSEGV | Signal::SIGBUS | Signal::SIGABRT)),
        None => !status.success(),
    }
}

/// The line of a log that says why containerd has ended. A panic's stack traces follow that line.
pub(crate) fn reason(log: &[u8]) -> String {
    let log = String::from_utf8_lossy(log);
    let says_why = |line: &&str| LAST_WORDS.iter().any(|words| line.starts_with(words));
    let line = log
        .lines()
        .rfind(says_why)
        .or_else(|| log.trim_end().lines().last());
    line.unwrap_or_default().chars().take(MAX_LINE).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_crashes_in_short_order_count() {
        let crashes = Crashes::default();
        crashes.note("long ago".to_owned());
        tokio::time::advance(WINDOW).await;
        crashes.note("first".to_owned());
        crashes.note("second".to_owned());
        assert_eq!(crashes.repeated(), None);

        crashes.note("third".to_owned());
        assert_eq!(crashes.repeated().as_deref(), Some("third"));
    }

    #[test]
    fn a_kill_is_no_crash() {
        let [stopped, killed, panicked, faulted] = [0, 9, 2 << 8, 11].map(ExitStatus::from_raw);
        assert!(!is_crash(stopped) && !is_crash(killed));
        assert!(is_crash(panicked) && is_crash(faulted));
    }

    #[test]
    fn the_reason_is_the_panic_or_else_the_last_line() {
        assert_eq!(
            reason(b"panic: old\npanic: bad page\n\ngoroutine 1\n"),
            "panic: bad page"
        );
        assert_eq!(reason(b"loading\nread-only\n\n"), "read-only");
        assert_eq!(reason(b""), "");
        assert_eq!(reason(&[b'x'; 2 * MAX_LINE]).len(), MAX_LINE);
    }
}
