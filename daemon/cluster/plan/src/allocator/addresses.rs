//! Address allocation in overlay networks: a virtual IP for each service, and an address for each task and each board with tasks.
//!
//! An address belongs to the object that records it: a service in its endpoint, a task in its attachments until it has fully stopped, a
//! board in its places. Every other address is free. There is no separate ledger in the store, so nothing can leak.

use super::ledger::Ledger;
use super::memberships::{asked, virtual_in, virtual_wanted, wanted};
use crate::draft::{Draft, Subject};
use model::{NetworkAttachment, NetworkId, Node, NodeId, Service, ServiceId, Task, TaskState, VirtualIp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Allocates missing addresses to services, tasks and boards, and releases unneeded ones.
pub fn apply(draft: &mut Draft<'_>) {
    let mut services = draft.due_services();
    services.retain(|service| !has_addresses(draft, service));
    // Releases first: others may have these addresses at once.
    for service in &services {
        release_virtual(draft, service);
    }
    let mut boards = release_places(draft);
    if reopen_full_networks(draft) {
        boards = release_places(draft);
    }
    let mut tasks = draft.due_tasks(|task| {
        task.is_wanted() && may_change(task) && (!is_ready(draft, task) || lacks_own_address(task))
    });
    tasks.sort_by(|a, b| (a.meta.created_at, a.slot, &a.id).cmp(&(b.meta.created_at, b.slot, &b.id)));
    let of_boards = boards.values().flatten().cloned();
    let of_services = services.iter().flat_map(|service| virtual_in(draft, service));
    let of_tasks = tasks.iter().flat_map(|task| networks_of(draft, task));
    let mut ledger = Ledger::of(draft, of_boards.chain(of_services).chain(of_tasks).collect());
    for (id, missing) in boards {
        for_board(draft, &mut ledger, &id, missing);
    }
    // Each is retried in case its network is full.
    for service in services {
        for_service(draft, &mut ledger, &service);
        draft.retry(Subject::Service(service.id.clone()));
    }
    for task in tasks {
        for_task(draft, &mut ledger, &task);
        draft.retry(Subject::of(&task));
    }
    ledger.close(draft);
}

/// The networks in which a task is to have an address.
fn networks_of(draft: &Draft<'_>, task: &Task) -> Vec<NetworkId> {
    wanted(
        draft,
        task.spec.networks.as_deref().unwrap_or_default(),
        spec::needs_ingress(&task.origin.service_labels, &task.origin.ports),
    )
}

/// A task gets its addresses before its board. Only standalone containers come to other networks later.
fn may_change(task: &Task) -> bool {
    task.status.state < TaskState::Assigned || task.is_standalone() && !task.status.state.is_final()
}

/// True if a task has an address in each of its networks.
pub fn is_ready(draft: &Draft<'_>, task: &Task) -> bool {
    let given = task.networks_attachments.as_deref().unwrap_or_default();
    let wanted = networks_of(draft, task);
    wanted.len() == given.len()
        && wanted
            .iter()
            .zip(given)
            .all(|(wanted, given)| *wanted == given.network.id)
}

/// True if some networks of a task have no address left for it, and `holder` has an address in each of them.
pub fn lacks_only_those_of(draft: &Draft<'_>, task: &Task, holder: &Task) -> bool {
    let mut full = networks_of(draft, task);
    let ledger = Ledger::of(draft, full.iter().cloned().collect());
    full.retain(|network| !ledger.has(network, 1));
    let is_held = |network: &NetworkId| holder.held().iter().any(|held| held.network.id == *network);
    !full.is_empty() && full.iter().all(is_held)
}

/// True if the address that a task requested was in use, and the task got another one.
fn lacks_own_address(task: &Task) -> bool {
    let lacks = |held: &NetworkAttachment| {
        let asked = asked(task, &held.network.id);
        asked.is_some() && asked != held.address()
    };
    task.held().iter().any(lacks)
}

fn has_addresses(draft: &Draft<'_>, service: &Service) -> bool {
    let given = service.endpoint.virtual_ips.as_deref().unwrap_or_default();
    let given = given.iter().filter_map(|given| given.network_id.as_ref());
    virtual_in(draft, service).iter().eq(given)
}

/// Releases a service's virtual addresses in networks that it has left.
fn release_virtual(draft: &mut Draft<'_>, service: &Service) {
    let stays = virtual_in(draft, service);
    let is_kept = |given: &VirtualIp| given.network_id.as_ref().is_some_and(|id| stays.contains(id));
    draft.edit_service(&service.id, |service| {
        service
            .endpoint
            .virtual_ips
            .iter_mut()
            .for_each(|given| given.retain(is_kept));
    });
}

/// Releases the addresses of due boards in networks where they have no tasks. Returns the boards that lack addresses, with those networks.
fn release_places(draft: &mut Draft<'_>) -> BTreeMap<NodeId, Vec<NetworkId>> {
    let ingress = draft
        .ingress()
        .filter(|network| network.subnet().is_some())
        .cloned();
    let mut lacking = BTreeMap::new();
    for node in draft.due_nodes().cloned().collect::<Vec<Arc<Node>>>() {
        let placed = draft
            .tasks_on(&node.id)
            .filter(|task| task.status.state >= TaskState::Assigned);
        let carried = placed
            .flat_map(|task| task.held())
            .filter(|held| held.network.lan().is_none());
        let mut wanted: BTreeSet<&NetworkId> = carried.map(|held| &held.network.id).collect();
        wanted.extend(ingress.as_ref().map(|network| &network.id));
        if wanted.iter().copied().eq(node.places.keys()) {
            continue;
        }
        let mut places = node.places.clone();
        places.retain(|network, _| wanted.remove(network));
        if !wanted.is_empty() {
            lacking.insert(node.id.clone(), wanted.into_iter().cloned().collect());
        }
        draft.set_places(&node.id, places);
    }
    lacking
}

/// Makes all boards due, and returns true, if a network that was too full for some has a free address now.
fn reopen_full_networks(draft: &mut Draft<'_>) -> bool {
    let mut full = draft.full_networks();
    full.retain(|id| draft.network(id).is_some());
    let ledger = Ledger::of(draft, full.iter().cloned().collect());
    let has_room = ledger.networks.values().any(|entry| entry.pool.free() > 0);
    if has_room {
        for id in draft.nodes().map(|node| node.id.clone()).collect::<Vec<_>>() {
            draft.mark(Subject::Node(id));
        }
    } else {
        full.into_iter()
            .for_each(|id| draft.retry(Subject::FullNetwork(id)));
    }
    has_room
}

fn for_board(draft: &mut Draft<'_>, ledger: &mut Ledger, id: &NodeId, missing: Vec<NetworkId>) {
    let Some(node) = draft.node(id) else { return };
    let mut places = node.places.clone();
    for network in missing {
        let taken = ledger
            .take_high(&network, id.as_str())
            .map(|(address, _)| address);
        if let (Some(address), Some(entry)) = (taken, ledger.networks.get_mut(&network)) {
            entry.boards_without = entry.boards_without.saturating_sub(1);
            places.insert(network, address);
        } else {
            draft.retry(Subject::FullNetwork(network));
        }
    }
    draft.set_places(id, places);
}

fn for_service(draft: &mut Draft<'_>, ledger: &mut Ledger, service: &Service) {
    let had: BTreeMap<_, _> = service
        .endpoint
        .virtual_ips
        .iter()
        .flatten()
        .filter_map(|given| Some((given.network_id.clone()?, given.clone())))
        .collect();
    let mut given = Vec::new();
    for network in virtual_in(draft, service) {
        let kept = had.get(&network).cloned();
        let taken = || {
            if !ledger.has(&network, 0) {
                return None;
            }
            let (address, entry) = ledger.take_high(&network, service.id.as_str())?;
            Some(VirtualIp {
                network_id: Some(network.clone()),
                addr: Some(entry.pool.subnet().with_prefix(address)),
            })
        };
        given.extend(kept.or_else(taken));
    }
    draft.edit_service(&service.id, |service| {
        service.endpoint.virtual_ips = Some(given).filter(|given| !given.is_empty());
    });
}

/// Allocates all of a task's addresses or none; without them the task waits, and the scheduler reports why.
fn for_task(draft: &mut Draft<'_>, ledger: &mut Ledger, task: &Task) {
    let networks = networks_of(draft, task);
    let had = |network: &NetworkId| {
        let mut held = task.held().iter();
        held.find(|held| held.network.id == *network)
    };
    let new: Vec<NetworkId> = networks
        .iter()
        .filter(|network| had(network).is_none())
        .filter(|network| !asked(task, network).is_some_and(|own| ledger.can_have(network, own)))
        .cloned()
        .collect();
    if let Some(lacking) = lacks(draft, ledger, &task.service_id, &new) {
        return wait(draft, task, &lacking);
    }
    let mut given = Vec::new();
    for network in &networks {
        let held = had(network);
        let own = asked(task, network).filter(|own| held.is_none_or(|held| held.address() != Some(*own)));
        let own = own.and_then(|own| ledger.take_asked(network, own));
        let address = match (own, held) {
            (Some(own), _) => own,
            (None, Some(held)) => {
                given.push(held.clone());
                continue;
            }
            // Use a temporary address until the requested one is free, so that a container can be created before it replaces another.
            (None, None) => match ledger.take(network, 1) {
                Some((address, _)) => address,
                None => return,
            },
        };
        let Some(entry) = ledger.networks.get(network) else {
            return;
        };
        given.push(entry.network.attachment(address, entry.pool.subnet()));
    }
    draft.edit_task(&task.id, |task| {
        task.networks_attachments = Some(given).filter(|given| !given.is_empty());
    });
}

/// A network that a task can't be in yet: it has no subnet or no address left, or the task's service has no virtual
/// address in it.
fn lacks(
    draft: &Draft<'_>,
    ledger: &Ledger,
    service: &ServiceId,
    networks: &[NetworkId],
) -> Option<NetworkId> {
    let without = networks.iter().find(|network| !ledger.has(network, 1));
    let of_service = draft.service(service).and_then(|service| {
        let given = service.endpoint.virtual_ips.as_deref().unwrap_or_default();
        let has = |network: &NetworkId| {
            given
                .iter()
                .any(|given| given.network_id.as_ref() == Some(network))
        };
        virtual_wanted(draft, service)
            .into_iter()
            .find(|network| !has(network))
    });
    without.cloned().or(of_service)
}

fn wait(draft: &mut Draft<'_>, task: &Task, lacking: &NetworkId) {
    let err = match draft.network(lacking) {
        None => format!("network {lacking} not found"),
        Some(network) if network.subnet().is_none() => {
            format!(
                "no subnet for network {}: the cluster's address pools are exhausted, or another network uses the requested subnet",
                network.spec.name
            )
        }
        Some(network) => format!(
            "no available IPv4 addresses on this network's address pools: {} ({})",
            network.spec.name, network.id
        ),
    };
    draft.set_unaddressed(&task.id, err);
}
