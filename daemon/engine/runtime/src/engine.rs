//! The parts of the runtime that all containers of a board share.

use crate::config::Config;
use crate::creations::Creations;
use crate::exec_store::ExecStore;
use crate::failing_images::FailingImages;
use crate::hangs::Hangs;
use crate::health_status::HealthStatuses;
use crate::holds::Holds;
use crate::locks::ContainerLocks;
use crate::logs::Logs;
use crate::oci::{Places, SysInfo};
use crate::oci_runtime::OciRuntime;
use crate::paused::PausedNote;
use crate::recovery::Recovery;
use crate::resolv_confs::ResolvConfs;
use crate::route_hosts::RouteHosts;
use crate::secrets::SecretCache;
use crate::shims::Shims;
use crate::sleep::Sleep;
use crate::starts::Starts;
use crate::usage::Meter;
use containerd::Client;
use exec::Networking;
use exec::events::EventLog;
use fsutil::threads::ThreadPool;
use images::Images;
use spec::template::TemplateBoard;
use std::path::PathBuf;
use std::sync::Arc;
use volumes::Volumes;

/// containerd and all that is kept of containers beside it.
pub(crate) struct Engine {
    pub client: Client,
    pub recovery: Recovery,
    pub images: Images,
    pub failing_images: FailingImages,
    pub network: Arc<dyn Networking>,
    pub logs: Logs,
    pub events: Arc<EventLog>,
    pub health: HealthStatuses,
    pub pause_counts: crate::pause_counts::PauseCounts,
    pub execs: ExecStore,
    pub holds: Holds,
    pub locks: ContainerLocks,
    pub paused: PausedNote,
    pub resolv_confs: ResolvConfs,
    pub route_hosts: RouteHosts,
    pub secrets: SecretCache,
    pub starts: Starts,
    pub creations: Creations,
    pub shims: Shims,
    pub sleep: Sleep,
    pub hangs: Hangs,
    pub given_devices: crate::GivenDevices,
    pub oci_runtime: OciRuntime,
    pub config: Config,
    pub board: TemplateBoard,
    pub sysinfo: SysInfo,
    pub volumes: Volumes,
    pub usage: Meter,
    /// For what clients send and take: archives of files and images.
    pub transfers: ThreadPool,
}

impl Engine {
    /// The folder of what lasts of a container.
    pub fn folder(&self, id: &str) -> PathBuf {
        self.config.state_dir.join("containers").join(id)
    }

    /// The folder of what goes with a reboot: fifos, files for `/etc`.
    pub fn run_folder(&self, id: &str) -> PathBuf {
        self.run_folders().join(id)
    }

    /// The parent of all run folders.
    pub fn run_folders(&self) -> PathBuf {
        self.config.run_dir.join("containers")
    }

    /// The places of what it mounts. Parts of volumes are mounted outside of its folders, which are removed with all in them.
    pub fn places(&self, id: &str) -> Places {
        Places {
            id: id.to_owned(),
            volumes: self.config.state_dir.join("volumes"),
            subpaths: self.config.run_dir.join("subpaths"),
        }
    }
}
