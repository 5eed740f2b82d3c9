//! A container's networks and ports in `docker ps` and `docker inspect`.

use model::{
    CONTAINER_MODE, ContainerSpec, LocalContainer, LocalPort, LocalState, NetworkAttachment,
    NetworkAttachmentConfig, PortConfig, Task, usual_mac,
};
use serde_json::{Map, Value, json};
use std::net::Ipv4Addr;

/// `NetworkMode`: `host`, `none`, `container:ID`, the network that a standalone container was made in, or `default`.
pub(super) fn mode(container: &LocalContainer) -> &str {
    let task = &container.task;
    let networks = || task.spec.networks.iter().flatten();
    if let Some(alone) = networks()
        .find(|network| matches!(network.target(), "host" | "none") || network.container().is_some())
    {
        return alone.target();
    }
    let asked = task.host_config().map(|host| host.network_mode.as_str());
    match asked {
        Some("" | "default") => return "default",
        Some("bridge") => return "bridge",
        Some("none") if task.is_in_bridge() => return "bridge",
        _ => {}
    }
    let first = networks().find_map(|network| place(task, network));
    let first = first.or_else(|| own_places(task).next());
    match first.filter(|_| task.is_standalone()) {
        Some(place) => &place.network.spec.name,
        // One that was taken out of it is there again when it is started.
        None => asked.unwrap_or("default"),
    }
}

/// A task's attachment to a network that it asks for.
fn place<'a>(task: &'a Task, network: &NetworkAttachmentConfig) -> Option<&'a NetworkAttachment> {
    own_places(task).find(|place| place.network.id.as_str() == network.target())
}

/// A task's places but for that of the routing mesh.
fn own_places(task: &Task) -> impl Iterator<Item = &NetworkAttachment> {
    let places = task.networks_attachments.iter().flatten();
    places.filter(|place| !place.network.is_ingress())
}

/// `PortBindings`: of a standalone container what was asked for, whether or not it runs.
pub(super) fn bindings(container: &LocalContainer) -> Map<String, Value> {
    let mut all = Map::new();
    let mut bind = |port: String, host_ip: Option<Ipv4Addr>, published: u16| {
        let address = host_ip.map(|address| address.to_string()).unwrap_or_default();
        let binding = json!({ "HostIp": address, "HostPort": published.to_string() });
        push(&mut all, port, binding);
    };
    if container.task.is_standalone() {
        for port in container.task.origin.ports.iter().flat_map(PortConfig::unfolded) {
            bind(name(&port), port.host_ip, port.published().unwrap_or_default());
        }
    } else {
        for port in &container.ports {
            if let Some(published) = port.published {
                bind(
                    format!("{}/{}", port.target, port.protocol),
                    port.host_ip,
                    published,
                );
            }
        }
    }
    all
}

fn name(port: &PortConfig) -> String {
    format!("{}/{}", port.target_port, port.protocol.unwrap_or_default())
}

/// Puts one more into the list of a port.
fn push(all: &mut Map<String, Value>, port: String, binding: Value) {
    let list = all.entry(port).or_insert(Value::Null);
    match list {
        Value::Array(list) => list.push(binding),
        none => *none = json!([binding]),
    }
}

/// `ExtraHosts`: `name:address` of a standalone container, as it was asked for; `address name` of a service's task.
pub(super) fn extra_hosts(spec: &ContainerSpec, is_standalone: bool) -> Option<Vec<String>> {
    let hosts = spec.hosts.clone()?;
    let turned = |line: String| match line.split_once(' ') {
        Some((address, name)) if is_standalone => format!("{name}:{address}"),
        _ => line,
    };
    Some(hosts.into_iter().map(turned).collect())
}

fn endpoint(container: &LocalContainer, id: &str, address: &str, prefix: u8, gateway: &str) -> Value {
    json!({
        "IPAMConfig": null,
        "Links": null,
        "Aliases": null,
        "MacAddress": mac(address),
        "DriverOpts": null,
        "NetworkID": id,
        "EndpointID": if address.is_empty() { "" } else { container.id.as_str() },
        "Gateway": gateway,
        "IPAddress": address,
        "IPPrefixLen": prefix,
        "IPv6Gateway": "",
        "GlobalIPv6Address": "",
        "GlobalIPv6PrefixLen": 0,
        "DNSNames": null,
    })
}

