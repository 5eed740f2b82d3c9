//! The project's folders with data, such as `./db`. Volumes take their places, so a deployment copies the files, or asks.
//!
//! The copy comes before the deployment: no service exists that could start on half of its files.

use super::deploy::{self, Author, How};
use super::folder::place;
use crate::files::copy_into_volume;
use crate::question::confirm;
use anyhow::Context as _;
use apps::{Check, Problem, Severity, Source};
use client::ApiClient;
use management::api::{change_files, list_files};
use model::{FileChange, first_names};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use workflows::files::Place;

/// A folder that is in a volume until the copy is complete.
const UNFINISHED: &str = "/.unfinished-copy";

/// A folder of this computer whose files its volume lacks.
struct DataFolder {
    /// As the plan shows it.
    shown: String,
    local: PathBuf,
    volume: String,
}

/// A database's folder is usually closed to other users.
fn has_files(folder: &Path) -> bool {
    match folder.read_dir() {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() == ErrorKind::PermissionDenied && folder.is_dir(),
    }
}

/// True if an existing volume is empty, or has an interrupted copy.
async fn awaits_copy(api: &ApiClient, volume: &str) -> anyhow::Result<bool> {
    let place = Place::find(api, volume).await?;
    let list = |path: &str| list_files(&place.node, &place.volume, path, None, None, true);
    match api.call(list(UNFINISHED)).await {
        Ok(_) => Ok(true),
        Err(error) if error.status() == 404 => Ok(api.call(list("/")).await?.entries.is_empty()),
        Err(error) => Err(error.into()),
    }
}

/// The folders to copy, and the names of those whose volumes must stay as they are.
async fn find(api: &ApiClient, check: &Check, project: &Path) -> (Vec<DataFolder>, Vec<String>) {
    let (mut found, mut passed_over) = (Vec::<DataFolder>::new(), Vec::new());
    for apps::Folder { path, volume, is_new } in &check.folders {
        let local = place(project, path);
        let is_configuration = check
            .source
            .files
            .keys()
            .any(|file| Path::new(file).starts_with(path));
        // A folder that shares the volume of an outer folder comes with that folder.
        if is_configuration || !has_files(&local) || found.iter().any(|outer| outer.volume == *volume) {
            continue;
        }
        let shown = if path.starts_with(['.', '/', '~']) {
            path.clone()
        } else {
            format!("./{path}")
        };
        if *is_new
            || !volume.is_empty()
                && !check.is_mounted(volume)
                && awaits_copy(api, volume).await.unwrap_or(false)
        {
            found.push(DataFolder {
                shown,
                local,
                volume: volume.clone(),
            });
        } else {
            passed_over.push(shown);
        }
    }
    (found, passed_over)
}

fn problem(severity: Severity, text: String) -> Problem {
    Problem::new(severity, None, text)
}

impl DataFolder {
    fn problem(&self, is_copied: bool) -> Problem {
        let Self { shown, volume, .. } = self;
        match is_copied {
            true => problem(
                Severity::Note,
                format!(
                    "{shown} is copied into the volume {volume}, with owners, modes and links. No program may write to the folder meanwhile."
                ),
            ),
            false => problem(
                Severity::Question,
                format!(
                    "{shown} has files, but the app gets the volume {volume} without them. To bring them along, add --copy-folders, which needs the role admin."
                ),
            ),
        }
    }

    async fn copy(&self, api: &ApiClient) -> anyhow::Result<()> {
        println!("Copying {} into the volume {}.", self.shown, self.volume);
        let place = Place::find(api, &self.volume).await?;
        let change = |change: FileChange| change_files(&place.node, &place.volume, None, &change);
        api.call(change(FileChange::MakeFolder(UNFINISHED.to_owned())))
            .await?;
        Box::pin(copy_into_volume(api, place.clone(), &self.local, UNFINISHED)).await?;
        Ok(api
            .call(change(FileChange::Remove(UNFINISHED.to_owned())))
            .await?)
    }
}

/// Deploys a project of this computer.
pub(super) async fn deploy(
    api: &ApiClient,
    name: &str,
    source: Source,
    how: &How,
    mut copies: bool,
) -> anyhow::Result<()> {
    let project = PathBuf::from(source.place.clone().unwrap_or_default());
    let mut check = deploy::check(api, name, (source.clone(), Author::User), how).await?;
    let (folders, passed_over) = Box::pin(find(api, &check, &project)).await;
    let may_offer = check.is_ready() && deploy::has_terminal() && !how.yes && !how.dry_run;
    if !folders.is_empty() && !copies && may_offer {
        let names: Vec<String> = folders.iter().map(|folder| folder.shown.clone()).collect();
        copies = confirm(&format!(
            "Copy the files in {} into the app's volumes?",
            first_names(&names)
        ))
        .is_ok();
    }
    check
        .problems
        .extend(folders.iter().map(|folder| folder.problem(copies)));
    if !passed_over.is_empty() && (copies || apps::current_version(api, name).await?.is_none()) {
        let text = format!(
            "the files in {} are not copied, as only new volumes are filled: see bramble files upload --help.",
            first_names(&passed_over)
        );
        check.problems.push(problem(Severity::Warning, text));
    }
    check.problems.sort_by_key(|problem| problem.severity);
    if !deploy::agree(&check, how)? {
        return Ok(());
    }
    if copies && !folders.is_empty() {
        let created = Box::pin(apps::create_volumes(api, &check, None)).await;
        created
            .with_context(|| format!("{} was not deployed, as its folders were not copied", check.name))?;
        for folder in &folders {
            let copied = Box::pin(folder.copy(api)).await;
            copied.with_context(|| format!("{name} was not deployed, as {} was not copied", folder.shown))?;
        }
        // The copy may have taken hours, and the leader now reviews volumes with data.
        let again = deploy::check(api, name, (source, Author::User), how).await?;
        if !again.is_ready()
            || again.risks().any(|risk| !check.problems.contains(risk))
            || removed(&again) != removed(&check)
        {
            deploy::agree(&again, how)?;
        }
        check = again;
    }
    let deployed = deploy::apply(api, &check).await?;
    deploy::wait(api, &check, deployed, how).await
}

fn removed(check: &Check) -> Vec<&String> {
    check.steps(apps::Kind::Service, apps::Action::Remove).collect()
}
