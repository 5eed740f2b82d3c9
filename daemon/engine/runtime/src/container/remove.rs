//! Removing a container: all of it with its task, and most of it when it is made anew.

use super::{Container, IMAGE_LABEL};
use crate::container_files;
use crate::exit_status::ExitStatus;
use crate::holds;
use crate::logs;
use containerd::{ignore_not_found, snapshot, status_error};
use containerd_client::services::v1::DeleteContainerRequest;
use exec::{Controller as _, Error};
use fsutil::threads::run_blocking;
use model::{Task, Timestamp};
use std::path::PathBuf;
use volumes::leftovers::RemovedTask;

/// Errors of a removal, which goes on after each of them and is tried again.
#[derive(Default)]
struct Errors(Vec<String>);

impl Errors {
    fn note<E: Into<Error>>(&mut self, outcome: Result<(), E>) {
        match outcome.map_err(Into::into) {
            Ok(()) | Err(Error::NotFound(_)) => {}
            Err(error) => self.0.push(error.to_string()),
        }
    }

    fn result(self) -> Result<(), Error> {
        match self.0.is_empty() {
            true => Ok(()),
            false => Err(Error::Temporary(self.0.join("; "))),
        }
    }
}

impl Container {
    /// Removes all of it. containerd's record goes last: by that the next daemon finds what this one did not come to.
    pub async fn remove_all(&self) -> Result<(), Error> {
        let mut errors = Errors::default();
        self.engine.sleep.forget(&self.id);
        self.end_all(&mut errors).await?;
        let (volumes, id, folder) = (self.engine.volumes.clone(), self.id.clone(), self.folder());
        let task = Some(self.task.clone()).filter(|task| !task.service_id.is_empty());
        let ended_at = self.ended_at.get().copied();
        let given_devices = self.engine.given_devices.clone();
        let released = run_blocking(move || {
            given_devices.forget(&id);
            // Of what a daemon before this one left only the id is known.
            let task = task.or_else(|| container_files::load_task(&folder));
            match task.as_ref().map(|task| (task, &task.origin.standalone)) {
                Some((task, None)) => volumes.release_task(&id, &removed(task, ended_at)),
                Some((_, Some(standalone))) => volumes.release(&id, standalone.takes_volumes()),
                None => volumes.release(&id, false),
            }
        });
        errors.note(released.await?);
        if errors.0.is_empty() {
            errors.note(discard(self.folder()).await);
            self.note_image_use().await;
        }
        if errors.0.is_empty() && self.delete_record().await? {
            self.publish("destroy", &[]);
        }
        errors.result()
    }

    /// Notes that its image was in use until now.
    async fn note_image_use(&self) {
        let record = self.engine.client.record(&self.id).await.ok().flatten();
        if let Some(image) = record.and_then(|mut record| record.labels.remove(IMAGE_LABEL)) {
            self.engine.images.note_use(&image).await;
        }
    }

    /// Removes what a power cut may have damaged. Its log and its volumes stay.
    pub async fn remove_damaged(&self) -> Result<(), Error> {
        let mut errors = Errors::default();
        self.end_all(&mut errors).await?;
        let folder = self.folder();
        let repair = move || {
            ExitStatus::forget(&folder)
                .and_then(|()| holds::forget_note(&folder))
                .and_then(|()| logs::repair(&folder))
        };
        let kept = run_blocking(repair).await?;
        errors.note(kept.map_err(|error| Error::Temporary(error.to_string())));
        errors.note(self.delete_record().await.map(drop));
        errors.result()
    }

    /// After a power cut, removes what went with it. Its root stays as well: it is a standalone container's.
    pub async fn recover(&self) -> Result<(), Error> {
        let mut errors = Errors::default();
        self.end_process(&mut errors).await?;
        let folder = self.folder();
        let mended = run_blocking(move || logs::repair(&folder)).await?;
        errors.note(mended.map_err(|error| Error::Temporary(error.to_string())));
        errors.result()
    }

    /// Its process, what that could write to, and what goes with a reboot.
    async fn end_all(&self, errors: &mut Errors) -> Result<(), Error> {
        self.end_process(errors).await?;
        let removed = snapshot::try_remove(&self.engine.client, self.id.clone()).await;
        errors.note(removed.map_err(status_error("removing")));
        Ok(())
    }

    /// Its process, and what goes with a reboot.
    async fn end_process(&self, errors: &mut Errors) -> Result<(), Error> {
        if self.process().await?.is_some() {
            errors.note(self.terminate().await);
        }
        errors.note(self.clean_up().await);
        self.engine.events.forget(&self.id);
        self.engine.health.forget(&self.id);
        self.engine.execs.forget(&self.id);
        self.engine.holds.forget(&self.id);
        self.engine.pause_counts.forget(&self.id);
        self.engine.shims.forget(&self.id);
        self.hang_watch().clear();
        errors.note(discard(self.run_folder()).await);
        Ok(())
    }

    /// Removes containerd's record; false if there was none.
    pub async fn delete_record(&self) -> Result<bool, Error> {
        let request = DeleteContainerRequest { id: self.id.clone() };
        let deleted = ignore_not_found(self.engine.client.containers().delete(request).await);
        Ok(deleted.map_err(status_error("removing"))?.is_some())
    }
}

fn removed(task: &Task, ended_at: Option<Timestamp>) -> RemovedTask {
    let service = &task.origin.service_name;
    let labels = [
        ("com.docker.swarm.service.name".to_owned(), service.clone()),
        ("com.docker.swarm.task.name".to_owned(), task.name()),
    ];
    RemovedTask {
        // A global service has one slot on this board, and the slots of a job are its runs.
        slot: match task.slot.filter(|_| !task.is_job()) {
            Some(slot) => format!("{service}.{slot}"),
            None => service.clone(),
        },
        labels: labels.into(),
        ended_at,
    }
}

async fn discard(folder: PathBuf) -> Result<(), Error> {
    let remove =
        move || atomicfile::remove_folder(&folder).map_err(|error| format!("{}: {error}", folder.display()));
    run_blocking(remove).await?.map_err(Error::Temporary)
}
