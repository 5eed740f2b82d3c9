//! Turns the lines of a board's backup job into the progress and the output of a step.

use backup::{Checked, Forgotten, Saved, Staged};
use futures::StreamExt as _;
use management::{BackupStep, Progress, SavedVolume, StagingPass, StepOutput};
use model::{AppSnapshot, MountPoint, NodeId, Notice, RottenFiles, SharedDisk, notice, size_in_words};
use serde::Deserialize;
use serde_json::Value;
use server::Error;
use server::backend::Stream;
use server::backend::backups::Barrier;

/// Characters of a note or failure that an operation keeps.
const MAX_TEXT: usize = 2000;
/// The notes of a step that are kept, and the failures. A board sends its output as one line of limited length.
const MAX_TEXTS: usize = 256;

/// A line of a board's answer.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Line {
    /// The volume that it is about.
    id: String,
    error: Option<String>,
    /// True if the anonymous volume or the image was removed during the backup, and so needs none.
    removed: bool,
    waiting: Option<String>,
    progress_detail: Option<Bytes>,
    #[serde(alias = "result")]
    aux: Option<Value>,
    paused_seconds: Option<f64>,
    /// The user of an anonymous volume.
    mounted: Option<MountPoint>,
    shared_disk: Option<SharedDisk>,
    /// True if an unpaused program was writing during the last capture.
    restless: bool,
    #[serde(rename = "meeting")]
    barrier: Option<Barrier>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Bytes {
    current: u64,
    total: u64,
}

/// A board's answer while it is read.
pub(super) struct Answer<'a> {
    lines: Stream<String>,
    node: NodeId,
    board: &'a str,
    step: &'a BackupStep,
    output: StepOutput,
    /// False while a result is outstanding.
    has_result: bool,
}

