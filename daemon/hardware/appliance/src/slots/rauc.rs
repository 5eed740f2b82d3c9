//! Calls RAUC, which verifies bundles and writes slots.
//!
//! Source: rauc(1) and RAUC's reference, "Custom bootloader backend" and "system.conf". The image's `system.conf` has
//! `activate-installed=false`, so installing alone does not change which slot boots.

use crate::slots::{Error, Paths, Source};
use serde::Deserialize;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::process::Command;
use tokio::sync::mpsc;

/// For writing a slot: a slow card takes minutes for 768 MiB.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3600);
/// Lines of a program's output that are kept for an error message.
const KEPT_LINES: usize = 20;
/// Longest line that is looked at, in bytes.
const MAX_LINE: usize = 4096;

/// A bundle's manifest, after its signature was verified.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Bundle {
    /// The boards that it is for.
    pub compatible: String,
    /// Its version.
    pub version: Option<String>,
    /// Names the protocol version of its daemon: see [`model::Protocol::of_bundle`].
    pub build: Option<String>,
}

/// Verifies a bundle's signature and reads its manifest.
///
/// # Errors
/// [`Error::Bundle`] with RAUC's message if the bundle is invalid, or not signed by a trusted key.
pub async fn info(paths: &Paths, bundle: &Source) -> Result<Bundle, Error> {
    let keyring = paths.make_keyring();
    if keyring.exists() {
        let ended = Command::new(&keyring).kill_on_drop(true).output().await;
        let ended = ended.map_err(Error::file("running", &keyring))?;
        if !ended.status.success() {
            let said = String::from_utf8_lossy(&ended.stderr);
            return Err(Error::Program(format!(
                "{}: {}",
                keyring.display(),
                failure_reason(said.lines())
            )));
        }
    }
    let program = paths.rauc();
    let asked = Command::new(&program)
        .args(["info", "--output-format=json"])
        .arg(bundle.argument())
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let patience = bundle.patience();
    let ended = tokio::time::timeout(patience, asked)
        .await
        .map_err(|_| {
            let silent = format!("no answer within {} s", patience.as_secs());
            match bundle {
                Source::File(_) => Error::Program(format!("rauc info: {silent}")),
                Source::Url(url) => Error::Bundle(format!("{url}: {silent}")),
            }
        })?
        .map_err(Error::file("running", &program))?;
    if !ended.status.success() {
        let said = String::from_utf8_lossy(&ended.stderr);
        return Err(Error::Bundle(bundle.refusal(&said)));
    }
    manifest(&String::from_utf8_lossy(&ended.stdout))
}

/// Reads the JSON of `rauc info`; other lines may stand before it.
fn manifest(said: &str) -> Result<Bundle, Error> {
    let json = said
        .find('{')
        .and_then(|start| said.get(start..))
        .unwrap_or_default();
    let mut values = serde_json::Deserializer::from_str(json).into_iter();
    match values.next() {
        Some(Ok(bundle)) => Ok(bundle),
        _ => Err(Error::Program("cannot parse the output of rauc info".to_owned())),
    }
}

/// Writes a bundle to the inactive slot. `tell` receives the progress in percent, and the current step.
///
/// # Errors
/// [`Error::Program`] in RAUC's words.
pub async fn install(paths: &Paths, bundle: &Source, mut tell: impl FnMut(u8, &str)) -> Result<(), Error> {
    let program = paths.rauc();
    let mut child = Command::new(&program)
        .arg("install")
        .arg(bundle.argument())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(Error::file("running", &program))?;
    let out = child.stdout.take().map(|out| Box::new(out) as Pipe);
    let err = child.stderr.take().map(|err| Box::new(err) as Pipe);
    let mut said = Vec::new();
    let mut hear = |line: String| {
        if let Some((percent, what)) = progress(&line) {
            tell(percent, what);
        }
        if said.len() == KEPT_LINES {
            said.remove(0);
        }
        said.push(line);
    };
    let hearing = async {
        let (say, mut heard) = mpsc::channel(16);
        let readers = [tokio::spawn(read(out, say.clone())), tokio::spawn(read(err, say))];
        while let Some(line) = heard.recv().await {
            hear(line);
        }
        for reader in readers {
            let _ = reader.await;
        }
        child.wait().await
    };
    let status = tokio::time::timeout(WRITE_TIMEOUT, hearing)
        .await
        .map_err(|_| {
            Error::Program(format!(
                "rauc install timed out after {} s",
                WRITE_TIMEOUT.as_secs()
            ))
        })?
        .map_err(Error::file("running", &program))?;
    if status.success() {
        return Ok(());
    }
    let words = failure_reason(said.iter().map(String::as_str));
    Err(Error::Program(format!("rauc install: {words} ({status})")))
}

type Pipe = Box<dyn AsyncRead + Send + Unpin>;

