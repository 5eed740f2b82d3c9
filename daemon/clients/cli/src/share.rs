//! `bramble share`: folders on a NAS, which every board mounts as a volume.

use crate::question::{ask_password, read_password};
use crate::terminal::{show_progress, table};
use crate::{Noun, Output};
use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use client::ApiClient;
use management::api::{self, Call};
use management::{ShareReport, ShareStatus};
use model::errdefs::Error;
use model::{Hidden, ShareWish};
use workflows::share::{compose_example, faults, hints, outcome, protocol, state};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble share add films nas.local:/volume1/films        add an NFS export
  bramble share add photos //nas.local/photos --user pi   add an SMB share; asks for the password
  bramble share ls                                        list the shares, with their apps and states
  bramble share check films                               try the share from every board
  bramble share set photos --password                     give the cluster the share's new password
  bramble share set films --address nas2.local:/films     follow the files to another server
  bramble share rm films                                  remove the share; its files stay on the server

A share is a volume that every board can mount, so its apps run on any board. Compose files name it as an
external volume, and ready apps as their LIBRARY:
  bramble app install jellyfin --env LIBRARY=films";

/// Subcommands of `bramble share`.
#[derive(Subcommand)]
pub enum Command {
    /// List the shares (the default).
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Try an NFS export or SMB share from every board, and add it.
    #[command(after_help = EXAMPLES)]
    Add {
        /// Name of the share, by which apps mount it as a volume.
        #[arg(value_parser = share_name)]
        name: String,
        /// SERVER:/PATH for NFS, or //SERVER/SHARE for SMB.
        address: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// Change a share. The containers that use it restart.
    #[command(after_help = EXAMPLES)]
    Set {
        #[command(flatten)]
        named: Named,
        /// SERVER:/PATH for NFS, or //SERVER/SHARE for SMB.
        #[arg(long)]
        address: Option<String>,
        /// Ask for a new password.
        #[arg(long, conflicts_with = "password_stdin")]
        password: bool,
        #[command(flatten)]
        settings: Settings,
    },
    /// Try a share from every board.
    #[command(after_help = EXAMPLES)]
    Check {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        output: Output,
    },
    /// Remove a share that nothing uses. Its files stay on the server.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm(Named),
}

/// A share on the command line.
#[derive(Args)]
pub struct Named {
    /// Name of the share.
    #[arg(value_name = "SHARE", value_parser = share_name)]
    name: String,
}

/// The options of both `add` and `set`.
#[derive(Args)]
pub struct Settings {
    /// User of an SMB share, as NAME or DOMAIN\NAME; empty for a guest.
    #[arg(long)]
    user: Option<String>,
    /// Read the password from the first line of standard input.
    #[arg(long)]
    password_stdin: bool,
    /// Mount options, such as vers=3,ro. They replace all earlier options.
    #[arg(long)]
    options: Option<String>,
    /// Save the share even if boards can't mount it now.
    #[arg(long)]
    force: bool,
}

fn share_name(text: &str) -> Result<String, String> {
    model::check_volume_name(text).map(|()| text.to_owned())
}

impl Settings {
    fn wish(&self, address: Option<String>) -> ShareWish {
        ShareWish {
            address,
            user: self.user.clone(),
            password: None,
            options: self.options.clone(),
        }
    }

    fn password(&self, prompts: bool) -> anyhow::Result<Option<Hidden<String>>> {
        if self.password_stdin {
            return read_password().map(Some);
        }
        prompts
            .then(|| ask_password("Password of the share: "))
            .transpose()
    }
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Command::Ls(output) => output.print(&api_client.call(api::shares()).await?, |all| list(all)),
        Command::Add {
            name,
            address,
            settings,
        } => add(api_client, &name, address, &settings).await,
        Command::Set {
            named,
            address,
            password,
            settings,
        } => {
            let wish = ShareWish {
                password: settings.password(password)?,
                ..settings.wish(address)
            };
            set(api_client, &named.name, &wish, settings.force).await
        }
        Command::Check { named, output } => check(api_client, &named.name, output).await,
        Command::Rm(Named { name }) => {
            api_client.call(api::remove_share(&name)).await?;
            println!("Removed the share {name}. Its files stay on the server.");
            Ok(())
        }
    }
}

