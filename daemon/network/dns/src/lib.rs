//! The DNS servers of tasks: one for each, at 127.0.0.11:53 of its own namespace, by UDP and TCP.
//!
//! ```text
//!   task's namespace                                    the names process
//!   program ── 127.0.0.11:53 ── nft ── 127.0.0.11:N ──  [serve] ── [zone]: web, tasks.web, web.1.id, 10.0.1.7
//!                                                          ↑   └── [forward]: the rest, to --dns or the board's servers
//!                                    daemon: [supervisor] ── companion
//! ```
//! - `zone`, `message`, `resolvers`, `redirect` and `state` are pure: a name's addresses, bytes in and out, the servers to ask, the
//!   packet filter, and what differs.
//! - `process` is a small process of its own with the servers of all tasks (`servers`): `sockets` makes sockets and rules in a
//!   namespace, `serve` answers, `forward` asks others, `lan` asks for `.local` names. It goes on while the daemon is down, killed, or replaced by a new version.
//! - [`Names`] is the daemon's handle: the tasks that are answered, and the network map that the answers come from. `supervisor` starts
//!   the process, sends it its state, and starts it again if it ends; `saved_tasks` has the tasks on disk, for the case that both have
//!   ended. Names of the cluster are not cached: the next query after [`Names::set_network_map`] is answered from the new map.
//!
//! The process runs as long as a task is attached. A new one listens at the same ports, for programs that keep their sockets.
//!
//! [`RouteServer`] is another kind of server, in the daemon itself: it answers the routes' names to devices and to the LAN.
//! `loop_guard` forwards its other queries.
//!
//! This crate must not know containers, or how tasks get their namespaces and addresses.
//!
//! Messages are those of `hickory-proto`. Its servers are not used: `hickory-server` decodes and encodes again what it passes on, so
//! records that it does not know would be lost, and its sockets and resolvers can't be in a namespace for each task.

mod forward;
mod lan;
mod loop_guard;
pub mod message;
mod process;
mod redirect;
mod resolvers;
mod routes;
mod saved_tasks;
mod serve;
mod servers;
mod sockets;
mod state;
mod supervisor;
pub mod zone;

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use exec::{Sandbox, SandboxOptions};
use model::{TaskId, network_map::NetworkMap, route::RouteNames};
use nftables::KernelError;
use tokio::sync::{Mutex, watch};

pub use process::run;
pub use resolvers::of_resolv_conf;
pub use routes::{RouteServer, RouteZone};
use saved_tasks::SavedTasks;
use state::{State, Task, TaskNamespace};
use supervisor::{Applied, Desired, Supervisor};
use zone::TaskDns;

/// The places and arguments that the names process is started with.
#[derive(Debug, Clone)]
pub struct Config {
    /// The folder of its socket and of the saved tasks. Must not survive a reboot (a place on tmpfs).
    pub folder: PathBuf,
    /// The board's `resolv.conf`, re-read for every forwarded query.
    pub resolv_conf: PathBuf,
    /// The arguments by which this program comes to [`run`].
    pub arguments: Vec<String>,
}

/// A handle to the DNS servers of all tasks. The servers keep running after the last handle is dropped.
#[derive(Clone)]
pub struct Names(Arc<Shared>);

struct Shared {
    desired: watch::Sender<Desired>,
    applied: watch::Receiver<Applied>,
    resolv_conf: PathBuf,
    /// The tasks as they were saved last, and where.
    saved: Mutex<(SavedTasks, BTreeMap<TaskId, TaskDns>)>,
}

impl Names {
    /// Resumes serving exactly the tasks that a previous daemon left, retrying those that fail. `map` is used by a process that has no
    /// networks yet, until [`set_network_map`](Self::set_network_map).
    ///
    /// # Errors
    /// [`KernelError`] if this program's own file can't be looked at.
    pub async fn open(
        config: Config,
        map: Arc<NetworkMap>,
        attached: &[(TaskId, Sandbox)],
    ) -> Result<Self, KernelError> {
        let file = SavedTasks::at(config.folder.join("names.json"));
        let mut saved = file.read().await;
        saved.retain(|id, _| attached.iter().any(|(task, _)| task == id));
        // Also over what a killed daemon had not finished writing.
        file.write(&saved).await;
        let supervisor = Supervisor::open(&config.folder, config.arguments, map)
            .await
            .map_err(KernelError::when("inspecting", "the daemon's executable"))?;
        let (desired, changes) = watch::channel(Desired::default());
        let (report, applied) = watch::channel(Applied::default());
        let mut tasks = BTreeMap::new();
        for (id, attached) in attached {
            let dns = saved.get(id).cloned();
            let dns = dns.unwrap_or_else(|| TaskDns::of_unknown(attached));
            tasks.insert(id.clone(), task(attached, &config.resolv_conf, dns).await);
        }
        let names = Names(Arc::new(Shared {
            desired,
            applied,
            resolv_conf: config.resolv_conf,
            saved: Mutex::new((file, saved)),
        }));
        let applied = names.change(|state| state.tasks = tasks);
        tokio::spawn(supervisor.run(changes, report));
        applied.await;
        Ok(names)
    }

