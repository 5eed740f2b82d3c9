//! `docker stack deploy`, run for whoever has signed in.
//!
//! The command reads files that a stack file names, so it runs as a user that owns nothing, with bounded memory and where the board's
//! files are not (`confined.sh`). It reaches the Engine API by a socket that exists for this run only, with the role of whoever asked.

use super::folders;
use axum::Router;
use server::Error;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _, chown};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;
use tokio::process::{Child, Command};
use tokio_util::sync::CancellationToken;

/// The user and group that the command runs as: nobody else's.
const USER: u32 = 65_378;
/// Runs the command in a root of its own, in which its folder is `/run`.
const CONFINED: &str = include_str!("confined.sh");
/// The script's exit status if there is no docker command; then it says nothing.
const NOT_FOUND: i32 = 127;
/// The longest that it may take. Registries are asked for each image.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Output that is read, in bytes; after that the command is ended.
const OUTPUT: u64 = 64 << 10;
/// A remark on the command's own options, which nobody has chosen here.
const REMARKS: [&str; 2] = ["Since --detach=false", "In a future release, --detach"];

/// The advice for a stack file that names other files.
const OTHER_FILES: &str = "Here a stack file can't name other files. Write the lines of an env_file under environment:. Create a secret or a config \
                           by docker secret create or docker config create, and write external: true for it. Or type docker stack deploy \
                           where the files are.";

/// A stack to start.
pub(super) struct Stack<'a> {
    pub name: &'a str,
    pub file: &'a str,
    /// The values of the file's variables.
    pub answers: &'a BTreeMap<String, String>,
}

/// Ends the socket's server with this value.
struct Server(CancellationToken);

impl Drop for Server {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Runs the command in an own folder; its remarks. `engine_api` must know for whom it is asked.
///
/// # Errors
/// In the command's own words.
pub(super) async fn deploy(
    folder: &Path,
    engine_api: Router,
    stack: &Stack<'_>,
) -> Result<Vec<String>, Error> {
    let failed = |what: &str| {
        let what = what.to_owned();
        move |error: std::io::Error| Error::Internal(format!("{what}: {error}"))
    };
    let socket = make_socket(folder).map_err(failed("making a socket for the docker command"))?;
    let stop = Server(CancellationToken::new());
    tokio::spawn(server::http::serve(socket, engine_api, stop.0.clone()));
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
    let ended = ended
        .map_err(|_| Error::Unavailable("The docker command took too long, and was ended.".to_owned()))?;
    let (status, said) = ended.map_err(failed("running the docker command"))?;
    match status.success() {
        true => Ok(said),
        false => Err(refusal(status.code(), said)),
    }
}

/// The reason why it did not succeed; `code`: none if it was killed.
fn refusal(code: Option<i32>, mut said: Vec<String>) -> Error {
    // Go's words for no memory come with pages about itself.
    let is_too_much = code.is_none() || said.iter().any(|line| line.starts_with("fatal error: "));
    if code == Some(NOT_FOUND) && said.is_empty() {
        return Error::Unimplemented(
            "This board has no docker command to read the file with. Type docker stack deploy on another computer.".to_owned(),
        );
    }
    if is_too_much {
        let text = "The docker command was ended: reading this file takes too much time or memory.";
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
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    std::fs::DirBuilder::new().mode(0o700).create(folder)?;
    let path = folder.join("docker.sock");
    let socket = UnixListener::bind(&path)?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
    for path in [&path, folder] {
        chown(path, Some(USER), Some(USER))?;
    }
    Ok(socket)
}

/// Gives the command its file, and waits for its end; how it ended, and what it said to people.
async fn finish(mut child: Child, file: &str) -> std::io::Result<(ExitStatus, Vec<String>)> {
    let (input, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let write = async {
        if let Some(mut input) = input {
            // One that ends before has said why.
            let _ = input.write_all(file.as_bytes()).await;
        }
    };
    let ((), _, said, status) = tokio::join!(write, read(output), read(errors), child.wait());
    let lines = said.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines = lines.filter(|line| !REMARKS.iter().any(|remark| line.starts_with(remark)));
    Ok((status?, lines.map(folders::as_written).collect()))
}

/// Reads a bounded piece; who writes more finds the pipe closed.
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
                "site.conf: no such file or directory\nHere a stack file can't name other files",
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
