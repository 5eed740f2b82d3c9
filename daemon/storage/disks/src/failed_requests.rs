//! A disk's failed reads and writes, from the kernel's log.
//!
//! SCSI's counter of errors only says when to look: it also counts SMART commands, which ask for a status other than good on purpose.

use nix::fcntl::OFlag;
use std::io::{ErrorKind, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;

/// No record of the log is longer.
const MAX_RECORD: usize = 8192;
/// More records than the kernel's buffer holds.
const MAX_RECORDS: usize = 100_000;

/// The failures of a disk in the records after number `seen`, and the number of the last record. Blocks.
pub(crate) fn since(disk: &str, seen: u64) -> (u64, u64) {
    let Ok(mut log) = std::fs::File::options()
        .read(true)
        .custom_flags(OFlag::O_NONBLOCK.bits())
        .open("/dev/kmsg")
    else {
        return (0, seen);
    };
    let mut buffer = vec![0; MAX_RECORD];
    let records = std::iter::from_fn(|| match log.read(&mut buffer) {
        Ok(length @ 1..) => Some(String::from_utf8_lossy(&buffer[..length]).into_owned()),
        // The kernel has overwritten a record meanwhile.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Some(String::new()),
        _ => None,
    });
    count(records.take(MAX_RECORDS), disk, seen)
}

fn count(records: impl Iterator<Item = String>, disk: &str, seen: u64) -> (u64, u64) {
    let (marker, mut failures, mut last) = (format!(" error, dev {disk}, sector "), 0, seen);
    for record in records {
        let number = record
            .split(',')
            .nth(1)
            .and_then(|number| number.parse().ok())
            .unwrap_or(0);
        let is_transfer = record.contains("(READ)") || record.contains("(WRITE)");
        failures += u64::from(number > seen && is_transfer && record.contains(&marker));
        last = last.max(number);
    }
    (failures, last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_failed_reads_and_writes_of_the_disk_count() {
        let records = [
            "3,7,100,-;I/O error, dev sda, sector 8 op 0x0:(READ) flags 0x0",
            "3,8,101,-;critical medium error, dev sda, sector 16 op 0x0:(READ) flags 0x0",
            "3,9,102,-;I/O error, dev sda, sector 24 op 0x1:(WRITE) flags 0x0",
            "3,10,103,-;critical target error, dev sda, sector 0 op 0x3:(DISCARD) flags 0x0",
            "3,11,104,-;I/O error, dev sdaa, sector 8 op 0x0:(READ) flags 0x0",
            "6,12,105,-;sd 0:0:0:0: [sda] tag#0 Sense Key : Recovered Error [current]",
        ];
        assert_eq!(count(records.map(str::to_owned).into_iter(), "sda", 7), (2, 12));
    }
}
