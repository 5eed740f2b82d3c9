//! The second half of a check: from the translated file to the plan, and the problems that depend on the cluster.

use super::{Check, Folder};
use crate::api::empty_cluster;
use crate::data::{self, Places};
use crate::image_volumes::ImageVolumes;
use crate::plan::{self, Action};
use crate::problem::{Problem, Severity, has_error};
use crate::{capacity, conflicts, disks, images, import, kept, optional, review, versions};
use client::ApiClient;
use model::errdefs::Error;

impl Check {
    pub(super) async fn make_plan(
        &mut self,
        api: &ApiClient,
        app: &str,
        project: serde_json::Value,
    ) -> Result<(), Error> {
        self.cluster.add_external_configs(api, &self.wanted).await?;
        self.keep_settings();
        self.problems
            .extend(optional::keep_off(&mut self.wanted.services, &self.cluster));
        // A copy of the project in another folder must find the same data.
        if let Some(newest) = self.cluster.versions.first() {
            self.source.place.clone_from(&newest.source.place);
        }
        if let Some(context) = &self.import {
            context.anticipate(app, &mut self.cluster, &mut self.wanted);
        }
        self.problems.extend(crate::shared_folders::share(
            app,
            &self.source,
            &mut self.wanted,
            &self.cluster,
        ));
        let importing = self.import.is_some().then_some(app);
        self.problems
            .extend(Box::pin(import::refusal(api, &self.wanted, importing)).await?);
        let conflicts = conflicts::conflicts(app, &self.source.file, &self.wanted, &self.cluster);
        self.problems.extend(conflicts);
        let empty = empty_cluster();
        let registries = if has_error(&self.problems) { &empty } else { api };
        self.choose_images(registries, app).await;
        let before = self.choose_volumes(registries, app).await?;
        self.kept = kept::keep(api, app, &self.source, &self.cluster).await?;
        self.problems.append(&mut self.kept.problems);
        self.ask_about_downgrades();
        self.record_edits();
        self.keep_project(project);
        for service in &mut self.wanted.services {
            crate::shared_folders::drop_repetitions(&mut service.spec);
            plan::complete(&mut service.spec, &self.kept, &self.cluster);
        }
        self.problems.extend(crate::restarts::complete(
            &mut self.wanted,
            &self.source.file,
            &self.cluster,
        ));
        self.problems
            .extend(crate::copied_files::warnings(&self.wanted, &self.cluster));
        self.plan = plan::plan(app, &self.wanted, &self.kept, &self.cluster);
        for (path, volume) in &self.wanted.folders {
            self.folders.push(Folder {
                path: path.clone(),
                volume: volume.clone(),
                is_new: !volume.is_empty() && !self.cluster.volumes.contains(volume),
            });
        }
        if has_error(&self.problems) {
            // A service with an error is not among the wanted ones.
            self.plan.retain(|step| step.action != Action::Remove);
            return Ok(());
        }
        self.abandoned = data::abandoned(&before, &self.wanted);
        if let Some(refusal) = self
            .cluster
            .status
            .as_ref()
            .and_then(|status| status.app.start_refusal())
        {
            self.problems
                .push(Problem::new(Severity::Warning, None, format!("{refusal}.")));
        }
        if self.is_stopped() {
            let text = format!("{app} is stopped, and stays so until you start it.");
            self.problems.push(Problem::new(Severity::Note, None, text));
        } else if self.choices.stops_app {
            let text = format!("{app} will be stopped until you start it.");
            self.problems.push(Problem::new(Severity::Note, None, text));
        }
        if self.changes_anything() {
            self.problems
                .extend(capacity::shortage(api, app, &self.wanted.services, &self.cluster).await?);
            // An import chooses its board by the size of its data.
            if self.import.is_none() {
                self.problems
                    .extend(disks::shortage(api, &self.wanted.services, &self.cluster).await);
            }
            Box::pin(self.review(api, app, &before)).await?;
        }
        Ok(())
    }

    /// Adds the leader's review. An app that does not fit is planned again, without its optional services.
    async fn review(&mut self, api: &ApiClient, app: &str, before: &Places) -> Result<(), Error> {
        let earlier = self.problems.len();
        if review::add(api, self, before).await? {
            return Ok(());
        }
        let notes = optional::make_room(&mut self.wanted.services);
        if notes.is_empty() {
            return Ok(());
        }

        self.problems.truncate(earlier);
        self.problems.extend(notes);
        self.plan = plan::plan(app, &self.wanted, &self.kept, &self.cluster);
        Box::pin(review::add(api, self, before)).await.map(drop)
    }

