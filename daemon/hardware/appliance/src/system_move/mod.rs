//! The move of the board's system and data to another disk. `image/README.md` describes the disks' marks and the commit.
//!
//! ```text
//!  plan ── Copier ──────────────── Record::request ── restart ── initramfs ─────────────── Record::report
//!          copies while apps run                                 last changes, commit
//! ```
//! The firmware may go on starting the old disk, whose kernel then runs the system on the new disk. So a firmware that can't start the new
//! disk leaves no board dead. But that kernel can't be updated, so the owner is asked to take the old disk out.

mod copier;
mod plan;
mod record;

pub use copier::Copier;
pub use plan::plan;
pub use record::Record;

use crate::slots::Paths;
use model::{Condition, ConditionKind};

const OLD_DISK_STARTS: &str =
    "the firmware still starts the board from its old disk, so the board can't be updated";
const TAKE_OUT: &str = "switch the board off, take the old card or disk out, and put a new card into the slot if the system is on one. \
     If the board does not start then, put the old one back";

/// The retired disk from which the firmware has started the board, as the initramfs has noted it.
fn old_disk(paths: &Paths) -> Option<String> {
    let name = std::fs::read_to_string(paths.at("run/bramble/old-disk")).ok()?;
    Some(name.trim().to_owned())
}

/// The reason why the board's slots must stay as they are: the firmware reads those of the old disk.
pub(crate) fn old_disk_problem(paths: &Paths) -> Option<String> {
    old_disk(paths).map(|_| format!("{OLD_DISK_STARTS}: {TAKE_OUT}"))
}

/// The same as a condition.
pub(crate) fn condition(paths: &Paths) -> Option<Condition> {
    old_disk(paths).map(|_| Condition::new(ConditionKind::SystemUpdate, OLD_DISK_STARTS).advise(TAKE_OUT))
}

/// An attribute of a block device; empty if it has none.
fn attribute(paths: &Paths, device: &str, name: &str) -> String {
    let file = paths.at("sys/class/block").join(device).join(name);
    let text = std::fs::read_to_string(file).unwrap_or_default();
    text.trim().to_owned()
}
