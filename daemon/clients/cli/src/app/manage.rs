//! The subcommands for apps whose compose files the cluster keeps.

use super::catalog::Catalog;
use super::deploy::{self, Author, How};
use super::folder::Project;
use super::install::Install;
use super::{EXAMPLES, json, report};
use crate::operation::follow_to_success;
use crate::question::confirm;
use crate::{Output, print_json};
use anyhow::{Context as _, ensure};
use apps::Version;
use clap::Subcommand;
use client::ApiClient;
use management::RestoreNoticeKind;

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
        /// Copy the files of folders such as ./db into their new volumes, with owners.
        #[arg(long)]
        copy_folders: bool,
        #[command(flatten)]
        how: How,
    },
    /// Show an app's services, addresses, data, variables and files.
    #[command(after_help = EXAMPLES)]
    Show {
        /// The app.
        app: Option<String>,
        /// The number of a version [default: the current one].
        #[arg(requires = "app")]
        number: Option<u32>,
        /// Print nothing but the compose file.
        #[arg(long, requires = "app", conflicts_with = "json")]
        file: bool,
        #[command(flatten)]
        output: Output,
    },
    /// List the versions of an app, with their authors and outcomes.
    #[command(after_help = EXAMPLES)]
    Versions {
        /// The app.
        app: String,
        #[command(flatten)]
        output: Output,
    },
    /// Deploy an earlier version of an app again, with its images. Its data stays as it is.
    #[command(after_help = EXAMPLES)]
    Rollback {
        /// The app.
        app: String,
        /// The number of the version [default: the last earlier one that ran].
        number: Option<u32>,
        #[command(flatten)]
        how: How,
    },
    /// Remove an app. By default its volumes, versions and secrets stay.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm {
        /// The app.
        app: String,
        /// Also remove its versions and secrets, which its data may need.
        #[arg(long)]
        forget: bool,
        /// Also delete its volumes and their files, unless another app uses them.
        #[arg(long)]
        volumes: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// List the ready apps and the apps of stores, or show the settings of one.
    #[command(after_help = EXAMPLES)]
    Catalog(Catalog),
    /// Install an app of the catalog, or change its settings.
    #[command(after_help = EXAMPLES)]
    Install(Install),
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
        Command::Deploy {
            app,
            project,
            copy_folders,
            how,
        } => {
            let (name, source) = Box::pin(project.read(api, app)).await?;
            Box::pin(super::data_folders::deploy(
                api,
                &name,
                source,
                &how,
                copy_folders,
            ))
            .await?;
        }
        Command::Show {
            app: None, output, ..
        } if output.json => json::print_apps(api).await?,
        Command::Show { app: None, .. } => report::print(report::all(&apps::list(api).await?)),
        Command::Show {
            app: Some(app),
            number,
            file,
            output,
        } => show(api, &app, number, file, output).await?,
        Command::Versions { app, output } if output.json => print_json(&Vec::from_iter(
            versions(api, &app).await?.iter().map(json::version),
        ))?,
        Command::Versions { app, .. } => report::print(report::versions(&versions(api, &app).await?)),
        Command::Rollback { app, number, how } => {
            let all = versions(api, &app).await?;
            let number = number.map_or_else(|| rollback_target(&all, &app), Ok)?;
            let source = numbered(all, &app, number)?.source;
            Box::pin(deploy::run(api, &app, (source, Author::Version(number)), &how)).await?;
        }
        Command::Rm {
            app,
            forget,
            volumes,
            yes,
        } => Box::pin(remove(api, &app, forget, volumes, yes)).await?,
        Command::Catalog(catalog) => Box::pin(catalog.run(api)).await?,
        Command::Install(install) => Box::pin(install.run(api)).await?,
    }
    Ok(())
}

/// Deploys the current version of a removed app, once its volumes are back.
pub(crate) async fn deploy_again(api: &ApiClient, app: &str, is_confirmed: bool) -> anyhow::Result<()> {
    let all = apps::versions(api, app).await?;
    let Some(current) = Version::current(&all) else {
        println!("The cluster has no file of {app}. Deploy the app again, with its old passwords.");
        return Ok(());
    };

    let mut how = How::default();
    how.yes = is_confirmed;
    let source = (current.source.clone(), Author::Version(current.number));
    Box::pin(deploy::run(api, app, source, &how)).await.map(drop)
}

