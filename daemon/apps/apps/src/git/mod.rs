//! Apps from Git. The leader fetches a commit, and a client makes a source of the files that the compose file names.

mod checkout;
mod verdict;

pub use verdict::{Verdict, judge};

use crate::upstream::{self, Edits, Original};
use crate::{Loader, Source, Version};
use checkout::Checkout;
use client::ApiClient;
use management::{GitCommit, GitSettings};
use model::errdefs::Error;
use std::collections::BTreeSet;

/// A branch's newest commit as an app.
pub struct Fetched {
    /// The app's name.
    pub name: String,
    /// The commit's files, with the owner's answers and edits.
    pub source: Source,
    /// The commit's ID.
    pub commit: String,
    /// For [`crate::Choices::based_on`].
    pub based_on: Option<u32>,
    /// Warnings about files that could not be merged.
    pub warnings: Vec<String>,
}

async fn newest_commit(api: &ApiClient, app: &str, settings: &GitSettings) -> Result<GitCommit, Error> {
    settings.validate()?;
    let commit = api.call(management::api::fetch_commit(app, settings)).await;
    commit.map_err(|error| match error.status() {
        404 => Error::Unimplemented("apps from Git need this release on the managers, and on the board that you ask: run bramble update".to_owned()),
        _ => error,
    })
}

/// The files of the newest commit, without the owner's answers and edits.
///
/// # Errors
/// If the repository can't be read, or lacks the compose file.
pub async fn head(
    api: &ApiClient,
    loader: &Loader,
    app: &str,
    settings: &GitSettings,
) -> Result<Source, Error> {
    let commit = newest_commit(api, app, settings).await?;
    let installed = crate::current_version(api, app)
        .await?
        .map(|version| version.source)
        .unwrap_or_default();
    let checkout = Checkout::new(&commit, &settings.repository)?;
    Ok(Box::pin(checkout.source(loader, app, &installed)).await?.0)
}

/// The source that a deployment of the newest commit has. An empty `name` stands for that of the file or its folder.
///
/// # Errors
/// Those of [`head`]; [`Error::Conflict`] if the commit and the owner have changed the same lines.
pub async fn fetch(
    api: &ApiClient,
    loader: &Loader,
    name: &str,
    settings: &GitSettings,
) -> Result<Fetched, Error> {
    Box::pin(fetch_with(api, loader, name, settings, Source::default())).await
}

/// [`fetch`] with the variables, profiles and files of `answers`.
///
/// # Errors
/// Those of [`fetch`].
pub async fn fetch_with(
    api: &ApiClient,
    loader: &Loader,
    name: &str,
    settings: &GitSettings,
    answers: Source,
) -> Result<Fetched, Error> {
    let commit = newest_commit(api, name, settings).await?;
    let checkout = Checkout::new(&commit, &settings.repository)?;
    let app = if name.is_empty() {
        checkout.name()
    } else {
        name.to_owned()
    };
    let installed = crate::current_version(api, &app).await?;
    let repository = installed
        .as_ref()
        .and_then(|version| version.source.base.as_ref()?.repository.as_ref());
    // A stranger's file must not choose the app whose data and passwords it gets.
    if name.is_empty()
        && repository != Some(&settings.repository.url)
        && crate::status(api, &app).await?.is_some()
    {
        return Err(Error::Conflict(format!(
            "an app named {app} exists already. Give the new app another name, or the name {app} to replace that app's file"
        )));
    }
    Box::pin(merged(loader, &app, &checkout, installed.as_ref(), answers)).await
}

async fn merged(
    loader: &Loader,
    app: &str,
    checkout: &Checkout<'_>,
    installed: Option<&Version>,
    answers: Source,
) -> Result<Fetched, Error> {
    let mut own = installed
        .map(|version| version.source.clone())
        .unwrap_or_default();
    // The edits of a catalog's file say nothing about this file.
    own.base.take_if(|base| base.repository.is_none());
    let is_first_commit = own.base.is_none();
    if let Some(base) = &mut own.base {
        base.variables
            .retain(|name| !answers.variables.contains_key(name));
    }
    own.variables.extend(answers.variables);
    own.profiles.extend(answers.profiles);
    let mut added: BTreeSet<String> = answers.files.keys().cloned().collect();
    own.files.extend(answers.files);

    // Files that are rightly not in Git count as the owner's edits, and so outlast later commits.
    let (newer, missing) = Box::pin(checkout.source(loader, app, &own)).await?;
    if let Some(path) = added.iter().find(|path| !missing.contains(*path)) {
        return Err(Error::Invalid(format!(
            "the compose file does not name {path}, or the repository has that file. Give the path as the compose file writes it, as in \
             --add-file conf/secrets.env=FILE; the variables of .env come by --env"
        )));
    }
    added.extend(
        missing
            .into_iter()
            .filter(|path| is_first_commit && own.files.contains_key(path)),
    );
    for path in added {
        own.base
            .get_or_insert_default()
            .files
            .insert(path, Original::Absent);
    }

    let result = tokio::task::spawn_blocking(move || upstream::merge(&own, newer, Edits::Merge)).await;
    let result = result.map_err(Error::internal)?.map_err(|conflicts| {
        let places: Vec<String> = conflicts.iter().map(upstream::Conflict::place).collect();
        Error::Conflict(format!(
            "the commit conflicts with your edits in {}",
            model::first_names(&places)
        ))
    })?;
    Ok(Fetched {
        name: app.to_owned(),
        commit: checkout.commit.id.clone(),
        based_on: installed
            .filter(|_| result.has_edits())
            .map(|version| version.number),
        warnings: result.warnings.into_iter().map(|warning| warning.text).collect(),
        source: result.source,
    })
}

/// The commit that a source comes from.
pub(crate) fn commit_of(source: &Source) -> Option<&str> {
    let base = source.base.as_ref()?;
    base.repository.as_ref().map(|_| base.revision.as_str())
}
