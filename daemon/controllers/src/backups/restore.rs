//! Restoring volumes on this board. Every way stages the files beside the volumes, and differs only in its [`Goal`].
//!
//! ```text
//!  measure ── fetch ── fetch what programs have changed meanwhile ─┬─ seal: the files wait for the leader's commit
//!                                                                  └─ swap at once
//! ```

use super::process::Process;
use super::{Backups, Repository};
use crate::lines::Lines;
use crate::{Need, Room};
use backup::job::Work;
use backup::{Measured, Reuse, Shortage, Staged, StagedRestore, StagingState};
use fsutil::threads::run_blocking;
use futures::FutureExt as _;
use management::{Restore, StagingPass};
use model::{Exclusions, OperationId, size_in_words};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use server::Error;
use server::backend::backups::BackupRequest;
use volumes::{RestoreOrigin, StagingArea, VolumeError, Volumes};

/// How often files are fetched before a swap, while shared files keep changing.
const MAX_ROUNDS: usize = 4;

/// How far a restore takes its volumes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// A pass of an operation, which settles the volumes later.
    Pass(StagingPass),
    /// The files take the volumes' places at once, and nothing is left to settle.
    Replace,
}

/// The restore of one volume, as it was asked for.
#[derive(Clone)]
pub(super) struct Wanted {
    /// The snapshot, its path, and the volume.
    subject: [String; 3],
    replace: bool,
    partial: bool,
    excluded: Exclusions,
    undoes: Option<OperationId>,
}

impl Wanted {
    pub fn of(restore: &Restore) -> Self {
        let path = model::snapshot_path(&restore.source);
        Self {
            subject: [restore.snapshot.clone(), path, restore.volume.clone()],
            replace: restore.replace,
            partial: restore.partial,
            excluded: restore.excluded.clone(),
            undoes: restore.undoes.clone(),
        }
    }

    fn volume(&self) -> &String {
        &self.subject[2]
    }

    fn origin(&self) -> RestoreOrigin {
        let [snapshot, path, _] = &self.subject;
        RestoreOrigin {
            snapshot: snapshot.clone(),
            source: model::data_name(path).unwrap_or_default().to_owned(),
            undoes: self.undoes.clone(),
        }
    }

    /// Refuses to replace a volume by a damaged backup, unless the user has agreed.
    fn check_lost(&self, lost: &[String]) -> Result<(), Error> {
        if lost.is_empty() || self.partial || !self.replace || self.undoes.is_some() {
            return Ok(());
        }
        Err(Error::Invalid(format!(
            "the backup of {} is damaged, so the volume stays as it is. Choose an earlier backup (--snapshot ID) or \
             the second place (--second). Or restore the volume's intact files: bramble restore --volume, with --as NAME \
             or with --replace --partial. Lost: {}",
            self.volume(),
            in_volume(lost).join(", ")
        )))
    }
}

/// Describes complete files, in a line of their journal. A repeated request must not discard them: a leader may already know that they are
/// complete.
#[derive(Serialize, Deserialize)]
struct Receipt {
    subject: [String; 3],
    restored: Staged,
}

/// The result for a volume, if these receipts have it.
fn read_receipt(receipts: Option<&str>, wanted: &Wanted) -> Option<Staged> {
    let mut all = receipts?
        .lines()
        .filter_map(|line| serde_json::from_str::<Receipt>(line).ok());
    all.find(|receipt| receipt.subject == wanted.subject)
        .map(|receipt| receipt.restored)
}

/// A volume that has work left.
#[derive(Clone)]
struct Pending {
    wanted: Wanted,
    area: StagingArea,
}

impl Pending {
    fn job(&self) -> StagedRestore {
        let [snapshot, path, _] = self.wanted.subject.clone();
        StagedRestore {
            snapshot,
            path,
            folder: self.area.files(),
            alone: self.area.is_replicated,
            reuse: Reuse {
                live: self.area.live_data(),
                scratch: self.area.scratch(),
            },
        }
    }

    /// The area of complete files, which keeps today's files where the snapshot has lost its own.
    fn complete_area(&self, staged: &Staged) -> StagingArea {
        self.area.clone().lacking(&in_volume(&staged.restored.lost))
    }

    fn receipt(&self, staged: &Staged) -> String {
        json!(Receipt {
            subject: self.wanted.subject.clone(),
            restored: staged.clone(),
        })
        .to_string()
    }
}

