//! Starting a container's process.

use super::Container;
use crate::container_files;
use crate::errors::{in_runcs_words, start_failure};
use crate::exit_status::ExitStatus;
use crate::holds;
use crate::logs::fifo;
use crate::seccomp_cache;
use containerd::status_error;
use containerd_client::services::v1::CreateTaskRequest;
use exec::Error;
use fsutil::threads::run_blocking;
use model::log::Source;
use std::path::Path;
use std::sync::Arc;
use tonic::Status;

impl Container {
    /// Reads its output into its log.
    pub fn attach_logs(&self) -> Result<(), Error> {
        let (run, folder) = (self.run_folder(), self.folder());
        self.engine
            .logs
            .attach(&self.id, &run, &folder, self.log_limits()?)
    }

    /// True if a previous daemon held the container until that daemon exited.
    pub async fn was_held(&self) -> Result<bool, Error> {
        let folder = self.folder();
        run_blocking(move || holds::is_noted(&folder)).await
    }

    /// Clears the hold: the next exit of the process is a real one.
    pub async fn forget_hold(&self) {
        let folder = self.folder();
        if let Ok(Err(error)) = run_blocking(move || holds::forget_note(&folder)).await {
            tracing::warn!(container = %self.id, %error, "clearing a container's hold marker failed");
        }
    }

    /// Saves later containers the compilation of its seccomp filter.
    async fn learn_filter(&self) {
        let (engine, folder) = (
            self.engine.clone(),
            Path::new(seccomp_cache::STATE).join(&self.id),
        );
        // It fails only while the daemon ends.
        let _ = run_blocking(move || engine.oci_runtime.filters.learn(&folder)).await;
    }

    /// Starts its process again after a hold. Its volumes may be others by now.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub async fn start_again(&self) -> Result<(), Error> {
        self.wake_app().await;
        Box::pin(self.make()).await?;
        let folder = self.folder();
        let forgotten = run_blocking(move || ExitStatus::forget(&folder)).await?;
        forgotten.map_err(|error| Error::Temporary(format!("removing an exit code: {error}")))?;
        self.run().await?;
        // Only now: the hold and its marker make a failed start be retried.
        self.engine.holds.forget(&self.id);
        self.forget_hold().await;
        Ok(())
    }

    /// Starts its process, which must not be there. What it needs for that was made before.
    ///
    /// # Errors
    /// [`Error::Fatal`] if there is no such program, or it can't be started.
    pub async fn run(&self) -> Result<(), Error> {
        self.engine.recovery.wait_until_usable().await?;
        Box::pin(self.take_over_volumes()).await?;
        Box::pin(self.copy_configs()).await?;
        self.attach().await?;
        // Until the OCI runtime has mounted them: it takes paths only, no open files.
        let of_volumes = self.engine.volumes.mount_subpaths(self.subpaths()?).await?;
        let subpaths = (of_volumes, Box::pin(self.mount_images()).await?);
        self.attach_logs()?;
        crate::oom::forget(&self.run_folder());
        let pipe = |source| fifo(&self.run_folder(), source).display().to_string();
        let terminal = self.spec().and_then(|spec| spec.tty).unwrap_or(false);
        let request = CreateTaskRequest {
            container_id: self.id.clone(),
            rootfs: self.rootfs().await?,
            stdin: self.stdin()?,
            stdout: pipe(Source::Stdout),
            stderr: if terminal {
                String::new()
            } else {
                pipe(Source::Stderr)
            },
            terminal,
            options: self.engine.oci_runtime.options(&self.task),
            ..CreateTaskRequest::default()
        };
        let started = async {
            let shim = self.engine.shims.enter(&self.id).await;
            let turn = Arc::new(self.engine.starts.turn().await);
            let (mut tasks, held) = (self.engine.client.tasks(), Arc::clone(&turn));
            let create = async move {
                let _held = (held, shim);
                tasks.create(request).await.map(drop)
            };
            let watch = self.hang_watch();
            watch
                .during(self.engine.creations.request(&self.id, create))
                .await?;
            tokio::join!(self.learn_filter(), async {
                self.oom_score().correct(None).await
            });
            if let Err(error) = self.publish_start().await {
                tracing::debug!(%error, "publishing the events of a start failed");
            }
            watch.during(self.engine.client.start(&self.id, "")).await
        }
        .await;
        run_blocking(move || drop(subpaths)).await?;
        if let Err(status) = started {
            self.engine.failing_images.note_failure(&self.task);
            let status = Status::new(status.code(), self.redactor().await.redact(status.message()));
            if let Err(error) = self.clean_up().await {
                tracing::debug!(%error, "cleaning up after a failed start failed");
            }
            let message = in_runcs_words(status.message());
            let text = format!("starting container failed: {}", short(&message));
            let reason = start_failure(&message);
            return Err(
                match (status_error("starting container failed")(status), reason) {
                    // containerd is being restarted, or the board is busy.
                    (temporary @ Error::Temporary(_), _) => temporary,
                    (_, Some(reason)) => Error::Because(reason, text),
                    (_, None) => Error::Fatal(text),
                },
            );
        }
        container_files::save_start(&self.run_folder());
        self.publish("start", &[]);
        Ok(())
    }
}

/// The part of the OCI runtime's message that names the cause.
fn short(message: &str) -> String {
    let at = message
        .find("exec: ")
        .or_else(|| message.rfind("runc create failed: "))
        .or_else(|| message.rfind("OCI runtime "))
        .unwrap_or(0);
    message[at..].trim_end_matches(": unknown").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runcs_message_is_made_short() {
        let long = "failed to create shim task: OCI runtime create failed: runc create failed: unable to start container \
                    process: exec: \"nosuch\": executable file not found in $PATH: unknown";
        assert_eq!(
            short(long),
            "exec: \"nosuch\": executable file not found in $PATH"
        );
        assert_eq!(short("something else"), "something else");
    }
}