async fn versions(api: &ApiClient, app: &str) -> anyhow::Result<Vec<Version>> {
    let all = apps::versions(api, app).await?;
    ensure!(
        !all.is_empty(),
        "the cluster has no compose file of {app}: see bramble app ls"
    );
    Ok(all)
}

fn rollback_target(all: &[Version], app: &str) -> anyhow::Result<u32> {
    ensure!(all.len() > 1, "{app} has only one version");
    let target = Version::rollback_target(all).with_context(|| {
        format!("no earlier version of {app} has run: name a number of bramble app versions {app}")
    })?;
    if Some(target) == Version::current(all) {
        eprintln!(
            "note: {app} has gone back to version {} by itself. For an earlier version, name its number.",
            target.number
        );
    }
    Ok(target.number)
}

fn numbered(all: Vec<Version>, app: &str, number: u32) -> anyhow::Result<Version> {
    let found = all.into_iter().find(|version| version.number == number);
    found.with_context(|| format!("{app} has no version {number}: see bramble app versions {app}"))
}

async fn show(
    api: &ApiClient,
    name: &str,
    number: Option<u32>,
    only_file: bool,
    output: Output,
) -> anyhow::Result<()> {
    let version = match number {
        Some(number) => Some(numbered(versions(api, name).await?, name, number)?),
        None if only_file => Version::current(&versions(api, name).await?).cloned(),
        None => apps::current_version(api, name).await?,
    };
    if let Some(version) = version.as_ref().filter(|_| only_file) {
        print!("{}", version.source.file);
        return Ok(());
    }
    let app = apps::list(api).await?.into_iter().find(|app| app.name == name);
    let app = app.with_context(|| format!("app {name} not found: see bramble app ls"))?;
    let waiting = apps::waiting(api, name).await?;
    let shares = workflows::share::of_app(api, name).await?;
    if output.json {
        let mut details = json::details(&app, &super::list(api).await?, version.as_ref(), &waiting);
        details["Shares"] = serde_json::to_value(shares)?;
        return print_json(&details);
    }
    report::print(report::one(&app, version.as_ref(), &waiting, &shares));
    Ok(())
}

async fn remove(
    api: &ApiClient,
    name: &str,
    forget: bool,
    deletes_volumes: bool,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let (mut deleted, mut has_undo) = (Vec::new(), false);
    if deletes_volumes {
        let volumes = Box::pin(apps::volumes_of(api, name)).await?;
        report::print(volumes.consequences().into_iter().map(|one| one.text).collect());
        deleted = volumes.own;

        let outlook = workflows::undo::outlook(api, model::IntendedAction::Removal, &deleted).await?;
        has_undo = outlook.iter().any(|one| one.kind == RestoreNoticeKind::SetAside);
        report::print(outlook.into_iter().map(|one| one.text).collect());
        if forget && has_undo {
            println!("An undo brings back no version and no secret, which the data may need.");
        }
    }
    if !is_confirmed {
        let also = if forget {
            ", with its versions and secrets"
        } else {
            ""
        };
        confirm(&match deleted.is_empty() {
            true => format!("Stop and remove {name}{also}? Its volumes stay."),
            false => format!(
                "Stop and remove {name}{also}, and delete {}?",
                model::first_names(&deleted)
            ),
        })?;
    }
    let apps::Removal { operation, volumes } =
        Box::pin(apps::start_removal(api, name, forget, &deleted)).await?;
    follow_to_success(api, &operation).await?;
    println!("Removed {name}.");
    if !volumes.is_empty() {
        println!(
            "Its volumes stay. To delete their files: docker volume rm {}",
            volumes.join(" ")
        );
    }
    if has_undo {
        println!("\"bramble undo\" lists the files that are set aside.");
    }
    if !apps::versions(api, name).await?.is_empty() {
        println!("Its versions and secrets stay. To delete them: bramble app rm --forget {name}");
    }
    Ok(())
}