/// The volumes of a restore, and their place on this board. Its functions block.
#[derive(Clone)]
struct Share {
    volumes: Volumes,
    operation: Option<OperationId>,
    goal: Goal,
    /// Volumes that an earlier attempt has sealed or swapped.
    done: Vec<(String, Staged)>,
    pending: Vec<Pending>,
}

impl Share {
    /// Finds what is left to do. For a seal, holds the local volumes.
    fn begin(&mut self, all: Vec<Wanted>) -> Result<(), VolumeError> {
        let sealed = self
            .operation
            .as_ref()
            .and_then(|id| self.volumes.staged_receipt(id));
        let replicated = self.volumes.replicated_names();
        let mut local = all.iter().filter(|wanted| !replicated.contains(wanted.volume()));
        let is_sealed = local.all(|wanted| read_receipt(sealed.as_deref(), wanted).is_some());
        for wanted in all {
            if let Some(staged) = read_receipt(sealed.as_deref(), &wanted).filter(|_| is_sealed) {
                self.done.push((wanted.volume().clone(), staged));
                continue;
            }
            let area = self
                .volumes
                .staging_area(self.operation.as_ref(), wanted.volume(), wanted.replace)?
                .keeping(wanted.excluded.clone())
                .with_origin(wanted.origin());
            if area.is_replicated && wanted.undoes.is_some() {
                return Err(VolumeError::Invalid(format!(
                    "{} is a replicated volume now, so its restore can't be undone",
                    area.name
                )));
            }
            match read_receipt(area.swapped_receipt().as_deref(), &wanted) {
                Some(staged) => self.done.push((area.name, staged)),
                None if area.is_exposed() && self.goal == Goal::Pass(StagingPass::Fetch) => {}
                None => self.pending.push(Pending { wanted, area }),
            }
        }
        let local = self.pending.iter().filter(|one| !one.area.is_replicated);
        let local: Vec<String> = local.map(|one| one.area.name.clone()).collect();
        match (&self.operation, self.goal) {
            (Some(id), Goal::Pass(StagingPass::Seal)) if !local.is_empty() => {
                self.volumes.hold_for_restore(id, &local)
            }
            _ => Ok(()),
        }
    }

    fn states(&self) -> Vec<StagingState> {
        self.pending.iter().map(|one| one.job().state()).collect()
    }

    /// Seals or swaps the complete files of the pending volumes, if that is the goal.
    fn end(&self, staged: &[Staged]) -> Result<(), VolumeError> {
        let mut all = self.pending.iter().zip(staged);
        match (&self.operation, self.goal) {
            (Some(id), Goal::Pass(StagingPass::Seal)) => {
                let local = all.filter(|(one, _)| !one.area.is_replicated);
                let (areas, receipts): (Vec<_>, Vec<_>) = local
                    .map(|(one, staged)| (one.complete_area(staged), one.receipt(staged)))
                    .unzip();
                match areas.is_empty() {
                    true => Ok(()),
                    false => self.volumes.seal_restore(id, &areas, &receipts.join("\n")),
                }
            }
            (_, Goal::Replace | Goal::Pass(StagingPass::Swap)) => all.try_for_each(|(one, staged)| {
                self.volumes
                    .swap_staged(&one.complete_area(staged), &one.receipt(staged))
            }),
            _ => Ok(()),
        }
    }

    /// Gives back the room of a restore that no step will settle or resume.
    fn discard(&self) {
        for Pending { area, .. } in &self.pending {
            if let Err(error) = area.discard() {
                tracing::warn!(%error, "discarding the files of a restore failed");
            }
            area.empty_trash();
        }
    }
}

/// Volumes that are to be restored.
pub(super) struct Restoring {
    share: Share,
    repository: Repository,
    room: Room,
    board: String,
}

