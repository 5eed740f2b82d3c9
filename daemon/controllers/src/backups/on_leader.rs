//! Backup steps that end with their leader: its own jobs, and the moment of several boards.
//!
//! They use the route for backups, whose jobs stop when the connection ends.

use super::answer::Answer;
use super::{Backups, requests};
use containers::Cluster as _;
use controlapi::ClusterView;
use executor::Reporter;
use futures::StreamExt as _;
use futures::future::try_join_all;
use httpd::body;
use management::{BackupStep, Operation, Progress, Save, StepOutput};
use model::{Node, NodeId, OperationId};
use server::Error;
use server::backend::Stream;
use server::backend::backups::{BackupAction, BackupRequest, Barrier};
use server::peers::{Target, calls};

/// True if a board has fallen short, or has ended early. A board that was asked only for anonymous volumes may have none.
fn falls_short(reached: &[Option<Barrier>], answers: &[Answer<'_>], shares: &[(Node, &Save)]) -> bool {
    let mut boards = reached.iter().zip(answers).zip(shares);
    boards.any(|((barrier, answer), (_, share))| match barrier {
        Some(barrier) => barrier.falls_short,
        None => !share.may_be_empty || answer.has_volumes(),
    })
}

/// The leader's own backup steps.
pub(crate) struct LeaderSteps<'a>(pub &'a Backups);

impl LeaderSteps<'_> {
    /// Runs a step's jobs on this board, or on those that the step names.
    pub async fn perform(
        &self,
        cluster: &ClusterView,
        operation: &Operation,
        step: &BackupStep,
        reporter: &Reporter,
    ) -> Result<StepOutput, Error> {
        let request = requests::for_step(
            &requests::repository_of(cluster, operation, step)?,
            &operation.id,
            step,
        );
        let report = |progress: Progress| reporter.report(progress);
        let find = |id: &NodeId| {
            cluster
                .view
                .node(id)
                .map(|node| cluster.node(node))
                .ok_or_else(|| Error::not_found(format!("node {id}")))
        };
        let request = match step {
            BackupStep::SaveTogether(shares) => {
                let shares = shares
                    .iter()
                    .map(|(id, share)| Ok((find(id)?, share)))
                    .collect::<Result<Vec<_>, Error>>()?;
                return Box::pin(self.save_together(&shares, &request, step, &report)).await;
            }
            BackupStep::LoadImage(name, snapshot) => {
                report(Progress::message(format!("image {name}")));
                let repository = self.0.places.of_request(&request).await?;
                Box::pin(super::images::load(
                    self.0.runtime.images(),
                    &repository,
                    name,
                    snapshot,
                ))
                .await?;
                return Ok(StepOutput::default());
            }
            BackupStep::Forget(_) | BackupStep::Check { share: true, .. } => {
                requests::with_retention(request, cluster)
            }
            _ => request,
        };
        let mut answer = self.answer(None, request, step, &report).await?;
        answer.next_barrier(&report).await?;
        answer.finish()
    }

    async fn ask_board(&self, node: Option<&Node>, request: BackupRequest) -> Result<Stream<String>, Error> {
        if let Some(node) = node.filter(|node| !self.0.cluster.is_me(node)) {
            return self
                .0
                .cluster
                .peers()
                .call(Target::Node(node), calls::backup_work(&request))
                .await;
        }
        let answer = Box::pin(self.0.start_job(request)).await?;
        Ok(body::lines(answer, calls::MAX_LINE))
    }

    async fn answer<'a>(
        &'a self,
        node: Option<&'a Node>,
        request: BackupRequest,
        step: &'a BackupStep,
        report: &(impl Fn(Progress) + Sync),
    ) -> Result<Answer<'a>, Error> {
        let board = node.map_or(self.0.hostname(), |node| node.description.hostname.as_str());
        report(Progress::message(format!(
            "waiting for {board}, which runs one backup job at a time"
        )));
        let lines = Box::pin(self.ask_board(node, request)).await?;
        Ok(Answer::new(
            lines,
            (node.map(|node| node.id.clone()).unwrap_or_default(), board),
            step,
        ))
    }

    /// Has several boards save at one moment. If a board ends early, the others go on, and mark their snapshots as incomplete.
    ///
    /// The planner grants the slots of all boards at once, so no two such steps wait for each other.
    async fn save_together(
        &self,
        shares: &[(Node, &Save)],
        common: &BackupRequest,
        step: &BackupStep,
        report: &(impl Fn(Progress) + Sync),
    ) -> Result<StepOutput, Error> {
        let moment = OperationId::generate(&mut rand::rng()).to_string();
        let mut answers = Vec::new();
        for (node, share) in shares {
            let request = BackupRequest {
                moment: moment.clone(),
                ..requests::for_share(common.clone(), share)
            };
            answers.push(self.answer(Some(node), request, step, report).await?);
        }
        loop {
            let reached = try_join_all(answers.iter_mut().map(|answer| answer.next_barrier(report))).await?;
            let Some(first) = reached.iter().flatten().next() else {
                break;
            };
            let outcome = Barrier {
                number: first.number,
                has_changed: reached.iter().flatten().any(|board| board.has_changed),
                falls_short: falls_short(&reached, &answers, shares),
            };
            let request = BackupRequest {
                action: BackupAction::ReleaseBarrier,
                moment: moment.clone(),
                barrier: outcome,
                ..BackupRequest::default()
            };
            let told = shares
                .iter()
                .map(|(node, _)| self.ask_board(Some(node), request.clone()));
            for answer in try_join_all(told).await? {
                answer.count().await;
            }
        }
        let mut all = StepOutput::default();
        for answer in answers {
            let StepOutput { notes, backup, .. } = answer.finish()?;
            all.notes.extend(notes);
            all.backup.volumes.extend(backup.volumes);
            all.backup.rotten.extend(backup.rotten);
            all.backup.missed_write_on = all.backup.missed_write_on.or(backup.missed_write_on);
            all.backup.failures.extend(backup.failures);
            all.backup.repository = backup.repository.max(all.backup.repository);
        }
        Ok(all)
    }
}
