//! An installed app beside the newest files of its upstream.

use super::revision_of;
use crate::ready::{self, Filled};
use crate::{Loader, Source, Version};
use client::ApiClient;
use model::errdefs::Error;
use std::collections::BTreeMap;

/// The two sides of an upgrade.
pub struct Newest {
    /// The app's current version.
    pub installed: Version,
    /// The upstream's files with the given answers, for [`super::merge`].
    pub source: Source,
    /// The labels and values of the passwords that were generated for new questions.
    pub passwords: Vec<(String, String)>,
}

/// Reads the newest files of an app from its Git repository, its store or the catalog. A question without an answer is left to the check,
/// which asks for its variable.
///
/// # Errors
/// If the app has no upstream, an answer is invalid, or the upstream can't be read.
pub async fn newest(
    api: &ApiClient,
    loader: &Loader,
    app: &str,
    answers: &BTreeMap<String, String>,
) -> Result<Newest, Error> {
    let installed = crate::current_version(api, app).await?;
    let installed = installed.ok_or_else(|| {
        Error::NotFound(format!(
            "the cluster has no compose file of {app}: see bramble app ls"
        ))
    })?;
    let (mut source, passwords) = match crate::status(api, app).await?.and_then(|status| status.app.git) {
        Some(link) => (
            Box::pin(crate::git::head(api, loader, app, &link.settings)).await?,
            Vec::new(),
        ),
        None => {
            let filled = from_catalog(api, app, &installed.source, answers).await?;
            (filled.source, filled.passwords)
        }
    };
    for (name, text) in answers.iter().filter(|(_, text)| !text.is_empty()) {
        let value = match installed
            .source
            .variables
            .get(name)
            .is_some_and(crate::Value::is_secret)
        {
            true => crate::Value::Secret(model::Hidden::new(text.clone())),
            false => crate::Value::guess(name, text.clone()),
        };
        source.variables.entry(name.clone()).or_insert(value);
    }
    Ok(Newest {
        installed,
        source,
        passwords,
    })
}

async fn from_catalog(
    api: &ApiClient,
    app: &str,
    installed: &Source,
    answers: &BTreeMap<String, String>,
) -> Result<Filled, Error> {
    let origin = installed.origin.as_deref().ok_or_else(|| {
        Error::Invalid(format!(
            "{app} follows neither a catalog nor a Git repository. For newer images, run bramble app update {app}; for a repository, see bramble app follow --help"
        ))
    })?;
    let entry = ready::lookup_for_upgrade(api, origin).await?;
    let mut entry = entry.ok_or_else(|| {
        Error::NotFound(format!(
            "the catalog no longer has {origin}: see bramble store ls"
        ))
    })?;
    if entry.is_older_than(installed) {
        return Err(Error::Conflict(format!(
            "{app} has a newer file than the built-in catalog. For later files, run bramble store add bramble, or bramble update"
        )));
    }
    entry.fields.retain(|field| {
        !field.kind.needs_answer()
            || answers
                .get(&field.name)
                .is_some_and(|text| !text.trim().is_empty())
    });
    entry.upgrade(answers, Some(installed)).map_err(|problems| {
        let sentences: Vec<String> = problems.iter().map(ToString::to_string).collect();
        Error::Invalid(sentences.join(" "))
    })
}

/// The revision of the catalog's app `origin`, if its file is new to the installed `app`, and the boards can run it.
///
/// # Errors
/// The API's error.
pub async fn newer_revision(api: &ApiClient, app: &str, origin: &str) -> Result<Option<String>, Error> {
    match ready::lookup_for_upgrade(api, origin)
        .await?
        .filter(|entry| entry.obstacle.is_none())
    {
        Some(entry) => {
            let versions = crate::versions(api, app).await?;
            let is_older =
                Version::current(&versions).is_some_and(|current| entry.is_older_than(&current.source));
            Ok((!is_older && is_new(entry.file(), &versions)).then(|| revision_of(entry.file())))
        }
        None => Ok(None),
    }
}

/// The file of any stored version is no news: it is older, it has failed, or the owner has rolled it back.
pub(super) fn is_new(file: &str, versions: &[Version]) -> bool {
    let revision = revision_of(file);
    let has_it = |source: &Source| {
        source.base.as_ref().is_some_and(|base| base.revision == revision)
            || revision_of(&source.file) == revision
    };
    !versions.iter().any(|version| has_it(&version.source))
}
