//! Backup steps that a board performs detached: saving its volumes, and restoring volumes.

use super::answer::Answer;
use super::checkpoint::Checkpoint;
use super::restore::{Goal, Restoring, Wanted};
use super::save::SavingVolumes;
use super::{Backups, Repository, requests};
use crate::lines::Lines;
use crate::volume_users::Held;
use exec::local::ContainerList as _;
use executor::StepContext;
use futures::future::join;
use httpd::body;
use management::{BackupStep, Progress, Staging, StagingPass, StepOutput, StepRepository};
use model::{NodeId, OperationId};
use server::Error;
use server::backend::backups::BackupAction;
use server::peers::calls::MAX_LINE;

impl Backups {
    /// Returns once the job has cleaned up, also if the step is cancelled. The caller holds the backup slot.
    pub(crate) async fn perform_step(
        &self,
        context: &StepContext,
        number: u32,
        held: &mut Vec<Held>,
        step: &BackupStep,
        repository: &StepRepository,
    ) -> Result<StepOutput, Error> {
        let board = self.hostname();
        context.report(Progress::message(board));
        let (lines, output) = Lines::channel();
        let answer = Answer::new(
            body::lines(output, MAX_LINE),
            (NodeId::from(self.cluster.node.id()), board),
            step,
        );
        let job = Box::pin(self.run_job(&context.operation, number, held, step, repository, lines));
        let (ended, read) = join(job, read_all(context, answer)).await;
        // If both have failed, the reader's error is the cause.
        let answer = read?;
        ended?;
        answer.finish()
    }

    async fn run_job(
        &self,
        operation: &OperationId,
        number: u32,
        held: &mut Vec<Held>,
        step: &BackupStep,
        repository: &StepRepository,
        lines: Lines,
    ) -> Result<(), Error> {
        let request = requests::for_step(repository, operation, step);
        // A backup fails at once without its share, as it holds the board's slot. A restore waits for the server.
        let repository = match request.action {
            BackupAction::Save => self.places.of_request(&request).await?,
            _ => self.places.of_step(repository).await?,
        };
        if let Some(name) = &request.scope.share {
            let saving = self.save_share(name, &request, &repository, &lines);
            return Box::pin(saving).await.map_err(Error::Invalid);
        }
        // After a reboot the step arrives before containerd answers, and before replicated volumes are mounted.
        let containers = self.runtime.local().containers().await;
        containers.map_err(|error| Error::Unavailable(error.to_string()))?;
        if let BackupStep::Stage(staging) = step {
            return Box::pin(self.run_pass(operation, held, staging, repository, &lines)).await;
        }
        if request.action == BackupAction::Save {
            let saving = SavingVolumes::of_request(self, request, repository).await?;
            let checkpoint = Checkpoint::open(&self.cluster.node.config.state_dir, operation, number).await;
            return Box::pin(saving.run(&lines, Some(checkpoint)))
                .await
                .map_err(Error::Invalid);
        }
        if let Some(reason) = self.runtime.volumes().mount_obstacle(&request.volume) {
            return Err(Error::Unavailable(reason));
        }
        let undoes = match step {
            BackupStep::Restore { restore, .. } => restore.undoes.clone(),
            _ => None,
        };
        let restoring =
            Restoring::of_request(self, Some(operation.clone()), request, undoes, repository).await?;
        Box::pin(restoring.run(&lines)).await.map(drop)
    }

    /// Takes this board's volumes one pass towards their swap. The containers that it stops are added to `held`.
    async fn run_pass(
        &self,
        operation: &OperationId,
        held: &mut Vec<Held>,
        staging: &Staging,
        repository: Repository,
        lines: &Lines,
    ) -> Result<(), Error> {
        let (volumes, pass) = (self.runtime.volumes(), staging.pass);
        let mut all = staging.volumes.iter();
        if let Some(reason) = all.find_map(|restore| volumes.mount_obstacle(&restore.volume)) {
            return Err(Error::Unavailable(reason));
        }
        let replicated = volumes.replicated_names();
        let all = staging.volumes.iter();
        let wanted = all.filter(|restore| pass != StagingPass::Swap || replicated.contains(&restore.volume));
        let wanted: Vec<Wanted> = wanted.map(Wanted::of).collect();
        // Success would let the leader commit a restore that has not happened.
        if wanted.is_empty() && pass == StagingPass::Swap {
            return Err(Error::Unavailable(format!(
                "{} does not know yet that it has the replicated volumes",
                self.hostname()
            )));
        }
        let restoring = Restoring::begin(
            self,
            Some(operation.clone()),
            wanted,
            Goal::Pass(pass),
            repository,
        )
        .await?;
        if pass >= StagingPass::Seal {
            self.users.hold(held, &restoring.pending()).await?;
        }
        Box::pin(restoring.run(lines)).await.map(drop)
    }
}

/// Reads a job's lines to their end. A cancelled step drops them, which stops the job as a client's disconnect does.
async fn read_all<'a>(context: &StepContext, mut answer: Answer<'a>) -> Result<Answer<'a>, Error> {
    let report = |progress: Progress| context.report(progress);
    context.cancellable(answer.next_barrier(&report)).await?;
    Ok(answer)
}
