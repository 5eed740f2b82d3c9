//! What a new container takes from its networks.

use super::new_container::NewContainer;
use crate::{Containers, Error};
use model::{CONTAINER_MODE, HostConfig, Network, PREDEFINED, PortConfig, container_port};
use spec::network_options;

impl Containers {
    /// The cluster's networks that the container names, by a name, an id or a prefix of an id.
    ///
    /// # Errors
    /// 400 for a network that does not exist: clients take a 404 for a missing image, and pull.
    pub(super) async fn networks_of_new(&self, new: &NewContainer) -> Result<Vec<Network>, Error> {
        let all = self.cluster.view().await?.networks();
        let names = new.spec.networks().iter().map(|asked| asked.target());
        let names = names.filter(|name| !PREDEFINED.contains(name) && !name.starts_with(CONTAINER_MODE));
        let find = |name: &str| {
            let by_prefix = || all.iter().find(|network| network.id.as_str().starts_with(name));
            let found = all
                .iter()
                .find(|network| network.is_named(name))
                .or_else(by_prefix);
            found
                .cloned()
                .ok_or_else(|| Error::Invalid(format!("network {name} not found: see docker network ls")))
        };
        names.map(find).collect()
    }
}

/// Binds the published ports to the networks' address, and repeats the networks' warnings, which no client has printed.
pub(super) fn apply(new: &mut NewContainer, networks: &[Network]) {
    new.warnings.extend(
        networks
            .iter()
            .flat_map(|network| network_options::warnings(&network.spec)),
    );
    let address = networks
        .iter()
        .find_map(|network| network_options::host_binding(&network.spec));
    let asked = new
        .standalone
        .request
        .as_ref()
        .map(|request| &*request.host_config);
    let ports = new
        .spec
        .endpoint_spec
        .iter_mut()
        .flat_map(|endpoint| endpoint.ports.iter_mut().flatten());
    for port in ports.filter(|port| !asked.is_some_and(|asked| names_all_addresses(asked, port))) {
        port.host_ip = port.host_ip.or(address);
    }
}

/// True of `-p 0.0.0.0:8080:80`.
fn names_all_addresses(asked: &HostConfig, port: &PortConfig) -> bool {
    let is_port =
        |text: &str| container_port(text) == Some((port.protocol.unwrap_or_default(), port.target_port));
    let published = port
        .published_port
        .map(|number| number.to_string())
        .unwrap_or_default();
    let of_port = asked
        .port_bindings
        .iter()
        .flatten()
        .filter(|(target, _)| is_port(target));
    let mut bindings = of_port.flat_map(|(_, bindings)| bindings.iter().flatten());
    bindings.any(|binding| binding.host_ip == "0.0.0.0" && binding.host_port == published)
}
