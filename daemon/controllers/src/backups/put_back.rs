//! Restores a file or folder within a volume that stays in use: a job fetches it beside the volume, and renames move it in. A share
//! gets a copy.

use super::answer::Answer;
use super::process::{Job, Process};
use super::shares::{HeldShare, unless_lost};
use super::{Backups, Repository};
use crate::lines::Lines;
use crate::{Need, Room};
use backup::job::Work;
use backup::{Measured, Restored, Reuse, StagedRestore};
use executor::StepContext;
use fsutil::threads::run_blocking;
use futures::future::join;
use httpd::body;
use management::{BackupStep, Progress, PutBack, StepOutput, StepRepository};
use model::{AsideCause, NodeId, Notice, OperationId, VOLUMES_PATH, size_in_words};
use serde::de::DeserializeOwned;
use serde_json::json;
use server::Error;
use server::peers::calls::MAX_LINE;
use std::path::PathBuf;
use volumes::{VolumeFiles, Volumes};

impl Backups {
    /// Returns once the fetched files are in place or removed, also if the step is cancelled. The caller holds the backup slot.
    pub(crate) async fn put_back(
        &self,
        context: &StepContext,
        spec: &PutBack,
        repository: &StepRepository,
    ) -> Result<StepOutput, Error> {
        context.report(Progress::message(Notice::volume(&spec.volume)));
        let step = BackupStep::PutBack(spec.clone());
        let repository = self.places.of_step(repository).await?;
        let volumes = self.runtime.volumes().clone();
        // After a reboot the step arrives before replicated volumes are mounted.
        if let Some(reason) = volumes.mount_obstacle(&spec.volume) {
            return Err(Error::Unavailable(reason));
        }
        let files = volumes.files(&spec.volume).await?;
        let (own, name) = (volumes.clone(), spec.volume.clone());
        let begun = run_blocking(move || own.begin_put_back(&name));
        let folder = begun.await.map_err(Error::internal)??;
        let path = saved_path(spec);
        let source = folder.join(path.file_name().unwrap_or_default());
        let restore = StagedRestore {
            snapshot: spec.snapshot.clone(),
            path: path.to_string_lossy().into_owned(),
            folder: folder.clone(),
            alone: volumes.replicated_names().contains(&spec.volume),
            reuse: Reuse {
                live: None,
                scratch: folder.clone(),
            },
        };
        let fetching = |lines| fetch(&repository, &self.room, restore, spec, lines);
        let done = match Box::pin(self.follow_fetch(context, &step, fetching)).await {
            Ok(output) if volumes.share(&spec.volume).is_some() => {
                Box::pin(copy_in(&volumes, &files, source, spec, output)).await
            }
            Ok(output) if spec.is_repair => repair(&files, source, spec, output).await,
            Ok(output) => move_in(&files, source, spec, Some(context.operation.clone()))
                .await
                .map(|()| output),
            Err(error) => Err(error),
        };
        let ended = run_blocking(move || volumes.end_put_back(&folder));
        ended.await.map_err(Error::internal)?;
        done
    }

    /// Returns when the jobs have exited. A cancelled step drops their lines, which stops them.
    async fn follow_fetch<Fetching: Future<Output = Result<(), Error>>>(
        &self,
        context: &StepContext,
        step: &BackupStep,
        fetching: impl FnOnce(Lines) -> Fetching,
    ) -> Result<StepOutput, Error> {
        let (lines, output) = Lines::channel();
        let board = (NodeId::from(self.cluster.node.id()), self.hostname());
        let mut answer = Answer::new(body::lines(output, MAX_LINE), board, step);
        let reading = async move {
            let report = |progress: Progress| context.report(progress);
            context.cancellable(answer.next_barrier(&report)).await?;
            Ok::<_, Error>(answer)
        };
        let (ended, read) = join(Box::pin(fetching(lines)), reading).await;
        let answer = read?;
        ended?;
        answer.finish()
    }
}

/// The entry's path in the snapshot.
fn saved_path(spec: &PutBack) -> PathBuf {
    let path = format!("{VOLUMES_PATH}{}/_data/{}", spec.volume, spec.from);
    PathBuf::from(path).components().collect()
}

