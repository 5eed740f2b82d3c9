//! Runs the external programs for which there is no API. Each has a timeout, as a device may never respond.

use exec::Error;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

/// Folders of programs; the last two are those of `drbd-utils`.
const FOLDERS: [&str; 6] = [
    "/usr/sbin",
    "/sbin",
    "/usr/bin",
    "/bin",
    "/lib/drbd",
    "/usr/lib/drbd",
];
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

/// Finds a program.
pub(crate) fn find(name: &str) -> Option<PathBuf> {
    let mut paths = FOLDERS.iter().map(|folder| Path::new(folder).join(name));
    paths.find(|path| path.is_file())
}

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
    let output = exchange(name, words, input, limit).await?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let said: Vec<&str> = said.split_whitespace().collect();
    Err(Error::Temporary(format!(
        "{}: {}",
        what(name, words),
        said.join(" ")
    )))
}

/// Names a command in errors, without all its arguments: some are secrets.
fn what(name: &str, words: &[&str]) -> String {
    format!("{name} {}", words.first().unwrap_or(&""))
}

/// Runs a program whose exit status is its result.
///
/// # Errors
/// [`Error::Temporary`] if it can't be started, or does not end in time.
pub(crate) async fn output(name: &str, words: &[&str], limit: Duration) -> Result<Output, Error> {
    exchange(name, words, "", limit).await
}

async fn exchange(name: &str, words: &[&str], input: &str, limit: Duration) -> Result<Output, Error> {
    debug_assert!(
        PROGRAMS.iter().any(|(known, _)| *known == name) || OPTIONAL.contains(&name),
        "{name} is not in the list of programs"
    );
    let what = what(name, words);
    let path =
        find(name).ok_or_else(|| Error::Temporary(format!("{name} is not installed on this board")))?;
    let mut command = Command::new(path);
    command
        .args(words)
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let ran = async {
        let mut child = command.spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // A program that ends before it has read its input says why in its output.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
        child.wait_with_output().await
    };
    tokio::time::timeout(limit, ran)
        .await
        .map_err(|_| Error::Temporary(format!("{what}: timed out after {} s", limit.as_secs())))?
        .map_err(|error| Error::Temporary(format!("{what}: {error}")))
}
