//! Backup steps that a board performs detached: saving its volumes, and restoring a volume.

use super::answer::Answer;
use super::requests;
use crate::Backend;
use crate::lines::Lines;
use exec::local::ContainerList as _;
use executor::StepContext;
use futures::future::join;
use httpd::body;
use management::{BackupStep, Progress, StepOutput, StepRepository};
use model::NodeId;
use server::Error;
use server::backend::backups::{BackupAction, BackupRequest};
use server::peers::calls::MAX_LINE;

impl Backend {
    /// Returns once the job has cleaned up, also if the step is cancelled. The caller holds the backup slot.
    pub(crate) async fn perform_backup_step(
        &self,
        context: &StepContext,
        step: &BackupStep,
        repository: &StepRepository,
    ) -> Result<StepOutput, Error> {
        let board = self.node.config.hostname.as_str();
        context.report(Progress::message(board));
        let (lines, output) = Lines::channel();
        let answer = Answer::new(
            body::lines(output, MAX_LINE),
            (NodeId::from(self.node.id()), board),
            step,
        );
        let request = requests::for_step(repository, &context.operation, step);
        let (ended, read) = join(Box::pin(self.run_job(request, lines)), read_all(context, answer)).await;
        // If both have failed, the reader's error is the cause.
        let answer = read?;
        ended?;
        answer.finish()
    }

    async fn run_job(&self, request: BackupRequest, lines: Lines) -> Result<(), Error> {
        let repository = self.repository(&request).await?;
        // After a reboot the step arrives before containerd answers, and before replicated volumes are mounted.
        let containers = self.runtime.local().containers().await;
        containers.map_err(|error| Error::Unavailable(error.to_string()))?;
        if request.action == BackupAction::Save {
            let saving = self.saving(request, repository).await?;
            return Box::pin(saving.run(&lines)).await.map_err(Error::Invalid);
        }
        if let Some(reason) = self.runtime.volumes().mount_obstacle(&request.volume) {
            return Err(Error::Unavailable(reason));
        }
        let restoring = self.restoring(request, repository).await?;
        Box::pin(restoring.run(&lines)).await.map(drop)
    }
}

/// Reads a job's lines to their end. A cancelled step drops them, which stops the job as a client's disconnect does.
async fn read_all<'a>(context: &StepContext, mut answer: Answer<'a>) -> Result<Answer<'a>, Error> {
    let report = |progress: Progress| context.report(progress);
    context.cancellable(answer.next_barrier(&report)).await?;
    Ok(answer)
}
