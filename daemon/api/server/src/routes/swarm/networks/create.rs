//! `POST /networks/create`

mod configuration;

use crate::Error;
use crate::peers::IdempotencyKey;
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use httpd::HttpError;
use httpd::body::JsonBody;
use model::{
    Driver, IpamConfig, IpamOptions, Labels, Network, NetworkId, NetworkSpec, PARENT_OPTION, PREDEFINED,
};
use serde::Deserialize;
use serde_json::{Value, json};
use spec::network_options;

/// The body.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateNetworkRequest {
    name: String,
    driver: Option<String>,
    scope: Option<String>,
    #[serde(rename = "EnableIPv4")]
    enable_ipv4: Option<bool>,
    #[serde(rename = "EnableIPv6")]
    enable_ipv6: Option<bool>,
    #[serde(rename = "IPAM")]
    ipam: Option<Ipam>,
    internal: bool,
    attachable: bool,
    ingress: bool,
    config_only: bool,
    config_from: Option<ConfigFrom>,
    options: Option<Labels>,
    labels: Option<Labels>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ConfigFrom {
    network: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Ipam {
    driver: Option<String>,
    options: Option<Labels>,
    config: Option<Vec<Config>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Config {
    subnet: Option<String>,
    #[serde(rename = "IPRange")]
    range: Option<String>,
    gateway: Option<String>,
    auxiliary_addresses: Option<Labels>,
}

/// Makes an overlay.
pub(super) async fn create(
    State(state): State<ApiState>,
    headers: HeaderMap,
    JsonBody(mut wanted): JsonBody<CreateNetworkRequest>,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    if PREDEFINED.contains(&wanted.name.as_str()) {
        return Err(Error::Forbidden(format!(
            "operation is not permitted on predefined {} network ",
            wanted.name
        ))
        .into());
    }
    if wanted.driver.as_deref() == Some("overlay") {
        state.backend.in_swarm()?;
    }
    configuration::check(&wanted)?;
    if let Some(name) = wanted.source() {
        let source = super::named(&*state.backend, name).await?;
        let Some(source) = source.filter(Network::is_config_only) else {
            return Err(Error::NotFound(format!("configuration network {name:?} does not exist")).into());
        };
        wanted = configuration::apply(wanted, source.spec);
    }
    let (spec, warnings) = spec(wanted)?;
    let id = NetworkId::from(IdempotencyKey::of(&headers).id);
    let other = super::named(&*state.backend, &spec.name).await?;
    if other.is_some_and(|other| other.id != id) {
        return Err(Error::Conflict(format!("network with name {} already exists", spec.name)).into());
    }
    let request = controlapi::Request::CreateNetwork(id.clone(), Box::new(spec));
    state.submit_to_swarm(request).await?;
    Ok((
        StatusCode::CREATED,
        Json(json!({ "Id": id, "Warning": warnings.join("; ") })),
    ))
}

/// The spec of a network of an app.
pub(in crate::routes::swarm) fn spec_in(body: &Value) -> Result<NetworkSpec, Error> {
    let wanted = CreateNetworkRequest::deserialize(body);
    let wanted = wanted.map_err(|error| Error::Invalid(format!("invalid network: {error}")))?;
    if wanted.driver.as_deref() != Some("overlay") || wanted.config_only || wanted.source().is_some() {
        return Err(Error::Invalid(format!(
            "network {} is not a plain overlay network: create it with docker network create",
            wanted.name
        )));
    }
    configuration::check(&wanted)?;
    Ok(spec(wanted)?.0)
}

impl CreateNetworkRequest {
    /// The name of the configuration-only network that its settings are to be taken from.
    fn source(&self) -> Option<&str> {
        let name = self.config_from.as_ref()?.network.as_deref();
        name.filter(|name| !name.is_empty())
    }
}

/// The spec, in Swarm's form, and what of it has no effect; what has no place in it is refused.
fn spec(wanted: CreateNetworkRequest) -> Result<(NetworkSpec, Vec<String>), Error> {
    let refuse = |text: &str| Err(Error::Unimplemented(text.to_owned()));
    let config_from = wanted.source().map(str::to_owned);
    if wanted.config_only {
        return configuration::spec(wanted);
    }
    let driver = wanted.driver.filter(|driver| !driver.is_empty());
    // On one computer containers find each other on a bridge of their own. Here they may be on any board: what is asked for is
    // carried by an overlay that takes them, under the name that it was asked by.
    let driver = driver.unwrap_or_else(|| "bridge".to_owned());
    let is_overlay = match driver.as_str() {
        "overlay" => true,
        "bridge" | "macvlan" | "ipvlan" => false,
        "host" | "null" => {
            return Err(Error::Forbidden(format!(
                "only one instance of \"{driver}\" network is allowed"
            )));
        }
        other => return Err(Error::NotFound(format!("plugin {other:?} not found"))),
    };
    let scope = wanted.scope.filter(|scope| !scope.is_empty());
    if scope
        .as_deref()
        .is_some_and(|scope| scope != "swarm" && is_overlay)
    {
        return refuse("overlay networks only support the scope swarm");
    }
    if wanted.enable_ipv4 == Some(false) {
        return refuse("IPv4 can't be disabled on overlay networks");
    }
    // Without an interface of the boards such a network is between its containers.
    let parent = wanted
        .options
        .as_ref()
        .and_then(|options| options.get(PARENT_OPTION));
    let leads_nowhere =
        matches!(driver.as_str(), "macvlan" | "ipvlan") && parent.is_none_or(String::is_empty);
    let ipam = wanted.ipam.unwrap_or_default();
    let mut warnings = Vec::new();
    if driver == "bridge" && ipam.has_several() {
        return Err(Error::Forbidden(
            "bridge driver doesn't support multiple subnets".to_owned(),
        ));
    }
    let ipam_options = ipam.options(wanted.enable_ipv6 == Some(true), &mut warnings)?;
    let spec = NetworkSpec {
        name: wanted.name,
        labels: wanted.labels.unwrap_or_default(),
        driver_configuration: Some(Driver {
            name: Some(driver),
            options: wanted.options.filter(|options| !options.is_empty()),
        }),
        ipv6_enabled: wanted.enable_ipv6.filter(|enabled| *enabled),
        internal: Some(wanted.internal || leads_nowhere).filter(|set| *set),
        attachable: Some(wanted.attachable || !is_overlay).filter(|set| *set),
        asked_attachable: Some(wanted.attachable && !is_overlay).filter(|set| *set),
        ingress: Some(wanted.ingress).filter(|set| *set),
        ipam_options: Some(ipam_options),
        // One that was asked for on this board is shown so; it is in reach of all boards like the others.
        scope: scope.or_else(|| Some("swarm".to_owned())),
        config_only: None,
        config_from,
    };
    network_options::check(&spec)?;
    warnings.extend(network_options::warnings(&spec));
    Ok((spec, warnings))
}

impl Ipam {
    /// True if it has more than one subnet of a family.
    fn has_several(&self) -> bool {
        let subnets = || {
            let configs = self.config.iter().flatten();
            configs.filter_map(|config| config.subnet.as_deref())
        };
        let of_ipv6 = subnets().filter(|subnet| subnet.contains(':')).count();
        of_ipv6 > 1 || subnets().count() - of_ipv6 > 1
    }

    /// The same in Swarm's form, with warnings for what has no effect.
    fn options(self, has_ipv6: bool, warnings: &mut Vec<String>) -> Result<IpamOptions, Error> {
        let some = |text: Option<String>| text.filter(|text| !text.is_empty());
        let options = self.options.filter(|options| !options.is_empty());
        if options.is_some() {
            warnings.push("IPAM driver options have no effect here".to_owned());
        }
        let mut configs = Vec::new();
        for config in self.config.unwrap_or_default() {
            let subnet = config.subnet.as_deref().unwrap_or_default();
            if subnet.contains(':') && !has_ipv6 {
                warnings.push(format!("subnet {subnet} has no effect without IPv6 (--ipv6)"));
                continue;
            }
            let auxiliary = config.auxiliary_addresses.filter(|others| !others.is_empty());
            for address in auxiliary.iter().flat_map(|others| others.values()) {
                if address.parse::<std::net::IpAddr>().is_err() {
                    return Err(Error::Invalid(format!("invalid auxiliary address: {address}")));
                }
            }
            configs.push(IpamConfig {
                auxiliary,
                subnet: some(config.subnet),
                range: some(config.range),
                gateway: some(config.gateway),
            });
        }
        Ok(IpamOptions {
            driver: Some(Driver {
                name: some(self.driver).or_else(|| Some("default".to_owned())),
                options,
            }),
            configs: Some(configs).filter(|configs| !configs.is_empty()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::show;
    use super::*;

    #[test]
    fn options_without_an_effect_are_told() {
        let warnings = |driver: &str, option: &str| {
            let wanted = json!({ "Name": "a", "Driver": driver, "Options": { option: "true" } });
            spec(serde_json::from_value(wanted).unwrap()).unwrap().1.len()
        };
        assert_eq!(warnings("overlay", "encrypted"), 0);
        assert_eq!(warnings("overlay", "com.docker.network.bridge.enable_icc"), 1);
        assert_eq!(warnings("bridge", "com.docker.network.bridge.enable_icc"), 0);
        assert_eq!(warnings("bridge", "com.docker.network.bridge.name"), 1);
    }

    /// Clients make a network anew if it is not as they asked for it.
    #[test]
    fn a_network_is_shown_as_it_was_asked_for() {
        for (asked, driver) in [
            (json!({ "Name": "a" }), "bridge"),
            (json!({ "Name": "a", "Attachable": true }), "bridge"),
            (
                json!({ "Name": "a", "Driver": "overlay", "Attachable": true }),
                "overlay",
            ),
            (
                json!({ "Name": "a", "IPAM": { "Driver": "default", "Options": { "room": "hall" } }, "Labels": { "b": "c" } }),
                "bridge",
            ),
        ] {
            let (spec, _) = spec(serde_json::from_value(asked.clone()).unwrap()).unwrap();
            let shown = show::overlay(&Network {
                spec,
                ..Network::default()
            });
            assert_eq!(shown["Driver"], driver, "{asked}");
            assert_eq!(shown["Attachable"], asked["Attachable"] == true, "{asked}");
            assert_eq!(shown["IPAM"]["Driver"], "default", "{asked}");
            assert_eq!(shown["IPAM"]["Options"], asked["IPAM"]["Options"], "{asked}");
        }
    }
}
