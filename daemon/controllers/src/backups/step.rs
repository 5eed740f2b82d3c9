//! The leader's side of a step on the backup repository: it adds the key, asks the board, and reads the board's lines.
//!
//! The board stops the work when the connection ends. So a cancelled step ends, and the next leader starts the step again.

use super::VOLUMES;
use crate::Backend;
use backup::{Checked, Forgotten, Restored};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use containers::Cluster as _;
use futures::StreamExt as _;
use httpd::body;
use model::{
    BackupStep, Hidden, Node, OperationId, Progress, Secret, StepOutput, backup_secret, size_in_words,
};
use serde::Deserialize;
use serde_json::{Value, json};
use server::Error;
use server::backend::backups::{BackupRequest, Backups as _};
use server::peers::{Target, calls};

/// Characters of a note or failure that an operation keeps.
const MAX_TEXT: usize = 2000;

/// A line of a board's answer.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Line {
    /// The volume that it is about.
    id: String,
    error: Option<String>,
    waiting: Option<String>,
    progress_detail: Option<Bytes>,
    #[serde(alias = "result")]
    aux: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Bytes {
    current: u64,
    total: u64,
}

/// [`backup::Saved`], as boards of all releases report it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Saved {
    id: Option<String>,
    files: u64,
    bytes: u64,
    added: u64,
    problems: Vec<String>,
}

fn request(secret: &Secret, operation: &OperationId, step: &BackupStep) -> Value {
    let data = secret.spec.data.as_ref().map(Hidden::reveal);
    let data = data
        .and_then(|data| String::from_utf8(BASE64_STANDARD.decode(data).ok()?).ok())
        .unwrap_or_default();
    let (key, access) = data.split_once('\n').unwrap_or((&data, ""));
    let mut request = match step {
        BackupStep::Save { volumes, twins, live } => {
            json!({ "Action": "save", "Volumes": volumes, "Twins": twins, "Pause": !live })
        }
        BackupStep::SaveCluster => json!({ "Action": "cluster" }),
        BackupStep::Check { share } => json!({ "Action": "check", "Share": share }),
        BackupStep::Forget(days) => json!({ "Action": "forget", "Days": days }),
        BackupStep::Restore { restore, staged } => json!({
            "Action": "restore", "Snapshot": restore.snapshot, "Path": format!("{VOLUMES}/{}", restore.source), "Volume": restore.volume,
            "Replace": restore.replace, "Partial": restore.partial, "Operation": staged.then_some(operation),
        }),
    };
    request["Repository"] = json!(
        secret
            .spec
            .labels
            .as_ref()
            .and_then(|labels| labels.get(backup_secret::REPOSITORY))
    );
    request["Key"] = key.into();
    request["Access"] = serde_json::from_str(access).unwrap_or_default();
    request["Queue"] = true.into();
    request
}

impl Backend {
    /// Has a board perform a step; without a node, this board.
    pub(crate) async fn perform_backup_step(
        &self,
        node: Option<&Node>,
        (operation, step): (&OperationId, &BackupStep),
        report: impl Fn(Progress),
    ) -> Result<StepOutput, Error> {
        let secret = self
            .view()
            .await?
            .reveal_backup_secret()
            .ok_or_else(|| Error::NotFound("backups are no longer set up".to_owned()))?;
        let mut request = request(&secret, operation, step);
        if matches!(step, BackupStep::Forget(_)) {
            let view = self.manager()?.store().view();
            request["Protected"] = controlapi::apps::protected_snapshots(&view).into();
        }
        let board = node.map_or(&self.node.config.hostname, |node| &node.description.hostname);
        report(Progress::message(format!(
            "waiting for {board}, which runs one backup job at a time"
        )));
        let answer = match node.filter(|node| !self.is_me(node)) {
            Some(node) => {
                self.peers()
                    .call(Target::Node(node), calls::backup_work(&request))
                    .await
            }
            None => {
                let request = BackupRequest::deserialize(request).map_err(Error::internal)?;
                let answer = Box::pin(self.work_on_backups(request)).await;
                answer.map(|answer| body::lines(answer, calls::MAX_LINE))
            }
        };
        let mut lines = answer.map_err(|error| match (error, step) {
            // A board of an earlier release has no queue.
            (Error::Conflict(busy), BackupStep::Save { .. }) => Error::Unavailable(busy),
            (error, _) => error,
        })?;
        let mut reading = Reading {
            board,
            step,
            output: StepOutput::default(),
            has_result: false,
        };
        while let Some(line) = lines.next().await {
            let line = line.map_err(|_| Error::Unavailable(format!("the connection to {board} was lost")))?;
            reading.add(serde_json::from_str(&line).unwrap_or_default(), &report)?;
        }
        reading.finish()
    }
}

