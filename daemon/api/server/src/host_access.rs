//! A service's access to its board beyond its containers. Such access allows becoming root on the board, reading the cluster's keys and
//! becoming an administrator, so the role `deploy` is denied it.

use model::{ContainerSpec, Mount, Node, PortProtocol, ServiceSpec};
use spec::NamespaceMode;
use spec::{LabelOptions, capability_name};

/// Capabilities that may be added: those that containers have anyway (Docker's), and two that stay within them.
const HARMLESS: [&str; 16] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "IPC_LOCK",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
    "SYS_NICE",
];

/// The default ports of the web page and the Engine API. To browsers, a service that publishes the page's port is the page: they would
/// send it the sessions of signed-in users.
const USUAL_PORTS: [u16; 2] = [2378, 2376];

/// A port of a board's web page or Engine API that the spec publishes, in words.
pub(crate) fn own_port(spec: &ServiceSpec, nodes: &[Node]) -> Option<String> {
    let published = spec.endpoint_spec.as_ref()?.ports.as_ref()?;
    let chosen = nodes.iter().flat_map(|node| &node.description.chosen_ports);
    let mut own = USUAL_PORTS.iter().chain(chosen);
    let taken = own.find(|number| {
        published
            .iter()
            .any(|port| port.publishes(PortProtocol::Tcp, **number))
    })?;
    Some(format!("port {taken}, which is the web page's or the API's,"))
}

/// The first thing in a spec that reaches the board, in words; none if all stays within containers.
pub(crate) fn needed_by(spec: &ServiceSpec) -> Option<String> {
    let LabelOptions {
        host: options,
        network_of,
        ..
    } = LabelOptions::checked(&spec.labels);
    let labels = [
        (options.privileged, "the label bramble.privileged"),
        (!options.devices.is_empty(), "the label bramble.devices"),
        (options.pid == NamespaceMode::Host, "the label bramble.pid=host"),
        (options.ipc == NamespaceMode::Host, "the label bramble.ipc=host"),
        // The other service may be on the board's network, now or later.
        (network_of.is_some(), "the label bramble.network_of"),
    ];
    let label = labels.into_iter().find(|(asked, _)| *asked);
    let container = spec.task_template.container_spec.as_ref();
    // Services that only listen locally would treat the container as a local client.
    let mut networks = spec.task_template.networks.iter().chain(&spec.networks).flatten();
    let on_host = networks.any(|network| network.target() == "host");
    label
        .map(|(_, what)| what.to_owned())
        .or_else(|| on_host.then(|| "the network host".to_owned()))
        .or_else(|| container.and_then(of_container))
}

fn of_container(container: &ContainerSpec) -> Option<String> {
    if let Some(what) = container.mounts.iter().flatten().find_map(of_mount) {
        return Some(what);
    }
    let added = container.capability_add.iter().flatten();
    if let Some(name) = added
        .map(|name| capability_name(name))
        .find(|name| !HARMLESS.contains(&name.as_str()))
    {
        return Some(format!("the capability {name}"));
    }
    let privileges = container.privileges.clone().unwrap_or_default();
    let seccomp = privileges.seccomp.and_then(|seccomp| seccomp.mode);
    let armor = privileges.app_armor.and_then(|armor| armor.mode);
    let selinux = privileges.selinux_context.is_some();
    let other = |mode: Option<String>| mode.is_some_and(|mode| !mode.is_empty() && mode != "default");
    (other(seccomp) || other(armor) || selinux).then(|| "a non-default security profile".to_owned())
}

