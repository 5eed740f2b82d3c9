//! `bramble app`: apps from compose files, and services that follow their image's tag.

mod catalog;
mod daily;
mod data_folders;
mod deploy;
mod folder;
mod git;
mod import;
mod install;
mod json;
mod manage;
mod remedy;
mod report;
mod rollout;
mod upgrade;
mod wishes;

pub(crate) use manage::deploy_again;

use crate::operation::{carry_out, follow_to_success};
use crate::question::confirm;
use crate::{Noun, Output};
use anyhow::{Context as _, bail, ensure};
use clap::Subcommand;
use client::ApiClient;
use futures::future::join_all;
use management::api;
use management::{ImageUpdateState, ImageUpdateStatus, OperationSpec, RestoreApp, UpdateApp};
use model::{AppUpdateMode, Service, Timestamp, first_names, short_digest, tag_and_digest};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble app deploy            run this folder's compose.yaml, with its .env and its files
  bramble app deploy --dry-run  only show what would change, and its consequences
  bramble app deploy --yes      agree to all consequences, as a script must to a danger
  bramble app ls                list all apps, and their newer images
  bramble app show shop --file  print the compose file that the cluster keeps
  bramble app versions shop     list its versions, their authors, and which ran
  bramble app rollback shop     go back to the last version that has not failed
  bramble app rm shop           remove it, and keep its volumes
  bramble app catalog photos    search the ready apps, and the apps of stores
  bramble app install casaos/memos    install an app of a store; see bramble store
  bramble app install immich --env ADDRESS=photos.local
  bramble app follow https://git.example.org/ann/shop.git    deploy from Git, and tell of new commits
  bramble app upgrade immich    take its newer file, and keep your answers and edits
  bramble app import ssh://me@old shop    take over a project from another server, with its data

A whole app, also a stack or a project of docker compose:
  bramble app logs shop -f            follow the logs of all its services
  bramble app exec shop web           open a shell in its service web
  bramble app stop shop               stop all its services
  bramble app start shop              start a stopped app
  bramble app sleep shop --after 1h   free its memory while nobody uses it; a request wakes it
  bramble app move shop home-2        move it with its volumes; --disk NAME for a data disk
  bramble app protect shop            keep its volumes on two boards, so that it survives the loss of one
  bramble app continue shop home-2    after the loss of its board, continue from its last backup

Newer images, of an app or of one service:
  bramble app check             ask the registries for newer images now
  bramble app update photos     pull, back up, update and watch; roll back on failure
  bramble app dismiss photos    after a failed update, keep the data and clear the warning
  bramble restore --before-update photos    or go back to the data from before that update

A label makes a service follow its tag:
  docker service update --label-add bramble.update=notify photos    only tell of newer images
  docker service update --label-add bramble.update=auto photos      install them";