/// The hardware address that comes with an address, if there is one.
fn mac(address: &str) -> String {
    address.parse().map(usual_mac).unwrap_or_default()
}

/// Its places in networks, by their names.
pub fn networks(container: &LocalContainer) -> Map<String, Value> {
    let mut all = Map::new();
    let task = &container.task;
    let mode = mode(container);
    if matches!(mode, "host" | "none") && !task.is_disconnected() {
        all.insert(mode.to_owned(), endpoint(container, mode, "", 0, ""));
    }
    if task.is_in_bridge() {
        let shown = container.network.as_ref().map(|place| {
            let (address, gateway) = (place.address.to_string(), place.gateway.to_string());
            endpoint(container, "bridge", &address, place.prefix, &gateway)
        });
        let stopped = || {
            task.is_standalone()
                .then(|| endpoint(container, "bridge", "", 0, ""))
        };
        if let Some(mut shown) = shown.or_else(stopped) {
            if let Some(mac) = task.mac_in_bridge() {
                shown["MacAddress"] = mac.into();
            }
            all.insert("bridge".to_owned(), shown);
        }
    }
    let places = task.networks_attachments.iter().flatten();
    for place in places.filter(|place| !task.is_standalone() || !place.network.is_ingress()) {
        all.insert(place.network.spec.name.clone(), in_network(container, place));
    }
    all
}

fn in_network(container: &LocalContainer, place: &NetworkAttachment) -> Value {
    let task = &container.task;
    let first = place.addresses.iter().flatten().next().map_or("", String::as_str);
    let (address, prefix) = first.split_once('/').unwrap_or((first, "0"));
    let gateway = place.network.given().and_then(|given| given.gateway.as_deref());
    let gateway = gateway.filter(|_| task.is_standalone()).unwrap_or_default();
    let id = place.network.id.as_str();
    let mut shown = endpoint(container, id, address, prefix.parse().unwrap_or(0), gateway);
    let ipv6 = place.addresses.iter().flatten().nth(1);
    if let Some((address, prefix)) = ipv6.and_then(|ipv6| ipv6.split_once('/')) {
        shown["GlobalIPv6Address"] = address.into();
        shown["GlobalIPv6PrefixLen"] = prefix.parse().unwrap_or(0).into();
    }
    if !task.is_standalone() {
        shown["IPAMConfig"] = json!({ "IPv4Address": address });
        return shown;
    }
    let mut networks = task.spec.networks.iter().flatten();
    let network = networks
        .find(|network| network.target() == id)
        .cloned()
        .unwrap_or_default();
    let short: String = container.id.chars().take(12).collect();
    let mut names = vec![task.name()];
    names.extend(network.aliases.iter().flatten().cloned());
    names.push(short);
    names.dedup();
    shown["DNSNames"] = json!(names);
    shown["Aliases"] = json!(network.aliases);
    let settings = network.endpoint.unwrap_or_default();
    if !settings.mac_address.is_empty() {
        shown["MacAddress"] = settings.mac_address.as_str().into();
    }
    shown["IPAMConfig"] = json!(settings.ipam_config);
    shown["Links"] = json!(settings.links);
    shown["DriverOpts"] = json!(settings.driver_opts);
    shown["GwPriority"] = settings.gw_priority.into();
    shown
}

/// The ports of a container's own network; none while nothing runs in it, or if it has none.
pub(super) fn ports(container: &LocalContainer) -> impl Iterator<Item = &LocalPort> {
    let runs = matches!(container.state, LocalState::Running | LocalState::Paused);
    let mode = mode(container);
    let shows = runs && !matches!(mode, "host" | "none") && !mode.starts_with(CONTAINER_MODE);
    container.ports.iter().filter(move |_| shows)
}

