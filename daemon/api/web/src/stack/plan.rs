//! The effects of a stack file, as text. Pure.

use model::{Service, ServiceSpec};
use serde_json::Value;
use std::collections::BTreeSet;

/// The effects of starting a stack.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    pub steps: Vec<Step>,
    /// Warnings from the docker command that do not prevent the start.
    pub warnings: Vec<String>,
}

/// An object that is created or updated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Step {
    /// True if the object already exists.
    pub changes: bool,
    /// Such as `service` or `network`.
    pub kind: String,
    pub name: String,
    /// Its image, ports and folders.
    pub details: Vec<String>,
}

impl Step {
    /// `kind`: as in the Engine API's paths. `spec`: what is asked for.
    pub fn new(kind: &str, changes: bool, spec: &Value) -> Self {
        let details = match kind {
            "services" => model::json::from_value(spec).map(|spec| details(&spec)),
            _ => Ok(Vec::new()),
        };
        Self {
            changes,
            kind: kind.trim_end_matches('s').to_owned(),
            name: spec["Name"].as_str().unwrap_or_default().to_owned(),
            details: details.unwrap_or_default(),
        }
    }
}

fn details(spec: &ServiceSpec) -> Vec<String> {
    let container = spec.task_template.container_spec.as_ref();
    let image = container.and_then(|container| container.image.as_deref());
    let image = image.map(|image| image.split('@').next().unwrap_or(image).to_owned());
    let copies = match spec.replicas() {
        Some(1) => None,
        Some(replicas) => Some(format!("{replicas} replicas")),
        None => Some("on each board".to_owned()),
    };
    let ports = model::fold_ports(spec.ports());
    let spans = ports.iter().filter_map(model::PortConfig::published_span);
    let ports: BTreeSet<(u16, u16)> = spans.map(|span| (span.first, span.last)).collect();
    let ports = ports.into_iter().map(|(first, last)| match first == last {
        true => format!("port {first}"),
        false => format!("ports {first}-{last}"),
    });
    let mounts = container
        .into_iter()
        .flat_map(|container| container.mounts.iter().flatten());
    let folders = mounts
        .filter(|mount| mount.kind.as_deref() == Some("bind"))
        .map(|mount| {
            format!(
                "the board's folder {}",
                mount.source.as_deref().unwrap_or_default()
            )
        });
    image
        .into_iter()
        .chain(copies)
        .chain(ports)
        .chain(folders)
        .collect()
}

/// The error for a port that another service has, in the words that the cluster uses when a service is created.
pub(super) fn refusal(spec: &ServiceSpec, services: &[Service]) -> Option<String> {
    let others = services.iter().filter(|service| service.spec.name != spec.name);
    let mut taken = others.flat_map(|service| {
        let ports = service
            .endpoint
            .ports
            .iter()
            .flatten()
            .filter(|port| port.is_of_mesh());
        ports.filter_map(move |port| Some((port.published()?, port.protocol.unwrap_or_default(), service)))
    });
    let asked: BTreeSet<(u16, model::PortProtocol)> = spec
        .endpoint_spec
        .iter()
        .flat_map(|endpoint| endpoint.ports.iter().flatten())
        .filter_map(|port| Some((port.published()?, port.protocol.unwrap_or_default())))
        .collect();
    let (port, _, by) = taken.find(|(port, protocol, _)| asked.contains(&(*port, *protocol)))?;
    Some(format!(
        "port '{port}' is already in use by service '{}' ({}) as an ingress port",
        by.spec.name, by.id
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn spec(name: &str, port: u16) -> Value {
        json!({
            "Name": name,
            "TaskTemplate": { "ContainerSpec": {
                "Image": "nginx:1.27@sha256:00",
                "Mounts": [{ "Type": "bind", "Source": "/srv", "Target": "/data" }],
            } },
            "Mode": { "Replicated": { "Replicas": 2 } },
            "EndpointSpec": { "Ports": [{ "Protocol": "tcp", "TargetPort": 80, "PublishedPort": port }] },
        })
    }

    #[test]
    fn a_service_is_shown_with_its_image_copies_ports_and_folders() {
        let step = Step::new("services", false, &spec("shop_web", 80));
        assert_eq!((step.kind.as_str(), step.name.as_str()), ("service", "shop_web"));
        assert_eq!(
            step.details,
            ["nginx:1.27", "2 replicas", "port 80", "the board's folder /srv"]
        );
        assert_eq!(
            Step::new("networks", false, &json!({ "Name": "n" })).kind,
            "network"
        );
    }

    #[test]
    fn a_port_in_use_is_named_with_its_service() {
        let endpoint = json!({ "Ports": [{ "Protocol": "tcp", "TargetPort": 80, "PublishedPort": 80 }] });
        let other = json!([{ "ID": "s1", "Spec": { "Name": "blog" }, "Endpoint": endpoint }]);
        let others: Vec<Service> = serde_json::from_value(other).unwrap();
        let refused = |port| refusal(&serde_json::from_value(spec("shop", port)).unwrap(), &others);
        assert!(
            refused(80)
                .unwrap()
                .starts_with("port '80' is already in use by service 'blog' (s1)")
        );
        assert_eq!(refused(81), None);
    }
}