impl Restoring {
    /// Checks that the volume of a request can come back. The next attempt of an `operation` resumes, even if
    /// the volume does not wait for the operation's commit.
    pub async fn of_request(
        backups: &Backups,
        operation: Option<OperationId>,
        request: BackupRequest,
        undoes: Option<OperationId>,
        repository: Repository,
    ) -> Result<Self, Error> {
        model::check_data_name(&request.volume).map_err(Error::Invalid)?;
        if model::data_name(&request.path).is_none() {
            return Err(Error::Invalid(format!("{} is not a volume", request.path)));
        }
        if request.replace {
            backups.users.refuse(&request.volume).await?;
        }

        let is_replicated = backups
            .runtime
            .volumes()
            .replicated_names()
            .contains(&request.volume);
        let goal = match request.operation {
            None => Goal::Replace,
            // No settling would put its files in place.
            Some(_) if is_replicated => {
                return Err(Error::Conflict(format!(
                    "{} is a replicated volume now: repeat the restore",
                    request.volume
                )));
            }
            Some(_) => Goal::Pass(StagingPass::Seal),
        };

        let excluded = request.scope.excluded.get(&request.volume).cloned();
        let wanted = Wanted {
            excluded: excluded.unwrap_or_default(),
            subject: [request.snapshot, request.path, request.volume],
            replace: request.replace,
            partial: request.partial,
            undoes,
        };
        Self::begin(backups, operation, vec![wanted], goal, repository).await
    }

    /// Checks that the volumes can come back. The caller holds the backup slot.
    pub async fn begin(
        backups: &Backups,
        operation: Option<OperationId>,
        wanted: Vec<Wanted>,
        goal: Goal,
        repository: Repository,
    ) -> Result<Self, Error> {
        let mut share = Share {
            volumes: backups.runtime.volumes().clone(),
            operation,
            goal,
            done: Vec::new(),
            pending: Vec::new(),
        };
        let begun = run_blocking(move || share.begin(wanted).map(|()| share));
        let begun = begun.await.map_err(Error::internal)?;

        Ok(Self {
            share: begun.map_err(|error| Error::Conflict(error.to_string()))?,
            repository,
            room: backups.room.clone(),
            board: backups.hostname().to_owned(),
        })
    }

    /// The volumes that are neither sealed nor swapped yet.
    pub fn pending(&self) -> Vec<String> {
        self.share
            .pending
            .iter()
            .map(|one| one.area.name.clone())
            .collect()
    }