impl<'a> Answer<'a> {
    pub fn new(lines: Stream<String>, (node, board): (NodeId, &'a str), step: &'a BackupStep) -> Self {
        Self {
            lines: Box::pin(lines.fuse()),
            node,
            board,
            step,
            output: StepOutput::default(),
            has_result: false,
        }
    }

    /// Reads on until the board has reached a barrier; none at the end of its answer.
    pub async fn next_barrier(
        &mut self,
        report: &(impl Fn(Progress) + Sync),
    ) -> Result<Option<Barrier>, Error> {
        while let Some(line) = self.lines.next().await {
            let line =
                line.map_err(|_| Error::Unavailable(format!("the connection to {} was lost", self.board)))?;
            let line: Line = serde_json::from_str(&line)
                .map_err(|error| Error::Internal(format!("reading the answer of {}: {error}", self.board)))?;
            match line.barrier {
                Some(barrier) => return Ok(Some(barrier)),
                None => {
                    let (mounted, known) = (line.mounted.clone(), self.output.backup.volumes.len());
                    let shared_disk = line.shared_disk;
                    self.add(line, report)?;
                    if let Some(added) = self.output.backup.volumes.get_mut(known) {
                        added.mounted = mounted;
                        added.shared_disk = shared_disk;
                    }
                }
            }
        }
        Ok(None)
    }

    /// True once the board has reported on a volume.
    pub fn has_volumes(&self) -> bool {
        !self.output.backup.volumes.is_empty()
    }

    fn add_volume(&mut self, name: &str, snapshot: Option<String>, files: u64, bytes: u64) {
        self.output.backup.volumes.push(SavedVolume {
            name: name.to_owned(),
            node: self.node.clone(),
            snapshot,
            files,
            bytes,
            ..SavedVolume::default()
        });
    }

    fn add_saved(&mut self, id: &str, saved: Saved, pause: Option<f64>) {
        let (board, StepOutput { notes, backup, .. }) = (self.board, &mut self.output);
        let (bytes, added) = (size_in_words(saved.bytes), size_in_words(saved.added));
        let pause = pause
            .map(|seconds| format!(", writers paused for {seconds:.2} s"))
            .unwrap_or_default();
        let tracing = match (saved.has_missed_write, saved.is_traced) {
            (true, _) => ", repeated without tracing as the kernel missed a write",
            (false, true) => ", writes traced",
            (false, false) => "",
        };
        if saved.has_missed_write {
            backup.missed_write_on = Some(board.to_owned());
        }
        if !saved.id.is_empty() {
            notes.push(format!(
                "{board}: {id} saved, {bytes} in {} files, {added} new{tracing}{pause}",
                saved.files
            ));
            backup.repository = saved.repository;
        }
        if let Some(rot) = saved.rot {
            let good = AppSnapshot {
                volume: id.to_owned(),
                node: self.node.clone(),
                snapshot: rot.snapshot,
                time: rot.time,
                ..AppSnapshot::default()
            };
            add_rotten(&mut backup.rotten, good, rot.files);
        }
        backup.failures.extend(
            saved
                .problems
                .iter()
                .map(|problem| format!("{board}: {id}: {problem}")),
        );
        self.add_volume(
            id,
            saved.problems.is_empty().then_some(saved.id),
            saved.files,
            saved.bytes,
        );
    }

    fn add(&mut self, line: Line, report: impl Fn(Progress)) -> Result<(), Error> {
        let (board, id) = (self.board, &line.id);
        if line.removed {
            let note = format!("{board}: {id} was removed during the backup");
            self.output.notes.push(note);
            return Ok(());
        }
        if line.restless {
            self.output.notes.push(format!(
                "{board}: {id} kept changing and was not paused, so a database in this backup may be unusable"
            ));
        }
        match (line.error, line.aux) {
            (Some(error), _) if !id.is_empty() => {
                self.add_volume(id, None, 0, 0);
                self.output
                    .backup
                    .failures
                    .push(format!("{board}: {id}: {error}"));
            }
            // The route for backups repeats the list of lost files as an error.
            (Some(_), _) if self.has_result && matches!(self.step, BackupStep::Restore { .. }) => {}
            (Some(error), _) => return Err(Error::Invalid(error)),
            (None, Some(result)) => self
                .add_result(id, result, line.paused_seconds)
                .map_err(Error::internal)?,
            (None, None) => {
                let Bytes { current, total } = line.progress_detail.unwrap_or_default();
                let subject = if id.is_empty() {
                    board.into()
                } else {
                    notice![Notice::volume(id), " on ", board]
                };
                report(Progress {
                    current,
                    total,
                    ..Progress::message(line.waiting.map_or(subject, Notice::from))
                });
                self.has_result = false;
                return Ok(());
            }
        }
        self.has_result = true;
        Ok(())
    }

    fn add_result(&mut self, id: &str, result: Value, pause: Option<f64>) -> serde_json::Result<()> {
        let StepOutput { notes, backup, .. } = &mut self.output;
        match self.step {
            BackupStep::Save(_) | BackupStep::SaveTogether(_) | BackupStep::SaveCluster => {
                self.add_saved(id, Saved::deserialize(result)?, pause)
            }
            BackupStep::LoadImage(..) | BackupStep::Relocate { .. } => {}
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
                backup.is_share = checked.read < checked.total;
                backup.is_unrepaired = checked.is_unrepaired;
                let volumes = checked
                    .last_damaged
                    .iter()
                    .filter_map(|path| model::data_name(path));
                backup.damaged = volumes.map(str::to_owned).collect();
            }
            BackupStep::Forget(_) => {
                let forgotten = Forgotten::deserialize(result)?;
                backup.is_append_only = forgotten.append_only.is_some();
                notes.extend(
                    forgotten
                        .append_only
                        .map(|reason| format!("the server refuses to delete: {reason}")),
                );
                notes.extend(forgotten.locked_by.map(|holder| {
                    format!("old backups are kept until the next scheduled backup: the repository is in use by {holder}")
                }));
            }
            BackupStep::Restore { .. } | BackupStep::PutBack(_) => {
                let staged = Staged::deserialize(result)?;
                notes.extend((staged.unchanged > 0).then(|| amounts(id, &staged)));
                notes.extend(shortfalls(&staged));
                backup
                    .rescued
                    .extend(staged.restored.rescued.first().map(|_| id.to_owned()));
                backup.failures = staged.restored.lost;
            }
            BackupStep::Stage(staging) => {
                let staged = Staged::deserialize(result)?;
                // The later passes report the same files again.
                if staging.pass == StagingPass::Fetch {
                    notes.push(amounts(id, &staged));
                    notes.extend(shortfalls(&staged).map(|note| format!("{id}: {note}")));
                }
                backup
                    .rescued
                    .extend(staged.restored.rescued.first().map(|_| id.to_owned()));
                if !staged.restored.lost.is_empty() {
                    backup.damaged.push(id.to_owned());
                }
                let lost = staged.restored.lost.iter();
                backup.failures.extend(lost.map(|path| format!("{id}: {path}")));
            }
        }
        Ok(())
    }

