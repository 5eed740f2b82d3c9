//! `bramble status`: the cluster's health on one screen, with advice for each problem.

use crate::{Output, Socket, no_quorum};
use apps::{App, AppKind};
use clap::Args;
use client::ApiClient;
use management::api;
use model::route::PAGE_PORT;
use model::{BoardReport, Condition, ConditionKind, LastKnown, Node, NodeState, Service, first_names};
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble status           boards, apps, running operations, and what to do about problems
  bramble status --json    the same for scripts

The exit code is 0 if all is well, and 1 if something needs attention. Hints don't count.";

/// The conditions that fit on a screen.
const MAX_CONDITIONS: usize = 5;

/// The options of `bramble status`.
#[derive(Args)]
pub struct Status {
    /// List all problems and hints, even if they fill more than a screen.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    socket: Socket,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Summary {
    is_healthy: bool,
    /// The reason why boards or apps are unknown.
    error: Option<String>,
    /// What this board knows while the cluster has no quorum.
    last_known: Option<LastKnown>,
    boards: Vec<Entry>,
    apps: Vec<Entry>,
    /// The titles of the operations that have not ended.
    operations: Vec<String>,
    conditions: Vec<Condition>,
    /// The URL of this board's web page, which has the manual.
    #[serde(skip)]
    page: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    name: String,
    state: &'static str,
}

const ONLINE: &str = "online";
const OFFLINE: &str = "offline";
const RUNNING: &str = "running";
const DEGRADED: &str = "degraded";

pub(crate) async fn run(options: Status) -> anyhow::Result<()> {
    let summary = Box::pin(Summary::read(&options.socket.client()?)).await?;
    let limit = if options.all { usize::MAX } else { MAX_CONDITIONS };
    options.output.print(&summary, |summary| summary.text(limit))?;
    if !summary.is_healthy {
        // The output has said why.
        std::process::exit(1);
    }
    Ok(())
}

impl Entry {
    fn of_board(node: &Node) -> Self {
        Self {
            name: node.description.hostname.clone(),
            state: if node.status.state == NodeState::Ready {
                ONLINE
            } else {
                OFFLINE
            },
        }
    }

    fn of_app(app: &App, services: &[Service]) -> Self {
        // A job may wait for its schedule.
        let is_job = |id: &str| {
            services
                .iter()
                .any(|one| one.id.as_str() == id && one.spec.is_job())
        };
        let is_short = app
            .members
            .iter()
            .any(|member| member.running < member.desired && !is_job(&member.id));
        let is_project = app.kind == AppKind::Project;
        let state = match &app.status {
            Some(status) if status.app.spec.is_stopped => "stopped",
            // The user may have stopped a project's containers, or they may have done their work.
            _ if is_project && app.members.iter().all(|member| member.running == 0) => "stopped",
            _ if is_project && is_short => "partly running",
            _ if is_short => DEGRADED,
            Some(status) if status.is_asleep() => "sleeping",
            _ => RUNNING,
        };
        Self {
            name: app.name.clone(),
            state,
        }
    }
}

impl Summary {
    /// Without a leader, and on an untrusted worker, only the conditions and the last known state are read.
    async fn read(engine: &ApiClient) -> anyhow::Result<Self> {
        let (board, conditions, nodes, apps, services, operations) = tokio::join!(
            engine.call(api::board()),
            engine.call(api::conditions()),
            engine.get::<Vec<Node>>("/nodes"),
            Box::pin(apps::list(engine)),
            engine.get::<Vec<Service>>("/services"),
            engine.call(api::operations()),
        );
        let conditions = conditions?;

        let error = nodes
            .as_ref()
            .err()
            .or(apps.as_ref().err())
            .or(services.as_ref().err())
            .or(operations.as_ref().err());
        let last_known = match error {
            Some(error) => no_quorum::explain(engine, error).await,
            None => None,
        };

        let installed = apps.iter().flatten().filter(|app| !app.members.is_empty());
        let open = operations
            .iter()
            .flatten()
            .filter(|one| one.parent.is_none() && !one.status.state.has_ended());
        let mut summary = Self {
            is_healthy: false,
            error: error.map(ToString::to_string),
            last_known,
            boards: nodes.iter().flatten().map(Entry::of_board).collect(),
            apps: installed
                .map(|app| Entry::of_app(app, services.as_deref().unwrap_or_default()))
                .collect(),
            operations: open.map(|one| one.title.clone()).collect(),
            conditions,
            page: board.ok().as_ref().map(page_of),
        };
        if summary.last_known.is_some() {
            // The diagnosis says the same, with the boards' names.
            use ConditionKind::{Incomplete, NoLeader, NoSession};
            summary
                .conditions
                .retain(|one| !matches!(one.kind, Incomplete | NoLeader | NoSession));
        }
        summary.boards.sort_by(|one, other| one.name.cmp(&other.name));
        summary.is_healthy = !summary.needs_attention();
        Ok(summary)
    }

