//! The driver options of a network. An option that shuts others out is obeyed or refused; any other option without effect gives a warning.

use model::errdefs::Error;
use model::{ENCRYPTED_OPTION, MTU_OPTION, NetworkSpec, parse_bool};
use std::net::Ipv4Addr;

const BRIDGE_PREFIX: &str = "com.docker.network.bridge.";
const HOST_BINDING: &str = "host_binding_ipv4";

enum Effect {
    /// The option is obeyed, or says what is so anyway.
    Holds,
    Ignored,
    /// The option asks for a separation that Bramble lacks. With advice.
    Refused(&'static str),
}

fn effect(driver: &str, key: &str, value: &str) -> Effect {
    let is_off = parse_bool(value) == Some(false);
    match (driver, key.strip_prefix(BRIDGE_PREFIX)) {
        ("bridge", Some("enable_icc")) if is_off => Effect::Refused(
            "containers of a network always reach each other: give each container its own network",
        ),
        ("bridge", Some("enable_ip_masquerade")) if is_off => {
            Effect::Refused("containers reach the outside unless their networks are internal: use --internal")
        }
        ("bridge", Some("gateway_mode_ipv4" | "gateway_mode_ipv6")) if value == "isolated" => {
            Effect::Refused("a board always reaches its containers: use --internal alone, or --network none")
        }
        ("bridge", Some("enable_icc" | "enable_ip_masquerade" | HOST_BINDING)) => Effect::Holds,
        ("overlay", _) if key == ENCRYPTED_OPTION => Effect::Holds,
        ("bridge" | "overlay", _) if key != MTU_OPTION => Effect::Ignored,
        _ => Effect::Holds,
    }
}

/// The options as driver, key and value.
fn options(spec: &NetworkSpec) -> impl Iterator<Item = (&str, &str, &str)> {
    spec.driver_configuration.iter().flat_map(|driver| {
        let name = driver.name.as_deref().unwrap_or("overlay");
        let all = driver.options.iter().flatten();
        all.map(move |(key, value)| (name, key.as_str(), value.as_str()))
    })
}

fn binding_text(spec: &NetworkSpec) -> Option<&str> {
    let (.., value) = options(spec).find(|(driver, key, _)| {
        *driver == "bridge" && key.strip_prefix(BRIDGE_PREFIX) == Some(HOST_BINDING)
    })?;
    Some(value).filter(|value| !matches!(*value, "" | "::"))
}

/// The address at which the network's containers publish their ports, unless a port names another.
pub fn host_binding(spec: &NetworkSpec) -> Option<Ipv4Addr> {
    let address: Ipv4Addr = binding_text(spec)?.parse().ok()?;
    Some(address).filter(|address| !address.is_unspecified())
}

/// Checks the options of a new network.
///
/// # Errors
/// [`Error::Invalid`] for an option that can't be obeyed.
pub fn check(spec: &NetworkSpec) -> Result<(), Error> {
    if let Some(text) = binding_text(spec).filter(|text| text.parse::<Ipv4Addr>().is_err()) {
        return Err(Error::Invalid(format!(
            "option {BRIDGE_PREFIX}{HOST_BINDING}: {text} is no IPv4 address"
        )));
    }
    options(spec).try_for_each(|(driver, key, value)| match effect(driver, key, value) {
        Effect::Refused(advice) => Err(Error::Invalid(format!(
            "option {key}={value} is not supported: {advice}"
        ))),
        Effect::Holds | Effect::Ignored => Ok(()),
    })
}

/// Warnings for the options without effect. A network of an earlier release may have one that is refused today.
pub fn warnings(spec: &NetworkSpec) -> Vec<String> {
    let warning = |(driver, key, value)| match effect(driver, key, value) {
        Effect::Holds => None,
        Effect::Ignored => Some(format!("network {}: option {key} has no effect here", spec.name)),
        Effect::Refused(advice) => Some(format!(
            "network {}: option {key}={value} has no effect: {advice}",
            spec.name
        )),
    };
    options(spec).filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_holds_or_is_refused_or_gives_a_warning() {
        let network = |driver: &str, option: &str, value: &str| NetworkSpec {
            driver_configuration: Some(model::Driver {
                name: Some(driver.to_owned()),
                options: Some([(format!("{BRIDGE_PREFIX}{option}"), value.to_owned())].into()),
            }),
            ..NetworkSpec::default()
        };
        for (driver, option, value, is_accepted, warns) in [
            ("bridge", "enable_icc", "true", true, false),
            ("bridge", "enable_icc", "0", false, true),
            ("bridge", "enable_ip_masquerade", "false", false, true),
            ("bridge", "gateway_mode_ipv4", "isolated", false, true),
            ("bridge", "name", "br0", true, true),
            ("bridge", HOST_BINDING, "127.0.0.1", true, false),
            ("bridge", HOST_BINDING, "::1", false, false),
            // Docker ignores it too.
            ("overlay", "enable_icc", "false", true, true),
        ] {
            let spec = network(driver, option, value);
            assert_eq!(
                (check(&spec).is_ok(), !warnings(&spec).is_empty()),
                (is_accepted, warns),
                "{option}={value}"
            );
        }
        let bound = |driver, value| host_binding(&network(driver, HOST_BINDING, value));
        assert_eq!(bound("bridge", "127.0.0.1"), Some(Ipv4Addr::LOCALHOST));
        assert_eq!(
            (bound("bridge", "0.0.0.0"), bound("overlay", "127.0.0.1")),
            (None, None)
        );
    }
}
