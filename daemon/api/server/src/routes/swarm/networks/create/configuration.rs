//! Configuration-only networks: settings that other networks are made with (`docker network create --config-only` and
//! `--config-from`). Rules and messages are Docker's.

use super::{Config, CreateNetworkRequest, Ipam};
use crate::Error;
use model::{Driver, IpamConfig, NetworkSpec};

/// Rejects what neither a configuration-only network nor one that is made from it can have.
///
/// # Errors
/// [`Error::Forbidden`]
pub(super) fn check(wanted: &CreateNetworkRequest) -> Result<(), Error> {
    let refuse = |text: &str| Err(Error::Forbidden(text.to_owned()));
    let has_scope = wanted.scope.as_ref().is_some_and(|scope| !scope.is_empty());
    if wanted.config_only && (wanted.ingress || wanted.internal || wanted.attachable || has_scope) {
        return refuse(
            "configuration network can only contain network specific fields. Network operator fields like \
             [ ingress | internal | attachable | scope ] are not supported.",
        );
    }
    if wanted.source().is_none() {
        return Ok(());
    }
    if wanted.config_only {
        return refuse("a configuration network cannot depend on another configuration network");
    }
    let ipam = wanted.ipam.as_ref().is_some_and(Ipam::is_chosen);
    let labels = wanted.labels.as_ref().is_some_and(|labels| !labels.is_empty());
    if ipam || labels || wanted.enable_ipv4 == Some(false) || wanted.enable_ipv6 == Some(true) {
        return refuse(
            "user-specified configurations are not supported if the network depends on a configuration network",
        );
    }
    if wanted.options.as_ref().is_some_and(|options| !options.is_empty()) {
        return refuse(
            "network driver options are not supported if the network depends on a configuration network",
        );
    }
    Ok(())
}

/// The request with the settings of a configuration-only network.
pub(super) fn apply(wanted: CreateNetworkRequest, source: NetworkSpec) -> CreateNetworkRequest {
    let config = |config: IpamConfig| Config {
        subnet: config.subnet,
        range: config.range,
        gateway: config.gateway,
        auxiliary_addresses: config.auxiliary,
    };
    let ipam = source.ipam_options.unwrap_or_default();
    let configs = ipam.configs.unwrap_or_default();
    CreateNetworkRequest {
        enable_ipv6: source.ipv6_enabled,
        ipam: Some(Ipam {
            driver: ipam.driver.and_then(|driver| driver.name),
            options: None,
            config: Some(configs.into_iter().map(config).collect()),
        }),
        options: source.driver_configuration.and_then(|driver| driver.options),
        labels: Some(source.labels),
        ..wanted
    }
}

/// The spec of a configuration-only network, with warnings for what has no effect. Its driver is Docker's `null`.
///
/// # Errors
/// [`Error::Invalid`]
pub(super) fn spec(wanted: CreateNetworkRequest) -> Result<(NetworkSpec, Vec<String>), Error> {
    let mut warnings = Vec::new();
    let ipam = wanted.ipam.unwrap_or_default();
    let ipam = ipam.options(wanted.enable_ipv6 == Some(true), &mut warnings)?;
    let spec = NetworkSpec {
        name: wanted.name,
        labels: wanted.labels.unwrap_or_default(),
        driver_configuration: Some(Driver {
            name: Some("null".to_owned()),
            options: wanted.options.filter(|options| !options.is_empty()),
        }),
        ipv6_enabled: wanted.enable_ipv6.filter(|enabled| *enabled),
        ipam_options: Some(ipam),
        scope: Some("local".to_owned()),
        config_only: Some(true),
        ..NetworkSpec::default()
    };
    Ok((spec, warnings))
}

impl Ipam {
    /// True if it says anything but the defaults.
    fn is_chosen(&self) -> bool {
        let driver = self.driver.as_deref().unwrap_or_default();
        !matches!(driver, "" | "default")
            || self.options.as_ref().is_some_and(|options| !options.is_empty())
            || self.config.as_ref().is_some_and(|configs| !configs.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::super::spec as network_spec;
    use super::*;

    fn wanted(body: serde_json::Value) -> CreateNetworkRequest {
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn a_network_has_the_settings_of_its_configuration() {
        let configuration = wanted(serde_json::json!({
            "Name": "lan", "Driver": "bridge", "ConfigOnly": true, "Labels": { "room": "hall" },
            "Options": { "parent": "eth0" },
            "IPAM": { "Driver": "default", "Config": [{ "Subnet": "192.168.7.0/24", "Gateway": "192.168.7.1" }] },
        }));
        check(&configuration).unwrap();
        let (source, _) = network_spec(configuration).unwrap();
        assert_eq!(
            (source.config_only, source.scope.as_deref()),
            (Some(true), Some("local"))
        );
        let made = wanted(serde_json::json!({
            "Name": "net", "Driver": "macvlan", "ConfigFrom": { "Network": "lan" }, "Attachable": true,
            "IPAM": { "Driver": "default", "Options": {}, "Config": [] }, "Options": {},
        }));
        check(&made).unwrap();
        let (spec, _) = network_spec(apply(made, source.clone())).unwrap();
        assert_eq!(spec.config_from.as_deref(), Some("lan"));
        assert_eq!(
            (spec.config_only, spec.internal),
            (None, None),
            "it has a way out"
        );
        assert_eq!(
            (&spec.labels, &spec.ipam_options),
            (&source.labels, &source.ipam_options)
        );
        let options = spec.driver_configuration.unwrap().options.unwrap();
        assert_eq!(options["parent"], "eth0");
    }

    #[test]
    fn settings_are_either_ones_own_or_a_configurations() {
        for (body, text) in [
            (
                serde_json::json!({ "ConfigOnly": true, "Internal": true }),
                "Network operator fields",
            ),
            (
                serde_json::json!({ "ConfigOnly": true, "Scope": "swarm" }),
                "Network operator fields",
            ),
            (
                serde_json::json!({ "ConfigOnly": true, "ConfigFrom": { "Network": "a" } }),
                "cannot depend on another",
            ),
            (
                serde_json::json!({ "ConfigFrom": { "Network": "a" }, "IPAM": { "Config": [{ "Subnet": "10.7.0.0/24" }] } }),
                "user-specified configurations",
            ),
            (
                serde_json::json!({ "ConfigFrom": { "Network": "a" }, "Options": { "parent": "eth0" } }),
                "driver options",
            ),
        ] {
            let refusal = check(&wanted(body.clone())).unwrap_err().to_string();
            assert!(refusal.contains(text), "{body}: {refusal}");
        }
    }
}
