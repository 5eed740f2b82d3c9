//! Containers whose processes or shared memory another one shares: `--pid container:…` and `--ipc container:…`.

use super::Container;
use crate::container_files;
use crate::oci::{JoinedNamespaces, SHM_SIZE};
use crate::secrets;
use containerd_client::types::v1::Status as State;
use exec::Error;
use fsutil::threads::run_blocking;
use nix::mount::{MsFlags, mount};
use spec::{HostOptions, NamespaceMode};
use std::path::{Path, PathBuf};

impl Container {
    /// The namespaces that it joins: the kind, and the other container's id.
    fn shared_namespaces(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let modes = [("PID", &self.options.pid), ("IPC", &self.options.ipc)];
        modes.into_iter().filter_map(|(kind, mode)| match mode {
            NamespaceMode::Container(id) => Some((kind, id.as_str())),
            _ => None,
        })
    }

    /// True if it shares any: then its spec names a process, which is another one after each start of the other container.
    pub fn joins_namespaces(&self) -> bool {
        self.shared_namespaces().next().is_some()
    }

    /// The path of its `/dev/shm` on the board, if others may share it.
    pub(super) fn shm_folder(&self) -> PathBuf {
        self.run_folder().join("shm")
    }

    /// The processes whose namespaces it shares. A stopped container has none, so they are looked up again at each start.
    pub async fn joined_namespaces(&self) -> Result<JoinedNamespaces, Error> {
        let mut joined = JoinedNamespaces::default();
        match &self.options.ipc {
            NamespaceMode::Shareable => {
                let size = self.options.shm_size.unwrap_or(SHM_SIZE);
                let folder = self.shm_folder();
                let made = run_blocking(move || mount_shm(&folder, size)).await?;
                made.map_err(|error| Error::Temporary(format!("creating shared memory: {error}")))?;
                joined.shm = Some(self.shm_folder());
            }
            NamespaceMode::Container(id) => {
                joined.shm = Some(match self.ipc_mode_of(id).await? {
                    NamespaceMode::Host => "/dev/shm".into(),
                    _ => self.engine.run_folder(id).join("shm"),
                });
            }
            _ => {}
        }
        for (kind, id) in self.shared_namespaces() {
            let pid = self.process_of(id).await?;
            match kind {
                "PID" => joined.pid = pid,
                _ => joined.ipc = pid,
            }
        }
        Ok(joined)
    }

    /// Checks that the containers run whose namespaces it shares.
    ///
    /// # Errors
    /// [`Error::Fatal`] if one does not, or shares no memory.
    pub async fn can_join_namespaces(&self) -> Result<(), Error> {
        for (kind, id) in self.shared_namespaces() {
            let refuse = |why: &str| {
                Err(Error::Fatal(format!(
                    "failed to join {kind} namespace of container {id}: {why}"
                )))
            };
            if self.process_of(id).await?.is_none() {
                return refuse(&format!("container {id} is not running"));
            }
            let mode = self.ipc_mode_of(id).await?;
            if kind == "IPC" && !matches!(mode, NamespaceMode::Shareable | NamespaceMode::Host) {
                return refuse("non-shareable IPC (hint: use IpcMode:shareable for the donor container)");
            }
        }
        Ok(())
    }

    async fn ipc_mode_of(&self, id: &str) -> Result<NamespaceMode, Error> {
        let folder = self.engine.folder(id);
        let other = run_blocking(move || container_files::load_task(&folder)).await?;
        Ok(other.map(|task| HostOptions::of(&task).ipc).unwrap_or_default())
    }

    /// The pid of another container, if it is running.
    pub(super) async fn process_of(&self, id: &str) -> Result<Option<u32>, Error> {
        let folder = self.engine.folder(id);
        let Some(task) = run_blocking(move || container_files::load_task(&folder)).await? else {
            return Ok(None);
        };
        let process = Self::new(self.engine.clone(), task).process().await?;
        Ok(process
            .filter(|(state, _)| matches!(state, State::Running | State::Paused | State::Pausing))
            .map(|(_, pid)| pid))
    }
}

/// Mounts a container's shared memory where others can have it too.
fn mount_shm(folder: &Path, size: u64) -> std::io::Result<()> {
    secrets::unmount(folder)?;
    std::fs::create_dir_all(folder)?;
    let flags = MsFlags::MS_NODEV | MsFlags::MS_NOEXEC | MsFlags::MS_NOSUID;
    let options = format!("size={size},mode=1777");
    mount(Some("shm"), folder, Some("tmpfs"), flags, Some(options.as_str()))?;
    Ok(())
}