/// Checks the room, and writes the entry into the restore's folder.
async fn fetch(
    repository: &Repository,
    room: &Room,
    restore: StagedRestore,
    spec: &PutBack,
    lines: Lines,
) -> Result<(), Error> {
    let measuring = repository.job(Work::Measure(vec![restore.clone()]));
    let mut measured: Measured = run(&measuring, &spec.volume, &lines).await?;
    if let Some(shortage) = measured.shortages.first().filter(|_| !restore.alone) {
        room.make(&restore.folder, Need::Bytes(shortage.needed)).await;
        measured = run(&measuring, &spec.volume, &lines).await?;
    }
    if let Some(shortage) = measured.shortages.first() {
        return Err(Error::Conflict(format!(
            "{} needs {}, and the disk of {} has room for {}, so nothing was changed. Put back a smaller folder, delete files, or move the \
             volume to a larger disk",
            spec.from,
            size_in_words(shortage.needed),
            spec.volume,
            size_in_words(shortage.free.saturating_sub(shortage.reserve))
        )));
    }
    let job = repository.job(Work::RestoreEntry {
        snapshot: restore.snapshot,
        path: restore.path,
        folder: restore.folder,
        alone: restore.alone,
    });
    let restored: Restored = run(&job, &spec.volume, &lines).await?;
    let line = json!({ "id": spec.volume, "aux": restored });
    lines.send(&line).await.map_err(Error::Unavailable)
}

async fn run<T: DeserializeOwned>(job: &Job, volume: &str, lines: &Lines) -> Result<T, Error> {
    let mut process = Process::start(job).await?;
    let result = process.result(volume, lines).await;
    let result = result.map_err(|reason| match process.was_interrupted() {
        true => Error::Unavailable(reason),
        false => Error::Invalid(reason),
    });
    process.kill().await;
    result
}

/// Replaces a rotten file, unless a program has written or removed the file since.
async fn repair(
    files: &VolumeFiles,
    source: PathBuf,
    spec: &PutBack,
    mut output: StepOutput,
) -> Result<StepOutput, Error> {
    if !output.backup.failures.is_empty() {
        return Err(Error::Invalid("its held backup is damaged too".to_owned()));
    }

    let (restored, path) = (source.clone(), spec.to.clone());
    let preparing = files.with(move |tree| match tree.prepare_repair(&restored, &path)? {
        // The program would go on writing to the replaced file, and lose those writes.
        Some(inode) if backup::is_open_for_writing(inode) => Err(Error::Conflict(
            "a program has the file open for writing: stop its app, and repeat the repair".to_owned(),
        )),
        inode => Ok(inode.is_some()),
    });

    if preparing.await? {
        move_in(files, source, spec, None).await?;
        output.notes.push(format!("{} is repaired", spec.to));
    } else {
        output.notes.push(format!(
            "{} was changed or removed meanwhile, and is left as it is",
            spec.to
        ));
    }
    Ok(output)
}

/// Can't be cancelled: the renames take little time, and half of them would leave a mixture.
/// The replaced files are set aside as the action `undo`.
async fn move_in(
    files: &VolumeFiles,
    source: PathBuf,
    spec: &PutBack,
    undo: Option<OperationId>,
) -> Result<(), Error> {
    let PutBack {
        from, to, replace, ..
    } = spec.clone();
    let moved = files.run(move |files| {
        if source.symlink_metadata().is_err() {
            return Err(damaged(&from));
        }

        let Some(id) = undo.filter(|_| replace) else {
            return files.access(|tree| tree.put_back(&source, &to, replace, None));
        };
        let cause = AsideCause::Replacement { path: to.clone() };
        files.keeping(&id, cause, |tree, aside| {
            tree.put_back(&source, &to, replace, aside)
        })
    });
    moved.await
}

/// Copies the fetched files to a share's server. Nothing is set aside there.
async fn copy_in(
    volumes: &Volumes,
    files: &VolumeFiles,
    source: PathBuf,
    spec: &PutBack,
    mut output: StepOutput,
) -> Result<StepOutput, Error> {
    let share = HeldShare::open(volumes, &spec.volume).await?;

    let PutBack {
        from, to, replace, ..
    } = spec.clone();
    let copying = files.with(move |tree| match source.symlink_metadata() {
        Ok(_) => tree.copy_back(&source, &to, replace),
        Err(_) => Err(damaged(&from)),
    });
    let skipped = unless_lost(&[share], copying)
        .await
        .map_err(Error::Unavailable)??;

    output
        .notes
        .extend(skipped.iter().map(|line| format!("not put back: {line}")));
    Ok(output)
}

fn damaged(path: &str) -> Error {
    Error::Invalid(format!("the backup of {path} is damaged: choose another backup"))
}