/// The subcommands of `bramble app`.
#[derive(Subcommand)]
pub enum Command {
    #[command(flatten)]
    Manage(manage::Command),
    #[command(flatten)]
    Wish(wishes::Command),
    #[command(flatten)]
    Daily(daily::Command),
    #[command(flatten)]
    Git(git::Command),
    /// Take over a Compose project or container from another server, with its data.
    #[command(after_help = import::EXAMPLES)]
    Import(Box<import::Import>),
    /// Take an app's newer file from the catalog, its store or its Git repository.
    #[command(after_help = upgrade::EXAMPLES)]
    Upgrade(upgrade::Upgrade),
    /// List all apps, and the services that follow their image's tag.
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Ask the registries for newer images now.
    #[command(after_help = EXAMPLES)]
    Check {
        /// The apps or services [default: all with the label].
        #[arg(value_parser = name, value_name = "APP")]
        services: Vec<String>,
        #[command(flatten)]
        output: Output,
    },
    /// Update an app's services now, regardless of its window, the minimum age and earlier failures.
    #[command(after_help = EXAMPLES)]
    Update {
        /// The app, or one service.
        #[arg(value_parser = name, value_name = "APP")]
        service: String,
        /// Give the app's data to the new images without a backup.
        #[arg(long)]
        no_backup: bool,
    },
    /// An older form of bramble restore --before-update.
    #[command(hide = true, after_help = "Example:\n  bramble app restore photos")]
    Restore {
        /// The app, or one service.
        #[arg(value_parser = name, value_name = "APP")]
        service: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Clear the warning about a failed update, and let its backups be pruned.
    #[command(after_help = EXAMPLES)]
    Dismiss {
        /// The app, or one service.
        #[arg(value_parser = name, value_name = "APP")]
        service: String,
    },
}

pub(crate) fn name(text: &str) -> Result<String, String> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
    let is_name =
        text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_allowed);
    is_name
        .then(|| text.to_owned())
        .ok_or_else(|| "see docker service ls for names".to_owned())
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Command::Manage(command) => Box::pin(manage::run(command, api_client)).await?,
        Command::Daily(command) => Box::pin(daily::run(command, api_client)).await?,
        Command::Git(command) => Box::pin(git::run(command, api_client)).await?,
        Command::Import(options) => Box::pin(import::run(options, api_client)).await?,
        Command::Upgrade(options) => Box::pin(options.run(api_client)).await?,
        Command::Wish(command) => Box::pin(wishes::run(command, api_client)).await?,
        Command::Ls(Output { json: true }) => json::print_apps(api_client).await?,
        Command::Ls(_) => Box::pin(print_all(api_client)).await?,
        Command::Check { services, output } => {
            let mut all = Vec::new();
            for name in &services {
                all.extend(services_of(api_client, name, Wanted::Followers).await?);
            }
            check_all(api_client, all, output).await?;
        }
        Command::Update { service, no_backup } => {
            Box::pin(update_app(api_client, &service, no_backup)).await?
        }
        Command::Restore { service, yes } => restore_before_update(api_client, &service, yes).await?,
        Command::Dismiss { service } => {
            for service in services_of(api_client, &service, Wanted::Failures).await? {
                api_client.call(api::dismiss_update(&service)).await?;
                println!("{service} keeps its data");
            }
        }
    }
    Ok(())
}

async fn print_all(api_client: &ApiClient) -> anyhow::Result<()> {
    let all = match apps::list(api_client).await {
        Ok(all) => all,
        Err(error) => {
            let known = crate::no_quorum::explain(api_client, &error).await.ok_or(error)?;
            let advice = crate::no_quorum::advice(&known).join("\n");
            ensure!(!known.apps.is_empty(), advice);

            eprintln!("{advice}");
            println!("{}", crate::no_quorum::apps(&known).join("\n"));
            return Ok(());
        }
    };
    report::print(report::all(&all));

    let followers = list(api_client).await?;
    if !followers.is_empty() {
        print!("\n{}", table(&followers, Timestamp::now()));
    }
    Ok(())
}

/// The services of an app that a command is for.
#[derive(Clone, Copy, PartialEq)]
enum Wanted {
    /// Those that follow their tags; in an app without such services, all that have a tag to check.
    Followers,
    /// Those whose update has failed.
    Failures,
    /// The one that failed last: its backup has all of the app's volumes.
    LastFailure,
}

/// The services that a name stands for. A service's own name wins over an app's.
async fn services_of(api_client: &ApiClient, name: &str, wanted: Wanted) -> anyhow::Result<Vec<String>> {
    let services: Vec<Service> = api_client.get("/services").await?;
    let members: Vec<&Service> = services
        .iter()
        .filter(|service| service.spec.stack() == Some(name))
        .collect();
    if members.is_empty() || services.iter().any(|service| service.spec.name == name) {
        return Ok(vec![name.to_owned()]);
    }
    let mut found = list(api_client).await?;
    found.retain(|status| members.iter().any(|member| member.id == status.id));
    if wanted == Wanted::Followers {
        // Nothing can show that the new image of a stopped service works.
        let is_stopped = |member: &&Service| apps::is_stopped_by_owner(&member.spec);
        let stopped: Vec<&Service> = members.iter().copied().filter(is_stopped).collect();
        found.retain(|status| {
            status.mode != AppUpdateMode::Off && stopped.iter().all(|one| one.id != status.id)
        });
        if found.is_empty() {
            let specs = members.iter().map(|member| &member.spec);
            let specs = specs.filter(|spec| {
                !spec.is_job()
                    && spec.replicas() != Some(0)
                    && !spec.labels.contains_key(model::UPDATE_LABEL)
                    && tag_and_digest(spec.image()).is_some()
            });
            let names: Vec<String> = specs.map(|spec| spec.name.clone()).collect();
            ensure!(
                !names.is_empty(),
                "{name} has no image to check: its services are jobs, have no replicas, have bramble.update=off, or lack a tag or a digest"
            );
            return Ok(names);
        }
    } else {
        found.retain(|status| status.updates.failure.is_some());
        ensure!(
            !found.is_empty(),
            "{name} has no failed update: see bramble backup ls for its backups"
        );
    }
    if wanted == Wanted::LastFailure {
        found.sort_by_key(|status| {
            std::cmp::Reverse(status.updates.failure.as_ref().map(|failure| failure.at))
        });
        found.truncate(1);
    }
    Ok(found.into_iter().map(|status| status.name).collect())
}

