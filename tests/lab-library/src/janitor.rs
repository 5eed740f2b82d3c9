//! A process that removes a lab when its owner is killed. It is in a session of its own and waits for the owner's end of a
//! pipe to close, which the kernel does however the owner dies.

use std::{
    fs,
    io::{Read, Write},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};

use crate::{
    cargo::lab_binary,
    claim, down,
    paths::{Name, labs},
};

/// The owner's message that nothing is left to do.
const DISMISSED: &[u8] = b"done";

/// The owner's end.
#[derive(Debug)]
pub struct Janitor(Child);

impl Janitor {
    /// Starts one for a lab.
    ///
    /// # Errors
    /// When the program of `cargo lab` is not built, or can't be started.
    pub fn start(lab: &Name) -> Result<Self> {
        let dir = labs().join("logs");
        fs::create_dir_all(&dir)?;
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(dir.join("janitor.log"))?;
        let binary = lab_binary();
        ensure!(
            binary.is_file(),
            "there is no {}: `cargo build -p bramble-lab` makes it",
            binary.display()
        );
        let child = Command::new("setsid")
            .arg(&binary)
            .args(["janitor", "--name", &lab.to_string()])
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("cannot start {}", binary.display()))?;
        Ok(Janitor(child))
    }

    /// Runs `work`, and has the lab removed if this process dies meanwhile.
    ///
    /// # Errors
    /// Those of [`Janitor::start`] and of `work`.
    pub fn during<T>(lab: &Name, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let janitor = Janitor::start(lab)?;
        let result = work();
        janitor.dismiss();
        result
    }

    /// Ends the process, as the lab is to stay or was removed.
    pub fn dismiss(mut self) {
        if let Some(mut pipe) = self.0.stdin.take() {
            // Fails if the process has ended already.
            let _ = pipe.write_all(DISMISSED);
        }
        let _ = self.0.wait();
    }
}

/// The janitor's work: waits for the owner's end, and takes the lab away unless the owner has dismissed it.
///
/// # Errors
/// When something could not be removed.
pub fn watch_owner(lab: &Name) -> Result<()> {
    let mut said = Vec::new();
    // A pipe that cannot be read has no owner either.
    let _ = std::io::stdin().read_to_end(&mut said);
    if said != DISMISSED {
        eprintln!("the owner of the lab {lab} is gone");
        down::down(lab)?;
        claim::tidy(lab);
    }
    Ok(())
}
