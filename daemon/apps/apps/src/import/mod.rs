//! Decides how a project of another Docker Engine becomes an app. The command `bramble app import` reads, copies and switches.
//!
//! ```text
//!  OldProject ──→ Source (its files, or rebuilt) ──→ variables ──→ adapt ──→ images ──→ check ──→ differences ──→ transfers ──→ board
//! ```

mod adapt;
mod board;
mod differences;
mod images;
mod old;
mod rebuild;
pub mod record;
#[cfg(test)]
mod tests;
mod transfers;
mod variables;

pub use adapt::{adapt, has_only_active_services};
pub use board::{Room, candidates, choose_board, rooms, unplaceable};
pub use images::{Image, choose_images};
pub use old::{Container, OldProject};
pub use rebuild::rebuild;
pub use transfers::{Data, Reused, Transfer, transfers};
pub use variables::recover_variables;

pub(crate) use record::refusal;

use crate::check::{Check, Choices};
use crate::cluster::{self, Cluster};
use crate::images::Pinned;
use crate::problem::{Field, Problem, Severity};
use crate::translate::{Wanted, WantedService};
use crate::{Loader, Source};
use client::ApiClient;
use management::{Consequence, ConsequenceKind, Verdict};
use model::errdefs::Error;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// What an import changes about a check.
pub(crate) struct Context {
    /// By the services' keys.
    images: BTreeMap<String, Pinned>,
    /// The volumes that the import creates if the cluster lacks them.
    volumes: Vec<String>,
    /// The same for networks.
    networks: Vec<String>,
    /// See [`NewApp::own_folders`].
    own_folders: BTreeSet<String>,
    /// The old project's name, if its containers are on the boards and will be removed first.
    replaced_project: Option<String>,
}

impl Context {
    /// Makes the cluster look as it will at the deployment.
    pub fn anticipate(&self, app: &str, cluster: &mut Cluster, wanted: &mut Wanted) {
        cluster.is_project &= self.replaced_project.as_deref() != Some(app);
        cluster.volumes.extend(self.own_folders.iter().cloned());
        wanted
            .external_volumes
            .retain(|name| !self.volumes.contains(name));

        // Projects that shared a network share it again, whichever of them arrives first.
        for (name, spec) in &mut wanted.networks {
            if spec.is_none()
                && self.networks.contains(name)
                && cluster::named(&cluster.networks, name).is_none()
            {
                *spec = Some(json!({ "Name": name, "Driver": "overlay", "Attachable": true }));
            }
        }
    }

    /// True while the old containers have the app's ports, names and memory, so that a review must leave those out.
    pub fn has_old_containers(&self) -> bool {
        self.replaced_project.is_some()
    }

    /// Gives services their chosen images, and moves those services to the front. Returns their number.
    pub fn pin(&self, services: &mut [WantedService]) -> usize {
        for service in services.iter_mut() {
            if let Some(Pinned { image, platforms }) = self.images.get(&service.key).cloned() {
                crate::images::set(&mut service.spec, image, platforms);
            }
        }
        services.sort_by_key(|service| !self.images.contains_key(&service.key));
        services.partition_point(|service| self.images.contains_key(&service.key))
    }
}

/// True if the leader names this consequence only because it does not know that data, images and passwords arrive together.
pub(crate) fn is_apparent(consequence: &Consequence) -> bool {
    consequence.verdict != Verdict::Refusal
        && matches!(
            consequence.kind,
            ConsequenceKind::NewImage | ConsequenceKind::NewSecret
        )
}

/// The texts of the leader's questions in a check, by their keys.
pub fn questions(check: &Check) -> BTreeMap<String, String> {
    let all = check.consequences.iter().flatten();
    all.filter(|one| one.verdict == Verdict::Question && !is_apparent(one))
        .map(|one| (one.key(), one.text.clone()))
        .collect()
}

/// An app that is to take an old project's place.
pub struct NewApp {
    /// Its name.
    pub name: String,
    /// Its source, after [`adapt`].
    pub source: Source,
    /// Its services' images.
    pub images: Vec<Image>,
    /// The volumes of folders that get their own copy, although another app has brought a folder around them.
    pub own_folders: BTreeSet<String>,
    /// The old project's networks.
    networks: Vec<String>,
}

impl NewApp {
    /// The app for an old project.
    pub fn new(name: String, source: Source, images: Vec<Image>, old: &OldProject) -> Self {
        Self {
            name,
            source,
            images,
            own_folders: BTreeSet::new(),
            networks: old.networks().cloned().collect(),
        }
    }

    /// Checks the app. `old`: the project, for a plan; none for the deployment, when the cluster has all that the app needs.
    ///
    /// # Errors
    /// If the API or the loader fails.
    pub async fn check(
        &self,
        api: &ApiClient,
        loader: &Loader,
        old: Option<&OldProject>,
    ) -> Result<Box<Check>, Error> {
        let mounts = old.into_iter().flat_map(OldProject::mounts);
        let mut check = Box::new(Check {
            source: self.source.clone(),
            // The old project keeps its data.
            choices: Choices {
                skips_backup: true,
                ..Choices::default()
            },
            ..Check::default()
        });
        check.import = Some(Context {
            images: self
                .images
                .iter()
                .map(|image| (image.service.clone(), image.pinned()))
                .collect(),
            volumes: mounts
                .map(|mount| crate::cluster::volume_name(mount).to_owned())
                .collect(),
            networks: self.networks.clone(),
            own_folders: self.own_folders.clone(),
            replaced_project: old.filter(|old| old.board.is_some()).map(|old| old.name.clone()),
        });
        Box::pin(check.run(api, loader, &self.name)).await?;
        check
            .problems
            .retain(|problem| !matches!(problem.field, Field::EmptyFolder(_)));
        if let Some(old) = old.filter(|_| check.is_ready()) {
            let found = differences::differences(old, &check);
            check.problems.extend(found);
        }
        Ok(check)
    }
}

fn danger(text: String) -> Problem {
    Problem::new(Severity::Question, None, text)
}
