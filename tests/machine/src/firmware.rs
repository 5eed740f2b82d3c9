//! The decisions of a Raspberry Pi's firmware before the kernel runs, as far as they are documented and this project relies on them:
//! <https://www.raspberrypi.com/documentation/computers/config_txt.html>, sections `autoboot.txt`, "Conditional filters" and "Boot options".
//!
//! ```text
//! power on, restart        autoboot.txt of the card's first partition, [all]       -> a boot partition
//! restart "0 tryboot"      the same file, [all] and then [tryboot]                 -> a boot partition, for this once
//! that partition's config.txt (without tryboot_a_b: tryboot.txt)                   -> kernel, initramfs, command line
//! ```
//! Nothing here reads a file or starts anything. It was written from the documentation and never compared with a board.

mod autoboot;
mod config;
mod filter;
mod mbr;

pub use autoboot::{Choice, choose};
pub use config::{Loads, command_line, hangs, loads};
pub use filter::Model;
pub use mbr::{Partition, TABLE_BYTES, partitions};