    /// Only for a catalog's file: the author of any other file has chosen its tags for this installation.
    fn ask_about_downgrades(&mut self) {
        let is_new =
            self.source.origin.is_some() && self.source.base.as_ref().is_some_and(|base| base.is_fresh);
        let services = &self.wanted.services;
        if is_new
            && services
                .iter()
                .any(|service| !spec::data_places(&service.spec).is_empty())
        {
            self.problems.extend(services.iter().filter_map(|new| {
                let old = self.cluster.service(&new.spec.name)?;
                crate::upstream::downgrade(&new.key, old.spec.image(), new.spec.image())
            }));
        }
    }

    fn record_edits(&mut self) {
        let chosen = self
            .cluster
            .versions
            .iter()
            .find(|version| Some(version.number) == self.choices.base());
        let previous = chosen.or(self.cluster.current_version());
        crate::upstream::record_edits(&mut self.kept.source, previous.map(|version| &version.source));
    }

    fn keep_settings(&mut self) {
        for service in &mut self.wanted.services {
            let current = self.cluster.service(&service.spec.name);
            let kept = current.map(|current| spec::owner_settings::keep(&current.spec, &mut service.spec));
            if let Some(kept) = kept.filter(|kept| !kept.is_empty()) {
                let text = format!(
                    "{}: these settings from the web page or a command stay until the file changes them: {}.",
                    service.key,
                    kept.join(", ")
                );
                self.problems.push(Problem::new(Severity::Note, None, text));
            }
        }
    }

    async fn choose_images(&mut self, registries: &ApiClient, app: &str) {
        let services = &mut self.wanted.services;
        let earlier = self
            .choices
            .goes_back_to
            .map(|number| versions::images_before(&self.cluster.versions, number));
        if let Some(earlier) = &earlier {
            images::go_back(services, earlier);
        }
        let pinned = self.import.as_ref().map_or(0, |context| context.pin(services));
        self.problems.extend(
            images::pin(
                registries,
                app,
                &self.cluster,
                &self.source.file,
                &mut services[pinned..],
            )
            .await,
        );
        let is_changed = |new: &model::ServiceSpec| {
            self.cluster
                .service(&new.name)
                .is_some_and(|old| old.spec.image() != new.image())
        };
        let has_data = services
            .iter()
            .any(|service| !spec::data_places(&service.spec).is_empty());
        if earlier.is_some() && has_data && services.iter().any(|service| is_changed(&service.spec)) {
            let text = "The images go back, but the data does not. If a newer image has migrated it, first stop the app and restore a backup from before that image.";
            self.problems.push(Problem::new(Severity::Warning, None, text));
        }
    }

    /// Adds the volumes of images, and mounts existing volumes in place of new ones. Returns the places of the app's data so far.
    async fn choose_volumes(&mut self, registries: &ApiClient, app: &str) -> Result<Places, Error> {
        let mut before = data::places(app, &self.cluster);
        for (new, existing) in self
            .cluster
            .current_version()
            .into_iter()
            .flat_map(|current| &current.source.volumes)
        {
            self.source
                .volumes
                .entry(new.clone())
                .or_insert_with(|| existing.clone());
        }
        let mut of_images = ImageVolumes {
            api: registries,
            app,
            source: &self.source,
            cluster: &self.cluster,
            before: &mut before,
            adopted: data::Substitutes::new(),
            problems: Vec::new(),
        };
        Box::pin(of_images.add(&mut self.wanted.services)).await?;
        let ImageVolumes {
            mut adopted,
            problems,
            ..
        } = of_images;
        self.problems.extend(problems);
        adopted.append(&mut self.source.volumes);
        self.source.volumes = data::substitute(&mut self.wanted, &adopted);
        let possible = data::substitutes(&before, &self.wanted, &self.cluster);
        match self.choices.keeps_volumes {
            true => self
                .source
                .volumes
                .extend(data::substitute(&mut self.wanted, &possible)),
            false => self.can_keep_volumes = !possible.is_empty(),
        }
        Ok(before)
    }
}
