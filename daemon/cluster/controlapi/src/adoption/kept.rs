//! Containers that a member keeps although the store doesn't list them: `docker run` made them after the backup that the store comes from.
//!
//! Their board has their tasks. What the store had of them beside that follows from these.

use super::JoiningBoard;
use model::{
    Endpoint, EndpointMode, EndpointSpec, NetworkAttachment, NetworkId, Replicated, Service, ServiceSpec,
    Task, TaskId, VirtualIp,
};
use state::View;
use std::net::Ipv4Addr;

impl JoiningBoard {
    /// Adds a container that a member keeps, and the networks that it is in.
    pub fn add_kept(&mut self, task: Task) {
        self.is_member = true;
        for held in task.networks_attachments.iter().flatten() {
            let is_known = self.networks.iter().any(|known| known.id == held.network.id);
            if !is_known && !held.network.is_ingress() {
                self.networks.push(held.network.clone());
            }
        }
        self.containers.push((service(&task), task));
    }
}

fn service(task: &Task) -> Service {
    let ports = Some(task.origin.ports.clone()).filter(|ports| !ports.is_empty());
    let endpoint = EndpointSpec {
        mode: Some(match ports {
            Some(_) => EndpointMode::Vip,
            None => EndpointMode::Dnsrr,
        }),
        ports: ports.clone(),
    };
    let mut spec = ServiceSpec {
        name: task.origin.service_name.clone(),
        labels: task.origin.service_labels.clone(),
        task_template: task.spec.clone(),
        endpoint_spec: Some(endpoint.clone()),
        ..ServiceSpec::default()
    };
    spec.mode.replicated = Some(Replicated { replicas: Some(1) });
    Service {
        id: task.service_id.clone(),
        meta: task.meta.clone(),
        spec,
        endpoint: Endpoint {
            spec: endpoint,
            ports,
            virtual_ips: None,
        },
        spec_version: Some(task.origin.spec_version),
        standalone: task.origin.standalone.clone(),
        ..Service::default()
    }
}

/// Takes from a container the addresses that others have by now. The next plan gives it new ones.
pub(super) fn leave_taken_addresses(view: &View, task: &mut Task) {
    let Task {
        id,
        networks_attachments,
        ..
    } = task;
    let Some(attachments) = networks_attachments else {
        return;
    };
    attachments.retain(|held| {
        let Some((network, address)) = view.network(&held.network.id).zip(held.address()) else {
            return true;
        };
        // A network that got another subnet takes all who are in it along.
        let is_there = network.subnet().is_some_and(|subnet| subnet.contains(address));
        (is_there || network.left.is_some()) && !is_taken(view, id, &network.id, address)
    });
}

/// True if a service, a board, or another task than this one has an address in a network.
fn is_taken(view: &View, task: &TaskId, network: &NetworkId, address: Ipv4Addr) -> bool {
    let others = view.tasks().filter(|other| other.id != *task);
    let held = others.flat_map(|other| other.held());
    let held = held.filter(|held| held.network.id == *network);
    let given = view
        .services()
        .flat_map(|service| service.endpoint.virtual_ips.iter().flatten());
    let given = given.filter(|given| given.network_id.as_ref() == Some(network));
    let boards = view.nodes().filter_map(|node| node.places.get(network).copied());
    held.filter_map(NetworkAttachment::address)
        .chain(given.filter_map(VirtualIp::address))
        .chain(boards)
        .any(|taken| taken == address)
}
