//! Sessions with containers: what they write and read, and commands in them.

use super::detach::detachable;
use super::{DetachKeys, LocalContainers};
use crate::Error;
use exec::local::{Output, Session};
use futures::StreamExt as _;
use model::log::Source;
use model::{LocalExecState, LocalState, LogOptions, Timestamp};
use std::future::Ready;

/// Options of `docker attach`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttachOptions {
    /// Its output from now on.
    pub follow: bool,
    /// Its output so far.
    pub logs: bool,
    /// Its standard input.
    pub stdin: bool,
    /// Its standard output.
    pub stdout: bool,
    /// Its standard error.
    pub stderr: bool,
    /// Keys that end the session with a terminal.
    pub detach_keys: DetachKeys,
}

impl LocalContainers {
    /// A session with a container's process, and true if that has a terminal.
    ///
    /// # Errors
    /// 404 if there is none, 409 if it is paused.
    pub async fn attach(&self, id: &str, options: AttachOptions) -> Result<(Session, bool), Error> {
        let container = self.find(id).await?;
        if container.state == LocalState::Paused {
            return Err(Error::Conflict(format!(
                "container {id} is paused, unpause the container before attach"
            )));
        }
        let (stdout, stderr) = (options.stdout, options.stderr);
        // What it writes from here on comes by the session, and only by that.
        let past = LogOptions {
            stdout,
            stderr,
            until: Some(Timestamp::now()),
            ..LogOptions::default()
        };
        let speaks = container.state == LocalState::Running || container.task.is_standalone();
        let mut session = match options.follow && speaks {
            true => self.runtime.attach(&container, options.stdin),
            false => Session {
                input: None,
                output: Box::pin(futures::stream::empty()),
            },
        };
        session.output = Box::pin(session.output.filter(selected(stdout, stderr)));
        if options.logs {
            let lines = self.runtime.lines(&container, past)?;
            let before = lines.map(|line| line.map(|line| (line.source, line.data)));
            session.output = Box::pin(before.chain(session.output));
        }
        self.runtime.publish_event(&container, "attach", &[]);
        let terminal = container.terminal;
        if terminal {
            let runtime = self.runtime.clone();
            session = detachable(session, options.detach_keys, move || {
                runtime.publish_event(&container, "detach", &[]);
            });
        }
        Ok((session, terminal))
    }

    /// Starts a command that was created in a container, in a terminal of so many rows and columns.
    ///
    /// # Errors
    /// 400 if there is no such program, 404 if the container is gone.
    pub async fn start_exec(
        &self,
        command: LocalExecState,
        size: Option<(u32, u32)>,
    ) -> Result<Session, Error> {
        let (id, exec) = (command.id, command.exec);
        let container = match exec.tty {
            true => Some(self.find(&command.container).await?),
            false => None,
        };
        let mut session = self.runtime.start_exec(&id, size).await?;
        session.output = Box::pin(session.output.filter(selected(exec.stdout, exec.stderr)));
        let Some(container) = container else {
            return Ok(session);
        };
        let keys = DetachKeys::read(&exec.detach_keys)?;
        let runtime = self.runtime.clone();
        Ok(detachable(session, keys, move || {
            runtime.publish_event(&container, "exec_detach", &[("execID", id)]);
        }))
    }
}

/// Keeps the streams that were asked for, and errors.
fn selected(stdout: bool, stderr: bool) -> impl FnMut(&Result<Output, String>) -> Ready<bool> {
    move |piece| {
        let shown = piece.as_ref().map_or(true, |(source, _)| match source {
            Source::Stdout => stdout,
            Source::Stderr => stderr,
        });
        std::future::ready(shown)
    }
}