    pub fn finish(mut self) -> Result<StepOutput, Error> {
        // A board without volumes says nothing. If one ends early between two volumes, the plan asks for the rest.
        // A measurement has no result either.
        let may_be_silent = matches!(
            self.step,
            BackupStep::Save(_) | BackupStep::SaveTogether(_) | BackupStep::Stage(_)
        );
        if !self.has_result && !may_be_silent {
            return Err(Error::Unavailable(format!(
                "the job on {} ended without a result",
                self.board
            )));
        }
        for texts in [&mut self.output.notes, &mut self.output.backup.failures] {
            if texts.len() > MAX_TEXTS {
                let more = texts.split_off(MAX_TEXTS).len();
                texts.push(format!("and {more} more"));
            }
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

/// The volumes of a step share one limit of names, as a board sends its output as one line.
fn add_rotten(all: &mut Vec<(AppSnapshot, RottenFiles)>, good: AppSnapshot, found: RottenFiles) {
    let others = Vec::from_iter(all.iter().flat_map(|(_, files)| files.named.clone()));
    let mut kept = RottenFiles {
        named: Vec::new(),
        has_more: found.has_more,
    };
    found.named.into_iter().for_each(|file| kept.add(file, &others));
    all.push((good, kept));
}

/// Says where the files of a restored volume came from.
fn amounts(volume: &str, staged: &Staged) -> String {
    let (fetched, unchanged) = (size_in_words(staged.fetched), size_in_words(staged.unchanged));
    let resumed = match staged.resumed {
        0 => String::new(),
        bytes => format!(", {} from an interrupted attempt", size_in_words(bytes)),
    };
    format!("{volume}: {fetched} fetched, {unchanged} unchanged{resumed}")
}

/// A note for each property and each file that did not come back.
fn shortfalls(staged: &Staged) -> impl Iterator<Item = String> {
    let (problems, lost) = (staged.restored.problems.iter(), staged.restored.lost.iter());
    let lost = lost.map(|path| format!("lost, as the backup is damaged: {path}"));
    let rescued = staged.restored.rescued.iter().map(|path| {
        let path = path.strip_prefix("_data/").unwrap_or(path);
        format!("fetched from the other place, as the backup is damaged: {path}")
    });
    problems
        .map(|problem| format!("not set: {problem}"))
        .chain(rescued)
        .chain(lost)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The output of a step whose job has printed these lines.
    async fn output_of(step: BackupStep, lines: &[Value]) -> Result<StepOutput, Error> {
        let lines: Vec<_> = lines.iter().map(|line| Ok(line.to_string())).collect();
        let mut answer = Answer::new(
            Box::pin(futures::stream::iter(lines)),
            ("n1".into(), "pi-1"),
            &step,
        );
        answer.next_barrier(&|_| ()).await?;
        answer.finish()
    }

    #[tokio::test]
    async fn only_a_complete_snapshot_counts_as_a_volumes_backup() {
        let lines = [
            json!({ "id": "db", "aux": { "Id": "s1" } }),
            json!({ "id": "photos", "aux": { "Id": "s2", "Problems": ["a.jpg can't be read"] } }),
            json!({ "id": "music", "error": "the disk is gone" }),
        ];
        let save = BackupStep::Save(management::Save::default());
        let backup = output_of(save, &lines).await.unwrap().backup;

        let snapshots: Vec<_> = backup.volumes.iter().map(|one| one.snapshot.as_deref()).collect();
        assert_eq!(snapshots, [Some("s1"), None, None]);
        assert_eq!(backup.failures.len(), 2);
    }

    #[tokio::test]
    async fn a_volume_that_kept_changing_unpaused_is_complete_with_a_note() {
        let lines = [json!({ "id": "db", "aux": { "Id": "s1" }, "restless": true })];
        let save = BackupStep::Save(management::Save::default());
        let output = output_of(save, &lines).await.unwrap();

        assert!(output.notes[0].contains("db kept changing"), "{:?}", output.notes);
        assert!(output.backup.volumes[0].snapshot.is_some());
    }

    #[tokio::test]
    async fn a_job_that_ends_after_its_progress_is_retried() {
        let lines = [json!({ "id": "cluster", "progressDetail": { "current": 1, "total": 2 } })];

        let error = output_of(BackupStep::SaveCluster, &lines).await.unwrap_err();
        assert!(matches!(error, Error::Unavailable(_)), "{error:?}");
    }
}
