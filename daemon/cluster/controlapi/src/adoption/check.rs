//! Validation of a joining board's containers and networks: they must fit into this cluster, and belong to that board.

use crate::{networks, standalone, subnets};
use model::errdefs::Error;
use model::{FileKey, Network, NetworkId, Node, NodeId, Service, Task};
use plan::ipam::TakenSubnets;
use spec::validate;
use state::{Format, View};
use std::collections::BTreeMap;

/// A network as it can be here: with other addresses, if somebody has its own. `is_member`: of [`super::JoiningBoard`].
pub(super) fn with_free_subnets(
    view: &View,
    taken: &TakenSubnets,
    network: &Network,
    is_member: bool,
) -> Result<Network, Error> {
    let name = &network.spec.name;
    let refuse = |why: String| {
        Err(Error::precondition(match is_member {
            true => format!("its network {name} can't be restored: {why}"),
            false => format!(
                "network {name} of this board can't join the swarm: {why}. Remove it first (docker network rm {name}), and \
                 recreate it in the swarm"
            ),
        }))
    };
    if network.is_ingress() {
        return refuse("the swarm already has an ingress network".to_owned());
    }
    let Some(subnet) = network.subnet() else {
        return Ok(network.clone());
    };
    // The board has checked this already, but nodes are not trusted.
    if let Err(refusal) = subnets::subnet(&subnet.to_string()) {
        return refuse(refusal.to_string());
    }
    let mut others = view.networks();
    if network.lan().is_some() {
        return match others.find(|other| other.subnet().is_some_and(|other| other.overlaps(subnet))) {
            Some(other) => refuse(format!(
                "network {} overlaps its subnet {subnet}",
                other.spec.name
            )),
            None => Ok(network.clone()),
        };
    }
    if let Some(other) = others.find(|other| other.vni().is_some() && other.vni() == network.vni()) {
        return refuse(format!("network {} has the same VXLAN ID", other.spec.name));
    }
    if let Some(both) = network
        .dual_stack()
        .filter(|both| taken.overlaps_ipv6(both.subnet()))
    {
        return refuse(format!("subnet {} is already in use", both.subnet()));
    }
    if !taken.overlaps(subnet) {
        return Ok(network.clone());
    }
    let cluster = view.cluster().map(|cluster| &**cluster);
    match plan::with_free_subnet(network, taken, cluster) {
        Some(network) => Ok(network),
        None => refuse(format!("subnet {subnet} is already in use")),
    }
}

/// Rejects a container that claims more than its board owns: nodes are not trusted.
pub(super) fn check(
    view: &View,
    node: &Node,
    own: &BTreeMap<NetworkId, String>,
    service: &Service,
    task: &Task,
    is_member: bool,
) -> Result<(), Error> {
    let name = &service.spec.name;
    let refuse = |why: String| {
        Err(Error::precondition(match is_member {
            true => why,
            false => format!(
                "container {name} of this board can't join the swarm: {why}. Remove it first (docker rm -f {name})"
            ),
        }))
    };
    if service.standalone.is_none() || !task.is_standalone() || task.service_id != service.id {
        return refuse("it was not created by docker run".to_owned());
    }
    let configs = service
        .spec
        .networks()
        .iter()
        .chain(task.spec.networks.iter().flatten());
    let mut foreign =
        configs.filter(|config| !config.is_local() && !own.contains_key(&NetworkId::from(config.target())));
    if let Some(config) = foreign.next() {
        return refuse(format!("the board has no network {}", config.target()));
    }
    let reads = |key: FileKey| matches!(key, FileKey::Secret(_) | FileKey::Config(_));
    // Once this task is gone, the next is made from the template.
    let next = Task {
        spec: service.spec.task_template.clone(),
        ..Task::default()
    };
    if FileKey::of(task).chain(FileKey::of(&next)).any(reads) {
        return refuse("it uses secrets or configs".to_owned());
    }
    // The same board may have started joining before, and been interrupted.
    let is_own = |id: &NodeId| {
        let key = |node: &Node| node.membership.board_public.clone();
        view.node(id)
            .is_none_or(|old| key(old).is_some() && key(old) == key(node))
    };
    let held = [
        standalone::task(view, &service.id),
        view.task(&task.id).map(|task| &**task),
    ];
    let mut holders = held
        .into_iter()
        .flatten()
        .filter_map(|task| task.node_id.as_ref());
    let of_users = view
        .service(&service.id)
        .is_some_and(|known| known.standalone.is_none());
    let of_other_service = view
        .task(&task.id)
        .is_some_and(|known| known.service_id != service.id);
    if of_users || of_other_service || holders.any(|holder| !is_own(holder)) {
        return refuse("its ID is already in use elsewhere in the swarm".to_owned());
    }
    let has_ranges = service.has_port_ranges() || task.has_port_ranges();
    if let Some(manager) = view.manager_before(Format::PortRanges).filter(|_| has_ranges) {
        let manager = &manager.description.hostname;
        return refuse(format!(
            "it publishes a port range, which requires an update of manager {manager} (bramble update)"
        ));
    }
    let mut spec = service.spec.clone();
    if let (Some(asked), Some(given)) = (&mut spec.endpoint_spec, &service.endpoint.ports) {
        asked.ports = Some(given.clone());
    }
    let checked = spec.endpoint_spec.as_ref().map_or(Ok(()), validate::ports);
    match checked.and_then(|()| networks::ports(view, Some(&service.id), &spec, true)) {
        Err(refusal) => refuse(refusal.to_string()),
        Ok(()) => Ok(()),
    }
}
