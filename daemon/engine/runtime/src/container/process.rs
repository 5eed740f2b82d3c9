//! The container's process in containerd: its state, its exit, and the clean-up after it.

use super::Container;
use crate::cgroup;
use crate::container_files;
use crate::exit_status::{self, ExitStatus};
use crate::oci;
use crate::{oom, secrets};
use containerd::{ignore_not_found, status_error};
use containerd_client::services::v1::{DeleteTaskRequest, GetRequest, ResumeTaskRequest, UpdateTaskRequest};
use containerd_client::types::v1::{Process, Status as State};
use exec::Error;
use fsutil::threads::run_blocking;
use prost_types::Any;
use tonic::{Code, Status};

/// Publishes the end of a process when it is dropped.
struct PublishEnd<'a>(&'a Container, &'a ExitStatus);

impl Drop for PublishEnd<'_> {
    fn drop(&mut self) {
        let Self(container, ended) = self;
        container.engine.events.publish_deferred(&container.id);
        if ended.out_of_memory && oom::note(&container.run_folder()) {
            container.publish("oom", &[]);
        }
        let more = [
            ("exitCode", ended.exit_code.to_string()),
            ("execDuration", ended.lasted().as_secs().to_string()),
        ];
        container.publish("die", &more);
    }
}

impl Container {
    /// State and process id of containerd's task; none if there is no task.
    ///
    /// # Errors
    /// [`Error::Temporary`] also if containerd does not know the state.
    pub async fn process(&self) -> Result<Option<(State, u32)>, Error> {
        self.engine.creations.wait(&self.id).await;
        if self.engine.recovery.runs_nothing().await {
            return Ok(None);
        }
        let request = GetRequest {
            container_id: self.id.clone(),
            exec_id: String::new(),
        };
        let found = ignore_not_found(self.engine.client.tasks().get(request).await)
            .map_err(status_error("container"))?;
        known(found.and_then(|answer| answer.into_inner().process))
    }

    pub async fn kill(&self, signal: u32, all: bool) -> Result<(), Error> {
        match self
            .hang_watch()
            .during(self.engine.client.kill(&self.id, "", signal, all))
            .await
        {
            Ok(()) => Ok(()),
            // It ended by itself meanwhile.
            Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => Ok(()),
            Err(status) => Err(status_error("stopping")(status)),
        }
    }

    /// Resumes a paused process. If it was paused for a backup, the backup no longer controls it.
    pub async fn resume(&self) -> Result<(), Status> {
        let request = ResumeTaskRequest {
            container_id: self.id.clone(),
        };
        self.engine.client.tasks().resume(request).await?;
        self.note_resumed().await;
        Ok(())
    }

    /// Records the end of a pause.
    pub async fn note_resumed(&self) {
        self.engine
            .sleep
            .change_member(&self.id, |member| member.is_paused = false);
        self.forget_backup().await;
        self.publish("unpause", &[]);
    }

    /// Notes that it is not paused for a backup any more. False if it was not.
    pub async fn forget_backup(&self) -> bool {
        let (note, ids) = (self.engine.paused.clone(), [self.id.clone()]);
        match run_blocking(move || note.remove(&ids)).await {
            Ok(Ok(was_noted)) => was_noted,
            Ok(Err(error)) => {
                tracing::warn!(container = %self.id, %error, "clearing a container's paused-for-backup marker failed");
                false
            }
            Err(_) => false,
        }
    }

    /// Applies the limits of the task to the running process.
    pub async fn update_limits(&self) -> Result<(), Error> {
        let mut resources = oci::usage(&self.task, self.engine.sysinfo)?;
        self.engine
            .oci_runtime
            .adapt(&mut resources, self.engine.sysinfo.cgroup_v2);
        let request = UpdateTaskRequest {
            container_id: self.id.clone(),
            resources: Some(Any {
                type_url: "types.containerd.io/opencontainers/runtime-spec/1/LinuxResources".to_owned(),
                value: serde_json::to_vec(&resources).map_err(|error| Error::Fatal(error.to_string()))?,
            }),
            ..UpdateTaskRequest::default()
        };
        ignore_not_found(self.engine.client.tasks().update(request).await)
            .map(drop)
            .map_err(status_error("changing limits"))
    }

    /// Waits for the process to end, and records nothing.
    pub async fn wait_exit(&self) -> Result<(), Error> {
        ignore_not_found(self.engine.client.wait(&self.id, "").await)
            .map(drop)
            .map_err(status_error("container"))
    }

    /// Reads its exit status; none while it has not ended.
    pub async fn exit_status(&self) -> Result<Option<ExitStatus>, Error> {
        ExitStatus::find(self.folder()).await
    }