/// Sends each line of a program's output, until the output ends.
async fn read(from: Option<Pipe>, say: mpsc::Sender<String>) {
    let Some(mut from) = from.map(BufReader::new) else {
        return;
    };
    let mut line = Vec::new();
    loop {
        let piece = match from.fill_buf().await {
            Ok(piece) if !piece.is_empty() => piece,
            _ => break,
        };
        // A progress bar goes back to the line's start instead of ending it.
        let end = piece.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        let length = end.unwrap_or(piece.len());
        let room = MAX_LINE.saturating_sub(line.len());
        line.extend_from_slice(&piece[..length.min(room)]);
        from.consume(end.map_or(length, |end| end + 1));
        if end.is_some() && say.send(take(&mut line)).await.is_err() {
            return;
        }
    }
    if !line.is_empty() {
        let _ = say.send(take(&mut line)).await;
    }
}

fn take(line: &mut Vec<u8>) -> String {
    String::from_utf8_lossy(&std::mem::take(line)).into_owned()
}

/// Reads an installation's progress: ` 40% Copying image to rootfs.1`.
fn progress(line: &str) -> Option<(u8, &str)> {
    let (number, rest) = line.trim().split_once('%')?;
    let percent: u8 = number.trim().parse().ok().filter(|percent| *percent <= 100)?;
    Some((percent, rest.trim().trim_end_matches('.')))
}

/// The line of a program's output that best explains its failure.
fn failure_reason<'a>(lines: impl DoubleEndedIterator<Item = &'a str> + Clone) -> String {
    let mut backwards = lines.rev().map(str::trim).filter(|line| !line.is_empty());
    // RAUC's own summary is more specific than its other error lines.
    if let Some(error) = backwards.clone().find_map(|line| line.strip_prefix("LastError:")) {
        return error.trim().to_owned();
    }
    let error = backwards.clone().find(|line| {
        // This line follows the actual reason.
        let sums_up = line.starts_with("D-Bus error while installing");
        let line = line.to_ascii_lowercase();
        !sums_up && (line.contains("error") || line.contains("failed"))
    });
    error
        .or_else(|| backwards.next())
        .unwrap_or("no reason given")
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_found_among_other_lines() {
        assert_eq!(
            progress(" 20% Determining slot states done."),
            Some((20, "Determining slot states done"))
        );
        assert_eq!(progress("100% Installing done."), Some((100, "Installing done")));
        for line in ["installing", "101% x", "x% y", "LastError: 5 % of it", ""] {
            assert_eq!(progress(line), None, "{line}");
        }
    }

    #[test]
    fn the_reason_is_among_the_last_words() {
        let said = "100% Installing failed.\nLastError: Failed mounting bundle: no loop device\nidle\nInstalling `b` failed\n\n";
        assert_eq!(
            failure_reason(said.lines()),
            "Failed mounting bundle: no loop device"
        );
        assert_eq!(
            failure_reason("signature verification failed: x\nbye".lines()),
            "signature verification failed: x"
        );
        let said = "Error creating proxy: Could not connect\nD-Bus error while installing `b`\n";
        assert_eq!(
            failure_reason(said.lines()),
            "Error creating proxy: Could not connect"
        );
        assert_eq!(failure_reason("a\nb\n\n".lines()), "b");
        assert_eq!(failure_reason("".lines()), "no reason given");
    }

    #[test]
    fn a_manifest_is_read() {
        let said = "rauc-Message: x\n{\"compatible\":\"bramble-arm64\",\"version\":\"2\",\"images\":[{}]}\n";
        let bundle = manifest(said).unwrap();
        assert_eq!(
            (bundle.compatible.as_str(), bundle.version.as_deref()),
            ("bramble-arm64", Some("2"))
        );
        assert!(manifest("nothing").is_err() && manifest("{}").is_err());
    }

    fn bundle() -> Source {
        Source::File("/b".into())
    }

    fn program(script: &str) -> (tempfile::TempDir, Paths) {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths::below(dir.path());
        crate::slots::testing::script(&paths.rauc(), script);
        (dir, paths)
    }

    #[tokio::test]
    async fn an_installation_tells_how_far_it_is() {
        let (_dir, paths) =
            program("printf 'installing\\n  0%% Installing\\n 40%% Copying\\r100%% Done.\\nidle'");
        let mut heard = Vec::new();
        install(&paths, &bundle(), |percent, what| {
            heard.push((percent, what.to_owned()))
        })
        .await
        .unwrap();
        assert_eq!(
            heard.iter().map(|(percent, _)| *percent).collect::<Vec<_>>(),
            [0, 40, 100]
        );
    }

    #[tokio::test]
    async fn a_failure_is_reported_in_raucs_words() {
        let (_dir, paths) = program("echo 'LastError: no space'; yes | head -c 100000 >&2; exit 1");
        let error = install(&paths, &bundle(), |_, _| {})
            .await
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("rauc install:") && error.contains("exit status: 1"),
            "{error}"
        );
        let (_dir, paths) =
            program("echo 'signature verification failed: unable to get local issuer' >&2; exit 1");
        let error = info(&paths, &bundle()).await.unwrap_err();
        assert!(
            matches!(&error, Error::Bundle(text) if text.contains("local issuer")),
            "{error}"
        );
    }
}
