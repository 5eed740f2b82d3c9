//! Copies a repository to this board, from a board that retires.

use super::{Backups, process};
use crate::lines::Lines;
use backup::job::Work;
use executor::StepContext;
use futures::StreamExt;
use management::{Progress, StepOutput, StepRepository};
use server::Error;

/// The longest line of progress, in bytes.
const MAX_LINE: usize = 4096;

impl Backups {
    /// Copies the files that the folder still lacks. The caller holds the backup slot.
    pub(crate) async fn relocate(
        &self,
        context: &StepContext,
        folder: String,
        repository: &StepRepository,
    ) -> Result<StepOutput, Error> {
        let job = self
            .places
            .of_step(repository)
            .await?
            .job(Work::CopyTo(folder.into()));
        let (lines, output) = Lines::channel();

        let follow = report_progress(context, httpd::body::lines(output, MAX_LINE));
        let copy = async move {
            process::run::<u64>(&job, "", &lines)
                .await
                .map_err(Error::Conflict)
        };

        let both = async { futures::future::join(copy, follow).await.0 };
        let bytes = context.cancellable(Box::pin(both)).await?;
        Ok(StepOutput {
            bytes,
            ..StepOutput::default()
        })
    }
}

/// Reports the job's lines of progress, until the job ends.
async fn report_progress(context: &StepContext, mut lines: server::backend::Stream<String>) {
    while let Some(Ok(line)) = lines.next().await {
        let line: serde_json::Value = serde_json::from_str(&line).unwrap_or_default();
        let number = |name: &str| line["progressDetail"][name].as_u64().unwrap_or(0);
        context.report(Progress {
            current: number("current"),
            total: number("total"),
            ..Progress::message("the backups")
        });
    }
}
