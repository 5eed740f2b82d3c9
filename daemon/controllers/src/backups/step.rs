//! The leader's side of a step on the backup repository: it adds the key, asks the boards, and reads their answers.
//!
//! A board stops the work when the connection ends. So a cancelled step ends, and the next leader starts the step again.

use super::Repository;
use super::answer::Answer;
use crate::Backend;
use backup::place::Access;
use containers::Cluster as _;
use controlapi::ClusterView;
use futures::StreamExt as _;
use futures::future::try_join_all;
use httpd::body;
use model::settings::backup::{REPOSITORY, SCHEDULE, key_and_access};
use model::{
    BackupPlace, BackupStep, ClusterMark, Node, NodeId, Operation, OperationId, OperationSpec, Progress,
    Save, SnapshotTag, StepOutput, VOLUMES_PATH,
};
use serde::Deserialize as _;
use serde_json::{Value, json};
use server::Error;
use server::backend::Stream;
use server::backend::backups::{BackupRequest, Backups as _, Meeting};
use server::peers::{Target, calls};

/// The part of a request that names the repository, and the tags of new snapshots.
fn common(cluster: &ClusterView, operation: &Operation, step: &BackupStep) -> Result<Value, Error> {
    let view = &cluster.view;
    let place = match step {
        BackupStep::Check { place, .. } => *place,
        _ => operation.spec.backup_place(),
    };
    let secret = view
        .backup_place(place)
        .ok_or_else(|| Error::NotFound("backups are no longer set up".to_owned()))?;
    let (key, access) = key_and_access(&secret.spec).unwrap_or_default();
    let mark = view.cluster().map(|cluster| ClusterMark::of(cluster));
    let reason = match &operation.spec {
        OperationSpec::Backup(spec) => (!spec.nightly).then_some("by-hand"),
        _ => Some("before-update"),
    };
    let tags = mark
        .iter()
        .flat_map(ClusterMark::tags)
        .chain(reason.map(|reason| SnapshotTag::Reason.with(reason)));
    Ok(json!({
        "Repository": REPOSITORY.get(&secret.spec), "Key": key, "Access": access, "Queue": true,
        "Tags": tags.collect::<Vec<_>>(), "Cluster": mark,
    }))
}

fn with(mut request: Value, more: Value) -> Value {
    if let (Some(all), Value::Object(more)) = (request.as_object_mut(), more) {
        all.extend(more);
    }
    request
}

fn saving(share: &Save) -> Value {
    json!({ "Action": "save", "Volumes": share.volumes, "Twins": share.twins, "Pause": !share.live, "Apps": share.apps, "Done": share.done })
}

fn forgetting(cluster: &ClusterView, days: usize) -> Value {
    let view = &cluster.view;
    let schedule = view
        .backup_place(BackupPlace::First)
        .and_then(|secret| SCHEDULE.get(&secret.spec));
    let zone = schedule
        .as_ref()
        .and_then(|schedule| schedule.strip_prefix("CRON_TZ=")?.split(' ').next());
    // What a volume shows as its last backup must stay there, however old it is.
    let local = view
        .local_volumes()
        .flat_map(|volume| [&volume.last_backup, &volume.second_backup]);
    let replicated = view
        .volumes()
        .flat_map(|volume| [&volume.last_backup, &volume.second_backup]);
    let mut protected = controlapi::apps::protected_snapshots(view);
    protected.extend(
        local
            .chain(replicated)
            .flatten()
            .map(|backup| backup.snapshot.clone()),
    );
    json!({ "Action": "forget", "Days": days, "Zone": zone.unwrap_or_default(), "Protected": protected })
}

