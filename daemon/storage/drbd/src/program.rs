//! The programs that copies need.

use exec::Error;
use fsutil::program;
use std::process::Output;
use std::time::Duration;

/// The programs that copies need, and Debian's packages that have them. Without one of them, a board holds no copies.
pub(crate) const PROGRAMS: [(&str, &str); 14] = [
    ("drbdsetup-84", "drbd-utils"),
    ("drbdmeta", "drbd-utils"),
    ("mkfs.ext4", "e2fsprogs"),
    ("resize2fs", "e2fsprogs"),
    ("e2fsck", "e2fsprogs"),
    ("dumpe2fs", "e2fsprogs"),
    ("losetup", "mount"),
    ("mount", "mount"),
    ("umount", "mount"),
    ("blkid", "util-linux"),
    ("modprobe", "kmod"),
    ("mkdir", "coreutils"),
    ("mknod", "coreutils"),
    ("rm", "coreutils"),
];
/// Programs without which copies only write more to the card.
const OPTIONAL: [&str; 1] = ["dmsetup"];
/// The timeout for commands that only involve the kernel.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(15);
/// The timeout for I/O-heavy commands.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs a program and returns its output.
///
/// # Errors
/// [`Error::Temporary`] with the program's message if it fails or times out.
pub(crate) async fn run(name: &str, words: &[&str], limit: Duration) -> Result<String, Error> {
    run_with_input(name, words, "", limit).await
}

/// As [`run`], with text on the program's standard input.
pub(crate) async fn run_with_input(
    name: &str,
    words: &[&str],
    input: &str,
    limit: Duration,
) -> Result<String, Error> {
    program::run(listed(name), words, input, limit).await
}

/// Runs a program whose exit status is its result.
///
/// # Errors
/// [`Error::Temporary`] if it can't be started, or does not end in time.
pub(crate) async fn output(name: &str, words: &[&str], limit: Duration) -> Result<Output, Error> {
    program::output(listed(name), words, "", limit).await
}

fn listed(name: &str) -> &str {
    debug_assert!(
        PROGRAMS.iter().any(|(known, _)| *known == name) || OPTIONAL.contains(&name),
        "{name} is not in the list of programs"
    );
    name
}
