//! Converts a `docker run` request into a service's spec. Pure: an option without effect gives a warning, and an unsupported one is
//! rejected.

use super::check;
use super::host_config::ParsedHostConfig;
use super::mounts::cleaned;
use super::networks::networks;
use super::published_ports::PublishedPorts;
use crate::Error;
use model::{
    ContainerSpec, CreateRequest, DnsConfig, EndpointMode, EndpointSpec, Labels, Mount, Placement,
    PortConfig, Replicated, ServiceSpec, Standalone, VolumeOptions, Words,
};
use std::ops::RangeInclusive;

/// The prefix of a constraint in the environment.
const CONSTRAINT: &str = "constraint:";
const SECOND: i64 = 1_000_000_000;
/// In seconds.
const DAY: i64 = 24 * 3600;

/// A container that is to be created.
#[derive(Debug)]
pub(super) struct NewContainer {
    pub spec: ServiceSpec,
    pub standalone: Standalone,
    /// True if folders of a board are mounted in it: the user means those of the board that was asked.
    pub binds: bool,
    /// True if it uses its board's own network: the user means that of the board that was asked, if the container can run there.
    pub uses_board_network: bool,
    /// Ranges that numbers of published ports are to be chosen from, by their places in the list of ports.
    pub ranges: Vec<(usize, RangeInclusive<u16>)>,
    /// Ports that the request exposes, if all are to be published; those of the image are added.
    pub publish_all: Option<Vec<String>>,
    /// Links (`container:alias`) of a container that is in no network of the user's.
    pub links: Vec<String>,
    /// Warnings about options without effect.
    pub warnings: Vec<String>,
}

impl NewContainer {
    /// Makes it of a request.
    ///
    /// # Errors
    /// 400 for an invalid value, 501 for an unsupported option.
    pub fn read(mut asked: CreateRequest, name: &str) -> Result<Self, Error> {
        check::request(&asked)?;
        if asked.working_dir.starts_with('/') {
            asked.working_dir = cleaned(&asked.working_dir);
        }
        let request = request(&asked);
        let mut host = ParsedHostConfig::read(&asked.host_config)?;
        let constraints = constraints(asked.env.as_mut())?;
        if asked.network_disabled {
            "none".clone_into(&mut host.network.mode);
        }
        let mut warnings = host.network.warnings();
        let networks = networks(&host.network, &asked, &mut warnings)?;
        let uses_board_network = host.network.is_of_board() || administers_networks(&host.container);
        let exposed = asked.exposed_ports.iter().flatten();
        let publish_all = (host.network.publish_all && host.network.has_own())
            .then(|| exposed.map(|(port, _)| port.clone()).collect());
        let PublishedPorts { ports, ranges, .. } = match host.network.has_own() {
            true => host.network.published,
            // Docker's way, which its command warns of: the board's own ports are all there.
            false => PublishedPorts::default(),
        };
        let binds = host
            .mounts
            .iter()
            .any(|mount| mount.kind.as_deref() == Some("bind"));
        let standalone = Standalone {
            stdin_once: asked.stdin_once,
            request: Some(Box::new(request)),
            ..host.standalone
        };
        let mut spec = ServiceSpec {
            name: name.to_owned(),
            labels: service_labels(host.labels, asked.labels.as_ref()),
            endpoint_spec: Some(endpoint(ports)),
            ..ServiceSpec::default()
        };
        spec.mode.replicated = Some(Replicated { replicas: Some(1) });
        let of_host = ContainerSpec {
            dns_config: Some(host.network.dns).filter(|dns| *dns != DnsConfig::default()),
            hosts: host.network.hosts,
            ..host.container
        };
        let template = &mut spec.task_template;
        template.container_spec = Some(container_spec(asked, of_host, host.mounts));
        template.resources = host.resources;
        template.log_driver = host.log;
        template.networks = Some(networks).filter(|networks| !networks.is_empty());
        template.placement = Some(Placement {
            constraints: Some(constraints).filter(|constraints| !constraints.is_empty()),
            ..Placement::default()
        });
        Ok(Self {
            spec,
            standalone,
            binds,
            uses_board_network,
            ranges,
            publish_all,
            links: host.network.links,
            warnings,
        })
    }