/// `NetworkSettings`
pub(super) fn settings(container: &LocalContainer) -> Value {
    let mut shown = Map::new();
    for port in ports(container) {
        let name = format!("{}/{}", port.target, port.protocol);
        match port.published {
            Some(published) => {
                let address = port.host_ip.unwrap_or(Ipv4Addr::UNSPECIFIED);
                let binding = json!({ "HostIp": address, "HostPort": published.to_string() });
                push(&mut shown, name, binding);
            }
            None => drop(shown.entry(name).or_insert(Value::Null)),
        }
    }
    let network = container.network.as_ref();
    // Docker tells of the board's own network alone here.
    let place = network.filter(|_| container.task.is_in_bridge());
    let address = place.map(|place| place.address.to_string()).unwrap_or_default();
    json!({
        "Bridge": "",
        "SandboxID": network.map_or("", |_| container.id.as_str()),
        "SandboxKey": network.map(|place| place.namespace.display().to_string()).unwrap_or_default(),
        "Ports": shown,
        "HairpinMode": false,
        "LinkLocalIPv6Address": "",
        "LinkLocalIPv6PrefixLen": 0,
        "SecondaryIPAddresses": null,
        "SecondaryIPv6Addresses": null,
        "EndpointID": place.map_or("", |_| container.id.as_str()),
        "Gateway": place.map(|place| place.gateway.to_string()).unwrap_or_default(),
        "GlobalIPv6Address": "",
        "GlobalIPv6PrefixLen": 0,
        "IPAddress": address,
        "IPPrefixLen": place.map_or(0, |place| place.prefix),
        "IPv6Gateway": "",
        "MacAddress": place.and(container.task.mac_in_bridge()).map_or_else(|| mac(&address), str::to_owned),
        "Networks": networks(container),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::LocalNetwork;

    fn container(mode: &str, targets: &[&str]) -> LocalContainer {
        let attached = |target: &&&str| **target != "bridge";
        let networks: Vec<Value> = targets.iter().map(|target| json!({ "Target": target })).collect();
        let places = targets.iter().filter(attached).map(
            |id| json!({ "Network": { "ID": id, "Spec": { "Name": format!("{id}-name") } }, "Addresses": ["10.0.1.7/24"] }),
        );
        let task = json!({
            "Spec": { "Networks": networks }, "NetworksAttachments": places.collect::<Vec<_>>(),
            "BrambleOrigin": { "Plain": { "Request": { "HostConfig": { "NetworkMode": mode } } } },
        });
        LocalContainer {
            task: serde_json::from_value(task).unwrap(),
            state: LocalState::Running,
            network: Some(LocalNetwork {
                namespace: "/run/n".into(),
                address: [172, 30, 0, 5].into(),
                prefix: 16,
                gateway: [172, 30, 0, 1].into(),
            }),
            ..LocalContainer::default()
        }
    }

    #[test]
    fn a_container_is_shown_in_the_networks_that_its_user_put_it_into() {
        for (asked, targets, names, shown, address) in [
            ("default", &[][..], &["bridge"][..], "default", "172.30.0.5"),
            (
                "default",
                &["bridge", "n"],
                &["bridge", "n-name"],
                "default",
                "172.30.0.5",
            ),
            ("bridge", &["n"], &["n-name"], "bridge", ""),
            ("n-name", &["n"], &["n-name"], "n-name", ""),
            ("n-name", &[], &[], "n-name", ""),
            (
                "n",
                &["n", "bridge"],
                &["bridge", "n-name"],
                "n-name",
                "172.30.0.5",
            ),
        ] {
            let container = container(asked, targets);
            let found: Vec<String> = networks(&container).into_iter().map(|(name, _)| name).collect();
            assert_eq!(
                (found, mode(&container)),
                (names.iter().map(|name| (*name).to_owned()).collect(), shown)
            );
            assert_eq!(settings(&container)["IPAddress"], address, "{asked} {targets:?}");
        }
    }

    #[test]
    fn a_container_that_does_not_run_is_in_its_networks_without_an_address() {
        let mut container = container("default", &[]);
        container.ports = vec![LocalPort {
            target: 80,
            protocol: "tcp",
            published: None,
            host_ip: None,
        }];
        assert_eq!(settings(&container)["Ports"], json!({ "80/tcp": null }));
        container.network = None;
        container.state = LocalState::Exited;
        assert_eq!(networks(&container)["bridge"]["IPAddress"], "");
        assert_eq!(settings(&container)["Ports"], json!({}));
    }
}
