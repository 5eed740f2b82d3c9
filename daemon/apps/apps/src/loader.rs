//! Runs Compose's own loader, `docker compose config`, in a folder that has nothing but an app's files.
//!
//! A client whose computer can't run the loader has a board run it.

mod options;

use crate::{Source, paths};
use client::ApiClient;
use management::compose::{ComposeInput, ComposeOptions, ComposeOutput};
use model::errdefs::Error;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;
use tokio::sync::Semaphore;

/// Runs the loader in a root of its own, in which its folder is [`CONFINED_ROOT`].
const CONFINED: &str = include_str!("confined.sh");
const CONFINED_ROOT: &str = "/.app";
/// The dedicated user and group of a confined loader.
const USER: &str = "65378";
const PROGRAM: &str = "docker-compose";
/// The docker command's folders of plugins. They come before `PATH`, where Debian 12 has Compose 1.
const PLUGIN_FOLDERS: [&str; 4] = [
    "/usr/local/lib/docker/cli-plugins",
    "/usr/local/libexec/docker/cli-plugins",
    "/usr/lib/docker/cli-plugins",
    "/usr/libexec/docker/cli-plugins",
];
const TIMEOUT: Duration = Duration::from_secs(60);
/// Most output that is read, in bytes. The loader is stopped after that.
const MAX_OUTPUT: u64 = 2 << 20;
const NOT_INSTALLED: &str = "Reading a compose file needs Docker Compose 2 on the board: install the package \
     docker-compose of Debian 13 there, or Docker's docker-compose-plugin.";
const BOARD_TOO_OLD: &str = "This computer can't read the compose file, and the board's release does not read files for \
     the command: update the cluster to 0.5.0 (bramble update), or run the command on a board.";
const NOT_CONFINED: &str = "A compose file from a store or from Git could read your files, as this machine allows you no namespaces to confine \
     Docker Compose. Use the web page, or run the command as root on a board.";

/// Runs the loader, for one file at a time.
#[derive(Clone)]
pub struct Loader {
    /// The parent of a confined loader's folder.
    confined_in: Option<PathBuf>,
    /// True if a user namespace stands in for root.
    is_rootless: bool,
    /// True if confinement was wanted, and is impossible.
    lacks_confinement: bool,
    program: Option<PathBuf>,
    turn: Arc<Semaphore>,
    /// The board that stands in for this machine.
    board: Option<ApiClient>,
    /// True if this machine must not read the files.
    needs_board: bool,
}

/// Files by their relative paths.
pub(crate) type Files = Vec<(String, Vec<u8>)>;

impl Loader {
    /// A loader that runs without privileges, without network, with limited memory, and in a root without this machine's files. Needs root.
    /// `run_dir`: a folder on tmpfs.
    pub fn confined(run_dir: &Path) -> Self {
        Self {
            confined_in: Some(run_dir.to_owned()),
            ..Self::unconfined()
        }
    }

    /// A loader with the rights of this process, for a user's own files.
    pub fn unconfined() -> Self {
        Self {
            confined_in: None,
            is_rootless: false,
            lacks_confinement: false,
            program: None,
            turn: Arc::new(Semaphore::new(1)),
            board: None,
            needs_board: false,
        }
    }

    /// A confined loader where this process may create namespaces, as root or in a user namespace. Elsewhere, an unconfined one that
    /// does not read the files of stores and Git repositories.
    pub async fn confined_if_possible() -> Self {
        let probe = Command::new("unshare")
            .args(["--mount", "--net", "true"])
            .stderr(Stdio::null())
            .status();
        let is_root = probe.await.is_ok_and(|status| status.success());
        // A confined loader would not look in the user's folder of plugins.
        let program = tokio::task::spawn_blocking(|| Self::unconfined().find()).await;
        let fallback = Self {
            lacks_confinement: true,
            ..Self::unconfined()
        };
        let Some(program) = program.ok().flatten() else {
            return fallback;
        };
        let mut confined = Self::confined(&std::env::temp_dir()).with_program(program);
        if is_root {
            return confined;
        }
        confined.is_rootless = true;
        // Some systems allow user namespaces, but no mounts in them.
        let trial = Box::pin(confined.run_here(Files::new(), &["version".to_owned()])).await;
        if trial.is_ok_and(|output| output.is_some_and(|output| output.printed.is_some())) {
            confined
        } else {
            fallback
        }
    }

