//! The proxy's warnings, on their way to the daemon's log. The process has no output of its own, as it outlives the daemon.

use std::io;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Warnings that wait for a daemon. Further warnings are dropped.
const CAPACITY: usize = 16;

/// Sends this process's warnings to the returned channel, one line each.
pub fn collect() -> mpsc::Receiver<String> {
    let (sender, lines) = mpsc::channel(CAPACITY);
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .with_level(false)
        .with_target(false)
        .without_time()
        .with_writer(Arc::new(Lines(sender)))
        .init();
    lines
}

struct Lines(mpsc::Sender<String>);

impl io::Write for &Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let _ = self.0.try_send(String::from_utf8_lossy(line).trim().to_owned());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