async fn list(api_client: &ApiClient) -> anyhow::Result<Vec<ImageUpdateStatus>> {
    Ok(api_client.call(api::image_updates()).await?)
}

async fn check(api_client: &ApiClient, service: &str) -> anyhow::Result<ImageUpdateStatus> {
    Ok(api_client.call(api::check_image(service)).await?)
}

fn check_error(app: &ImageUpdateStatus) -> Option<&str> {
    app.check.as_ref()?.error.as_deref()
}

async fn check_all(api_client: &ApiClient, mut services: Vec<String>, output: Output) -> anyhow::Result<()> {
    if services.is_empty() {
        let all = list(api_client).await?.into_iter();
        services.extend(
            all.filter(|app| app.mode != AppUpdateMode::Off)
                .map(|app| app.name),
        );
    }
    let checked = join_all(services.iter().map(|service| check(api_client, service))).await;
    let apps = checked.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    output.print(&apps, |apps| table(apps, Timestamp::now()))?;
    let failed = apps.iter().filter(|app| check_error(app).is_some());
    let failed: Vec<String> = failed.map(|app| app.name.clone()).collect();
    ensure!(failed.is_empty(), "the check of {} failed", first_names(&failed));
    Ok(())
}

/// The first operation takes all services that have a newer image. A leader of an earlier release updates one service at a time.
async fn update_app(api_client: &ApiClient, name: &str, skips_backup: bool) -> anyhow::Result<()> {
    let services = services_of(api_client, name, Wanted::Followers).await?;
    for checked in join_all(services.iter().map(|service| check(api_client, service))).await {
        let checked = checked?;
        if let Some(error) = check_error(&checked) {
            bail!("checking {} for a newer image failed: {error}", checked.name);
        }
        if let Some(warning) = &checked.warning {
            eprintln!("warning: {}: {warning}.", checked.name);
            if deploy::has_terminal() {
                confirm("Update all the same?")?;
            }
        }
    }
    let mut has_updated = false;
    for service in &services {
        has_updated |= Box::pin(update(api_client, service, services != [name], skips_backup)).await?;
    }
    if !has_updated {
        println!("{name} is up to date");
    }
    Ok(())
}

/// Returns false if the service has no newer image.
async fn update(
    api_client: &ApiClient,
    service: &str,
    is_of_whole_app: bool,
    skips_backup: bool,
) -> anyhow::Result<bool> {
    let app: ImageUpdateStatus = api_client.call(api::image_update(service)).await?;
    let ended = match (&app.operation, app.updates.newer, app.reason) {
        (Some(id), ..) => follow_to_success(api_client, id).await?,
        (None, Some(newer), _) => {
            let spec = OperationSpec::UpdateApp(UpdateApp {
                service: app.id,
                digest: newer.digest,
                is_of_whole_app,
                skips_backup,
            });
            match carry_out(api_client, &spec).await {
                // The check may have started an automatic update.
                Err(error) if client::status(&error) == Some(409) => {
                    let app: ImageUpdateStatus = api_client.call(api::image_update(service)).await?;
                    follow_to_success(api_client, &app.operation.ok_or(error)?).await?
                }
                ended => ended?,
            }
        }
        (None, None, Some(reason)) if app.check.is_none() && app.updates.updated_at.is_none() => {
            bail!("{reason}")
        }
        (None, None, _) => return Ok(false),
    };
    println!("{}: {}", ended.title, ended.status.state);
    Ok(true)
}

/// Replaces the volumes of an app or service with their backups from before its failed update.
pub(crate) async fn restore_before_update(
    api_client: &ApiClient,
    name: &str,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    for service in services_of(api_client, name, Wanted::LastFailure).await? {
        Box::pin(restore(api_client, &service, is_confirmed)).await?;
    }
    Ok(())
}