async fn add(api_client: &ApiClient, name: &str, address: String, settings: &Settings) -> anyhow::Result<()> {
    // A mistake in the address is reported before the owner has typed a password for it.
    let mut wish = settings.wish(Some(address));
    wish.apply(None).map_err(Error::Invalid)?;
    wish.password = settings.password(wish.user.as_ref().is_some_and(|user| !user.is_empty()))?;

    let report = try_on_boards(api_client, api::add_share(name, settings.force, &wish)).await?;

    println!("{}\n", results(&report));
    println!("Added the share {name}.{}", caveat(&report));
    println!("A ready app takes it as its library: bramble app install jellyfin --env LIBRARY={name}");
    println!("In a compose file:\n\n{}", compose_example(name));
    Ok(())
}

async fn set(api_client: &ApiClient, name: &str, wish: &ShareWish, force: bool) -> anyhow::Result<()> {
    ensure!(
        *wish != ShareWish::default(),
        "nothing to change: give --address, --user, --password or --options"
    );

    let report = try_on_boards(api_client, api::change_share(name, force, wish)).await?;

    println!("{}\n", results(&report));
    println!("Saved the share {name}.{}", caveat(&report));
    if report.share.has_backups && wish.address.is_some() {
        eprintln!(
            "warning: backups go to {name}, and fail unless the new address has their folder. Check with bramble backup ls."
        );
    }
    if !report.share.users.is_empty() {
        println!(
            "If it has changed, these apps restart: {}.",
            report.share.users.join(", ")
        );
    }
    Ok(())
}

async fn check(api_client: &ApiClient, name: &str, output: Output) -> anyhow::Result<()> {
    let report = try_on_boards(api_client, api::try_share(name)).await?;

    output.print(&report, results)?;
    if report.refusal().is_some() {
        bail!(
            "not every board can use {name}: check the server, or change the share with bramble share set {name}"
        );
    }
    Ok(())
}

async fn try_on_boards(api_client: &ApiClient, call: Call<ShareReport>) -> anyhow::Result<ShareReport> {
    show_progress("Trying the share from every board …");
    // The trials can outlast the timeout of an ordinary call.
    let report = api_client.work(call).await;
    show_progress("");
    report
}

/// Only `--force` saves a share that has failed its trial.
fn caveat(report: &ShareReport) -> &'static str {
    if report.refusal().is_some() {
        " Its apps wait until their boards can mount it."
    } else {
        ""
    }
}

fn results(report: &ShareReport) -> String {
    let rows = report
        .trials
        .iter()
        .map(|trial| [trial.board.clone(), outcome(trial)]);
    let mut lines = table(["BOARD", "RESULT"], rows.collect());
    lines.extend(hints(report).into_iter().map(|hint| format!("\n{hint}")));
    lines.join("\n")
}

/// A table of shares, followed by their faults.
pub(crate) fn lines(all: &[ShareStatus]) -> Vec<String> {
    let or_dash = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    let row = |share: &ShareStatus| {
        [
            share.name.clone(),
            protocol(share).to_owned(),
            share.address.clone(),
            or_dash(share.user.clone().unwrap_or_default()),
            or_dash(share.users.join(", ")),
            state(share).to_owned(),
        ]
    };
    let mut lines = table(
        ["SHARE", "TYPE", "ADDRESS", "USER", "APPS", "STATE"],
        all.iter().map(row).collect(),
    );

    for share in all {
        let named = faults(share)
            .into_iter()
            .map(|fault| format!("{}: {fault}", share.name));
        lines.extend(named.map(|line| line.replace(char::is_control, " ")));
    }
    lines
}

fn list(all: &[ShareStatus]) -> String {
    if all.is_empty() {
        return "The cluster has no shares. To add a folder of a NAS, see bramble share add --help."
            .to_owned();
    }
    lines(all).join("\n")
}
