//! Runs `docker stack deploy` for the signed-in user.
//!
//! The command reads the files that a stack file names, so it runs as an unprivileged user, with limited memory, in a root without the
//! board's files (`confined.sh`). It reaches the Engine API through a temporary socket with the user's role.

use super::folders;
use axum::Router;
use server::Error;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _, chown};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;
use tokio::process::{Child, Command};
use tokio_util::sync::CancellationToken;

/// The dedicated user and group that the command runs as.
const USER: u32 = 65_378;
/// Runs the command in a root of its own, in which its folder is `/run`.
const CONFINED: &str = include_str!("confined.sh");
/// The script's exit status if the docker command is missing. The script prints nothing then.
const NOT_FOUND: i32 = 127;
/// The command's timeout. It queries a registry for each image.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Most output that is read, in bytes. The command is stopped after that.
const OUTPUT: u64 = 64 << 10;
/// Notices about the command's own options, which the user did not choose.
const REMARKS: [&str; 2] = ["Since --detach=false", "In a future release, --detach"];

/// The advice for a stack file that names other files.
const OTHER_FILES: &str = "A stack file on this page can't name other files. Put the lines of an env_file under environment:. \
     Create a secret or config with docker secret create or docker config create, and write external: true \
     for it. Or run docker stack deploy on the computer that has the files.";

/// A stack to start.
pub(super) struct Stack<'a> {
    pub name: &'a str,
    pub file: &'a str,
    /// The values of the file's variables.
    pub answers: &'a BTreeMap<String, String>,
}

/// Runs the command in its own folder, and returns its warnings. `engine_api` must already carry the user's role.
///
/// # Errors
/// The command's error output.
pub(super) async fn deploy(
    folder: &Path,
    engine_api: Router,
    stack: &Stack<'_>,
) -> Result<Vec<String>, Error> {
    let failed = |what: &str| {
        let what = what.to_owned();
        move |error: std::io::Error| Error::Internal(format!("{what}: {error}"))
    };
    let socket = make_socket(folder).map_err(failed("creating a socket for the docker command"))?;
    let stop = CancellationToken::new();
    tokio::spawn(server::http::serve(socket, engine_api, stop.clone()));
    let _serving = stop.drop_guard();
    let child = Command::new("unshare")
        .args(["--mount", "--", "sh", "-c", CONFINED, "confined"])
        .args([folder.as_os_str(), OsStr::new(&USER.to_string())])
        .arg(folders::working_directory())
        .args(["stack", "deploy", "--compose-file", "-", "--", stack.name])
        .env_clear()
        .envs(stack.answers)
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("HOME", folders::home_directory())
        .env("DOCKER_CONFIG", "/run")
        .env("DOCKER_HOST", "unix:///run/docker.sock")
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn();
    let child = child.map_err(failed("starting the docker command"))?;
    let ended = tokio::time::timeout(TIMEOUT, finish(child, stack.file)).await;
    let ended = ended.map_err(|_| Error::Unavailable("The docker command timed out.".to_owned()))?;
    let (status, said) = ended.map_err(failed("running the docker command"))?;
    match status.success() {
        true => Ok(said),
        false => Err(refusal(status.code(), said)),
    }
}

/// The error for a failed command. `code`: none if it was killed.
fn refusal(code: Option<i32>, mut said: Vec<String>) -> Error {
    // Go reports running out of memory with pages of stack traces.
    let is_too_much = code.is_none() || said.iter().any(|line| line.starts_with("fatal error: "));
    if code == Some(NOT_FOUND) && said.is_empty() {
        return Error::Unimplemented(
            "This board has no docker command to read the file with. Run docker stack deploy on another \
             computer."
                .to_owned(),
        );
    }
    if is_too_much {
        let text = "The docker command was stopped: reading this file takes too much time or memory.";
        return Error::Invalid(text.to_owned());
    }
    let is_about_file =
        |line: &String| line.ends_with("no such file or directory") || line.ends_with("is a directory");
    if said.iter().any(is_about_file) {
        said.push(OTHER_FILES.to_owned());
    }
    Error::Invalid(said.join("\n"))
}

/// A socket that only the command's user can open.
fn make_socket(folder: &Path) -> std::io::Result<UnixListener> {
    atomicfile::remove_folder(folder)?;
    std::fs::DirBuilder::new().mode(0o700).create(folder)?;
    let path = folder.join("docker.sock");
    let socket = UnixListener::bind(&path)?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
    for path in [&path, folder] {
        chown(path, Some(USER), Some(USER))?;
    }
    Ok(socket)
}

/// Sends the file to the command, and returns its exit status and error output.
async fn finish(mut child: Child, file: &str) -> std::io::Result<(ExitStatus, Vec<String>)> {
    let (input, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let write = async {
        if let Some(mut input) = input {
            // A command that exits early has printed the reason.
            let _ = input.write_all(file.as_bytes()).await;
        }
    };
    let ((), _, said, status) = tokio::join!(write, read(output), read(errors), child.wait());
    let lines = said.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines = lines.filter(|line| !REMARKS.iter().any(|remark| line.starts_with(remark)));
    Ok((status?, lines.map(folders::as_written).collect()))
}

/// Reads a limited amount, and then closes the pipe.
async fn read(from: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        let _ = from.take(OUTPUT).read_to_end(&mut bytes).await;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_takes_too_much_is_refused_in_one_sentence() {
        let said = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>();
        let go = said(&[
            "fatal error: runtime: cannot allocate memory",
            "goroutine 1 [running]:",
        ]);
        for (code, lines, part) in [
            (None, vec![], "too much time or memory"),
            (Some(2), go, "too much time or memory"),
            (Some(127), vec![], "no docker command"),
            (
                Some(1),
                said(&["open /site.conf: no such file or directory"]),
                "site.conf: no such file or directory\nA stack file on this page can't name other files",
            ),
            (
                Some(1),
                said(&["services.web: no image"]),
                "services.web: no image",
            ),
        ] {
            let refused = refusal(code, lines).to_string();
            assert!(
                refused.contains(part) && !refused.contains("goroutine"),
                "{refused}"
            );
        }
    }
}
