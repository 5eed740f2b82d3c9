//! Calls on a process of a container. An empty `exec` means the container's main process.

use crate::Client;
use containerd_client::services::v1::{KillRequest, StartRequest, WaitRequest, WaitResponse};
use tonic::Status;

/// The type of [`shim_options`].
pub const SHIM_OPTIONS: &str = "containerd.runc.v1.Options";

/// Encodes the options that make a shim start a process with another OCI runtime than runc. The client library lacks their message.
pub fn shim_options(runtime: &str) -> Vec<u8> {
    const BINARY_NAME: u32 = 6;
    let mut message = Vec::new();
    prost::encoding::string::encode(BINARY_NAME, &runtime.to_owned(), &mut message);
    message
}

impl Client {
    /// Starts a created process, and returns its pid.
    pub async fn start(&self, container: &str, exec: &str) -> Result<u32, Status> {
        let request = StartRequest {
            container_id: container.to_owned(),
            exec_id: exec.to_owned(),
        };
        Ok(self.tasks().start(request).await?.into_inner().pid)
    }

    /// Waits until a process has exited.
    pub async fn wait(&self, container: &str, exec: &str) -> Result<WaitResponse, Status> {
        let request = WaitRequest {
            container_id: container.to_owned(),
            exec_id: exec.to_owned(),
        };
        Ok(self.tasks().wait(request).await?.into_inner())
    }

    /// Sends a signal to a process, or to `all` processes of the container.
    pub async fn kill(&self, container: &str, exec: &str, signal: u32, all: bool) -> Result<(), Status> {
        let request = KillRequest {
            container_id: container.to_owned(),
            exec_id: exec.to_owned(),
            signal,
            all,
        };
        self.tasks().kill(request).await.map(drop)
    }
}
