//! The arguments that `exec` and `run` share, and the relay between this process and a program in a container.

use crate::app::manage::variable;
use crate::app::name;
use crate::platform::{self, InputMode, PIPE_CLOSED, Signals};
use anyhow::Context as _;
use clap::Args;
use client::{ApiClient, Attached, ProgramOutput};
use futures::TryStreamExt as _;
use http::Method;
use model::log::Source;
use serde_json::{Value, json};
use std::future::pending;
use std::io::{self, ErrorKind, IsTerminal as _, stdin, stdout};
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;

/// Bytes of input that are read at once.
const CHUNK: usize = 32 << 10;

/// A program to run for a service.
#[derive(Args)]
pub(super) struct Process {
    /// The app.
    #[arg(value_parser = name)]
    pub app: String,
    /// The service, by its name in the compose file.
    #[arg(value_parser = name)]
    pub service: String,
    /// The command and its arguments.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub command: Vec<String>,
    /// Set a variable.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = variable)]
    env: Vec<(String, String)>,
    /// Run as this user [default: the service's].
    #[arg(short, long)]
    user: Option<String>,
    /// Run in this folder [default: the service's].
    #[arg(short, long, value_name = "PATH")]
    workdir: Option<String>,
    /// Use a terminal [default: if input and output are terminals].
    #[arg(short, long, overrides_with = "no_tty")]
    tty: bool,
    /// Use no terminal.
    #[arg(short = 'T', long)]
    no_tty: bool,
    /// Pass standard input on.
    #[arg(short, long, value_name = "BOOL", action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true)]
    #[arg(
        default_value_t = true,
        default_missing_value = "true",
        hide_possible_values = true
    )]
    interactive: bool,
}

impl Process {
    /// A terminal would change the line ends of a dump that is redirected to a file.
    pub fn has_tty(&self) -> bool {
        self.tty || !self.no_tty && stdin().is_terminal() && stdout().is_terminal()
    }

    /// The fields that the requests for a command and for a container have in common.
    pub fn request(&self) -> Value {
        let env: Vec<String> = self
            .env
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        json!({
            "Cmd": self.command,
            "Env": env,
            "User": self.user.as_deref().unwrap_or_default(),
            "WorkingDir": self.workdir.as_deref().unwrap_or_default(),
            "Tty": self.has_tty(),
            "AttachStdin": true,
            "AttachStdout": true,
            "AttachStderr": true,
        })
    }

    /// Relays input, output and the window's size until the output ends. `path` is the command's or the container's in the API.
    ///
    /// Returns an exit code if a signal or a closed pipe has ended the relay early.
    pub async fn relay(
        &self,
        api: &ApiClient,
        path: &str,
        Attached { mut input, output }: Attached,
        signals: &mut Signals,
    ) -> anyhow::Result<Option<u8>> {
        // With --tty, standard input need not be a terminal.
        let _mode = (self.has_tty() && self.interactive).then(InputMode::raw);
        let send = async {
            if self.interactive {
                send_input(&mut input).await.context("reading standard input")?;
            }
            // The program may have closed its input already.
            let _ = input.shutdown().await;
            pending::<anyhow::Result<Option<u8>>>().await
        };
        let mut resized = platform::resizes()?;
        let resize = async {
            while self.has_tty() && resized.recv().await.is_some() {
                let [rows, columns] = window_size();
                // A wrong size is no reason to end the session.
                let _ = api
                    .ask(Method::POST, &format!("{path}/resize?h={rows}&w={columns}"), None)
                    .await;
            }
            pending::<anyhow::Result<Option<u8>>>().await
        };
        tokio::select! {
            ended = print_output(output) => ended,
            ended = send => ended,
            ended = resize => ended,
            code = signals.next() => Ok(Some(code)),
        }
    }
}

/// Rows and columns; zeros without a terminal.
pub(super) fn window_size() -> [u16; 2] {
    platform::window_size(stdout())
}

/// A program's exit code in a reply.
pub(super) fn exit_code(value: &Value) -> Option<u8> {
    u8::try_from(value.as_u64()?).ok()
}

async fn send_input(to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    let (sender, mut chunks) = mpsc::channel(1);
    // A read in tokio's blocking pool would keep the runtime from shutting down.
    std::thread::Builder::new().spawn(move || {
        let mut buffer = vec![0; CHUNK];
        loop {
            let chunk = io::Read::read(&mut stdin(), &mut buffer).map(|length| buffer[..length].to_vec());
            if chunk.as_ref().is_ok_and(Vec::is_empty) || sender.blocking_send(chunk).is_err() {
                break;
            }
        }
    })?;
    while let Some(chunk) = chunks.recv().await {
        if write(to, &chunk?).await.is_err() {
            break;
        }
    }
    Ok(())
}

async fn print_output(mut output: ProgramOutput) -> anyhow::Result<Option<u8>> {
    let (mut out, mut errors) = (tokio::io::stdout(), tokio::io::stderr());
    while let Some((source, data)) = output.try_next().await? {
        let written = match source {
            Source::Stdout => write(&mut out, &data).await,
            Source::Stderr => write(&mut errors, &data).await,
        };
        match written {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                return Ok(Some(PIPE_CLOSED));
            }
            written => written.context("writing the command's output")?,
        }
    }
    Ok(None)
}

async fn write(to: &mut (impl AsyncWrite + Unpin), data: &[u8]) -> io::Result<()> {
    to.write_all(data).await?;
    to.flush().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        process: Process,
    }

    #[test]
    fn options_after_the_command_belong_to_the_command() {
        let line = Line::try_parse_from("exec -it -u www shop db mysql -u root --help".split(' '));
        let request = line.unwrap().process.request();
        assert_eq!(request["User"], "www");
        assert_eq!(request["Tty"], true);
        assert_eq!(request["Cmd"], json!(["mysql", "-u", "root", "--help"]));
    }
}
