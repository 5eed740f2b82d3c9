//! Boards that are QEMU machines (`tests/vm/board`).

use std::{
    fs,
    io::{Read, Write},
    os::unix::net::UnixStream,
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result};

use crate::{Board, Timeout, net::connect};

/// The port of a machine's shell.
const SHELL: u16 = 2323;
const TIMEOUT: Duration = Duration::from_secs(60);

impl Board {
    /// Runs a line of shell in the board's machine, also while its cable is cut, and returns what it writes.
    ///
    /// # Errors
    /// When the board is no machine, or does not answer.
    pub fn sh_in_machine(&self, line: &str) -> Result<String> {
        let mut stream = connect(self.netns(), (self.address(), SHELL).into(), TIMEOUT)?;
        // The connection ends with the shell.
        stream.write_all(format!("{line}\nexit\n").as_bytes())?;
        let mut said = String::new();
        stream
            .read_to_string(&mut said)
            .with_context(|| format!("{}'s machine does not answer `{line}`", self.name()))
            .map_err(Timeout::of_socket)?;
        Ok(said)
    }

    /// Lets no flush of the machine's disk finish until the board loses power. Writes still reach the disk's cache.
    ///
    /// # Errors
    /// When the board is off, or no machine.
    pub fn stall_flushes(&self) -> Result<()> {
        let root = self.root().with_context(|| format!("{} is off", self.name()))?;
        let mut control = UnixStream::connect(root.join("run/disk-pause.sock"))
            .with_context(|| format!("{} has no machine's disk", self.name()))?;
        // nbdkit-pause-filter(1) answers once it has paused.
        control.write_all(b"p")?;
        Ok(control.read_exact(&mut [0])?)
    }

    /// True if the board is a machine, and was on before.
    pub fn is_machine(&self) -> bool {
        self.machine_dir().exists()
    }

    /// The folder of the machine's files.
    fn machine_dir(&self) -> PathBuf {
        self.config().with_file_name("machine")
    }

    /// Gives the board's machine, which must be off, an empty disk. All that was on the old one is lost.
    ///
    /// # Errors
    /// When the board is on, or no machine.
    pub fn replace_disk(&self) -> Result<()> {
        self.must_be_off()?;
        // A machine without a disk gets one when it starts.
        let disk = self.machine_dir().join("disk");
        fs::remove_file(&disk).with_context(|| format!("cannot remove {}", disk.display()))
    }
}
