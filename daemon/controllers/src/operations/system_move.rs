//! A board's steps in the move of its system to another disk.

use crate::access::data_disks::describe;
use crate::own_board::later;
use appliance::slots::{Paths, restart};
use appliance::system_move::{self, Copier, Record};
use disks::Disks;
use executor::StepContext;
use fsutil::threads::run_blocking;
use management::{Progress, StepOutput, SystemDisk, SystemMovePlan, SystemMoveStep};
use model::OperationId;
use node::Node;
use server::Error;
use std::time::Duration;
use volumes::Volumes;

/// The polling interval for a restore or a move of volumes to end.
const TRANSFER_INTERVAL: Duration = Duration::from_secs(2);

/// The move of this board's system.
pub struct SystemMove<'a> {
    /// The board's node.
    pub node: &'a Node,
    /// Its disks.
    pub disks: &'a Disks,
    /// Its volumes.
    pub volumes: &'a Volumes,
}

impl SystemMove<'_> {
    fn paths(&self) -> &Paths {
        self.node.installer.paths()
    }

    /// Plans the move to the disk with this name or device.
    ///
    /// # Errors
    /// If the board has no such disk.
    pub async fn plan(&self, id: &str) -> Result<SystemMovePlan, Error> {
        let all = describe(self.node, self.volumes, self.disks.list().await).await;
        let disk = all
            .into_iter()
            .find(|disk| disk.is_called(id) && disk.device.is_some());
        let board = &self.node.config.hostname;
        let mut disk =
            disk.ok_or_else(|| Error::NotFound(format!("{board} has no disk {id:?}: see bramble disk ls")))?;
        for partition in &disk.readable {
            disk.contents.extend(self.disks.name_files(partition).await);
        }

        let installer = self.node.installer.clone();
        let planned = run_blocking(move || system_move::plan(&installer, disk));
        planned.await.map_err(Error::internal)
    }

    pub(crate) async fn perform(
        &self,
        context: &StepContext,
        step: SystemMoveStep,
    ) -> Result<StepOutput, Error> {
        let operation = &context.operation;
        let mut output = StepOutput::default();
        match step {
            SystemMoveStep::Copy(disk) => {
                let copied = context.cancellable(Box::pin(self.copy(context, &disk))).await;
                Copier::stop(self.paths()).await;
                copied?;
            }
            SystemMoveStep::Restart => self.restart(operation).await?,
            SystemMoveStep::Report => output.notes = self.with_record(operation, Record::report).await?,
            SystemMoveStep::Abandon => {
                Copier::stop(self.paths()).await;
                self.with_record(operation, Record::withdraw).await?;
            }
        }
        Ok(output)
    }

    async fn with_record<T: Send + 'static>(
        &self,
        operation: &OperationId,
        work: fn(&Record) -> Result<T, String>,
    ) -> Result<T, Error> {
        let record = Record::new(self.paths(), operation);
        let done = run_blocking(move || work(&record)).await;
        done.map_err(Error::internal)?.map_err(Error::Conflict)
    }

    async fn copy(&self, context: &StepContext, disk: &SystemDisk) -> Result<(), Error> {
        let operation = &context.operation;
        let copier = Copier::new(self.paths(), operation, &disk.device)?;
        Copier::stop(self.paths()).await;

        // After a power cut the copy begins again, on a disk that no longer has the contents of the owner's consent.
        if !copier.has_begun().await {
            context.report(Progress::message(format!("checking {}", disk.device)));
            if let Some(refusal) = self.plan(&disk.device).await?.refusal {
                return Err(Error::Conflict(refusal));
            }
            self.disks.give_up(&disk.device, &disk.consent).await?;
        }
        copier.copy(|progress| context.report(progress)).await?;
        self.with_record(operation, Record::note_copy).await?;

        // Better to wait here than at the restart, when the apps have stopped.
        while self.has_transfers() {
            context.report(Progress::message("waiting for a restore or a move of volumes"));
            tokio::time::sleep(TRANSFER_INTERVAL).await;
        }
        Ok(())
    }

    /// The journals of restores know folders by their inodes, which a copy does not keep.
    fn has_transfers(&self) -> bool {
        !self.volumes.journals().is_empty()
    }

    async fn restart(&self, operation: &OperationId) -> Result<(), Error> {
        // A leader that was restarted with this board may ask again.
        if self
            .with_record(operation, |record| Ok(record.has_ended()))
            .await?
        {
            return Ok(());
        }
        if self.has_transfers() {
            return Err(Error::Unavailable(
                "a restore or a move of volumes is under way on this board".to_owned(),
            ));
        }

        self.with_record(operation, Record::request).await?;
        let paths = self.paths().clone();
        later("restarting to move the system", async move {
            Ok(run_blocking(move || restart::as_usual(&paths)).await??)
        });
        Ok(())
    }
}