    fn needs_attention(&self) -> bool {
        let mut entries = self.boards.iter().chain(&self.apps);
        self.error.is_some()
            || self.conditions.iter().any(Condition::is_warning)
            || entries.any(|entry| matches!(entry.state, OFFLINE | DEGRADED))
    }

    fn text(&self, limit: usize) -> String {
        let verdict = if self.needs_attention() {
            "The cluster needs attention."
        } else {
            "All is well."
        };
        let mut lines = vec![verdict.to_owned(), String::new()];
        match (&self.last_known, &self.error) {
            (Some(known), _) => {
                lines.extend(no_quorum::advice(known));
                lines.extend((!known.apps.is_empty()).then(String::new));
                lines.extend(no_quorum::apps(known));
            }
            (None, Some(error)) => lines.push(format!("This board can't list the boards and apps: {error}")),
            (None, None) => lines.extend([
                format!("Boards       {}", counted(&self.boards, ONLINE)),
                format!("Apps         {}", counted(&self.apps, RUNNING)),
            ]),
        }
        if let Some(Entry { name, .. }) = self.apps.iter().find(|app| app.state == DEGRADED) {
            lines.push(format!(
                "             see bramble app show {name}, and bramble app logs {name}"
            ));
        }
        if !self.operations.is_empty() {
            lines.push(format!(
                "In progress  {}: see bramble operation ls",
                first_names(&self.operations)
            ));
        }
        if !self.conditions.is_empty() {
            lines.push(String::new());
        }
        for condition in self.conditions.iter().take(limit) {
            lines.push(format!(
                "{:12} {}: {}",
                condition.severity.as_str(),
                condition.subject,
                condition.message
            ));
            if !condition.advice.is_empty() {
                lines.push(format!("             {}", condition.advice));
            }
            if let Some(page) = &self.page {
                lines.push(format!("             {page}{}", condition.kind.remedy_path()));
            }
        }
        if self.conditions.len() > limit {
            lines.push(format!(
                "{} more: see bramble status --all",
                self.conditions.len() - limit
            ));
        }
        // Messages quote programs and registries, which must not control the terminal.
        lines
            .iter()
            .map(|line| line.replace(char::is_control, " ") + "\n")
            .collect()
    }
}

fn page_of(board: &BoardReport) -> String {
    let address = board
        .addresses
        .iter()
        .find(|address| address.parse::<Ipv4Addr>().is_ok());
    let host = address
        .cloned()
        .unwrap_or_else(|| format!("{}.local", board.name));
    format!("http://{host}:{PAGE_PORT}")
}

/// `5 running, 1 stopped (wiki)`. Entries in the usual state are only counted.
fn counted(entries: &[Entry], usual: &str) -> String {
    if entries.is_empty() {
        return "none".to_owned();
    }
    let mut groups: BTreeMap<(bool, &str), Vec<String>> = BTreeMap::new();
    for entry in entries {
        groups
            .entry((entry.state != usual, entry.state))
            .or_default()
            .push(entry.name.clone());
    }
    let phrases = groups
        .into_iter()
        .map(|((is_unusual, state), names)| match is_unusual {
            true => format!("{} {state} ({})", names.len(), first_names(&names)),
            false => format!("{} {state}", names.len()),
        });
    phrases.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, state: &'static str) -> Entry {
        Entry {
            name: name.to_owned(),
            state,
        }
    }

    #[test]
    fn hints_and_stopped_apps_need_no_attention() {
        let mut summary = Summary {
            apps: vec![entry("wiki", "stopped"), entry("shop", RUNNING)],
            conditions: vec![Condition::new(ConditionKind::NoBackup, "no backup")],
            ..Summary::default()
        };
        let text = summary.text(MAX_CONDITIONS);
        assert!(
            text.starts_with("All is well.") && text.contains("1 running, 1 stopped (wiki)"),
            "{text}"
        );
        summary.error = Some("no leader".to_owned());
        assert!(summary.needs_attention());
    }

    #[test]
    fn a_bad_day_fits_on_a_screen() {
        let failure = Condition::new(ConditionKind::BackupFailed, "two\nlines").advise("plug the disk in");
        let summary = Summary {
            apps: (0..100)
                .map(|number| entry(&format!("app{number}"), DEGRADED))
                .collect(),
            conditions: vec![failure; 100],
            page: Some("http://10.0.0.1:2378".to_owned()),
            ..Summary::default()
        };
        let text = summary.text(MAX_CONDITIONS);
        assert!(text.lines().count() < 24, "{text}");
        for part in [
            "needs attention",
            "plug the disk in",
            "95 more",
            "http://10.0.0.1:2378/manual/condition/backup-failed.html",
            "bramble app logs app0",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}