impl Backend {
    /// Has boards perform a step; without a node, this board leads it.
    pub(crate) async fn perform_backup_step(
        &self,
        node: Option<&NodeId>,
        (cluster, operation, step): (&ClusterView, &Operation, &BackupStep),
        report: impl Fn(Progress) + Sync,
    ) -> Result<StepOutput, Error> {
        let common = common(cluster, operation, step)?;
        let find = |id: &NodeId| {
            cluster
                .view
                .node(id)
                .map(|node| cluster.node(node))
                .ok_or_else(|| Error::not_found(format!("node {id}")))
        };
        let node = node.map(find).transpose()?;
        let work = match step {
            BackupStep::SaveTogether(shares) => {
                let shares = shares
                    .iter()
                    .map(|(id, share)| Ok((find(id)?, share)))
                    .collect::<Result<Vec<_>, Error>>()?;
                return Box::pin(self.save_together(&shares, &common, step, &report)).await;
            }
            BackupStep::LoadImage(name, snapshot) => {
                report(Progress::message(format!("image {name}")));
                let repository = self
                    .repository(&BackupRequest::deserialize(common).map_err(Error::internal)?)
                    .await?;
                Box::pin(super::images::load(
                    self.runtime.images(),
                    &repository,
                    name,
                    snapshot,
                ))
                .await?;
                return Ok(StepOutput::default());
            }
            BackupStep::Save(share) => with(saving(share), json!({ "Images": share.volumes.is_empty() })),
            BackupStep::SaveCluster => json!({ "Action": "cluster" }),
            BackupStep::Check { share, .. } => json!({ "Action": "check", "Share": share }),
            BackupStep::Forget(days) => forgetting(cluster, *days),
            BackupStep::Restore { restore, staged } => json!({
                "Action": "restore", "Snapshot": restore.snapshot, "Path": format!("{VOLUMES_PATH}{}", restore.source), "Volume": restore.volume,
                "Replace": restore.replace, "Partial": restore.partial, "Operation": staged.then_some(&operation.id),
            }),
        };
        let mut answer = self
            .answer(node.as_ref(), with(common, work), step, &report)
            .await?;
        answer.next_meeting(&report).await?;
        answer.finish()
    }

    /// The repository that a request names.
    pub(super) async fn repository(&self, request: &BackupRequest) -> Result<Repository, Error> {
        let access = Access::read(request.access.reveal()).map_err(Error::Invalid)?;
        Ok(Repository {
            place: self.backup_place(&request.repository, access).await?,
            key: request.key.reveal().clone(),
        })
    }

    async fn ask_board(&self, node: Option<&Node>, request: Value) -> Result<Stream<String>, Error> {
        if let Some(node) = node.filter(|node| !self.is_me(node)) {
            return self
                .peers()
                .call(Target::Node(node), calls::backup_work(&request))
                .await;
        }
        let answer = self
            .work_on_backups(BackupRequest::deserialize(request).map_err(Error::internal)?)
            .await?;
        Ok(body::lines(answer, calls::MAX_LINE))
    }

    async fn answer<'a>(
        &'a self,
        node: Option<&'a Node>,
        request: Value,
        step: &'a BackupStep,
        report: &(impl Fn(Progress) + Sync),
    ) -> Result<Answer<'a>, Error> {
        let board = node.map_or(&self.node.config.hostname, |node| &node.description.hostname);
        report(Progress::message(format!(
            "waiting for {board}, which runs one backup job at a time"
        )));
        let lines = self.ask_board(node, request).await?;
        Ok(Answer::new(
            lines,
            (node.map(|node| node.id.clone()).unwrap_or_default(), board),
            step,
        ))
    }

    /// Has several boards save at one moment. If a board ends early, the others go on, and mark their snapshots as incomplete.
    async fn save_together(
        &self,
        shares: &[(Node, &Save)],
        common: &Value,
        step: &BackupStep,
        report: &(impl Fn(Progress) + Sync),
    ) -> Result<StepOutput, Error> {
        /// Two such steps could each hold a board that the other waits for.
        static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
        let (_turn, moment) = (TURN.lock().await, OperationId::generate(&mut rand::rng()));
        let mut answers = Vec::new();
        for (node, share) in shares {
            let request = with(with(common.clone(), saving(share)), json!({ "Moment": moment }));
            answers.push(self.answer(Some(node), request, step, report).await?);
        }
        loop {
            let reached = try_join_all(answers.iter_mut().map(|answer| answer.next_meeting(report))).await?;
            let Some(first) = reached.iter().flatten().next() else {
                break;
            };
            let outcome = Meeting {
                number: first.number,
                has_changed: reached.iter().flatten().any(|board| board.has_changed),
                falls_short: reached
                    .iter()
                    .any(|board| board.is_none_or(|board| board.falls_short)),
            };
            let request = json!({ "Action": "meet", "Moment": moment, "Meeting": outcome });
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
            all.backup.failures.extend(backup.failures);
            all.backup.repository = backup.repository.max(all.backup.repository);
        }
        Ok(all)
    }
}
