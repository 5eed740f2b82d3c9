//! Addresses of registries.

use model::Reference;
use std::net::IpAddr;

/// True if the registry of a name is on the board itself, so that other boards can't pull by that name.
pub fn is_on_this_board(name: &Reference) -> bool {
    is_loopback(host_of(&name.registry))
}

/// The registry that an address names: clients file credentials by `https://r.lan:5000/v1/` as well as by `r.lan:5000`.
pub fn registry_of(address: &str) -> &str {
    let place = address.split_once("://").map_or(address, |(_, place)| place);
    place.split('/').next().unwrap_or_default()
}

/// A registry's host without its port; an IPv6 address without its brackets.
pub(crate) fn host_of(registry: &str) -> &str {
    match registry.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, _)) => address,
        None => registry.rsplit_once(':').map_or(registry, |(host, _)| host),
    }
}

/// True of a loopback name or address.
pub(crate) fn is_loopback(host: &str) -> bool {
    let address: Option<IpAddr> = host.parse().ok();
    host.eq_ignore_ascii_case("localhost") || address.is_some_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_is_found_in_its_address() {
        for address in [
            "r.lan:5000",
            "r.lan:5000/v2/",
            "http://r.lan:5000",
            "https://r.lan:5000/v1/",
        ] {
            assert_eq!(registry_of(address), "r.lan:5000", "{address}");
        }
    }

    #[test]
    fn a_registry_on_the_board_itself_is_found_by_no_other_one() {
        let is_own = |name: &str| is_on_this_board(&Reference::parse(name).unwrap());
        for own in [
            "localhost/a",
            "localhost:5000/a",
            "127.0.0.1:5000/a",
            "[::1]:5000/a",
            "[::1]/a",
        ] {
            assert!(is_own(own), "{own}");
        }
        for other in ["a", "10.0.0.1:5000/a", "[fd00::1]:5000/a", "[fd00::1]/a"] {
            assert!(!is_own(other), "{other}");
        }
    }
}
