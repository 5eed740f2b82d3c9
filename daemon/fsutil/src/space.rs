//! A file system's free space, and how much of it stays free.
//!
//! Each margin is a share of a small file system and a fixed size on a large one: a twentieth of a 4 TB disk would be 200 GB.

use std::path::Path;

const GIGABYTE: u64 = 1_000_000_000;

/// A file system's size and free space, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// All of it.
    pub total: u64,
    /// Free for services, which may not use what is kept for root.
    pub free: u64,
}

impl Space {
    /// Of the file system that `path` is on; none if that can't be asked.
    pub fn of(path: &Path) -> Option<Self> {
        let stat = nix::sys::statvfs::statvfs(path).ok()?;
        // Their width differs between 32 and 64 bits.
        #[allow(clippy::useless_conversion)]
        let (block, blocks, free) = (
            u64::from(stat.fragment_size()),
            u64::from(stat.blocks()),
            u64::from(stat.blocks_available()),
        );
        Some(Self {
            total: block.saturating_mul(blocks),
            free: block.saturating_mul(free),
        })
    }

    /// The bytes that restores and moves leave free for running programs.
    pub fn reserve(&self) -> u64 {
        (self.total / 20).min(GIGABYTE)
    }

    /// The bytes that copies of replicated volumes, and files that are not needed now, leave free for images, logs and the store.
    pub fn headroom(&self) -> u64 {
        (self.total / 10).min(3 * GIGABYTE)
    }

    /// True if less than the [headroom](Self::headroom) is free.
    pub fn is_nearly_full(&self) -> bool {
        self.free < self.headroom()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn margins_are_shares_of_a_card_and_fixed_on_a_large_disk() {
        let space = |total, free| Space {
            total: total * GIGABYTE,
            free: free * GIGABYTE,
        };
        assert_eq!(space(10, 1).reserve(), GIGABYTE / 2);
        assert_eq!(space(4000, 1).reserve(), GIGABYTE);
        assert!(space(20, 1).is_nearly_full());
        assert!(!space(20, 2).is_nearly_full());
        assert!(space(4000, 2).is_nearly_full());
        assert!(!space(4000, 3).is_nearly_full());
    }
}