    /// The same loader, which asks this board if this machine has no Compose 2, or can't confine it.
    #[must_use]
    pub fn or_board(self, board: &ApiClient) -> Self {
        Self {
            board: Some(board.clone()),
            ..self
        }
    }

    /// The loader for a source. A stranger's source is never read without confinement.
    pub(crate) fn for_source(&self, source: &Source) -> Self {
        let is_from_store = source.origin.as_ref().is_some_and(|origin| origin.contains('/'));
        let is_trusted = !is_from_store && crate::git::commit_of(source).is_none();

        Self {
            needs_board: self.lacks_confinement && !is_trusted,
            ..self.clone()
        }
    }

    /// The same loader with this `docker-compose`, instead of the one that is installed.
    #[must_use]
    pub fn with_program(self, program: impl Into<PathBuf>) -> Self {
        Self {
            program: Some(program.into()),
            ..self
        }
    }

    /// Runs the loader for a client that has no Compose.
    ///
    /// # Errors
    /// [`Error::Invalid`] if a file or an option is invalid; else if the loader can't be run.
    pub async fn run_for_client(&self, input: &ComposeInput) -> Result<ComposeOutput, Error> {
        let files = options::decode(input)?;
        Box::pin(self.run(files, &input.options)).await
    }

    pub(crate) async fn run(&self, files: Files, options: &ComposeOptions) -> Result<ComposeOutput, Error> {
        if !self.needs_board
            && let Some(output) = Box::pin(self.run_here(files.clone(), &options::arguments(options))).await?
        {
            return Ok(output);
        }

        if let Some(board) = &self.board {
            let input = options::encode(files, options);
            match Box::pin(board.call(management::api::load_compose(&input))).await {
                // The previous release lacks the route.
                Err(error) if error.status() == 404 => {}
                // That release tells only administrators so.
                Err(error) if error.status() == 403 => {
                    let what = "reading a compose file for a computer without Docker Compose";
                    Box::pin(board.require_release("0.5.0", what)).await?;
                    return Err(error);
                }
                output => return output,
            }
        }

        let program = tokio::task::spawn_blocking(|| Self::unconfined().find()).await;
        let is_installed = program.is_ok_and(|program| program.is_some());
        let reason = if self.needs_board && is_installed {
            NOT_CONFINED
        } else if self.board.is_some() {
            BOARD_TOO_OLD
        } else {
            NOT_INSTALLED
        };
        Err(Error::Unimplemented(reason.to_owned()))
    }

    /// None if this machine has no Compose 2.
    async fn run_here(&self, files: Files, args: &[String]) -> Result<Option<ComposeOutput>, Error> {
        let failed = |error: std::io::Error| Error::Internal(format!("running Docker Compose: {error}"));
        let turn = tokio::time::timeout(TIMEOUT, self.turn.acquire()).await;
        let _turn = turn.map_err(|_| {
            Error::Unavailable("Other compose files are being read: try again in a moment.".to_owned())
        })?;
        let this = self.clone();
        let prepared = tokio::task::spawn_blocking(move || Some((this.find()?, this.prepare(&files))));
        let Some((program, folder)) = prepared.await.map_err(Error::internal)? else {
            return Ok(None);
        };
        let folder = folder.map_err(failed)?;

        let (mut command, root) = self.command(folder.path(), &program);
        let mut child = command.args(args).spawn().map_err(failed)?;
        let (output, errors) = (read(child.stdout.take()), read(child.stderr.take()));
        let ended = tokio::time::timeout(TIMEOUT, async { tokio::join!(output, errors, child.wait()) }).await;
        drop(child);
        tokio::task::spawn_blocking(move || drop(folder))
            .await
            .map_err(Error::internal)?;
        let too_much = || ComposeOutput {
            printed: None,
            errors: "Reading this file takes too much time or memory.".to_owned(),
        };
        let Ok((printed, errors, status)) = ended else {
            return Ok(Some(too_much()));
        };
        let status = status.map_err(failed)?;
        // Go reports running out of memory with pages of stack traces.
        if status.code().is_none() || printed.len() as u64 == MAX_OUTPUT || errors.contains("fatal error: ") {
            return Ok(Some(too_much()));
        }
        // Compose 1 answers unknown options with its help.
        if !status.success() && errors.contains("Usage:") {
            return Ok(None);
        }
        Ok(Some(ComposeOutput {
            printed: status.success().then(|| paths::as_written(&root, &printed)),
            errors: paths::as_written(&root, &errors),
        }))
    }

