//! `bramble ups`: shows, sets and removes the UPS that the boards watch.

use crate::{Noun, Output, small_file};
use anyhow::bail;
use clap::Subcommand;
use client::ApiClient;
use management::api;
use model::Hidden;
use model::ups::{UpsLogin, UpsRequest, UpsStatus};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub const EXAMPLES: &str = "\
Examples:
  bramble ups show                    show the UPS, its battery, and whether the apps are stopped
  bramble ups set nas.local           watch the UPS of a NAS, or of any other NUT server
  bramble ups set rack@192.168.1.5:3493 --user monuser --secret-file password.txt
  bramble ups resume                  start the apps after an outage, although the server stays silent
  bramble ups rm

On battery, backups and updates wait. When the battery is low, every board stops its apps in order.
The apps start by themselves when the power is back.";

/// How long a change waits for its effect on the boards, and how often it looks.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Subcommands of `bramble ups`.
#[derive(Subcommand)]
pub enum Ups {
    /// Show the UPS and its battery (the default).
    #[command(after_help = EXAMPLES)]
    Show(Output),
    /// Try a NUT server, and have all boards watch its UPS.
    #[command(after_help = EXAMPLES)]
    Set {
        /// The server, as HOST or HOST:PORT. If it has several UPSes, begin with NAME@.
        address: String,
        /// Log in as this user, so that the server waits for the boards before it shuts down.
        #[arg(long, requires = "secret_file")]
        user: Option<String>,
        /// A file with the user's password, or - for standard input.
        #[arg(long, value_name = "FILE", requires = "user")]
        secret_file: Option<PathBuf>,
    },
    /// Start the apps that were stopped for a low battery, without waiting any longer.
    #[command(after_help = EXAMPLES)]
    Resume,
    /// Stop watching the UPS.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm,
}

pub async fn run(noun: Noun<Ups>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Ups::Show)?;
    let api_client = &socket.client()?;
    match command {
        Ups::Show(output) => return output.print(&api_client.call(api::ups()).await?, describe),
        Ups::Set {
            address,
            user,
            secret_file,
        } => {
            let password = secret_file
                .as_deref()
                .map(small_file::read)
                .transpose()?
                .map(Hidden::new);
            let login = user
                .zip(password)
                .map(|(user, password)| UpsLogin { user, password });
            api_client
                .call(api::set_ups(&UpsRequest { address, login }))
                .await?;

            let status = await_status(api_client, |status| status.reading.is_some()).await?;
            println!("{}", describe(&status));
        }
        Ups::Resume => resume(api_client).await?,
        Ups::Rm => {
            api_client.call(api::remove_ups()).await?;
            println!("The cluster watches no UPS any more.");
        }
    }
    Ok(())
}

async fn resume(api_client: &ApiClient) -> anyhow::Result<()> {
    if !api_client.call(api::ups()).await?.are_apps_stopped {
        println!("No app is stopped for the UPS.");
        return Ok(());
    }

    api_client.call(api::resume_after_outage()).await?;
    let status = await_status(api_client, |status| !status.are_apps_stopped).await?;
    if status.are_apps_stopped {
        bail!(
            "the apps stay stopped. To start them whatever the UPS says, run bramble ups rm\n{}",
            describe(&status)
        );
    }
    println!("The apps are starting.");
    Ok(())
}

/// The status once it passes a test, or after the timeout.
async fn await_status(
    api_client: &ApiClient,
    is_reached: fn(&UpsStatus) -> bool,
) -> anyhow::Result<UpsStatus> {
    let deadline = Instant::now() + EFFECT_TIMEOUT;
    loop {
        let status = api_client.call(api::ups()).await?;
        if is_reached(&status) || Instant::now() >= deadline {
            return Ok(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn describe(status: &UpsStatus) -> String {
    let Some(address) = &status.address else {
        return "The cluster watches no UPS. Set one with bramble ups set.".to_owned();
    };
    let state = match (&status.reading, &status.error) {
        (Some(reading), _) => reading.to_string(),
        (None, Some(error)) => format!("unknown: {error}"),
        (None, None) => "not read yet".to_owned(),
    };
    let user = status
        .user
        .as_deref()
        .unwrap_or("none, so the server does not wait for the boards");

    let facts = [
        format!("UPS:     {address}"),
        format!("User:    {user}"),
        format!("State:   {state}"),
    ];
    let problems = status
        .conditions
        .iter()
        .map(|one| format!("Problem: {}", one.text()));
    let lines = facts
        .into_iter()
        .chain(problems)
        .map(|line| line.replace(char::is_control, " "));
    lines.collect::<Vec<_>>().join("\n")
}
