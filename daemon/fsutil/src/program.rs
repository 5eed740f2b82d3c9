//! Runs the system's programs for which there is no API. Each has a timeout, as a device may never respond.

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

/// Finds a program in the system's folders, or else on the `PATH`.
pub fn find(name: &str) -> Option<PathBuf> {
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let others = std::env::split_paths(&search_path).filter(|folder| folder.is_absolute());
    let folders = FOLDERS.iter().map(|folder| Path::new(folder).to_owned());
    let mut paths = folders.chain(others).map(|folder| folder.join(name));
    paths.find(|path| path.is_file())
}

/// Runs a program with text on its standard input, and returns its output.
///
/// # Errors
/// [`Error::Temporary`] with the program's message if it fails or times out.
pub async fn run(name: &str, words: &[&str], input: &str, limit: Duration) -> Result<String, Error> {
    let output = output(name, words, input, limit).await?;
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
pub async fn output(name: &str, words: &[&str], input: &str, limit: Duration) -> Result<Output, Error> {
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
