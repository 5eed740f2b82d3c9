//! `bramble alert`: where the cluster sends its alerts.

use crate::small_file::read;
use crate::terminal::show_progress;
use crate::{Noun, Output};
use anyhow::ensure;
use clap::{Args, Subcommand, ValueEnum};
use client::ApiClient;
use jiff::SignedDuration;
use management::api;
use model::alert::{
    AlertOptions, AlertPing, AlertStatus, AlertTarget, ChatService, DeliveryFailure, PING, TargetKind,
    TestResult, check_name, one_line,
};
use model::{Hidden, first_names};
use std::path::{Path, PathBuf};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble alert ls                                     list the targets and the open alerts
  bramble alert add ntfy https://ntfy.sh/LONG-TOPIC    send alerts to a phone
  bramble alert ping https://hc-ping.com/UUID          let a service outside notice a dead cluster
  bramble alert test                                   send a test to every target
  bramble alert set --wait 10m                         ignore problems that end within ten minutes
  bramble alert rm ntfy                                remove a target";

const ADD_EXAMPLES: &str = "\
Examples:
  bramble alert add ntfy https://ntfy.sh/LONG-TOPIC
  bramble alert add ntfy https://ntfy.example.org/home --secret-file token.txt
  bramble alert add webhook http://192.168.1.5:8123/api/webhook/ID --name assistant
  bramble alert add discord https://discord.com/api/webhooks/ID/TOKEN
  bramble alert add telegram --secret-file bot-token.txt 123456789
  bramble alert add gotify https://gotify.example.org --secret-file token.txt
  bramble alert add mail smtp://mail.example.org --to ann@example.org --user ann --secret-file -

smtp:// requires STARTTLS (port 587), smtps:// begins with TLS (465), and smtp+plain:// has neither TLS nor
a login (25). The command replaces a target of the same name, and sends a test.";

/// The subcommands of `bramble alert`.
#[derive(Subcommand)]
pub enum Command {
    /// List the targets, the ping and the open alerts.
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Add or replace a target, and send it a test.
    #[command(after_help = ADD_EXAMPLES)]
    Add(Box<Add>),
    /// Remove a target, with its secrets and its unsent alerts.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm {
        /// The target.
        #[arg(value_parser = name)]
        name: String,
    },
    /// Send a test, and show what each server answered.
    #[command(after_help = EXAMPLES)]
    Test {
        /// A target, or ping [default: all].
        #[arg(value_parser = name)]
        name: Option<String>,
    },
    /// Request a URL regularly, so that its service notices when the cluster is dead.
    #[command(after_help = "\
Examples:
  bramble alert ping https://hc-ping.com/UUID --every 10m
  bramble alert ping off")]
    Ping {
        /// The URL, or off.
        url: String,
        /// Time between two requests.
        #[arg(long, value_name = "TIME", default_value = "5m", value_parser = seconds)]
        every: u32,
        /// PEM file with a private server's certificate, or with its authority.
        #[arg(long, value_name = "FILE")]
        root: Option<PathBuf>,
    },
    /// Change the waiting time, or the cluster's name in messages.
    #[command(after_help = EXAMPLES, arg_required_else_help = true)]
    Set {
        /// Delay of alerts and all-clears; 5m at first.
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        wait: Option<u32>,
        /// The cluster's name in messages; empty for its own name.
        #[arg(long, value_name = "TEXT")]
        cluster_name: Option<String>,
    },
}

/// `bramble alert add`
#[derive(Args)]
pub struct Add {
    /// The kind of target.
    kind: Kind,
    /// The URL of the topic, the webhook or the server; for Telegram, the chat's ID.
    #[arg(allow_negative_numbers = true)]
    url: String,
    /// Name of the target [default: its kind].
    #[arg(long, value_parser = name)]
    name: Option<String>,
    /// User name of the login.
    #[arg(long, requires = "secret_file")]
    user: Option<String>,
    /// File with the password or a token; - for standard input.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Recipient of mail; may be repeated.
    #[arg(long, value_name = "ADDRESS")]
    to: Vec<String>,
    /// Sender of mail [default: the first recipient].
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// PEM file with a private server's certificate, or with its authority.
    #[arg(long, value_name = "FILE")]
    root: Option<PathBuf>,
    /// Send no test.
    #[arg(long)]
    no_test: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    Ntfy,
    Webhook,
    Mail,
    Discord,
    Slack,
    Telegram,
    Gotify,
}

fn name(text: &str) -> Result<String, String> {
    check_name(text).map(|()| text.to_owned())
}

fn seconds(text: &str) -> Result<u32, String> {
    let time = model::duration::parse(text);
    let seconds = time.and_then(|time| time.as_secs().try_into().ok());
    seconds.ok_or_else(|| "expected a time such as 90s, 5m or 1h".to_owned())
}

