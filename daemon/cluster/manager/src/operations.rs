//! Requests about operations and local volumes.

use crate::{ClusterView, Manager};
use controlapi::{local_volumes, operations};
use model::errdefs::Error;
use model::{LocalVolume, NodeId, Operation, OperationId, OperationSpec, Progress, Step, StepEvent};
use plan::{DataWait, Reports, with_unstored};
use state::{Transaction, View};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Manager {
    /// Starts an operation with this id, unless it exists.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn create_operation(&self, id: &OperationId, spec: &OperationSpec) -> Result<(), Error> {
        let now = self.now();
        self.change_later_kinds(|view, reports| {
            operations::create(view, reports, (id, spec), now, &mut rand::rng())
        })
        .await
    }

    /// Has an operation undone.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn cancel_operation(&self, id: &OperationId) -> Result<(), Error> {
        let now = self.now();
        self.change_later_kinds(|view, reports| operations::cancel(view, reports, id, now))
            .await
    }

    /// Makes the files on a node the volume or folder of this name. Without a node, its users go on without the lost copies.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn choose_copy(&self, name: &str, node: Option<&NodeId>) -> Result<(), Error> {
        let now = self.now();
        self.change_later_kinds(|view, reports| match node {
            Some(node) => local_volumes::use_copy(view, reports, name, node, now),
            None => local_volumes::start_empty(view, reports, name, now),
        })
        .await
    }

    /// The current steps that have no outcome yet, by operation and number; none unless this manager leads.
    pub fn open_steps(&self) -> BTreeMap<(OperationId, u32), Step> {
        let reports = self.inner.reported.reports();
        let all = with_unstored::<Operation>(&self.store().view(), &reports.unstored);
        let open = all
            .values()
            .filter(|_| reports.leader.is_some())
            .filter_map(|operation| {
                let (number, step) = (operation.status.step_number, operation.status.step.clone()?);
                let report = reports
                    .steps
                    .get(&operation.id)
                    .filter(|report| report.number == number);
                let has_outcome = report.is_some_and(|report| report.event.is_outcome());
                (!has_outcome).then(|| ((operation.id.clone(), number), step))
            });
        open.collect()
    }

    /// Takes a report on a step of an operation.
    pub fn report_step(&self, operation: &OperationId, number: u32, event: StepEvent) {
        self.inner.reported.take_step(operation, number, event);
    }

    /// Like [`Self::change`], for kinds that stay in this leader's memory while a manager could not read them.
    async fn change_later_kinds(
        &self,
        decide: impl Fn(&View, &Reports) -> Result<Transaction, Error>,
    ) -> Result<(), Error> {
        // No plan runs meanwhile, and no other request takes the same volume.
        let _claim = self.inner.claims.lock().await;
        self.change(|view| {
            let reports = self.inner.reported.reports();
            let transaction = decide(view, &reports)?;
            let mut keys = transaction.changes.iter().map(state::Change::key);
            let is_unstored =
                keys.any(|key| view.version(&key).is_none() && reports.unstored.version(&key).is_some());
            if view.manager_before(transaction.format()).is_none() && !is_unstored {
                return Ok((transaction, ()));
            }
            self.inner.reported.apply_unstored(&transaction)?;
            Ok((Transaction::new(), ()))
        })
        .await
    }
}

impl ClusterView {
    /// All operations, the oldest first. Only the leader knows their progress.
    pub fn operations(&self) -> Vec<Operation> {
        let reports = self.reports();
        let all = with_unstored::<Operation>(&self.view, &reports.unstored);
        let shown = all.values().map(|operation| Operation {
            progress: self.progress(&reports, operation),
            ..(**operation).clone()
        });
        let mut shown: Vec<Operation> = shown.collect();
        shown.sort_by_key(|operation| operation.meta.created_at);
        shown
    }

    fn progress(&self, reports: &Reports, operation: &Operation) -> Option<Progress> {
        if let (OperationSpec::MoveReplicated(spec), None) = (&operation.spec, &operation.status.step) {
            let moving = self
                .view
                .volumes()
                .filter(|volume| volume.move_to.as_ref() == Some(&spec.to));
            let mut moving = moving.filter(|volume| operation.locks(&volume.spec.name));
            return moving.find_map(|volume| {
                let report = reports
                    .volumes
                    .get(&spec.to)
                    .and_then(|there| there.copies.get(&volume.id));
                let copied = report.and_then(|report| report.percent).map(|percent| Progress {
                    message: volume.spec.name.clone(),
                    current: volume.spec.size / 100 * u64::from(percent),
                    total: volume.spec.size,
                });
                copied.or_else(|| self.move_obstacle(volume).map(Progress::message))
            });
        }
        let report = reports.steps.get(&operation.id);
        match &report
            .filter(|report| report.number == operation.status.step_number)?
            .event
        {
            StepEvent::Progress(progress) => Some(progress.clone()),
            StepEvent::Interrupted(reason) => Some(Progress::message(format!("retrying: {reason}"))),
            StepEvent::Done(_) | StepEvent::Failed(_) => None,
        }
    }

    /// All local volumes and folders, by name.
    pub fn local_volumes(&self) -> Vec<Arc<LocalVolume>> {
        let all = with_unstored::<LocalVolume>(&self.view, &self.reports().unstored);
        all.values().cloned().collect()
    }

    /// The services that wait for their data. Only the leader knows all reasons.
    pub fn data_waits(&self) -> Vec<DataWait> {
        plan::data_waits(&self.view, &self.reports(), self.manager.now(), &mut rand::rng())
    }

    fn reports(&self) -> Arc<Reports> {
        self.manager.inner.reported.reports()
    }
}
