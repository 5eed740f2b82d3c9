//! A service's access to its board beyond its containers. Such access allows becoming root on the board, reading the cluster's keys and
//! becoming an administrator, so the role `deploy` is denied it.

use management::ConsequenceKind;
use model::{ContainerSpec, Labels, Mount, PortProtocol, ServiceSpec};
use spec::{LabelOptions, NamespaceMode, capability_name};
use state::View;
use std::collections::BTreeSet;

/// The capabilities that every container has. A spec adds them again after it has dropped all.
pub(crate) const DEFAULT_CAPABILITIES: [&str; 14] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
/// Further capabilities that stay within a container.
const HARMLESS: [&str; 2] = ["IPC_LOCK", "SYS_NICE"];

/// The default ports of the web page and the Engine API. To browsers, a service that publishes the page's port is the page: they would
/// send it the sessions of signed-in users.
const USUAL_PORTS: [u16; 2] = [2378, 2376];

/// One thing that a service can reach beyond its containers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Access {
    pub kind: ConsequenceKind,
    /// The setting that gives it, as a phrase.
    pub setting: String,
    /// The path, name or number in that setting.
    pub subject: String,
    /// Options that change what the setting reaches. They may contain passwords, so they are only compared.
    pub options: String,
    pub is_read_only: bool,
}

impl Access {
    pub fn new(setting: impl Into<String>, subject: &str) -> Self {
        Self {
            kind: ConsequenceKind::BoardAccess,
            setting: setting.into(),
            subject: subject.to_owned(),
            options: String::new(),
            is_read_only: false,
        }
    }

    /// The setting with its subject.
    pub fn title(&self) -> String {
        match self.setting.contains(&self.subject) {
            true => self.setting.clone(),
            false => format!("{} ({})", self.setting, self.subject),
        }
    }

    pub fn is_within(&self, others: &BTreeSet<Self>) -> bool {
        others.contains(self)
            || others.contains(&Self {
                is_read_only: false,
                ..self.clone()
            })
    }

    /// True of the mounts by which many files give a program the board's time zone.
    pub fn is_time_zone(&self) -> bool {
        self.is_read_only && matches!(self.subject.as_str(), "/etc/localtime" | "/etc/timezone")
    }
}

/// Everything in a spec that reaches the board; empty if all stays within containers.
pub(super) fn of(view: &View, spec: &ServiceSpec) -> Vec<Access> {
    let LabelOptions { host, network_of, .. } = LabelOptions::checked(&spec.labels);
    // Services that only listen locally would treat the container as a local client.
    let mut networks = spec.task_template.networks.iter().chain(&spec.networks).flatten();
    let switches = [
        (host.privileged, "the label bramble.privileged", "privileged"),
        (
            host.pid == NamespaceMode::Host,
            "the label bramble.pid=host",
            "pid",
        ),
        (
            host.ipc == NamespaceMode::Host,
            "the label bramble.ipc=host",
            "ipc",
        ),
        (
            networks.any(|network| network.target() == "host"),
            "the network host",
            "host",
        ),
    ];
    let asked = switches.into_iter().filter(|(is_on, ..)| *is_on);
    let mut all: Vec<Access> = asked
        .map(|(_, setting, subject)| Access::new(setting, subject))
        .collect();
    all.extend(host.devices.iter().map(|device| Access {
        is_read_only: device.access == "r",
        ..Access::new("the label bramble.devices", &device.path)
    }));
    // The other service may be on the board's network, now or later.
    all.extend(network_of.map(|other| Access::new("the label bramble.network_of", &other)));
    all.extend(spec.task_template.container_spec.iter().flat_map(of_container));
    all.extend(own_ports(view, spec));
    all
}

/// The ports of a board's web page or Engine API that the spec publishes.
fn own_ports(view: &View, spec: &ServiceSpec) -> Vec<Access> {
    if spec.ports().is_empty() {
        return Vec::new();
    }
    let chosen = view.nodes().flat_map(|node| &node.description.chosen_ports);
    let mut own: BTreeSet<u16> = USUAL_PORTS.iter().chain(chosen).copied().collect();
    own.retain(|number| {
        spec.ports()
            .iter()
            .any(|port| port.publishes(PortProtocol::Tcp, *number))
    });
    let access = |port: u16| {
        Access::new(
            format!("port {port}, which is the web page's or the API's,"),
            &port.to_string(),
        )
    };
    own.into_iter().map(access).collect()
}

fn of_container(container: &ContainerSpec) -> Vec<Access> {
    let mut all: Vec<Access> = container.mounts.iter().flatten().filter_map(of_mount).collect();
    let added = container
        .capability_add
        .iter()
        .flatten()
        .map(|name| capability_name(name));
    let harmful = added
        .filter(|name| !DEFAULT_CAPABILITIES.contains(&name.as_str()) && !HARMLESS.contains(&name.as_str()));
    all.extend(harmful.map(|name| Access::new(format!("the capability {name}"), &name)));
    let privileges = container.privileges.clone().unwrap_or_default();
    let is_other = |mode: Option<&str>| mode.is_some_and(|mode| !mode.is_empty() && mode != "default");
    let profile = |subject: &str, options: String| Access {
        options,
        ..Access::new("a non-default security profile", subject)
    };
    let seccomp = privileges
        .seccomp
        .filter(|seccomp| is_other(seccomp.mode.as_deref()));
    let armor = privileges
        .app_armor
        .filter(|armor| is_other(armor.mode.as_deref()));
    all.extend(seccomp.map(|seccomp| profile("seccomp", format!("{seccomp:?}"))));
    all.extend(armor.map(|armor| profile("apparmor", format!("{armor:?}"))));
    all.extend(
        privileges
            .selinux_context
            .map(|context| profile("label", format!("{context:?}"))),
    );
    all
}

/// A volume with these options may be any folder or disk of the board. Others, such as a size, are only about a replicated one's copies.
fn device_options(mount: &Mount) -> Option<&Labels> {
    let driver = mount.volume_options.as_ref()?.driver_config.as_ref()?;
    driver
        .options
        .as_ref()
        .filter(|options| spec::has_local_options(options))
}

/// True if a spec would create a volume that is a folder or disk of the board.
pub(super) fn defines_device(spec: &ServiceSpec) -> bool {
    let container = spec.task_template.container_spec.iter();
    let mut mounts = container.flat_map(|container| container.mounts.iter().flatten());
    mounts.any(|mount| device_options(mount).is_some())
}

fn of_mount(mount: &Mount) -> Option<Access> {
    let (setting, options) = match mount.kind.as_deref().unwrap_or_default() {
        "tmpfs" => return None,
        "volume" => (
            "a volume with driver options".to_owned(),
            format!("{:?}", device_options(mount)?),
        ),
        kind => {
            let propagation = mount
                .bind_options
                .as_ref()
                .and_then(|options| options.propagation.clone());
            (
                format!("a mount of type {kind}"),
                propagation
                    .filter(|word| word.ends_with("shared"))
                    .unwrap_or_default(),
            )
        }
    };
    Some(Access {
        options,
        is_read_only: mount.read_only == Some(true),
        ..Access::new(setting, mount.source.as_deref().unwrap_or_default())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Node;
    use serde_json::{Value, json};
    use state::Transaction;

    fn needed_by(spec: &ServiceSpec) -> Option<String> {
        of(&View::default(), spec).first().map(Access::title)
    }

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
        let view = View::default().apply(1, Transaction::new().create(node)).unwrap();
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
            let found = of(&view, &serde_json::from_value(spec).unwrap());
            assert_eq!(found.len(), usize::from(is_own), "{port}");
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
