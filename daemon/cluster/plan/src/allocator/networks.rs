//! Networks: the routing mesh's is there from the beginning, and each is given a VXLAN number and a subnet.

use crate::draft::{Draft, Reason, Subject};
use crate::ipam::{INGRESS_VNI, TakenSubnets};
use model::{
    Driver, DualStack, IpamConfig, IpamOptions, Labels, Meta, Network, NetworkId, NetworkSpec, Subnet,
    VXLAN_OPTION,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// The routing mesh's name.
const INGRESS: &str = "ingress";

/// Gives networks what they lack, and makes the routing mesh's.
pub fn apply(draft: &mut Draft<'_>) {
    found_ingress(draft);
    let mut open: Vec<Arc<Network>> = draft
        .networks()
        .filter(|network| is_open(network))
        .cloned()
        .collect();
    if open.is_empty() {
        return;
    }
    // In case no subnet is free.
    draft.retry(Subject::Networks);
    // Who asked first is served first; the routing mesh before all others.
    open.sort_by_key(|network| (!network.is_ingress(), network.meta.created_at, network.id.clone()));
    let mut taken = taken(draft);
    for network in open {
        let asked = network.asked().cloned().unwrap_or_default();
        if network.lan().is_some() {
            on_lan(draft, &network, &asked);
            continue;
        }
        let subnet = match asked.subnet.as_ref().map(|subnet| subnet.parse::<Subnet>()) {
            // Two that were asked for at the same moment: the second gets nothing, and its tasks show the reason.
            Some(subnet) => subnet.ok().filter(|subnet| !taken.overlaps(*subnet)),
            None => taken.free_subnet(draft.cluster().map(|cluster| &**cluster)),
        };
        // One that was made by hand follows another one, whose packets may still be on their way.
        let vni = if network.is_ingress() && !mesh_by_hand(draft) {
            Some(INGRESS_VNI)
        } else {
            taken.free_vni(&network.id)
        };
        let (Some(subnet), Some(vni)) = (subnet, vni) else {
            continue;
        };
        let mut configs = vec![with_gateway(&asked, subnet.to_string(), subnet.first().into())];
        if network.has_ipv6() {
            let Some(ipv6) = ipv6(draft, &network, subnet, &taken) else {
                continue;
            };
            configs.push(ipv6);
        }
        give(draft, &network, configs, vni);
        draft
            .network(&network.id)
            .into_iter()
            .for_each(|network| taken.add_network(network));
    }
}

/// The IPv6 addresses of a network: what was asked for, if nobody has it, or what is free.
fn ipv6(draft: &Draft<'_>, network: &Network, ipv4: Subnet, taken: &TakenSubnets) -> Option<IpamConfig> {
    let asked = network.spec.ipam_options.as_ref();
    let asked = asked.and_then(IpamOptions::of_ipv6).cloned().unwrap_or_default();
    let subnet = match &asked.subnet {
        Some(_) => asked.subnet6().filter(|subnet| !taken.overlaps_ipv6(*subnet)),
        None => taken.free_ipv6(draft.cluster().map(|cluster| &**cluster)),
    }?;
    DualStack::new(ipv4, subnet, asked.range6())?;
    Some(with_gateway(&asked, subnet.to_string(), subnet.network().into()))
}

/// The addresses that a network is given. Its gateway, if none is asked for, is the second address of the subnet.
fn with_gateway(asked: &IpamConfig, subnet: String, first: IpAddr) -> IpamConfig {
    let gateway: IpAddr = match first {
        IpAddr::V4(first) => Ipv4Addr::from(u32::from(first).saturating_add(1)).into(),
        IpAddr::V6(first) => Ipv6Addr::from(u128::from(first).saturating_add(1)).into(),
    };
    IpamConfig {
        subnet: Some(subnet),
        range: asked.range.clone(),
        gateway: Some(asked.gateway.clone().unwrap_or_else(|| gateway.to_string())),
        auxiliary: asked.auxiliary.clone(),
    }
}

/// A network on the LAN has the addresses that its user says: boards have some of the same subnet.
fn on_lan(draft: &mut Draft<'_>, network: &Network, asked: &IpamConfig) {
    let subnet = asked
        .subnet
        .as_ref()
        .and_then(|subnet| subnet.parse::<Subnet>().ok());
    let Some(subnet) = subnet else { return };
    let configs = vec![with_gateway(asked, subnet.to_string(), subnet.first().into())];
    draft.edit_network(&network.id, |network| {
        network
            .driver_state
            .clone_from(&network.spec.driver_configuration);
        network.ipam_options = Some(IpamOptions {
            driver: Some(driver("default", None)),
            configs: Some(configs),
        });
    });
}

fn is_open(network: &Network) -> bool {
    if network.is_config_only() {
        return false;
    }
    if network.lan().is_some() {
        return network.subnet().is_none();
    }
    let without_ipv6 = network.has_ipv6() && network.dual_stack().is_none();
    network.vni().is_none() || network.subnet().is_none() || without_ipv6
}

fn give(draft: &mut Draft<'_>, network: &Network, configs: Vec<IpamConfig>, vni: u32) {
    let mut options = network
        .spec
        .driver_configuration
        .as_ref()
        .and_then(|driver| driver.options.clone())
        .unwrap_or_default();
    options.insert(VXLAN_OPTION.to_owned(), vni.to_string());
    let subnets: Vec<&str> = configs
        .iter()
        .filter_map(|config| config.subnet.as_deref())
        .collect();
    let subnet = subnets.join(" and ");
    draft.edit_network(&network.id, |network| {
        network.driver_state = Some(driver("overlay", Some(options)));
        network.ipam_options = Some(IpamOptions {
            driver: Some(driver("default", None)),
            configs: Some(configs),
        });
    });
    draft.add_reason(Reason::Network {
        network: network.spec.name.clone(),
        subnet,
        vni,
    });
}

/// The subnets of other networks, those included that were removed while tasks are still in them.
pub(super) fn taken(draft: &Draft<'_>) -> TakenSubnets {
    let mut taken = TakenSubnets::by_boards(draft.nodes().map(|node| &**node));
    let networks = draft
        .networks()
        .map(|network| &**network)
        .chain(draft.networks_of_tasks());
    for network in networks {
        taken.add_network(network);
    }
    taken
}

fn driver(name: &str, options: Option<Labels>) -> Driver {
    Driver {
        name: Some(name.to_owned()),
        options,
    }
}

fn mesh_by_hand(draft: &Draft<'_>) -> bool {
    draft.cluster().is_some_and(|cluster| cluster.mesh_by_hand)
}

/// Makes the routing mesh's network if there is none, unless a user removed it.
fn found_ingress(draft: &mut Draft<'_>) {
    if draft.cluster().is_none() || mesh_by_hand(draft) || draft.ingress().is_some() {
        return;
    }
    let network = Network {
        id: NetworkId::default(),
        meta: Meta::new(draft.now),
        spec: NetworkSpec {
            name: INGRESS.to_owned(),
            driver_configuration: Some(driver("overlay", None)),
            ingress: Some(true),
            ipam_options: Some(IpamOptions {
                driver: Some(driver("default", None)),
                configs: None,
            }),
            scope: Some("swarm".to_owned()),
            ..NetworkSpec::default()
        },
        ..Network::default()
    };
    draft.add_network(network);
}
