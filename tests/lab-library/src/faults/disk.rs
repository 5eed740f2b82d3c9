//! A card of the board's own: a file system that can be full, read-only or slow without harm to the machine.

use std::{fs, path::Path, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};

use super::hang;
use crate::{Board, clock::wait_for, command::run};

/// The card's name in the board's folder.
pub(crate) const FILE: &str = "card.img";
/// The kernel writes back what a card still gets, which takes a busy machine seconds.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(20);

/// Takes all space, down to the last block.
const FILL: &str = r"
mkdir -p filler && cd filler
i=$(ls | wc -l)
for size in 67108864 1048576 65536 4096; do
    while fallocate -l $size $i 2>/dev/null; do i=$((i+1)); done
done
# What fallocate leaves over, and what was freed meanwhile.
cat /dev/zero >rest 2>/dev/null
sync -f .
";

/// `mount` reports the abort that it has caused as a failure.
const ABORT: &str = r#"mountpoint -q "$1" && { mount -o remount,abort "$1" || :; }"#;

/// Waits until a card is no longer mounted anywhere. The kernel unmounts it a moment after the last process has ended: mounted again before,
/// it would be the same file system still, read-only if it was.
pub(crate) fn wait_until_free(card: &Path) -> Result<()> {
    wait_for(
        &format!("{} is unmounted", card.display()),
        UNMOUNT_TIMEOUT,
        || Ok((!is_mounted(card)?).then_some(())),
    )
}

/// True if a loop device has the card.
fn is_mounted(card: &Path) -> Result<bool> {
    for device in fs::read_dir("/sys/block")? {
        // Devices without a file have none here, and others go away meanwhile.
        let file = fs::read_to_string(device?.path().join("loop/backing_file")).unwrap_or_default();
        if Path::new(file.trim_end()) == card {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Board {
    /// Gives a board that is off a card of so many megabytes, with ext4, for its state. It lasts over power cuts.
    ///
    /// # Errors
    /// When the board has state already, or the file system cannot be made.
    pub fn insert_card(&self, megabytes: u64) -> Result<()> {
        let state = self.state_dir();
        ensure!(
            fs::read_dir(&state)?.next().is_none(),
            "{} has state that the card would hide",
            self.name()
        );
        let card = self.card();
        fs::File::create(&card)?.set_len(megabytes << 20)?;
        run(Command::new("mkfs.ext4")
            .env("PATH", crate::programs::path())
            .arg("-q")
            .arg(&card))
        .ok()
        .context("cannot make the card's file system")?;
        Ok(())
    }

    /// Fills the card: nobody can write another byte, not even root.
    ///
    /// # Errors
    /// When the board is off.
    pub fn fill_card(&self) -> Result<()> {
        self.on_card(FILL)
    }

    /// Removes what [`Board::fill_card`] wrote.
    ///
    /// # Errors
    /// When the board is off.
    pub fn free_card(&self) -> Result<()> {
        self.on_card("rm -rf filler; sync -f .")
    }

    /// Makes the card read-only, as ext4 does after an error, until the board's power goes.
    ///
    /// # Errors
    /// When the board is off.
    pub fn break_card(&self) -> Result<()> {
        let root = self.root().with_context(|| format!("{} is off", self.name()))?;
        let mut abort = Command::new("nsenter");
        abort.arg(format!("--mount={}", root.with_file_name("ns/mnt").display()));
        abort.args(["sh", "-c", ABORT, "sh"]).arg(self.state_dir());
        // ext4 can acknowledge an fsync that overlaps the abort, and drop its data. A frozen process is in no fsync.
        hang::begin(self)?;
        let aborted = run(&mut abort).ok();
        hang::end(self);
        aborted.map(drop)
    }

    /// Lets all writes to the card wait for so many seconds, as SD cards do; returns when they are over.
    ///
    /// # Errors
    /// When the board is off.
    pub fn stall_card(&self, seconds: u32) -> Result<()> {
        self.on_card(&format!(
            "trap 'fsfreeze -u .' EXIT; fsfreeze -f . && sleep {seconds}"
        ))
    }

    fn on_card(&self, script: &str) -> Result<()> {
        let state = self.state_dir();
        let state = state.to_str().context("the path is not UTF-8")?;
        let script = format!("cd \"$1\" && mountpoint -q . && {{ {script}\n}}");
        self.sh(&["sh", "-c", &script, "sh", state]).ok().map(drop)
    }
}