fn in_words(seconds: u32) -> String {
    format!("{:#}", SignedDuration::from_secs(seconds.into()))
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Command::Ls(output) => output.print(&api_client.call(api::alerts()).await?, report)?,
        Command::Add(asked) => add(api_client, *asked).await?,
        Command::Rm { name } => {
            api_client.call(api::remove_alert_target(&name)).await?;
            println!("{name} is removed");
        }
        Command::Test { name } => test(api_client, name.as_deref()).await?,
        Command::Ping { url, .. } if url == "off" => {
            api_client.call(api::stop_ping()).await?;
            println!(
                "The ping is off. Pause its check too, or that service will report the cluster as dead."
            );
        }
        Command::Ping { url, every, root } => {
            let ping = AlertPing {
                url: Hidden::new(url),
                interval_seconds: every,
                root: read_if_given(root.as_deref())?,
            };
            api_client.call(api::set_ping(&ping)).await?;
            println!("The leader pings every {}.", in_words(every));
            test(api_client, Some(PING)).await?;
        }
        Command::Set { wait, cluster_name } => {
            let options = AlertOptions {
                name: cluster_name,
                wait_seconds: wait,
            };
            api_client.call(api::set_alert_options(&options)).await?;
        }
    }
    Ok(())
}

fn read_if_given(path: Option<&Path>) -> anyhow::Result<Option<String>> {
    path.map(read).transpose()
}

async fn add(api_client: &ApiClient, asked: Add) -> anyhow::Result<()> {
    let secret = read_if_given(asked.secret_file.as_deref())?;
    let plain = |kind| AlertTarget {
        kind,
        url: Hidden::new(asked.url.clone()),
        secret: secret.clone().map(Hidden::new),
        ..AlertTarget::default()
    };
    let chat = |service: ChatService| {
        service
            .target(&asked.url, secret.as_deref())
            .map_err(anyhow::Error::msg)
    };
    let receiver = match asked.kind {
        Kind::Ntfy => plain(TargetKind::Ntfy),
        Kind::Webhook => plain(TargetKind::Webhook),
        Kind::Mail => plain(TargetKind::Mail),
        Kind::Discord => chat(ChatService::Discord)?,
        Kind::Slack => chat(ChatService::Slack)?,
        Kind::Telegram => chat(ChatService::Telegram)?,
        Kind::Gotify => chat(ChatService::Gotify)?,
    };
    let target = AlertTarget {
        user: asked.user,
        from: asked.from,
        to: asked.to,
        root: read_if_given(asked.root.as_deref())?,
        ..receiver
    };
    let kind = asked
        .kind
        .to_possible_value()
        .map(|kind| kind.get_name().to_owned());
    let name = asked.name.or(kind).unwrap_or_default();
    let before: AlertStatus = api_client.call(api::alerts()).await?;
    api_client.call(api::set_alert_target(&name, &target)).await?;
    match before.targets.iter().any(|old| old.name == name) {
        true => println!("The target {name} is replaced. To have several, give each its own --name."),
        false => println!("The target {name} is added."),
    }
    match asked.no_test {
        true => Ok(()),
        false => test(api_client, Some(&name)).await,
    }
}

async fn test(api_client: &ApiClient, name: Option<&str>) -> anyhow::Result<()> {
    show_progress("Sending a test, for up to 20 seconds");
    let results = api_client
        .call(name.map_or_else(api::test_alerts, api::test_alert_target))
        .await?;
    show_progress("");
    let mut failed = Vec::new();
    for TestResult { name, error, .. } in results {
        match error {
            None => println!("{name}: the server took the test"),
            Some(error) => {
                println!("{name}: failed: {error}");
                failed.push(name);
            }
        }
    }
    ensure!(
        failed.is_empty(),
        "the test of {} failed. The settings stay until you replace or remove them",
        first_names(&failed)
    );
    Ok(())
}

fn report(status: &AlertStatus) -> String {
    let state = |failure: &Option<DeliveryFailure>, unsent: usize| match (failure, unsent) {
        (None, 0) => "no failure".to_owned(),
        (None, _) => format!("{unsent} unsent"),
        (Some(failure), 0) => format!("failing: {}", failure.error),
        (Some(failure), _) => format!("{unsent} unsent, failing: {}", failure.error),
    };
    let mut rows = vec![["NAME", "KIND", "SERVER", "STATE"].map(str::to_owned)];
    for target in &status.targets {
        let server = match target.to.is_empty() {
            true => target.server.clone(),
            false => format!("{} to {}", target.server, target.to.join(", ")),
        };
        let (kind, state) = (
            target.kind.as_str().to_owned(),
            state(&target.failure, target.unsent),
        );
        rows.push([target.name.clone(), kind, server, state]);
    }
    if let Some(ping) = &status.ping {
        let kind = format!("every {}", in_words(ping.interval_seconds));
        rows.push([
            PING.to_owned(),
            kind,
            ping.server.clone(),
            state(&ping.failure, 0),
        ]);
    }
    if rows.len() == 1 {
        return "Alerts are off. See bramble alert --help.\n".to_owned();
    }
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or_default();
    let [names, kinds, servers] = [0, 1, 2].map(width);
    let mut text = String::new();
    for [name, kind, server, state] in &rows {
        text += &format!("{name:names$}   {kind:kinds$}   {server:servers$}   {state}\n");
    }
    if status.targets.is_empty() {
        return text + "\nAlerts have no target. See bramble alert add --help.\n";
    }
    let (cluster, wait) = (one_line(&status.name, usize::MAX), in_words(status.wait_seconds));
    text += &format!("\nProblems of {cluster} are sent after {wait}.\n");
    for alert in &status.alerts {
        let label = match alert.resolved_at {
            Some(_) => "resolved",
            None => "open",
        };
        text += &format!("{label}: {}\n", alert.condition.line(""));
    }
    text
}
