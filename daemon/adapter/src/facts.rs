//! This board and where it stands, for `docker info`.

use appliance::system::{self, OS_RELEASE};
use controlapi::ClusterView;
use exec::Engine;
use model::NodeRole;
use node::LocalNodeState;
use node::Node;
use runtime::Runtime;
use server::backend::{Facts, KernelLimits};

/// Gathers what `docker info` shows.
pub async fn gather(node: &Node, runtime: &Runtime, engine: &Engine) -> Facts {
    let registries = runtime.images().registries();
    let (versions, sysinfo) = (runtime.versions().await, runtime.sysinfo());
    let mut facts = Facts {
        containerd: versions.containerd,
        runc: versions.runc,
        crun: versions.crun,
        os_version: system::value(OS_RELEASE, "VERSION_ID").unwrap_or_default(),
        insecure_registries: registries.insecure.clone(),
        registry_mirror: registries.mirror.clone(),
        proxy: registries.proxy.shown(),
        now: node.clock.now(),
        id: node.board.key.clone(),
        description: engine.describe().await.unwrap_or_default(),
        kernel: system::kernel(),
        operating_system: system::name(),
        root: node.config.state_dir.display().to_string(),
        cgroup_version: if sysinfo.cgroup_v2 { "2" } else { "1" }.to_owned(),
        limits: KernelLimits {
            memory: sysinfo.limits_memory,
            swap: sysinfo.limits_swap,
            cpu_shares: sysinfo.cpu_shares,
            cpuset: sysinfo.cpuset,
        },
        error: node.obstacle().unwrap_or_default(),
        ..Facts::default()
    };
    facts.state = local_node_state(node).to_owned();
    if node.state.borrow().has_tasks() {
        facts.node_id = node.identity.borrow().node_id().to_owned();
    }
    if *node.state.borrow() == LocalNodeState::Active {
        add_cluster(&mut facts, node);
    }
    facts
}

/// The board's state in Docker's words.
fn local_node_state(node: &Node) -> &'static str {
    match *node.state.borrow() {
        LocalNodeState::Inactive | LocalNodeState::Standalone => "inactive",
        LocalNodeState::Pending => "pending",
        // A manager that wakes up, or one that waits for a new store, can't do a manager's work yet.
        LocalNodeState::Active if node.membership.borrow().is_manager() && node.store().is_none() => {
            "pending"
        }
        LocalNodeState::Active => "active",
        LocalNodeState::Locked => "locked",
    }
}

/// Adds what a member knows of its cluster.
fn add_cluster(facts: &mut Facts, node: &Node) {
    let session_state = node.session_state.borrow().clone();
    facts.address = node.address().ip().to_string();
    if let Some(trouble) = node.session_error() {
        facts.error = trouble;
    }
    facts.managers = session_state
        .managers
        .into_iter()
        .map(|manager| (manager.node, manager.address))
        .collect();
    if let Some(store) = node.store() {
        let view = store.view();
        facts.manager = true;
        facts.control = true;
        let managers = view
            .nodes()
            .filter(|node| node.spec.role == NodeRole::Manager)
            .count();
        facts.counts = (view.nodes().count(), managers);
        if facts.managers.is_empty() {
            // The managers' addresses have not come by its own session yet.
            facts.managers = vec![(facts.node_id.clone(), node.address().to_string())];
        }
        let cluster = ClusterView {
            view,
            ..ClusterView::default()
        };
        facts.cluster = cluster.public().cluster();
    }
}
