//! The steps of operations that the leader has to perform, and their outcomes.

use crate::Manager;
use management::{Step, StepEvent};
use model::{OperationId, ServiceId};
use std::collections::BTreeMap;

impl Manager {
    /// The admitted steps that have no outcome yet, by operation and number; none unless this manager leads.
    pub fn open_steps(&self) -> BTreeMap<(OperationId, u32), Step> {
        let reports = self.inner.reported.reports();
        let view = self.store().view();
        let open = view
            .operations()
            .filter(|_| reports.leader.is_some())
            .filter_map(|operation| {
                let (number, step) = (
                    operation.status.step_number,
                    operation.status.admitted_step()?.clone(),
                );
                let report = reports
                    .steps
                    .get(&operation.id)
                    .filter(|report| report.number == number);
                let has_outcome = report.is_some_and(|report| report.event.is_outcome());
                (!has_outcome).then(|| ((operation.id.clone(), number), step))
            });
        open.collect()
    }

    /// Takes a registry's answer about the tag in a service's `image`: the digest, or an error.
    pub fn report_image_check(
        &self,
        service: &ServiceId,
        image: &str,
        answer: Result<String, String>,
        new_volumes: Option<Vec<String>>,
    ) {
        self.inner
            .reported
            .take_image_check(service, image, answer, new_volumes);
    }

    /// Takes the result of a look for a new release at a URL.
    pub fn report_release_check(&self, url: String, next: management::rollout::catch_up::NextRelease) {
        self.inner.reported.take_release_check(url, next);
    }

    /// Stores the beginning or the end of an obstacle to new releases. Writes nothing otherwise.
    ///
    /// # Errors
    /// If this manager no longer leads.
    pub async fn record_release_obstacle(&self) -> Result<(), model::errdefs::Error> {
        let Some(since) = controlapi::release_obstacle::news(&self.seen()) else {
            return Ok(());
        };
        self.change(|view| Ok((controlapi::release_obstacle::record(view, since), ())))
            .await
    }

    /// Takes the apps that have a newer file, each with the number of the version that was compared, and the file's revision.
    pub fn report_newer_files(&self, apps: std::collections::BTreeMap<String, (u32, String)>) {
        self.inner.reported.take_newer_files(apps);
    }

    /// Takes a report on a step of an operation.
    pub fn report_step(&self, operation: &OperationId, number: u32, event: StepEvent) {
        self.inner.reported.take_step(operation, number, event);
    }
}
