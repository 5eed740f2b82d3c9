//! The subcommands for apps whose compose files the cluster keeps.

use super::folder::Project;
use super::{EXAMPLES, report};
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::{Context as _, bail, ensure};
use apps::{Action, Check, Kind, Loader, Severity, Source, Version, ready};
use clap::{Args, Subcommand};
use client::ApiClient;
use model::first_names;
use std::collections::BTreeMap;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls in a row at which all services must run: a program that crashes at its start also runs for a moment.
const STABLE_POLLS: usize = 3;

/// The subcommands.
#[derive(Subcommand)]
pub enum Command {
    /// Run a compose file as an app, or change the app to match the file.
    #[command(after_help = EXAMPLES)]
    Deploy {
        /// The app [default: the name in the file, else that of its folder].
        app: Option<String>,
        #[command(flatten)]
        project: Project,
        #[command(flatten)]
        how: How,
    },
    /// List all apps, or show the services, variables and files of one.
    #[command(after_help = EXAMPLES)]
    Show {
        /// The app.
        app: Option<String>,
        /// The number of a version [default: the newest].
        #[arg(requires = "app")]
        number: Option<u32>,
        /// Print nothing but the compose file.
        #[arg(long, requires = "app")]
        file: bool,
    },
    /// List the versions of an app.
    #[command(after_help = EXAMPLES)]
    Versions {
        /// The app.
        app: String,
    },
    /// Deploy an earlier version of an app again. Its data stays as it is.
    #[command(after_help = EXAMPLES)]
    Rollback {
        /// The app.
        app: String,
        /// The number of the version [default: the one before the newest].
        number: Option<u32>,
        #[command(flatten)]
        how: How,
    },
    /// Remove an app. Its volumes stay, and with them its versions and secrets.
    #[command(visible_alias = "remove", after_help = EXAMPLES)]
    Rm {
        /// The app.
        app: String,
        /// Also remove its versions and secrets, which its data may need.
        #[arg(long)]
        forget: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// List the ready apps, or show the settings of one.
    #[command(after_help = EXAMPLES)]
    Catalog {
        /// Words to search for, or the name of an app.
        words: Vec<String>,
    },
    /// Install a ready app, or change its settings.
    #[command(after_help = EXAMPLES)]
    Install {
        /// The app; see bramble app catalog.
        app: String,
        /// A setting. Without =VALUE, the value is that of the environment.
        #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable)]
        variables: Vec<(String, String)>,
        #[command(flatten)]
        how: How,
    },
}

/// The options of every deployment.
#[derive(Args)]
pub struct How {
    /// Only show the plan.
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until the services run.
    #[arg(long, short)]
    detach: bool,
    /// Do not ask before services are removed.
    #[arg(long)]
    yes: bool,
}

/// Parses `NAME=VALUE`, or `NAME` for a variable of the environment.
pub(super) fn variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => std::env::var(text)
            .map(|value| (text.to_owned(), value))
            .map_err(|_| "expected NAME=VALUE, or the name of a variable of the environment".to_owned()),
    }
}

pub(super) async fn run(command: Command, api: &ApiClient) -> anyhow::Result<()> {
    match command {
        Command::Deploy { app, project, how } => {
            let (name, source) = Box::pin(project.read(api, app)).await?;
            let check = check(api, &name, source).await?;
            if deploy(api, &check, &how).await? {
                wait(api, &name, &how).await?;
            }
        }
        Command::Show { app: None, .. } => report::print(report::all(&apps::list(api).await?)),
        Command::Show {
            app: Some(app),
            number,
            file,
        } => show(api, &app, number, file).await?,
        Command::Versions { app } => report::print(report::versions(&versions(api, &app).await?)),
        Command::Rollback { app, number, how } => {
            let all = versions(api, &app).await?;
            let earlier = all.get(1).map(|version| version.number);
            let number = number
                .or(earlier)
                .with_context(|| format!("{app} has only one version"))?;
            let check = check(api, &app, numbered(all, &app, number)?.source).await?;
            if deploy(api, &check, &how).await? {
                wait(api, &app, &how).await?;
            }
        }
        Command::Rm { app, forget, yes } => Box::pin(remove(api, &app, forget, yes)).await?,
        Command::Catalog { words } => match ready::find(&words.join(" ")) {
            Some(app) => report::print(report::ready(&app)),
            None => report::print(report::catalog(&ready::search(&words.join(" ")))),
        },
        Command::Install { app, variables, how } => {
            Box::pin(install(api, &app, variables.into_iter().collect(), &how)).await?
        }
    }
    Ok(())
}

async fn versions(api: &ApiClient, app: &str) -> anyhow::Result<Vec<Version>> {
    let all = apps::versions(api, app).await?;
    ensure!(
        !all.is_empty(),
        "the cluster has no compose file of {app}: see bramble app show"
    );
    Ok(all)
}

fn numbered(all: Vec<Version>, app: &str, number: u32) -> anyhow::Result<Version> {
    let found = all.into_iter().find(|version| version.number == number);
    found.with_context(|| format!("{app} has no version {number}: see bramble app versions {app}"))
}

