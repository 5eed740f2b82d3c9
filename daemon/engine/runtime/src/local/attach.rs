//! `docker attach`: the live output of a container, and its input.

use super::{Local, Session};
use crate::locks::ContainerLock;
use bytes::Bytes;
use containerd::ignore_not_found;
use containerd_client::services::v1::CloseIoRequest;
use model::LocalContainer;
use std::path::Path;
use tokio::io::AsyncWriteExt as _;
use tokio::net::unix::pipe::OpenOptions;
use tokio::sync::{mpsc, oneshot};

/// Pieces that may wait for the container to read them.
const QUEUE: usize = 16;

impl Local {
    /// A container from now on, until its process ends; a standalone one may be yet to start. `writes`: the client wants to write to it,
    /// which only standalone containers read.
    pub fn attach(&self, container: &LocalContainer, writes: bool) -> Session {
        let output = self.engine.logs.subscribe(&container.id);
        let spec = container.task.spec.container_spec.as_ref();
        let reads = spec.and_then(|spec| spec.open_stdin).unwrap_or(false) && container.task.is_standalone();
        if !writes || !reads {
            return Session {
                input: None,
                output,
                alive: None,
            };
        }
        let (input, written) = mpsc::channel(QUEUE);
        let (alive, gone) = oneshot::channel::<()>();
        let (local, id) = (self.clone(), container.id.clone());
        let standalone = container.task.origin.standalone.as_ref();
        // A terminal's input is never closed: a client that detaches leaves the container running.
        let once = standalone.is_some_and(|standalone| standalone.stdin_once) && !container.terminal;
        tokio::spawn(async move {
            let lock = local.engine.locks.get(&id);
            let pipe = local.engine.run_folder(&id).join("stdin");
            let fed = tokio::select! {
                fed = feed(&lock, &pipe, written) => fed,
                // The client disconnected before the container ran.
                _ = gone => false,
            };
            if fed && once {
                let request = CloseIoRequest {
                    container_id: id,
                    exec_id: String::new(),
                    stdin: true,
                };
                if let Err(status) = ignore_not_found(local.engine.client.tasks().close_io(request).await) {
                    tracing::debug!(
                        error = status.message(),
                        "closing the input of a container failed"
                    );
                }
            }
        });
        Session {
            input: Some(input),
            output,
            alive: Some(alive),
        }
    }
}

/// Passes on what is written once the container has a process; true if its writer is done before that ends.
async fn feed(lock: &ContainerLock, pipe: &Path, mut written: mpsc::Receiver<Bytes>) -> bool {
    let mut runs = lock.running();
    if runs.wait_for(|runs| *runs).await.is_err() {
        return false;
    }
    // The shim holds both ends as well, so nothing is at its end when one of several writers leaves.
    let mut pipe = match OpenOptions::new().read_write(true).open_sender(pipe) {
        Ok(pipe) => pipe,
        Err(error) => {
            tracing::warn!(%error, "opening the input of a container failed");
            return false;
        }
    };
    let write = async {
        while let Some(piece) = written.recv().await {
            if pipe.write_all(&piece).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = write => true,
        _ = runs.wait_for(|runs| !*runs) => false,
    }
}
