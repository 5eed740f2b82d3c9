//! What a service's labels `bramble.reach` and `bramble.sign_in` mean for its published ports.

use crate::LabelOptions;
use crate::label_options::default_port;
use model::route::Reach;
use model::{PortConfig, PortProtocol, ServiceSpec};

/// The ports that a router or tunnel forwards for open routes.
const ROUTE_PORTS: [u16; 2] = [80, 443];

/// The rules for the published ports of one service.
#[derive(Clone, Debug)]
pub struct PortExposure {
    /// The clients that the ports answer at IPv6 addresses. A port can't ask for a sign-in, so a service with a sign-in opens none.
    pub reach: Reach,
    has_open_route: bool,
    lan_is_exempt: bool,
    /// The ports in the tasks that routes with a sign-in lead to.
    guarded: Vec<u16>,
}

impl PortExposure {
    /// The rules that follow from a spec.
    pub fn of(spec: &ServiceSpec) -> Self {
        let options = LabelOptions::checked(&spec.labels);
        let guarded = options.routes.iter().filter(|_| options.sign_in);
        let guarded = guarded.map(|route| route.port.unwrap_or_else(|| default_port(spec)));
        Self {
            reach: if options.sign_in {
                Reach::Lan
            } else {
                options.reach
            },
            has_open_route: !options.reach.is_lan() && !options.routes.is_empty(),
            lan_is_exempt: options.lan_is_exempt,
            guarded: guarded.collect(),
        }
    }

    /// True if the port answers all clients by IPv6.
    pub fn is_open(&self, port: &PortConfig) -> bool {
        let has_ipv6 =
            port.is_of_mesh() && port.host_ip.is_none() && port.protocol != Some(PortProtocol::Sctp);
        has_ipv6 && !self.reach.is_lan()
    }

    /// True if the port takes the connections that are forwarded for the service's open routes.
    pub fn is_forwarded(&self, port: &PortConfig) -> bool {
        self.has_open_route
            && ROUTE_PORTS
                .iter()
                .any(|number| port.publishes(PortProtocol::Tcp, *number))
    }

    /// True if the port leads other machines past the sign-in.
    pub fn is_bypass(&self, port: &PortConfig) -> bool {
        let leads_to = |target: &u16| port.target_span().contains(PortProtocol::Tcp, *target);
        port.host_ip.is_none_or(|address| !address.is_loopback())
            && self.guarded.iter().any(leads_to)
            && (!self.lan_is_exempt || self.is_forwarded(port))
    }
}

/// What follows the word "port" in a text: `8080`, `5000-5099/udp`, or `for 80` until the cluster has chosen the number.
pub fn port_name(port: &PortConfig) -> String {
    let (mut name, span) = match port.published_span() {
        Some(span) => (span.first.to_string(), span),
        None => (format!("for {}", port.target_port), port.target_span()),
    };
    if port.is_range() {
        name = format!("{name}-{}", span.last);
    }
    match span.protocol {
        PortProtocol::Tcp => name,
        other => format!("{name}/{other}"),
    }
}

/// Removes the published ports that are not wanted. A route that took its port from them gets that port into its label.
pub fn close_ports(spec: &mut ServiceSpec, is_closed: impl Fn(&PortConfig) -> bool) {
    let default = default_port(spec);
    if let Some(endpoint) = &mut spec.endpoint_spec {
        let mut ports = model::unfold_ports(&endpoint.ports.take().unwrap_or_default());
        ports.retain(|port| !is_closed(port));
        endpoint.ports = Some(ports).filter(|ports| !ports.is_empty());
    }
    let routes = LabelOptions::checked(&spec.labels).routes;
    if default_port(spec) != default && routes.iter().any(|route| route.port.is_none()) {
        let entries = routes
            .iter()
            .map(|route| format!("{}:{}", route.name, route.port.unwrap_or(default)));
        spec.labels
            .insert(crate::ROUTE_LABEL.to_owned(), Vec::from_iter(entries).join(","));
    }
}
