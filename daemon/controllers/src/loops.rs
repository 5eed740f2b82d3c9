//! Runs loops, each as a task of its own, and wakes them when their inputs change. The list of loops is in the daemon's wiring.

use crate::Backend;
use futures::{FutureExt as _, StreamExt as _, stream};
use manager::Manager;
use node::daemon_tasks::Tasks;
use node::loop_inputs::{Inputs, changes, changes_of};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// A reason for a loop's next pass.
#[derive(Clone, Copy, Debug)]
pub enum Input {
    /// The loop has waited for about so many seconds.
    Seconds(u64),
    /// The node's state, such as active or locked.
    NodeState,
    /// The node's certificate, which names its cluster.
    Identity,
    /// The membership on the card.
    Membership,
    /// Anything that the leader has told this node.
    Session,
    /// The leader's settings for alerts without a leader.
    AlertFallback,
    /// The leader's SSH keys and time servers for this board.
    BoardSettings,
    /// The worker that has the node's tasks.
    Worker,
    /// The board's disks.
    Disks,
    /// The disks' volumes have been linked.
    DiskLinks,
    /// A task has left an anonymous volume.
    LeftVolumes,
    /// The volumes that lack the expected data.
    UnexpectedVolumes,
    /// The files that are set aside.
    SetAside,
    /// The cluster's shares, and those that are in use.
    Shares,
    /// The containers that hang.
    HungContainers,
    /// The fault of containerd, and the images that are damaged.
    EngineFaults,
    /// The time that the leader advises.
    ClockAdvice,
    /// A container has got devices.
    GivenDevices,
    /// The hardware watchdog's status.
    Watchdog,
    /// On a manager, the store.
    Store,
    /// On a manager, the alerts' settings in the store.
    AlertSettings,
    /// On a manager, the list of app stores and their revisions.
    AppStores,
    /// On a manager, the versions of the apps from the catalog and from stores.
    CatalogApps,
    /// On a manager, whether it leads.
    Leadership,
    /// On a manager, the number of devices.
    Devices,
    /// On a manager, the settings for the public name's record.
    DynamicDns,
    /// On a manager, the nodes' reports.
    Reports,
}

/// Starts loops among the daemon's tasks.
pub struct Loops<'a> {
    /// The board.
    pub backend: Arc<Backend>,
    /// The daemon's tasks.
    pub tasks: &'a mut Tasks,
    /// Ends the loops.
    pub shutdown: CancellationToken,
}

impl Loops<'_> {
    /// Starts a loop, which is cancelled at shutdown.
    pub fn on_board<F>(
        &mut self,
        name: &'static str,
        inputs: &[Input],
        run: impl FnOnce(Arc<Backend>, Inputs) -> F,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        self.graceful(name, inputs, |backend, inputs, shutdown| {
            shutdown
                .run_until_cancelled_owned(run(backend, inputs).boxed())
                .map(drop)
        });
    }

    /// Starts a loop that finishes its pass at shutdown, and then returns.
    pub fn graceful<F>(
        &mut self,
        name: &'static str,
        inputs: &[Input],
        run: impl FnOnce(Arc<Backend>, Inputs, CancellationToken) -> F,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let inputs = subscribe(&self.backend, None, inputs);
        self.tasks.spawn_optional(
            name,
            run(self.backend.clone(), inputs, self.shutdown.clone()).boxed(),
        );
    }

    /// Starts a loop whenever the board becomes a manager, and cancels it when that manager ends.
    pub fn on_manager<F>(
        &mut self,
        name: &'static str,
        inputs: &'static [Input],
        run: impl Fn(Arc<Backend>, Manager, Inputs) -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        self.on_board(name, &[], |backend, _| async move {
            let mut managers = backend.node.manager.clone();
            loop {
                let manager = managers.borrow_and_update().clone();
                let running = async {
                    if let Some(manager) = manager {
                        let inputs = subscribe(&backend, Some(&manager), inputs);
                        run(backend.clone(), manager, inputs).boxed().await;
                    }
                    std::future::pending().await
                };
                tokio::select! {
                    changed = managers.changed() => if changed.is_err() { return },
                    () = running => {}
                }
            }
        });
    }
}

fn subscribe(backend: &Backend, manager: Option<&Manager>, inputs: &[Input]) -> Inputs {
    let (node, mut interval) = (&backend.node, None);
    let subscribe = |input: &Input| {
        Some(match input {
            Input::Seconds(seconds) => {
                interval = Some(Duration::from_secs(*seconds));
                return None;
            }
            Input::NodeState => changes(node.state.clone()),
            Input::Identity => changes(node.identity.clone()),
            Input::Membership => changes(node.membership.clone()),
            Input::Session => changes(node.session_state.clone()),
            Input::AlertFallback => changes_of(node.session_state.clone(), |session| {
                session.alert_fallback.clone()
            }),
            Input::BoardSettings => changes_of(node.session_state.clone(), |session| {
                session.board_settings.clone()
            }),
            Input::Worker => changes(node.tasks.clone()),
            Input::Disks => changes(backend.disks.changes()),
            Input::DiskLinks => changes(backend.disk_conflicts.subscribe()),
            Input::LeftVolumes => {
                let left = |volumes: volumes::Volumes| async move {
                    volumes.left().await;
                    Some(((), volumes))
                };
                stream::unfold(backend.runtime.volumes().clone(), left).boxed()
            }
            Input::UnexpectedVolumes => {
                let changed = |volumes: volumes::Volumes| async move {
                    volumes.unexpected_changed().await;
                    Some(((), volumes))
                };
                stream::unfold(backend.runtime.volumes().clone(), changed).boxed()
            }
            Input::SetAside => {
                let changed = |volumes: volumes::Volumes| async move {
                    volumes.set_aside_changed().await;
                    Some(((), volumes))
                };
                stream::unfold(backend.runtime.volumes().clone(), changed).boxed()
            }
            Input::Shares => changes(backend.runtime.volumes().share_changes()),
            Input::HungContainers => changes(backend.runtime.hung()),
            Input::EngineFaults => {
                let runtime = &backend.runtime;
                stream::select(
                    changes(runtime.containerd_fault()),
                    changes(runtime.damaged_images()),
                )
                .boxed()
            }
            Input::ClockAdvice => changes(node.clock_sync.advice.subscribe()),
            Input::GivenDevices => changes(backend.runtime.given_devices().changes()),
            Input::Watchdog => changes(backend.watchdog.subscribe()),
            Input::Store => changes(manager?.store().watch()),
            Input::AlertSettings => changes_of(manager?.store().watch(), |view| {
                controlapi::alerts::stored(view).map(|stored| stored.spec.clone())
            }),
            Input::AppStores => changes_of(manager?.store().watch(), controlapi::app_stores::revisions),
            Input::CatalogApps => changes_of(manager?.store().watch(), |view| {
                let versions = view.apps().filter_map(|app| {
                    let deployed = app.deployed.clone().filter(|version| version.origin.is_some())?;
                    Some((app.name.clone(), deployed, app.newest_version()))
                });
                versions.collect::<Vec<_>>()
            }),
            Input::Leadership => changes_of(manager?.store().status(), |status| status.is_leader),
            Input::Devices => changes_of(manager?.store().watch(), |view| {
                controlapi::remote::devices(view).len()
            }),
            Input::DynamicDns => changes_of(manager?.store().watch(), controlapi::remote::dynamic_dns),
            Input::Reports => changes(manager?.reported()),
        })
    };
    let changes = inputs.iter().filter_map(subscribe).collect();
    Inputs::new(changes, interval)
}
