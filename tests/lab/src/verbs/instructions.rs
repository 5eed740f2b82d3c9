//! `cargo lab instructions`

mod debugger;

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::{Value, json};

/// The bits of `AT_HWCAP` for AES, PMULL, SHA-1 and SHA-2.
const CRYPTOGRAPHY: u64 = 0b111_1000;

/// Each kind of board, QEMU's model of its processor, and whether it has instructions for cryptography.
const BOARDS: [(&str, &str, bool); 3] = [
    ("Pi 3", "cortex-a53", false),
    ("Pi 4", "cortex-a72", false),
    ("Pi 5", "cortex-a76", true),
];

/// Each kind of instruction, a word of QEMU's listing that shows it, and whether it is for cryptography.
const KINDS: [(&str, &str, bool); 3] = [
    ("NEON", ".4s", false),
    ("AES", " aese ", true),
    ("SHA-256", " sha256h ", true),
];

/// Check in QEMU that the boards' program uses the instructions of each Pi, and no others
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cross/build && cargo lab instructions")]
pub struct Instructions {
    /// The program, instead of the last one that cross/build made
    program: Option<PathBuf>,
}

impl Instructions {
    pub fn run(self) -> Result<()> {
        let built = lab::repository().join("target/cross/build/aarch64-unknown-linux-gnu/release/bramble");
        let (program, folder) = (self.program.unwrap_or(built), tempfile::tempdir()?);
        let (folder, mut wrong) = (folder.path(), Vec::new());
        let photo: Vec<u8> = (0..200_000_u32).flat_map(u32::to_le_bytes).collect();
        fs::write(folder.join("photo"), &photo)?;
        let mut snapshot = Value::Null;
        for (board, processor, has_cryptography) in BOARDS {
            let machine = Machine {
                program: &program,
                folder,
                processor,
                has_cryptography,
            };
            // Each board reads what the one before has saved: the ciphers must agree.
            if snapshot.is_null() {
                machine.job(&json!("Create"))?;
            } else {
                let (read, _) =
                    machine.job(&json!({ "File": { "snapshot": snapshot, "path": "/photos/photo" } }))?;
                ensure!(read == photo, "a {board} reads another file than was saved");
            }
            let saving = json!({ "name": "/photos", "folder": folder, "entries": ["photo"], "host": board, "is_twin": false, "tags": [] });
            let (said, listing) = machine.job(&json!({ "Save": saving }))?;
            let last = String::from_utf8(said)?
                .lines()
                .last()
                .map(serde_json::from_str::<Value>);
            snapshot = last.context("the backup has no result")??["aux"]["Id"].take();
            for (kind, word, is_cryptography) in KINDS {
                let is_used = listing.contains(word);
                let line = format!(
                    "a backup on a {board} {} {kind}",
                    if is_used { "uses" } else { "does not use" }
                );
                println!("{line}");
                wrong.extend((is_used != (has_cryptography || !is_cryptography)).then_some(line));
            }
        }
        ensure!(
            wrong.is_empty(),
            "{}: check the flags in .cargo/config.toml",
            wrong.join("; ")
        );
        Ok(())
    }
}

/// The program on an emulated processor.
struct Machine<'a> {
    program: &'a Path,
    folder: &'a Path,
    processor: &'a str,
    has_cryptography: bool,
}

impl Machine<'_> {
    /// Runs a job of the daemon's backups. Returns its output, and the listing of all instructions that it ran.
    fn job(&self, work: &Value) -> Result<(Vec<u8>, String)> {
        let [repository, listing, socket] =
            ["repository", "listing", "debugger"].map(|name| self.folder.join(name));
        let own = lab::repository().join("target/cross/toolchain/qemu/qemu-aarch64-static");
        let mut qemu = Command::new(if own.exists() {
            own
        } else {
            "qemu-aarch64-static".into()
        });
        qemu.args(["-cpu", self.processor, "-d", "in_asm", "-D"])
            .arg(&listing);
        // All of QEMU's models have the instructions for cryptography, so a debugger hides them from the program.
        if !self.has_cryptography {
            qemu.arg("-g").arg(&socket);
        }
        let qemu = qemu
            .arg(self.program)
            .arg("backup-job")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut qemu = qemu
            .spawn()
            .context("starting QEMU, which cross/setup installs")?;
        // The job ends early if its input is closed.
        let mut input = qemu.stdin.take().context("QEMU has no input")?;
        let place = json!({ "name": "test", "way": { "Folder": repository } });
        writeln!(
            input,
            "{}",
            json!({ "place": place, "key": "test", "work": work })
        )?;
        if !self.has_cryptography
            && let Err(error) = debugger::hide_capabilities(&socket, CRYPTOGRAPHY)
        {
            qemu.kill()?;
            return Err(error);
        }
        let output = qemu.wait_with_output()?;
        ensure!(
            output.status.success(),
            "the job {work} on a {}: {}",
            self.processor,
            output.status
        );
        Ok((output.stdout, fs::read_to_string(listing)?))
    }
}