fn of_mount(mount: &Mount) -> Option<String> {
    let kind = mount.kind.as_deref().unwrap_or_default();
    let driver = mount.volume_options.as_ref();
    let driver = driver.and_then(|options| options.driver_config.as_ref());
    let options = driver.and_then(|driver| driver.options.as_ref());
    // A volume with these options may be any folder or disk of the board. Others, such as a size, are only about a replicated one's copies.
    let elsewhere = options.is_some_and(spec::has_local_options);
    match kind {
        "tmpfs" => None,
        "volume" if !elsewhere => None,
        "volume" => Some("a volume with driver options".to_owned()),
        _ => Some(format!("a mount of type {kind}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn spec(labels: Value, container: Value) -> ServiceSpec {
        let spec = json!({ "Labels": labels, "TaskTemplate": { "ContainerSpec": container } });
        serde_json::from_value(spec).unwrap()
    }

    #[test]
    fn options_that_reach_the_board_are_found() {
        for (labels, container, what) in [
            (
                json!({ "bramble.privileged": "true" }),
                json!({}),
                "bramble.privileged",
            ),
            (
                json!({ "bramble.devices": "/dev/sda" }),
                json!({}),
                "bramble.devices",
            ),
            (json!({ "bramble.pid": "host" }), json!({}), "bramble.pid"),
            (
                json!({}),
                json!({ "Mounts": [{ "Type": "bind", "Source": "/run", "Target": "/x" }] }),
                "type bind",
            ),
            (
                json!({}),
                json!({ "Mounts": [{ "Type": "volume", "Target": "/x", "VolumeOptions":
                    { "DriverConfig": { "Name": "local", "Options": { "type": "none", "o": "bind", "device": "/" } } } }] }),
                "driver options",
            ),
            (
                json!({}),
                json!({ "Mounts": [{ "Type": "volume", "Source": "db", "Target": "/x", "VolumeOptions":
                    { "DriverConfig": { "Options": { "size": "4g", "type": "ext4", "device": "/dev/sda1" } } } }] }),
                "driver options",
            ),
            (
                json!({}),
                json!({ "CapabilityAdd": ["CHOWN", "cap_sys_admin"] }),
                "SYS_ADMIN",
            ),
            (json!({}), json!({ "CapabilityAdd": ["ALL"] }), "ALL"),
            (
                json!({}),
                json!({ "Privileges": { "Seccomp": { "Mode": "unconfined" } } }),
                "profile",
            ),
        ] {
            let found = needed_by(&spec(labels, container)).unwrap();
            assert!(found.contains(what), "{found}");
        }
    }

    #[test]
    fn the_boards_network_is_the_boards() {
        for spec in [
            json!({ "TaskTemplate": { "Networks": [{ "Target": "state" }, { "Target": "host" }] } }),
            json!({ "Networks": [{ "Target": "host" }] }),
        ] {
            let found = needed_by(&serde_json::from_value(spec).unwrap());
            assert_eq!(found.as_deref(), Some("the network host"));
        }
        let own = json!({ "TaskTemplate": { "Networks": [{ "Target": "state" }] } });
        assert_eq!(needed_by(&serde_json::from_value(own).unwrap()), None);
    }

    #[test]
    fn ports_of_the_page_and_the_api_take_an_administrator() {
        let mut node = Node::default();
        node.description.chosen_ports = vec![8443];
        for (port, is_own) in [
            (json!({ "PublishedPort": 2378 }), true),
            (json!({ "PublishedPort": 2378, "PublishMode": "host" }), true),
            (json!({ "PublishedPort": 2376 }), true),
            (json!({ "PublishedPort": 8443 }), true),
            (json!({ "PublishedPort": 8000, "BrambleFollowing": 999 }), true),
            (json!({ "PublishedPort": 80 }), false),
            (json!({ "TargetPort": 2378 }), false),
            (json!({ "PublishedPort": 2378, "Protocol": "udp" }), false),
        ] {
            let spec = json!({ "EndpointSpec": { "Ports": [{ "TargetPort": 80 }, port] } });
            let found = own_port(
                &serde_json::from_value(spec).unwrap(),
                std::slice::from_ref(&node),
            );
            assert_eq!(found.is_some(), is_own, "{port}");
        }
    }

    #[test]
    fn options_within_containers_are_allowed() {
        let container = json!({
            "Image": "nginx",
            "Mounts": [
                { "Type": "volume", "Source": "data", "Target": "/d" },
                { "Type": "volume", "Source": "db", "Target": "/db", "VolumeOptions":
                    { "DriverConfig": { "Name": "replicated", "Options": { "size": "4g" } } } },
                { "Type": "volume", "Source": "wiki", "Target": "/wiki", "VolumeOptions":
                    { "DriverConfig": { "Options": { "size": "4g" } } } },
                { "Type": "tmpfs", "Target": "/t" },
            ],
            "CapabilityAdd": ["CAP_SYS_NICE"],
            "Privileges": { "NoNewPrivileges": true, "Seccomp": { "Mode": "default" } },
        });
        assert_eq!(
            needed_by(&spec(json!({ "bramble.depends_on": "db" }), container)),
            None
        );
    }
}
