//! The steps of every deployment: check, plan, questions, and the wait for the services.

use super::report;
use super::rollout::{self, Deployed};
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::{anyhow, ensure};
use apps::{Action, Check, Choices, Kind, Loader, Severity, Source};
use clap::Args;
use client::ApiClient;
use model::first_names;
use std::io::IsTerminal as _;

/// The options of every deployment.
#[derive(Args, Default)]
pub struct How {
    /// Only show the plan.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Do not wait until the services run.
    #[arg(long, short)]
    detach: bool,
    /// Agree to the plan's dangers and warnings, and to the removal of services.
    #[arg(long)]
    pub(super) yes: bool,
    /// If a folder or volume was renamed, keep using the volume with the files.
    #[arg(long)]
    keep_volumes: bool,
    /// Give the app's data to new images without a backup.
    #[arg(long)]
    pub(super) no_backup: bool,
    /// Leave the app stopped, with volumes that are ready for files.
    #[arg(long)]
    stopped: bool,
}

/// The author of a source.
#[derive(Clone, Copy)]
pub(super) enum Author {
    /// The user, or Bramble's own catalog.
    User,
    /// A store, or a Git repository.
    Stranger,
    /// Any user who may deploy: the cluster has stored it as the version with this number.
    Cluster(u32),
    /// The same, and the app goes back to the version with this number.
    Version(u32),
}

pub(super) async fn check(
    api: &ApiClient,
    name: &str,
    (source, author): (Source, Author),
    how: &How,
) -> anyhow::Result<Box<Check>> {
    // Another author's file could name this machine's files, and so copy them into variables that every role reads.
    let loader = match author {
        Author::User => Loader::unconfined(),
        Author::Stranger | Author::Cluster(_) | Author::Version(_) => Loader::confined_if_possible().await,
    };
    let choices = Choices {
        goes_back_to: match author {
            Author::Version(number) => Some(number),
            _ => None,
        },
        based_on: match author {
            Author::Cluster(number) => Some(number),
            _ => None,
        },
        skips_backup: how.no_backup,
        keeps_volumes: how.keep_volumes,
        stops_app: how.stopped,
        continues_current: false,
    };
    show_progress("Checking the file and its images");
    let check = Box::new(apps::check_with(api, &loader.or_board(api), name, source, choices).await?);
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
    ensure!(
        !check.name.is_empty(),
        "the app was not deployed: name it, as in bramble app deploy my-app"
    );
    ensure!(check.is_ready(), "{} was not deployed", check.name);
    if how.dry_run {
        return Ok(false);
    }
    let removed: Vec<String> = check.steps(Kind::Service, Action::Remove).cloned().collect();
    let removal = (!removed.is_empty()).then(|| format!("This removes {}.", first_names(&removed)));
    let dangers: Vec<String> = check.questions().map(|question| question.text.clone()).collect();
    let risks = match dangers.is_empty() {
        false => Some("The lines with \"danger\" name what is at risk."),
        true => {
            (has_terminal() && check.risks().next().is_some()).then_some("The warnings name what is at risk.")
        }
    };
    let reasons: Vec<&str> = removal.as_deref().into_iter().chain(risks).collect();
    if !reasons.is_empty() && !how.yes {
        confirm(&format!("{} Continue?", reasons.join(" "))).map_err(|error| {
            let way = "To agree, answer yes or add --yes".to_owned();
            let sentences: Vec<String> = removal.into_iter().chain(dangers).chain([way]).collect();
            anyhow!("{error}. {}", sentences.join(" "))
        })?;
    }
    Ok(true)
}

/// True if a person sees a question, and can answer it.
pub(super) fn has_terminal() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

pub(super) async fn apply(api: &ApiClient, check: &Check) -> anyhow::Result<Deployed> {
    let (name, number) = (&check.name, Box::pin(apps::apply(api, check)).await?);
    let is_new = check.changes_anything();
    match is_new {
        true => println!("Deployed version {number} of {name}."),
        false => println!("Version {number} of {name} is deployed already."),
    }
    Ok(Deployed { number, is_new })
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
        let deployed = apply(api, &check).await?;
        wait(api, &check, deployed, how).await?;
    }
    Ok(())
}

async fn create_volumes(api: &ApiClient, check: &Check) -> anyhow::Result<()> {
    match apps::create_volumes(api, check, None).await {
        Err(error) if error.status() == 403 => eprintln!(
            "note: new volumes are created at the first start, as only the role admin can fill them earlier."
        ),
        created => {
            for (volume, board) in created? {
                println!("Created the volume {volume} on {board}.");
            }
        }
    }
    Ok(())
}

/// Waits until the version runs, or has failed. An app that is deployed stopped gets its volumes instead.
pub(super) async fn wait(
    api: &ApiClient,
    check: &Check,
    deployed: Deployed,
    how: &How,
) -> anyhow::Result<()> {
    let name = check.name.as_str();
    if how.stopped {
        Box::pin(create_volumes(api, check)).await?;
    }
    let mut status = apps::status(api, name).await?.unwrap_or_default();
    if status.app.spec.is_stopped {
        if let Some(id) = status.update.take_if(|_| !how.detach) {
            Box::pin(rollout::wait_while_stopped(api, name, deployed, id.as_str())).await?;
        }
        println!("{name} is stopped. To start it: bramble app start {name}");
    } else if !how.detach {
        return Box::pin(rollout::wait(api, name, Some(deployed))).await;
    }
    if let Some(id) = status.update {
        println!("The cluster carries out the update: see bramble operation follow {id}");
    }
    Ok(())
}