    /// Takes the volumes to the goal, and returns the files that their backups have lost. Unless all others arrive, a volume stays absent
    /// or unchanged.
    pub async fn run(self, lines: &Lines) -> Result<Vec<String>, Error> {
        let outcome = Box::pin(self.reach_goal(lines)).await;
        let is_kept = match (&outcome, self.share.goal) {
            (Err(Error::Unavailable(_)), _) => self.share.operation.is_some(),
            (_, Goal::Replace) => false,
            // The app is stopped, and must not wait for the deletion.
            (_, Goal::Pass(StagingPass::Seal | StagingPass::Swap)) => true,
            (outcome, Goal::Pass(_)) => outcome.is_ok(),
        };
        if !is_kept {
            self.on_disk(Share::discard).await?;
        }
        let (mut lost, results) = (Vec::new(), self.pending().into_iter().zip(outcome?));
        for (volume, mut staged) in results.chain(self.share.done) {
            staged.restored.lost = in_volume(&staged.restored.lost);
            let line = json!({ "id": volume, "aux": staged });
            lines.send(&line).await.map_err(Error::Unavailable)?;
            lost.append(&mut staged.restored.lost);
        }
        Ok(lost)
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Share) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let share = self.share.clone();
        run_blocking(move || work(&share)).await.map_err(Error::internal)
    }

    /// Returns the result for each pending volume, unless they are only measured.
    async fn reach_goal(&self, lines: &Lines) -> Result<Vec<Staged>, Error> {
        let mut states = self.on_disk(Share::states).await?;
        self.measure(&states, lines).await?;
        if self.share.goal == Goal::Pass(StagingPass::Measure) {
            return Ok(Vec::new());
        }
        for _ in 0..=MAX_ROUNDS {
            let is_current = states
                .iter()
                .all(|state| matches!(state, StagingState::Current(_)));
            let staged = self.fetch(states, lines).await?;
            if is_current || self.share.goal == Goal::Pass(StagingPass::Fetch) {
                let ended = self.on_disk(move |share| share.end(&staged).map(|()| staged));
                return ended.await?.map_err(Error::internal);
            }
            states = self.on_disk(Share::states).await?;
        }
        Err(Error::Conflict(format!(
            "a process keeps writing to {} on {}, so nothing was replaced: stop the process, and try again",
            self.pending().join(" or "),
            self.board
        )))
    }

    /// Fails if the volumes that are not staged yet can't be restored.
    async fn measure(&self, states: &[StagingState], lines: &Lines) -> Result<(), Error> {
        let all = self.share.pending.iter().zip(states);
        let incomplete = all.filter(|(_, state)| **state == StagingState::Incomplete);
        let incomplete: Vec<&Pending> = incomplete.map(|(one, _)| one).collect();
        let Some(first) = incomplete.first() else {
            return Ok(());
        };
        self.on_disk(|share| {
            share.volumes.finish_set_aside();
            share.pending.iter().for_each(|one| one.area.empty_trash());
        })
        .await?;

        let work = || Work::Measure(incomplete.iter().map(|one| one.job()).collect());
        let mut measured: Measured = self.run_job(work(), &first.area.name, lines).await?;
        for (one, lost) in incomplete.iter().zip(&measured.lost) {
            one.wanted.check_lost(lost)?;
        }

        if !measured.shortages.is_empty() {
            for shortage in &measured.shortages {
                self.make_room(&incomplete, shortage).await;
            }
            measured = self.run_job(work(), &first.area.name, lines).await?;
        }
        match measured.shortages.first() {
            Some(shortage) => Err(Error::Invalid(no_room(&incomplete, shortage, &self.board))),
            None => Ok(()),
        }
    }

    async fn make_room(&self, measured: &[&Pending], shortage: &Shortage) {
        let first = shortage
            .restores
            .first()
            .and_then(|position| measured.get(*position));
        // Nothing on the board's own disks makes room in a replicated volume.
        let Some(Pending { wanted, area }) = first.filter(|one| !one.area.is_replicated) else {
            return;
        };

        let need = match wanted.undoes.clone() {
            Some(action) => Need::BytesForUndo(shortage.needed, action),
            None => Need::Bytes(shortage.needed),
        };
        self.room.make(&area.files(), need).await;
    }

    /// Stages what each pending volume lacks.
    async fn fetch(&self, states: Vec<StagingState>, lines: &Lines) -> Result<Vec<Staged>, Error> {
        let mut all = Vec::new();
        for (one, state) in self.share.pending.iter().zip(states) {
            let mut staged = match state {
                StagingState::Current(staged) => staged,
                StagingState::Incomplete | StagingState::Changed => {
                    let area = one.area.clone();
                    self.on_disk(move |_| area.create())
                        .await?
                        .map_err(Error::internal)?;
                    self.run_job(one.job().into(), &one.area.name, lines).await?
                }
            };
            one.wanted.check_lost(&staged.restored.lost)?;

            // An undo takes only the unchanged files from the snapshot, and its seal fails if one of those is lost.
            if one.wanted.undoes.is_some() {
                staged.restored.lost.clear();
            }
            all.push(staged);
        }
        Ok(all)
    }

    async fn run_job<T: DeserializeOwned>(
        &self,
        work: Work,
        volume: &str,
        lines: &Lines,
    ) -> Result<T, Error> {
        let mut process = Process::start(&self.repository.job(work)).await?;
        let result = process.result::<T>(volume, lines).await;
        let is_cancelled = lines.closed().now_or_never().is_some();
        let result = result.map_err(|reason| match is_cancelled || process.was_interrupted() {
            true => Error::Unavailable(reason),
            false => Error::Invalid(reason),
        });
        process.kill().await;
        result
    }
}

/// Paths of a snapshot as users know them.
fn in_volume(paths: &[String]) -> Vec<String> {
    let short = |path: &String| path.strip_prefix("_data/").unwrap_or(path).to_owned();
    paths.iter().map(short).collect()
}

fn no_room(measured: &[&Pending], shortage: &Shortage, board: &str) -> String {
    let areas = shortage
        .restores
        .iter()
        .filter_map(|position| measured.get(*position));
    let areas: Vec<&StagingArea> = areas.map(|one| &one.area).collect();
    let names: Vec<&str> = areas.iter().map(|area| area.name.as_str()).collect();
    let reserve = match shortage.reserve {
        0 => String::new(),
        bytes => format!(", of which {} must stay free", size_in_words(bytes)),
    };
    let advice = match areas.iter().any(|area| area.is_replicated) {
        true => "Grow the volume (docker volume create with a larger size), or delete files in it",
        false => "Delete files that you don't need, or move a volume to a larger disk (bramble volume move)",
    };
    format!(
        "{board} has no room to restore {}: the files that differ need {}, and {} are free{reserve}. Nothing was changed. {advice}, and try again",
        names.join(", "),
        size_in_words(shortage.needed),
        size_in_words(shortage.free),
    )
}