    /// Adds a placement constraint.
    pub fn constrain(&mut self, constraint: String) {
        let placement = self.spec.task_template.placement.get_or_insert_default();
        placement.constraints.get_or_insert_default().push(constraint);
    }
}

/// The container's own spec: the fields of a request, and those that follow from its `HostConfig`.
fn container_spec(asked: CreateRequest, of_host: ContainerSpec, host_mounts: Vec<Mount>) -> ContainerSpec {
    let some = |text: String| Some(text).filter(|text| !text.is_empty());
    let (command, args) = command(asked.entrypoint, asked.cmd);
    let mounts = mounts(host_mounts, asked.volumes.unwrap_or_default().into_keys());
    ContainerSpec {
        image: some(asked.image),
        labels: asked.labels.filter(|labels| !labels.is_empty()),
        command,
        args,
        hostname: some(asked.hostname),
        env: asked.env,
        dir: some(asked.working_dir),
        user: some(asked.user),
        stop_signal: some(asked.stop_signal),
        tty: Some(asked.tty),
        open_stdin: Some(asked.open_stdin),
        mounts: Some(mounts).filter(|mounts| !mounts.is_empty()),
        stop_grace_period: asked.stop_timeout.map(grace),
        healthcheck: asked.healthcheck,
        ..of_host
    }
}

/// Labels of the service. A container's own labels may only choose its board and its routes.
fn service_labels(mut labels: Labels, of_container: Option<&Labels>) -> Labels {
    let options = [
        "bramble.strategy",
        spec::ROUTE_LABEL,
        "bramble.reach",
        spec::SIGN_IN_LABEL,
        "bramble.sign_in.except",
        spec::TUNNEL_LABEL,
    ]
    .into_iter();
    let options = options.filter_map(|label| of_container?.get_key_value(label));
    labels.extend(options.map(|(label, value)| (label.clone(), value.clone())));
    labels
}

/// The ports of the service. Without any it has no virtual address: only a published port needs one.
fn endpoint(ports: Vec<PortConfig>) -> EndpointSpec {
    EndpointSpec {
        mode: Some(match ports.is_empty() {
            true => EndpointMode::Dnsrr,
            false => EndpointMode::Vip,
        }),
        ports: Some(ports).filter(|ports| !ports.is_empty()),
    }
}

/// The part of a request that a container keeps: all but the fields that its spec has word for word.
fn request(asked: &CreateRequest) -> CreateRequest {
    let env = asked.env.iter().flatten();
    let constraints: Vec<String> = env.filter(|line| line.starts_with(CONSTRAINT)).cloned().collect();
    CreateRequest {
        env: Some(constraints).filter(|lines| !lines.is_empty()),
        labels: None,
        ..asked.clone()
    }
}

/// True for a container that configures networks for others, such as a VPN: a container that shares its network may mount folders of
/// the board that received the request.
fn administers_networks(container: &ContainerSpec) -> bool {
    let added = container.capability_add.iter().flatten();
    let mut names = added.map(|name| name.trim_start_matches("CAP_").to_ascii_uppercase());
    names.any(|name| name == "NET_ADMIN")
}

/// A grace period in nanoseconds. Docker waits for ever if it is negative; that is a day here.
fn grace(seconds: i64) -> i64 {
    let seconds = if seconds < 0 { DAY } else { seconds.min(DAY) };
    seconds * SECOND
}

/// The service's command and arguments. `--entrypoint ""` does without the image's: then the arguments are the command.
fn command(entrypoint: Option<Words>, cmd: Option<Words>) -> (Option<Vec<String>>, Option<Vec<String>>) {
    let list = |words: Option<Words>| words.map(|words| words.0).filter(|words| !words.is_empty());
    match (list(entrypoint), list(cmd)) {
        (Some(entrypoint), cmd) if entrypoint == [""] => (cmd, None),
        both => both,
    }
}