/// A board's answer while it is read.
struct Reading<'a> {
    board: &'a str,
    step: &'a BackupStep,
    output: StepOutput,
    /// False while a result is outstanding.
    has_result: bool,
}

impl Reading<'_> {
    fn add(&mut self, line: Line, report: impl Fn(Progress)) -> Result<(), Error> {
        let (board, id) = (self.board, &line.id);
        match (line.error, line.aux) {
            (Some(error), _) if !id.is_empty() => {
                self.output.backup.volumes.push((id.clone(), None));
                self.output
                    .backup
                    .failures
                    .push(format!("{board}: {id}: {error}"));
            }
            // The list of lost files once more, for clients of earlier releases.
            (Some(_), _) if self.has_result && matches!(self.step, BackupStep::Restore { .. }) => {}
            (Some(error), _) => return Err(Error::Invalid(error)),
            (None, Some(result)) => self.add_result(id, result).map_err(Error::internal)?,
            (None, None) => {
                let Bytes { current, total } = line.progress_detail.unwrap_or_default();
                let subject = if id.is_empty() {
                    board.to_owned()
                } else {
                    format!("{id} on {board}")
                };
                report(Progress {
                    message: line.waiting.unwrap_or(subject),
                    current,
                    total,
                });
                self.has_result = false;
                return Ok(());
            }
        }
        self.has_result = true;
        Ok(())
    }

    fn add_result(&mut self, id: &str, result: Value) -> serde_json::Result<()> {
        let (board, StepOutput { notes, backup, .. }) = (self.board, &mut self.output);
        match self.step {
            BackupStep::Save { .. } | BackupStep::SaveCluster => {
                let saved = Saved::deserialize(result)?;
                let (bytes, added) = (size_in_words(saved.bytes), size_in_words(saved.added));
                notes.push(format!(
                    "{board}: {id} saved, {bytes} in {} files, {added} new",
                    saved.files
                ));
                backup
                    .volumes
                    .push((id.to_owned(), saved.id.filter(|_| saved.problems.is_empty())));
                backup.failures.extend(
                    saved
                        .problems
                        .iter()
                        .map(|problem| format!("{board}: {id}: {problem}")),
                );
            }
            BackupStep::Check { .. } => {
                let checked = Checked::deserialize(result)?;
                notes.push(format!(
                    "{} of {} read back",
                    size_in_words(checked.read),
                    size_in_words(checked.total)
                ));
                notes.extend(
                    checked
                        .written_off
                        .iter()
                        .map(|line| format!("as reported earlier: {line}")),
                );
                backup.failures = checked.damage;
                let volumes = checked
                    .last_damaged
                    .iter()
                    .filter_map(|path| path.strip_prefix(VOLUMES)?.strip_prefix('/'));
                backup.damaged = volumes.map(str::to_owned).collect();
            }
            BackupStep::Forget(_) => {
                let holder = Forgotten::deserialize(result)?.locked_by;
                notes.extend(holder.map(|holder| {
                    format!("old backups are kept until the next scheduled backup: the repository is in use by {holder}")
                }));
            }
            BackupStep::Restore { .. } => {
                let restored = Restored::deserialize(result)?;
                notes.extend(
                    restored
                        .problems
                        .iter()
                        .map(|problem| format!("not set: {problem}")),
                );
                notes.extend(
                    restored
                        .lost
                        .iter()
                        .map(|path| format!("lost, as the backup is damaged: {path}")),
                );
                backup.failures = restored.lost;
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<StepOutput, Error> {
        // A board without volumes says nothing. If one ends early between two volumes, the plan asks for the rest.
        if !self.has_result && !matches!(self.step, BackupStep::Save { .. }) {
            return Err(Error::Unavailable(format!(
                "the job on {} ended without a result",
                self.board
            )));
        }
        for text in self
            .output
            .notes
            .iter_mut()
            .chain(&mut self.output.backup.failures)
        {
            *text = text.chars().take(MAX_TEXT).collect();
        }
        Ok(self.output)
    }
}
