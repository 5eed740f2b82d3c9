//! Sizes of objects where they are kept and sent.

use serde::Serialize;
use std::io::{ErrorKind, Result, Write};

/// Largest transaction, in bytes of its JSON: with what surrounds it, a message between managers can carry it.
pub const MAX_TRANSACTION: usize = 11 << 18;

/// Bytes of a value's JSON, counted without writing it anywhere.
pub fn size(value: &impl Serialize) -> usize {
    let mut counter = Counter::up_to(usize::MAX);
    // What can't be written is larger than anything.
    serde_json::to_writer(&mut counter, value).map_or(usize::MAX, |()| counter.counted)
}

/// The same, but counting stops at `most`: a larger value takes no longer than one of that size.
pub fn size_up_to(value: &impl Serialize, most: usize) -> usize {
    let mut counter = Counter::up_to(most);
    serde_json::to_writer(&mut counter, value).map_or(most, |()| counter.counted)
}

struct Counter {
    counted: usize,
    most: usize,
}

impl Counter {
    fn up_to(most: usize) -> Self {
        Self { counted: 0, most }
    }
}

impl Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        self.counted += bytes.len();
        match self.counted > self.most {
            true => Err(ErrorKind::FileTooLarge.into()),
            false => Ok(bytes.len()),
        }
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_as_large_as_its_json() {
        let value = [Some("ä\n"), None];
        let bytes = serde_json::to_string(&value).unwrap().len();
        assert_eq!(size(&value), bytes);
        for (most, counted) in [(0, 0), (bytes - 1, bytes - 1), (bytes, bytes), (bytes + 1, bytes)] {
            assert_eq!(size_up_to(&value, most), counted);
        }
    }
}
