//! The options that many commands share.

use anyhow::ensure;
use clap::{Args, Subcommand};
use client::{ApiClient, Choice, Prompts};
use serde::Serialize;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// The options that name the cluster.
#[derive(Args, Default)]
pub struct Socket {
    /// Socket, ssh://USER@HOST or tcp://HOST of the cluster [default: DOCKER_HOST].
    #[arg(long, value_name = "HOST", global = true, display_order = 900)]
    api: Option<String>,
    /// Docker context of the cluster, or its file [default: DOCKER_CONTEXT].
    #[arg(long, value_name = "NAME", global = true, display_order = 901)]
    context: Option<PathBuf>,
}

impl Socket {
    /// The client for the chosen cluster.
    ///
    /// # Errors
    /// If the context, the certificates or the login by SSH are unusable.
    pub fn client(&self) -> anyhow::Result<ApiClient> {
        Ok(ApiClient::of_cluster(self.choice().open(Prompts::Allowed)?))
    }

    /// The cluster that these options name.
    pub(crate) fn choice(&self) -> Choice {
        let socket = self.socket().map(|path| format!("unix://{path}"));
        Choice {
            host: socket.or(self.api.clone()),
            context: self.context.clone(),
        }
    }

    /// The client for commands about this board, which ignore a remote `DOCKER_HOST`.
    ///
    /// # Errors
    /// If the options name another computer.
    pub fn local_client(&self) -> anyhow::Result<ApiClient> {
        let has_remote_api = self.api.is_some() && self.socket().is_none();
        ensure!(
            self.context.is_none() && !has_remote_api,
            "this command concerns the board on which it runs: log in there, and leave out --context and --api"
        );
        Ok(ApiClient::new(
            self.socket().map_or_else(client::socket, PathBuf::from),
        ))
    }

    /// The value of `--api` if that is a socket. A bare name is a socket in the working folder, unless it looks like a board's address.
    fn socket(&self) -> Option<&str> {
        let api = self.api.as_deref()?;
        let host = api.split(':').next().unwrap_or(api);
        let is_address = host.parse::<Ipv4Addr>().is_ok() || host.ends_with(".local") && !api.contains('/');
        let is_remote = api.contains("://") || is_address && !Path::new(api).exists();
        api.strip_prefix("unix://").or((!is_remote).then_some(api))
    }
}

/// The option `--json`.
#[derive(Args, Clone, Copy, Default)]
pub struct Output {
    /// Print JSON, for scripts.
    #[arg(long)]
    pub json: bool,
}

impl Output {
    /// Prints `value` as JSON, or else its `text`. The output ends with a newline unless it is empty.
    ///
    /// # Errors
    /// If the value has no JSON form.
    pub fn print<T: Serialize>(self, value: &T, text: impl FnOnce(&T) -> String) -> anyhow::Result<()> {
        if self.json {
            return print_json(value);
        }
        let text = text(value);
        if !text.is_empty() {
            println!("{}", text.strip_suffix('\n').unwrap_or(&text));
        }
        Ok(())
    }
}

/// The arguments of a command such as `bramble disk`, which lists its objects if it gets no subcommand.
#[derive(Args)]
pub struct Noun<C: Subcommand> {
    #[command(subcommand)]
    command: Option<C>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    socket: Socket,
}

impl<C: Subcommand> Noun<C> {
    /// The chosen subcommand or else `default`, and the options that name the cluster.
    ///
    /// # Errors
    /// If `--json` precedes a subcommand, which would ignore it.
    pub fn resolve(self, default: fn(Output) -> C) -> anyhow::Result<(C, Socket)> {
        ensure!(
            self.command.is_none() || !self.output.json,
            "--json belongs after the subcommand"
        );
        let command = self.command.unwrap_or_else(|| default(self.output));
        Ok((command, self.socket))
    }
}

/// Prints one JSON document on one line.
///
/// # Errors
/// If the value has no JSON form.
pub fn print_json(value: &impl Serialize) -> anyhow::Result<()> {
    println!("{}", serde_json::to_string(value)?);
    Ok(())
}