    /// Waits for the process to end and records its exit status.
    pub async fn record_exit(&self) -> Result<ExitStatus, Error> {
        if let Some(ended) = self.exit_status().await? {
            return Ok(ended);
        }
        let answer = self.engine.client.wait(&self.id, "").await;
        let answer = answer.map_err(status_error("container"))?;
        let ended = ExitStatus {
            exit_code: answer.exit_status.into(),
            out_of_memory: oom::is_noted(&self.run_folder())
                || exit_status::out_of_memory(&oci::control_group(&self.task, &self.id)),
            started: container_files::load_start(&self.run_folder()),
            finished: Some(container_files::timestamp(answer.exited_at)),
            error: String::new(),
        };
        self.engine.shims.note_exit(&self.task, &ended);
        self.engine.failing_images.note_exit(&self.task, &ended);
        // A subscriber may immediately inspect or restart the container: so publish last, but also if the future is dropped.
        let publish = PublishEnd(self, &ended);
        let (kept, folder) = (ended.clone(), self.folder());
        if let Err(error) = run_blocking(move || kept.save(&folder)).await? {
            let text = format!("saving the exit code: {error}");
            if self.task.is_standalone() {
                return Err(Error::Temporary(text));
            }
            // Managers must learn of the exit anyway, to start another task on a board with a writable card.
            tracing::warn!(container = %self.id, "{text}");
        }
        let finished = self.clean_up().await;
        drop(publish);
        finished.map(|()| ended)
    }

    /// Records the exit status of a process that has exited, and cleans up after it. That is slow on a board that stops a hundred
    /// containers, and cancelling and retrying only makes it slower.
    pub async fn finish(&self) -> Result<(), Error> {
        if self.exit_status().await?.is_none() {
            match self.record_exit().await {
                // That cleans up, too.
                Ok(_) => return Ok(()),
                Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        self.clean_up().await
    }

    /// Cleans up after its process, its secrets included.
    pub async fn clean_up(&self) -> Result<(), Error> {
        let (folder, shm) = (self.files_folder(), self.shm_folder());
        let files = run_blocking(move || secrets::unmount(&folder).and(secrets::unmount(&shm))).await?;
        let files = files.map_err(|error| Error::Temporary(format!("unmounting secrets: {error}")));
        let cleared = self.delete_process().await;
        cleared.and(files).and(self.unmount_volumes().await)
    }

    /// Unmounts volumes that are elsewhere, unless another container needs them.
    pub async fn unmount_volumes(&self) -> Result<(), Error> {
        let volumes = &self.engine.volumes;
        volumes.unmount_remote(&self.id, ExitStatus::exists).await
    }

    /// Frees what only a running container needs; its log and its exit code stay.
    pub async fn delete_process(&self) -> Result<(), Error> {
        let deleted = self.delete_task().await;
        self.engine.logs.close(&self.id).await;
        let detached = self.engine.network.detach(&self.task.id).await;
        if deleted? {
            self.engine.events.publish_deferred(&self.id);
        }
        detached
    }

    /// Deletes containerd's task and the control group. False if there was no task.
    pub(super) async fn delete_task(&self) -> Result<bool, Error> {
        if self.engine.recovery.runs_nothing().await {
            return Ok(false);
        }
        let request = DeleteTaskRequest {
            container_id: self.id.clone(),
        };
        let shim = self.engine.shims.leave(&self.id).await;
        let deleted = ignore_not_found(self.engine.client.tasks().delete(request).await)
            .map_err(status_error("container"));
        drop(shim);
        if deleted.is_ok() {
            self.hang_watch().clear();
            let group = oci::control_group(&self.task, &self.id);
            if run_blocking(move || cgroup::clear(&group)).await? {
                tracing::info!(container = %self.id, "killed a process that containerd had left behind");
            }
        }
        Ok(deleted?.is_some())
    }
}

/// State and id of a process. containerd waits for a shim for two seconds, which a busy board may exceed, and then says that the state
/// is unknown: the process may run.
fn known(process: Option<Process>) -> Result<Option<(State, u32)>, Error> {
    match process.map(|process| (process.status(), process.pid)) {
        Some((State::Unknown, _)) => Err(Error::Temporary(
            "the container's state is unknown: its containerd shim timed out".to_owned(),
        )),
        known => Ok(known),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_of_unknown_state_is_not_taken_for_one_that_has_ended() {
        let process = |state: State| Process {
            status: state.into(),
            pid: 7,
            ..Process::default()
        };
        assert_eq!(known(None), Ok(None));
        assert_eq!(
            known(Some(process(State::Running))),
            Ok(Some((State::Running, 7)))
        );
        assert!(known(Some(process(State::Unknown))).is_err_and(|error| error.is_temporary()));
    }
}