    /// Serves DNS for a task in its namespace. Repeated calls only apply changes.
    ///
    /// # Errors
    /// The kernel's refusal; then the task has no names.
    pub async fn attach(&self, options: &SandboxOptions, attached: &Sandbox) -> Result<(), KernelError> {
        let dns = TaskDns::of(options, attached);
        let (id, task) = (
            &options.task,
            task(attached, &self.0.resolv_conf, dns.clone()).await,
        );
        let failure = self
            .change(|state| drop(state.tasks.insert(id.clone(), task)))
            .await
            .remove(id);
        if let Some(failure) = failure {
            return Err(KernelError::when("serving DNS for", id)(failure));
        }
        self.save(|all| all.insert(id.clone(), dns)).await;
        Ok(())
    }

    /// Ends a task's server; afterwards none of its sockets holds the namespace. A task without one is fine.
    pub async fn detach(&self, task: &TaskId) {
        let task = task.clone();
        self.retain(move |other| *other != task).await;
    }

    /// Ends the servers of all tasks but those. Finished even if the caller goes away.
    pub async fn retain(&self, keep: impl Fn(&TaskId) -> bool + Send + Sync + 'static) {
        let names = self.clone();
        let work = tokio::spawn(async move {
            names
                .change(|state| state.tasks.retain(|task, _| keep(task)))
                .await;
            names.save(|all| all.retain(|task, _| keep(task))).await;
        });
        let _ = work.await;
    }

    /// From now on all names are those of this map.
    pub async fn set_network_map(&self, map: Arc<NetworkMap>) {
        self.change(|state| state.network_map = Some(map)).await;
    }

    /// From now on tasks resolve these names to the cluster.
    pub async fn set_routes(&self, routes: Arc<RouteNames>) {
        self.change(|state| state.routes = Some(routes)).await;
    }

    /// Changes the desired state at once. The future that is returned waits until it is applied, and has the tasks that are not
    /// answered, each with the reason.
    fn change<F: FnOnce(&mut State)>(
        &self,
        change: F,
    ) -> impl Future<Output = BTreeMap<TaskId, String>> + use<F> {
        let mut revision = 0;
        self.0.desired.send_modify(|desired| {
            change(&mut desired.state);
            desired.revision += 1;
            revision = desired.revision;
        });
        let mut applied = self.0.applied.clone();
        async move {
            match applied.wait_for(|applied| applied.revision >= revision).await {
                Ok(applied) => applied.failed.clone(),
                // The daemon is shutting down: there is nothing to wait for.
                Err(_) => BTreeMap::new(),
            }
        }
    }

    async fn save<T>(&self, change: impl FnOnce(&mut BTreeMap<TaskId, TaskDns>) -> T) {
        let mut saved = self.0.saved.lock().await;
        let (file, all) = &mut *saved;
        let before = all.clone();
        change(all);
        if *all != before {
            file.write(all).await;
        }
    }
}

/// A task as the names process has to know it.
async fn task(attached: &Sandbox, resolv_conf: &Path, dns: TaskDns) -> Arc<Task> {
    let path = attached.namespace.clone();
    // Without one it can't be entered either, which the process will report.
    let inode = tokio::fs::metadata(&path).await.map_or(0, |found| found.ino());
    let namespace = TaskNamespace {
        path,
        inode,
        gateway: attached.gateway,
        resolv_conf: resolv_conf.to_owned(),
    };
    Arc::new(Task { namespace, dns })
}

impl TaskDns {
    fn of(options: &SandboxOptions, attached: &Sandbox) -> Self {
        TaskDns {
            hostname: options.hostname.clone(),
            address: attached.address,
            places: options.places.clone(),
            in_bridge: options.in_bridge || !options.lans.is_empty(),
            on_lan: (!options.lans.is_empty()).then(|| options.task.clone()),
            resolvers: options.resolvers.clone(),
            links: options.links.clone(),
        }
    }

    /// The fallback for a task without saved state: resolving only public names is better than resolving none.
    fn of_unknown(attached: &Sandbox) -> Self {
        TaskDns {
            hostname: String::new(),
            address: attached.address,
            places: Vec::new(),
            in_bridge: false,
            on_lan: None,
            resolvers: Vec::new(),
            links: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests;