async fn show(api: &ApiClient, name: &str, number: Option<u32>, only_file: bool) -> anyhow::Result<()> {
    let version = match number {
        Some(number) => Some(numbered(versions(api, name).await?, name, number)?),
        None if only_file => versions(api, name).await?.into_iter().next(),
        None => apps::versions(api, name).await?.into_iter().next(),
    };
    if let Some(version) = version.as_ref().filter(|_| only_file) {
        print!("{}", version.source.file);
        return Ok(());
    }
    let app = apps::list(api).await?.into_iter().find(|app| app.name == name);
    let app = app.with_context(|| format!("app {name} not found: see bramble app show"))?;
    report::print(report::one(
        &app,
        version.as_ref(),
        &apps::waiting(api, name).await?,
    ));
    Ok(())
}

async fn check(api: &ApiClient, name: &str, source: Source) -> anyhow::Result<Box<Check>> {
    show_progress("Checking the file and its images");
    let check = Box::new(apps::check(api, &Loader::unconfined(), name, source).await?);
    show_progress("");
    Ok(check)
}

/// Shows the plan and applies it. Returns false after a dry run.
async fn deploy(api: &ApiClient, check: &Check, how: &How) -> anyhow::Result<bool> {
    let name = &check.name;
    let has_errors = check
        .problems
        .iter()
        .any(|problem| problem.severity == Severity::Error);
    if !has_errors {
        report::print(report::plan(check));
    }
    for line in report::problems(&check.problems) {
        eprintln!("{}", line.replace(char::is_control, " "));
    }
    ensure!(check.is_ready(), "{name} was not deployed");
    if how.dry_run {
        return Ok(false);
    }
    let removed = check
        .plan
        .iter()
        .filter(|step| (step.kind, step.action) == (Kind::Service, Action::Remove));
    let removed: Vec<String> = removed.map(|step| step.name.clone()).collect();
    if !removed.is_empty() && !how.yes {
        confirm(&format!("This removes {}. Continue?", first_names(&removed)))?;
    }
    let number = Box::pin(apps::apply(api, check)).await?;
    match check.changes_anything() {
        true => println!("Deployed version {number} of {name}."),
        false => println!("Version {number} of {name} is deployed already."),
    }
    Ok(true)
}

/// Waits until all services run, or one has failed for good.
async fn wait(api: &ApiClient, name: &str, how: &How) -> anyhow::Result<()> {
    if how.detach {
        return Ok(());
    }
    let (mut told, mut stable) = (BTreeMap::new(), 0);
    loop {
        let waiting = apps::waiting(api, name).await?;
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

async fn remove(api: &ApiClient, name: &str, forget: bool, is_confirmed: bool) -> anyhow::Result<()> {
    if !is_confirmed {
        let also = if forget {
            ", with its versions and secrets"
        } else {
            ""
        };
        confirm(&format!("Stop and remove {name}{also}? Its volumes stay."))?;
    }
    let volumes = apps::remove(api, name).await?;
    if forget {
        apps::forget(api, name).await?;
    }
    println!("Removed {name}.");
    if !volumes.is_empty() {
        println!(
            "Its volumes stay. To delete their files: docker volume rm {}",
            volumes.join(" ")
        );
    }
    if !apps::versions(api, name).await?.is_empty() {
        println!("Its versions and secrets stay too. To delete them: bramble app rm --forget {name}");
    }
    Ok(())
}

async fn install(
    api: &ApiClient,
    name: &str,
    answers: BTreeMap<String, String>,
    how: &How,
) -> anyhow::Result<()> {
    let app =
        ready::find(name).with_context(|| format!("{name} is not a ready app: see bramble app catalog"))?;
    if let Some(unknown) = answers
        .keys()
        .find(|key| app.fields.iter().all(|field| field.name != **key))
    {
        bail!("{name} has no setting {unknown}: see bramble app catalog {name}");
    }
    let previous = apps::versions(api, name)
        .await?
        .into_iter()
        .next()
        .map(|version| version.source);
    let is_edited = previous
        .as_ref()
        .is_some_and(|previous| previous.file != app.file());
    if is_edited && !how.yes && !how.dry_run {
        confirm(&format!(
            "{name} has another compose file, which the ready app's would replace. Continue?"
        ))?;
    }
    let filled = app.fill(&answers, previous.as_ref());
    let filled = filled.map_err(|problems| {
        anyhow::anyhow!(
            problems
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        )
    })?;
    let mut check = check(api, name, filled.source).await?;
    check.refuse_abandoning_data();
    let deployed = deploy(api, &check, how).await;
    // A deployment that fails half way has stored the passwords.
    let newest = apps::versions(api, name)
        .await
        .ok()
        .and_then(|all| all.into_iter().next());
    if matches!(deployed, Ok(true)) || newest.map(|version| version.source) != previous {
        for (label, password) in &filled.passwords {
            println!("{label}: {password}    (write it down: it is not shown again)");
        }
    }
    if deployed? {
        report::print(filled.steps);
        wait(api, name, how).await?;
    }
    Ok(())
}
