//! Runs the image's `move-system`, which copies the system and the data while programs run.

use crate::slots::{Paths, restart};
use fsutil::threads::run_blocking;
use management::Progress;
use model::OperationId;
use model::errdefs::Error;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

const PROGRAM: &str = "usr/lib/bramble/move-system";
const UNIT: &str = "bramble-move-system.service";
/// The copy ends with the daemon, keeps its mounts to itself, and yields to apps.
const PROPERTIES: [&str; 4] = [
    "BindsTo=bramble.service",
    "PrivateMounts=yes",
    "IOWeight=20",
    "CPUWeight=20",
];
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// The fields of a disk's statistics that count its sectors.
const SECTORS_READ: usize = 2;
const SECTORS_WRITTEN: usize = 6;

/// The copy to one disk.
pub struct Copier {
    paths: Paths,
    operation: String,
    device: String,
}

/// A line of the program.
#[derive(Debug, PartialEq, Eq)]
enum Line<'a> {
    /// A stage begins, and will add `bytes` to this field of the disk's statistics.
    Stage {
        field: usize,
        bytes: u64,
        text: &'a str,
    },
    Failed(&'a str),
}

impl<'a> Line<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (field, rest) = match line.split_once(' ')? {
            ("failed", reason) => return Some(Self::Failed(reason)),
            ("reads", rest) => (SECTORS_READ, rest),
            ("writes", rest) => (SECTORS_WRITTEN, rest),
            _ => return None,
        };
        let (bytes, text) = rest.split_once(' ')?;
        let bytes = bytes.parse().unwrap_or(0);
        Some(Self::Stage { field, bytes, text })
    }
}

impl Copier {
    /// The copy that an operation makes to a device, such as `nvme0n1`.
    ///
    /// # Errors
    /// If that is no name of a device.
    pub fn new(paths: &Paths, operation: &OperationId, device: &str) -> Result<Self, Error> {
        let is_word = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if !is_word(device) || !is_word(operation.as_str()) {
            return Err(Error::invalid(format!(
                "invalid device {device:?}: see bramble disk ls"
            )));
        }
        Ok(Self {
            paths: paths.clone(),
            operation: operation.to_string(),
            device: device.to_owned(),
        })
    }

    /// Ends any copy, and waits until it has let go of its disk.
    pub async fn stop(paths: &Paths) {
        let paths = paths.clone();
        // systemd refuses to stop a unit that has ended.
        let _ = run_blocking(move || restart::systemctl(&paths, &["stop", UNIT])).await;
    }

    /// True if this operation has erased the disk already.
    pub async fn has_begun(&self) -> bool {
        let mut command = Command::new(self.paths.at(PROGRAM));
        command.args(["has-begun", &self.operation, &self.device]);
        let ended = command.stdin(Stdio::null()).kill_on_drop(true).status().await;
        ended.is_ok_and(|status| status.success())
    }

    /// Erases the disk, and copies. If this future is dropped, the copy goes on until [`Self::stop`].
    ///
    /// # Errors
    /// With the stage that has failed, and the reason. 503 if the copy was ended from outside, as by a shutdown.
    pub async fn copy(&self, report: impl Fn(Progress)) -> Result<(), Error> {
        let failed = |error: std::io::Error| Error::Internal(format!("running {PROGRAM}: {error}"));
        let mut child = Command::new(self.paths.at("usr/bin/systemd-run"))
            .args(["--quiet", "--pipe", "--wait", "--collect", "--unit", UNIT])
            .args(PROPERTIES.iter().flat_map(|property| ["--property", property]))
            .arg(self.paths.at(PROGRAM))
            .args(["copy", &self.operation, &self.device])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(failed)?;
        let output = child.stdout.take();
        let output = output.ok_or_else(|| failed(std::io::ErrorKind::BrokenPipe.into()))?;

        // A file's name in an error need not be UTF-8.
        let mut lines = BufReader::new(output).split(b'\n');
        let (mut progress, mut counter, mut before) = (Progress::default(), SECTORS_WRITTEN, 0);
        loop {
            match tokio::time::timeout(PROGRESS_INTERVAL, lines.next_segment()).await {
                Err(_) => progress.current = self.bytes(counter).await.saturating_sub(before),
                Ok(line) => {
                    let Some(line) = line.map_err(failed)? else { break };
                    match Line::parse(&String::from_utf8_lossy(&line)) {
                        Some(Line::Stage { field, bytes, text }) => {
                            progress = Progress::message(text.to_owned());
                            (progress.total, counter, before) = (bytes, field, self.bytes(field).await);
                        }
                        Some(Line::Failed(reason)) => return Err(Error::Conflict(reason.to_owned())),
                        None if line == b"done" => return child.wait().await.map(drop).map_err(failed),
                        None => {}
                    }
                }
            }
            report(progress.clone());
        }
        Err(Error::Unavailable(format!(
            "the copy to {} was interrupted",
            self.device
        )))
    }

    /// A counter of the disk's statistics, in bytes.
    async fn bytes(&self, field: usize) -> u64 {
        let (paths, device) = (self.paths.clone(), self.device.clone());
        let statistics = run_blocking(move || super::attribute(&paths, &device, "stat")).await;
        let statistics = statistics.unwrap_or_default();
        let sectors = statistics.split_whitespace().nth(field);
        let sectors = sectors.and_then(|number| number.parse::<u64>().ok());
        sectors.unwrap_or(0).saturating_mul(512)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_stages_and_failures() {
        let stage = Line::Stage {
            field: SECTORS_WRITTEN,
            bytes: 4096,
            text: "copying the data",
        };
        assert_eq!(Line::parse("writes 4096 copying the data"), Some(stage));
        assert_eq!(
            Line::parse("failed copying: no room"),
            Some(Line::Failed("copying: no room"))
        );
        assert_eq!(Line::parse("something else"), None);
    }

    #[test]
    fn a_device_is_no_path() {
        for device in ["", "../sda", "sda --help", "-x"] {
            assert!(
                Copier::new(&Paths::default(), &"one".into(), device).is_err(),
                "{device}"
            );
        }
    }
}