async fn restore(api_client: &ApiClient, service: &str, is_confirmed: bool) -> anyhow::Result<()> {
    let app: ImageUpdateStatus = api_client.call(api::image_update(service)).await?;
    let missing =
        || format!("{service} has no failed update with a backup: see bramble backup ls for other backups");
    let failure = app.updates.failure.with_context(missing)?;
    let time = failure.snapshots.iter().map(|one| one.time).min();
    let (time, volumes) = (time.with_context(missing)?, failure.volumes());
    let services: Vec<Service> = api_client.get("/services").await?;
    let own = services
        .iter()
        .find(|one| one.id == app.id)
        .map_or(service, Service::app);
    let others = failure.sharing_note(own, &services);
    if is_confirmed && !others.is_empty() {
        eprintln!("warning:{others}");
    }
    if !is_confirmed {
        confirm(&format!(
            "All changes to {} since {} will be lost. Services that use these volumes stop meanwhile.{others} Continue?",
            volumes.join(", "),
            time.strftime("%Y-%m-%d %H:%M:%S UTC")
        ))?;
    }
    let spec = OperationSpec::RestoreApp(RestoreApp {
        service: app.id,
        digest: failure.digest,
        volumes,
        ..RestoreApp::default()
    });
    let ended = carry_out(api_client, &spec).await?;
    println!("{}: {}", ended.title, ended.status.state);
    Ok(())
}

/// The state as a phrase.
fn state(app: &ImageUpdateStatus) -> String {
    let newer = app
        .updates
        .newer
        .as_ref()
        .map(|newer| short_digest(&newer.digest));
    let (newer, reason) = (
        newer.unwrap_or_default(),
        app.reason.as_deref().unwrap_or_default(),
    );
    match (app.state, &app.operation) {
        (ImageUpdateState::Unknown, _) => "unknown".to_owned(),
        (ImageUpdateState::Current, _) => "up to date".to_owned(),
        (ImageUpdateState::Available, _) => format!("{newer} is available"),
        (ImageUpdateState::Waiting, _) => format!("{newer} waits: {reason}"),
        (ImageUpdateState::Skipped, _) => format!("skipped: {reason}"),
        (ImageUpdateState::Blocked, _) => format!("blocked: {reason}"),
        (ImageUpdateState::Updating, Some(id)) => format!("busy: see bramble operation follow {id}"),
        (ImageUpdateState::Updating, None) => "busy".to_owned(),
    }
}

/// The lines below a service's row.
fn problems(app: &ImageUpdateStatus) -> Vec<String> {
    let (name, updates) = (&app.name, &app.updates);
    let mut lines = Vec::from_iter(check_error(app).map(|error| format!("the check failed: {error}")));
    lines.extend(
        updates
            .postponed
            .iter()
            .map(|last| format!("the last attempt failed: {}", last.error)),
    );
    if let Some(failure) = &updates.failure {
        lines.push(format!(
            "{} failed: {}",
            short_digest(&failure.digest),
            failure.error
        ));
        if !failure.snapshots.is_empty() {
            lines.push(format!(
                "to go back to the data from before: bramble restore --before-update {name}"
            ));
        }
        lines.push(format!("to clear the warning: bramble app dismiss {name}"));
    }
    lines
}

fn table(apps: &[ImageUpdateStatus], now: Timestamp) -> String {
    if apps.is_empty() {
        return "No service follows its tag. See bramble app --help.\n".to_owned();
    }
    let tag = |app: &ImageUpdateStatus| {
        tag_and_digest(&app.image).map_or(app.image.clone(), |(tag, _)| tag.to_owned())
    };
    let names = apps
        .iter()
        .map(|app| app.name.len())
        .fold("SERVICE".len(), usize::max);
    let tags = apps
        .iter()
        .map(|app| tag(app).len())
        .fold("IMAGE".len(), usize::max);
    let row = |[name, tag, mode, checked, updated, state]: [&str; 6]| {
        format!("{name:names$}   {tag:tags$}   {mode:6}   {checked:12}   {updated:12}   {state}\n")
    };
    let ago = |time: Option<Timestamp>| time.map_or("-".to_owned(), |time| crate::terminal::ago(time, now));
    let mut text = row(["SERVICE", "IMAGE", "MODE", "CHECKED", "UPDATED", "STATE"]);
    for app in apps {
        let mode = format!("{:?}", app.mode).to_lowercase();
        let (checked, updated) = (
            ago(app.check.as_ref().map(|check| check.at)),
            ago(app.updates.updated_at),
        );
        text += &row([&app.name, &tag(app), &mode, &checked, &updated, &state(app)]);
        for line in problems(app) {
            text += &format!("  {line}\n");
        }
    }
    text
}