    fn find(&self) -> Option<PathBuf> {
        // Compose for Windows would print paths with drives and backslashes.
        if cfg!(windows) {
            return None;
        }
        let home = std::env::home_dir().filter(|_| self.confined_in.is_none());
        let config = std::env::var_os("DOCKER_CONFIG")
            .map(PathBuf::from)
            .or(home.map(|home| home.join(".docker")));
        let own = config.map(|config| config.join("cli-plugins"));
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = own
            .into_iter()
            .chain(PLUGIN_FOLDERS.map(PathBuf::from))
            .chain(std::env::split_paths(&path));
        let mut candidates = self
            .program
            .clone()
            .into_iter()
            .chain(folders.map(|folder| folder.join(PROGRAM)));
        candidates.find(|program| program.is_file())
    }

    /// Writes the files to a new folder that only this user can read. Blocks.
    fn prepare(&self, files: &Files) -> std::io::Result<TempDir> {
        let parent = self.confined_in.clone().unwrap_or_else(std::env::temp_dir);
        let mut builder = tempfile::Builder::new();
        builder.prefix("compose-");
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let folder = builder.tempdir_in(parent.canonicalize()?)?;
        let root = folder.path().to_string_lossy().into_owned();
        std::fs::create_dir_all(paths::working_directory(&root))?;
        for (path, bytes) in files {
            let place = PathBuf::from(paths::place(&root, path));
            place.parent().map_or(Ok(()), std::fs::create_dir_all)?;
            std::fs::write(place, bytes)?;
        }
        Ok(folder)
    }

    /// The command without its arguments, and the path at which it sees its folder.
    fn command(&self, folder: &Path, program: &Path) -> (Command, String) {
        let (mut command, root) = match self.confined_in {
            Some(_) => {
                let mut command = Command::new("unshare");
                command.args(self.is_rootless.then_some("--map-root-user"));
                command.args(["--mount", "--net", "--", "sh", "-c", CONFINED, "confined"]);
                command
                    .arg(folder)
                    .arg(if self.is_rootless { "" } else { USER })
                    .arg(program)
                    .arg(paths::working_directory(CONFINED_ROOT));
                command.current_dir(folder);
                (command, CONFINED_ROOT.to_owned())
            }
            None => {
                let (mut command, root) = (Command::new(program), folder.to_string_lossy().into_owned());
                command.current_dir(paths::working_directory(&root));
                (command, root)
            }
        };
        // The app's variables are in a file: the dynamic loader and the shell read the environment too.
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", paths::home_directory(&root))
            .env("PWD", paths::working_directory(&root))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        (command, root)
    }
}

/// Reads a limited amount, and then closes the pipe.
async fn read(from: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        // The exit status tells of a failure.
        let _ = from.take(MAX_OUTPUT).read_to_end(&mut bytes).await;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upstream::Base;

    #[tokio::test]
    async fn without_confinement_no_file_of_a_stranger_is_read() {
        let loader = Loader {
            lacks_confinement: true,
            ..Loader::unconfined().with_program("/bin/true")
        };
        for (origin, base, is_read) in [
            (Some("gitea"), None, true),
            (Some("club/notes"), None, false),
            (None, Some(Base::of_commit("url", "a")), false),
        ] {
            let source = Source {
                origin: origin.map(str::to_owned),
                base,
                ..Source::default()
            };
            let loader = loader.for_source(&source);
            let output = loader.run(Files::new(), &ComposeOptions::default()).await;
            assert_eq!(output.is_ok(), is_read, "{origin:?}");
        }
    }
}
