//! The tracepoints that report changes, and their text.

use super::device::{Device, SECTOR};
use std::ops::Range;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// These bytes of the file system are being written or discarded.
    Disk(Range<u64>),
    /// These bytes of the file with this inode may have changed.
    File(u64, Range<u64>),
}

/// Each tracepoint, with its filter for a device.
pub(super) fn tracepoints(device: &Device) -> [(&'static str, String); 3] {
    let Device { number, disk, .. } = device;
    [
        (
            "block/block_bio_queue",
            format!("dev == {disk} && nr_sector > 0 && !(rwbs ~ \"R*\")"),
        ),
        // This tracepoint does not tell writes from reads, so direct reads count as changes.
        ("iomap/iomap_dio_complete", format!("dev == {number}")),
        ("ext4/ext4_es_remove_extent", format!("dev == {number}")),
    ]
}

/// None for any other line, such as the kernel's note of lost events.
pub(super) fn parse(line: &str, device: &Device) -> Option<Event> {
    let (name, fields) = line.split_once(": ")?;
    let field = |key: &str| fields.split(' ').skip_while(|word| *word != key).nth(1);
    match name {
        "block_bio_queue" => {
            let sector = number(fields.split(' ').nth(2)?)?;
            let end = sector.checked_add(number(field("+")?)?)?;
            let offset = |sector: u64| sector.saturating_mul(SECTOR).saturating_sub(device.start);
            Some(Event::Disk(offset(sector)..offset(end)))
        }
        "iomap_dio_complete" => {
            let end = number(field("offset")?)?;
            let range = match (field("error")?, number(field("ret")?)) {
                ("0", Some(length)) => end.checked_sub(length)?..end,
                // A failed write may have changed some of its blocks, and does not tell its length.
                _ => 0..u64::MAX,
            };
            Some(Event::File(number(field("ino")?)?, range))
        }
        "ext4_es_remove_extent" => {
            let (first, count) = field("es")?
                .strip_prefix('[')?
                .strip_suffix(')')?
                .split_once('/')?;
            let (first, count) = (number(first)?, number(count)?);
            let offset = |block: u64| block.saturating_mul(device.block_size);
            // A truncation also cuts off the end of the block before.
            let range = offset(first.saturating_sub(1))..offset(first.checked_add(count)?);
            Some(Event::File(number(field("ino")?)?, range))
        }
        _ => None,
    }
}

fn number(text: &str) -> Option<u64> {
    match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None => text.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trace_lines_become_ranges_of_bytes() {
        let device = Device {
            number: 1,
            disk: 0,
            start: 2048 * SECTOR,
            block_size: 1024,
        };
        let event = |line: &str| parse(line, &device);
        let direct = |result: &str| {
            event(&format!(
                "iomap_dio_complete: dev 259:0 ino 0xc size 0x80000 offset 0x3000 flags DIRECT aio 0 {result}"
            ))
        };
        assert_eq!(
            event("block_bio_queue: 7,0 WS 2056 + 8 [a + 1]"),
            Some(Event::Disk(4096..8192))
        );
        assert_eq!(direct("error 0 ret 4096"), Some(Event::File(12, 0x2000..0x3000)));
        assert_eq!(direct("error -5 ret -5"), Some(Event::File(12, 0..u64::MAX)));
        assert_eq!(
            event("ext4_es_remove_extent: dev 259,0 ino 12 es [2/6) seq 21"),
            Some(Event::File(12, 1024..8192))
        );
        assert_eq!(event("CPU:1 [LOST 17 EVENTS]"), None);
        assert_eq!(event("block_bio_queue: 7,0 WS 2056"), None);
    }
}
