//! `bramble app install`

use super::deploy::{self, Author, How};
use super::manage::variable;
use super::report;
use super::rollout::Deployed;
use crate::operation::carry_out;
use crate::question::confirm;
use anyhow::{Context as _, anyhow, ensure};
use apps::ready::{self, Filled, Ready};
use apps::upstream::Edits;
use apps::{Check, Source};
use clap::Args;
use client::ApiClient;
use management::{Backup, OperationSpec};
use std::collections::BTreeMap;

/// The arguments.
#[derive(Args)]
pub struct Install {
    /// The app, or STORE/APP; see bramble app catalog.
    app: String,
    /// A setting, or a service's variable. Without =VALUE, the environment has the value.
    #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable)]
    variables: Vec<(String, String)>,
    /// Take the catalog's newer file and keep your edits, as bramble app upgrade does.
    #[arg(long)]
    upgrade: bool,
    #[command(flatten)]
    how: How,
}

impl Install {
    pub(super) async fn run(&self, api: &ApiClient) -> anyhow::Result<()> {
        if self.upgrade {
            // Fails if only a stand-in is available.
            Box::pin(ready::lookup_for_upgrade(api, &self.app)).await?;
        }
        let app = Box::pin(super::catalog::find(api, &self.app)).await?;
        let (name, how) = (&app.name, &self.how);
        let (current, host) = (
            apps::current_version(api, name).await?,
            ready::host_name(api).await?,
        );
        let (number, previous) = current.map(|version| (version.number, version.source)).unzip();
        let filled = self.fill(&app, previous.as_ref())?;
        if self.upgrade
            && previous
                .as_ref()
                .is_some_and(|previous| app.is_origin_of(previous))
        {
            return Box::pin(super::upgrade::run(api, name, &self.variables, Edits::Merge, how)).await;
        }
        let is_own = app.is_unedited(&filled.source);
        let author = match number.filter(|_| !is_own) {
            Some(number) => Author::Cluster(number),
            None if app.listing().is_own() => Author::User,
            None => Author::Stranger,
        };
        let mut check = deploy::check(api, name, (filled.source.clone(), author), how).await?;
        check.refuse_abandoning_data();
        if !deploy::agree(&check, how)? {
            return Ok(());
        }
        if previous
            .as_ref()
            .is_some_and(|previous| previous.file != filled.source.file)
            && !how.yes
        {
            confirm(&format!(
                "The catalog's file replaces the file of {name}, with any edits. Continue?"
            ))?;
        }
        if self.upgrade && !how.no_backup {
            back_up(api, &check).await?;
        }
        let deployed = apply(api, &check, number, &filled.passwords).await?;
        report::print(filled.steps(&host));
        if Box::pin(apps::upstream::newer_revision(api, name, &app.id))
            .await
            .is_ok_and(|newer| newer.is_some())
        {
            println!(
                "The catalog has a newer file. To see the difference: bramble app upgrade {name} --dry-run"
            );
        }
        deploy::wait(api, &check, deployed, how).await
    }

    fn fill(&self, app: &Ready, previous: Option<&Source>) -> anyhow::Result<Filled> {
        let (name, answers) = (&self.app, BTreeMap::from_iter(self.variables.clone()));
        let filled = match self.upgrade {
            true => app.upgrade(&answers, previous),
            false => app.fill(&answers, previous),
        };
        let mut filled = filled.map_err(|problems| {
            anyhow!(
                problems
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join(" ")
            )
        })?;
        for (key, value) in &answers {
            ensure!(
                app.fields.iter().any(|field| field.name == *key)
                    || ready::set_in_environment(&mut filled.source, key, value),
                "{name} has no setting {key}: see bramble app catalog {name}"
            );
            ensure!(
                filled.source.file.contains(key),
                "the installed file of {name} does not use {key}: edit the file, or add --upgrade"
            );
        }
        Ok(filled)
    }
}

/// Deploys the version after the one with this number, and shows its generated passwords.
pub(super) async fn apply(
    api: &ApiClient,
    check: &Check,
    number: Option<u32>,
    passwords: &[(String, String)],
) -> anyhow::Result<Deployed> {
    let applied = deploy::apply(api, check).await;
    // The deployment may have been stored although its reply was lost.
    if applied.is_ok()
        || apps::current_version(api, &check.name)
            .await
            .ok()
            .is_none_or(|current| current.map(|version| version.number) != number)
    {
        for (label, password) in passwords {
            println!("{label}: {password}    (write it down: it is not shown again)");
        }
    }
    applied
}

/// Saves the volumes that the leader's update does not protect.
pub(super) async fn back_up(api: &ApiClient, check: &Check) -> anyhow::Result<()> {
    let volumes = Vec::from_iter(check.unprotected_volumes());
    // A backup without names would save the whole cluster.
    if !volumes.is_empty() {
        let spec = OperationSpec::Backup(Backup {
            volumes,
            ..Backup::default()
        });
        let saved = Box::pin(carry_out(api, &spec)).await;
        saved.context("nothing was upgraded, as the backup failed; --no-backup goes on without it")?;
    }
    Ok(())
}