/// Classic Swarm's way to choose a board: `-e constraint:node==board-2`, `-e constraint:storage==ssd` (a label of the board's
/// daemon), and all constraints that services know. They are taken out of the environment.
fn constraints(env: Option<&mut Vec<String>>) -> Result<Vec<String>, Error> {
    let Some(env) = env else { return Ok(Vec::new()) };
    if let Some(line) = env.iter().find(|line| line.starts_with("affinity:")) {
        return Err(Error::Unimplemented(format!(
            "{line} is not supported: specify the board (-e constraint:node==NAME)"
        )));
    }
    let asked = env.extract_if(.., |line| line.starts_with(CONSTRAINT));
    let constraint = |line: String| {
        let text = line.trim_start_matches(CONSTRAINT);
        let at = text.find(['=', '!']).unwrap_or(text.len());
        let (key, rest) = text.split_at(at);
        match key.trim() {
            "node" => format!("node.hostname{rest}"),
            key if key.contains('.') => text.to_owned(),
            key => format!("engine.labels.{key}{rest}"),
        }
    };
    Ok(asked.map(constraint).collect())
}

/// With a volume of its own at each of `--volume /path`, unless something is mounted there.
fn mounts(mut mounts: Vec<Mount>, own: impl Iterator<Item = String>) -> Vec<Mount> {
    for target in own.map(|target| cleaned(&target)) {
        if !mounts
            .iter()
            .any(|mount| mount.target.as_deref() == Some(&target))
        {
            mounts.push(Mount {
                kind: Some("volume".to_owned()),
                target: Some(target),
                volume_options: Some(VolumeOptions::default()),
                ..Mount::default()
            });
        }
    }
    mounts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn read(body: Value) -> Result<NewContainer, Error> {
        NewContainer::read(serde_json::from_value(body).unwrap(), "c1")
    }

    fn container(body: Value) -> ContainerSpec {
        read(body).unwrap().spec.task_template.container_spec.unwrap()
    }

    #[test]
    fn a_command_goes_behind_the_images_entry_point() {
        let words = |body: Value| {
            let spec = container(body);
            (spec.command, spec.args)
        };
        let list = |words: &[&str]| Some(words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>());
        assert_eq!(words(json!({ "Cmd": ["a", "b"] })), (None, list(&["a", "b"])));
        assert_eq!(
            words(json!({ "Cmd": "a", "Entrypoint": ["e"] })),
            (list(&["e"]), list(&["a"]))
        );
        assert_eq!(
            words(json!({ "Cmd": ["a"], "Entrypoint": [""] })),
            (list(&["a"]), None)
        );
        assert_eq!(words(json!({ "Cmd": null, "Entrypoint": [] })), (None, None));
    }

    #[test]
    fn classic_swarms_constraints_are_constraints() {
        let env = [
            "A=constraint:x",
            "constraint:node==board-2",
            "constraint:ssd!=no",
            "constraint:node.labels.a==b",
        ];
        let new = read(json!({ "Env": env })).unwrap();
        let placement = new.spec.task_template.placement.unwrap();
        assert_eq!(
            placement.constraints.unwrap(),
            [
                "node.hostname==board-2",
                "engine.labels.ssd!=no",
                "node.labels.a==b"
            ]
        );
        assert_eq!(
            new.spec.task_template.container_spec.unwrap().env.unwrap(),
            ["A=constraint:x"]
        );
        assert!(read(json!({ "Env": ["affinity:container==c"] })).is_err());
    }

    #[test]
    fn a_volume_of_its_own_gives_way_to_what_is_mounted_there() {
        // Images often write a slash at the end, and clients copy what they say.
        let body = json!({ "Volumes": { "/data/": {}, "/tmp": {} }, "HostConfig": { "Binds": ["v:/data"] } });
        let mounts = container(body).mounts.unwrap();
        let shown: Vec<_> = mounts
            .iter()
            .map(|mount| (mount.source.as_deref(), mount.target.as_deref().unwrap()))
            .collect();
        assert_eq!(shown, [(Some("v"), "/data"), (None, "/tmp")]);
    }
}
