//! What differs between Linux or macOS, and Windows: signals, the terminal, and the modes, owners and names of local files.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(crate) use unix::*;
#[cfg(windows)]
pub(crate) use windows::*;

/// The exit codes that shells report for a program that a signal has ended.
const HUNG_UP: u8 = 129;
const INTERRUPTED: u8 = 130;
pub(crate) const PIPE_CLOSED: u8 = 141;
const TERMINATED: u8 = 143;

/// The signals that end a command: Ctrl-C, `kill`, and a terminal that has closed. A command catches them if it has to clean up.
pub(crate) struct Signals {
    hangup: Hangups,
    interrupt: Interrupts,
    terminate: Terminations,
}

impl Signals {
    pub fn catch() -> std::io::Result<Self> {
        Ok(Self {
            hangup: hangups()?,
            interrupt: interrupts()?,
            terminate: terminations()?,
        })
    }

    /// Waits for a signal, and returns its exit code.
    pub async fn next(&mut self) -> u8 {
        tokio::select! {
            _ = self.hangup.recv() => HUNG_UP,
            _ = self.interrupt.recv() => INTERRUPTED,
            _ = self.terminate.recv() => TERMINATED,
        }
    }

    /// Runs work until it ends. Returns none if a signal arrives meanwhile, or has arrived before.
    pub async fn unless_signalled<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            _ = self.next() => None,
            done = work => Some(done),
        }
    }

    /// The same for work that can fail.
    pub async fn guard<T>(
        &mut self,
        work: futures::future::LocalBoxFuture<'_, anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let done = self.unless_signalled(work).await;
        done.unwrap_or_else(|| Err(anyhow::anyhow!("interrupted")))
    }
}

/// True if a file on Windows can have this name. Other names would mean another folder, a stream of a file, or a device.
#[cfg(any(windows, test))]
fn is_valid_on_windows(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end().to_uppercase();
    let port = stem.strip_prefix("COM").or_else(|| stem.strip_prefix("LPT"));
    let is_device = ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&stem.as_str())
        || port.is_some_and(|number| number.chars().count() == 1 && number.chars().all(char::is_numeric));

    !is_device
        && !name.ends_with(['.', ' '])
        && !name.contains(|letter: char| letter < ' ' || r#"<>:"/\|?*"#.contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_cannot_name_another_folder_a_stream_or_a_device_of_windows() {
        for name in ["photo.jpg", ".env", "größe 2.txt", "console.log", "com10"] {
            assert!(is_valid_on_windows(name), "{name}");
        }
        for name in [
            r"..\a",
            "C:a",
            "a.txt:stream",
            "nul",
            "Con.txt",
            "COM1",
            "lpt².log",
            "a.",
            ".. ",
            "a\nb",
        ] {
            assert!(!is_valid_on_windows(name), "{name}");
        }
    }
}
