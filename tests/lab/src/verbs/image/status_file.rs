//! A machine's `status.txt`, read from its card as an owner's computer reads it.

use anyhow::{Context, Result, ensure};
use machine::Machine;

use super::checks::{BOOT, JOIN_KEY};

/// The card's partition with the label BRAMBLE.
pub const FIRST_PARTITION: u32 = 1;

/// Waits until the lines above the file's details have this text. Returns the whole file.
pub fn says(machine: &Machine, text: &str) -> Result<String> {
    let status = machine.wait_for(&format!("{text:?} in status.txt"), BOOT, || {
        let status = read(machine, "status.txt")?;
        let summary = status.split("\n\n").nth(1).unwrap_or_default();
        ensure!(summary.contains(text), "{}", status.trim_end());
        Ok(Some(status))
    })?;
    ensure!(status.len() == 4096, "status.txt has {} bytes", status.len());
    ensure!(
        !status.contains(JOIN_KEY),
        "status.txt has the join key:\n{status}"
    );
    let log = machine.log().with_file_name("status.log");
    let earlier = std::fs::read_to_string(&log).unwrap_or_default();
    std::fs::write(log, format!("{earlier}{}\n-----\n", status.trim_end()))?;
    Ok(status)
}

/// A file of the first partition.
pub fn read(machine: &Machine, name: &str) -> Result<String> {
    let text = machine.card().fat(FIRST_PARTITION)?.text(name)?;
    text.with_context(|| format!("the card has no {name}"))
}
