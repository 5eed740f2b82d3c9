//! The steps of every deployment: check, plan, questions, and the wait for the services.

use super::report;
use crate::operation::patiently;
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::{bail, ensure};
use apps::{Action, Check, Choices, Kind, Loader, Severity, Source};
use clap::Args;
use client::ApiClient;
use model::first_names;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls in a row at which all services must run: a program that crashes at its start also runs for a moment.
const STABLE_POLLS: usize = 3;

/// The options of every deployment.
#[derive(Args)]
pub struct How {
    /// Only show the plan.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Do not wait until the services run.
    #[arg(long, short)]
    detach: bool,
    /// Do not ask before services are removed, or data is put at risk.
    #[arg(long)]
    pub(super) yes: bool,
    /// If a folder or volume was renamed, keep using the volume with the files.
    #[arg(long)]
    keep_volumes: bool,
}

/// The author of a source.
#[derive(Clone, Copy)]
pub(super) enum Author {
    /// The user, or the catalog.
    User,
    /// Any user who may deploy: the cluster has stored it.
    Cluster,
    /// The same, and the app goes back to the version with this number.
    Version(u32),
}

pub(super) async fn check(
    api: &ApiClient,
    name: &str,
    (source, author): (Source, Author),
    how: &How,
) -> anyhow::Result<Box<Check>> {
    // A stored file could name this machine's files, and so copy them into variables that every role reads.
    let loader = match author {
        Author::User => Loader::unconfined(),
        Author::Cluster | Author::Version(_) => Loader::confined_if_possible().await,
    };
    let choices = Choices {
        goes_back_to: match author {
            Author::Version(number) => Some(number),
            _ => None,
        },
        is_stored: !matches!(author, Author::User),
        keeps_volumes: how.keep_volumes,
    };
    show_progress("Checking the file and its images");
    let check = Box::new(apps::check_with(api, &loader, name, source, choices).await?);
    show_progress("");
    Ok(check)
}

/// Shows the plan, and asks its questions. Returns false after a dry run.
pub(super) fn agree(check: &Check, how: &How) -> anyhow::Result<bool> {
    if check
        .problems
        .iter()
        .all(|problem| problem.severity != Severity::Error)
    {
        report::print(report::plan(check));
    }
    let mut lines = report::problems(&check.problems);
    if check.can_keep_volumes && check.is_ready() {
        lines.push(
            "note: with --keep-volumes, the programs keep the volumes that have their files.".to_owned(),
        );
    }
    for line in lines {
        eprintln!("{}", line.replace(char::is_control, " "));
    }
    ensure!(check.is_ready(), "{} was not deployed", check.name);
    if how.dry_run {
        return Ok(false);
    }
    let removed: Vec<String> = check.steps(Kind::Service, Action::Remove).cloned().collect();
    let removal = (!removed.is_empty()).then(|| format!("This removes {}.", first_names(&removed)));
    let risks = check
        .questions()
        .next()
        .map(|_| "The lines with \"danger\" name what is at risk.".to_owned());
    let reasons: Vec<String> = removal.into_iter().chain(risks).collect();
    if !reasons.is_empty() && !how.yes {
        confirm(&format!("{} Continue?", reasons.join(" ")))?;
    }
    Ok(true)
}

pub(super) async fn apply(api: &ApiClient, check: &Check) -> anyhow::Result<()> {
    let (name, number) = (&check.name, Box::pin(apps::apply(api, check)).await?);
    match check.changes_anything() {
        true => println!("Deployed version {number} of {name}."),
        false => println!("Version {number} of {name} is deployed already."),
    }
    Ok(())
}

/// All steps.
pub(super) async fn run(
    api: &ApiClient,
    name: &str,
    source: (Source, Author),
    how: &How,
) -> anyhow::Result<()> {
    let check = check(api, name, source, how).await?;
    if agree(&check, how)? {
        apply(api, &check).await?;
        wait(api, name, how).await?;
    }
    Ok(())
}

/// Waits until all services run, or one has failed for good.
pub(super) async fn wait(api: &ApiClient, name: &str, how: &How) -> anyhow::Result<()> {
    if apps::status(api, name)
        .await?
        .is_some_and(|status| status.app.spec.is_stopped)
    {
        println!("{name} is stopped. To start it: bramble app start {name}");
        return Ok(());
    }
    match how.detach {
        true => Ok(()),
        false => wait_until_running(api, name).await,
    }
}

pub(super) async fn wait_until_running(api: &ApiClient, name: &str) -> anyhow::Result<()> {
    let (mut told, mut stable) = (BTreeMap::new(), 0);
    loop {
        let waiting = patiently(|| apps::waiting(api, name)).await?;
        if !waiting.is_empty()
            && let Some(status) = patiently(|| apps::status(api, name)).await?
            && let Some(refusal) = status.app.start_refusal()
        {
            bail!("{refusal}");
        }
        if let Some(failed) = waiting.iter().find(|one| one.has_failed) {
            let (service, reason) = (&failed.service, &failed.reason);
            bail!(
                "{service} does not start: {reason}. See docker service logs {service}; bramble app rollback {name} goes back"
            );
        }
        stable = if waiting.is_empty() { stable + 1 } else { 0 };
        if stable == STABLE_POLLS {
            println!("{name} is running.");
            return Ok(());
        }
        for one in waiting {
            if told.insert(one.service.clone(), one.reason.clone()).as_ref() != Some(&one.reason) {
                eprintln!("{}: {}", one.service, one.reason.replace(char::is_control, " "));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
