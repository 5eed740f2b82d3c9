//! The routes' names that a board resolves for its containers.

use super::{Routing, covers};
use crate::https::{PRIVATE_DOMAINS, is_within};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The names, and where they lead.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteNames {
    /// The names, in lower case.
    pub names: BTreeSet<String>,
    /// The floating address, while a board holds it. Without it, the names lead to the container's own board.
    pub floating: Option<Ipv4Addr>,
}

impl RouteNames {
    /// Leaves out a name whose HTTPS may work only at the address in the DNS: a tunnel or another board may have its certificate.
    pub fn of(routing: &Routing, floating: Option<Ipv4Addr>) -> Self {
        let is_served = |name: &&String| {
            let mut certified = routing.https.certificates.iter().flat_map(|one| &one.names);
            let is_private = PRIVATE_DOMAINS.iter().any(|domain| is_within(name, domain));
            (floating.is_some() && (is_private || routing.proxies.is_empty()))
                || certified.any(|pattern| covers(pattern, name))
        };
        let page = routing.gateway.iter().map(|gateway| &gateway.page_name);
        let all = routing.routes.iter().map(|route| &route.name).chain(page);
        let names: BTreeSet<String> = all.filter(is_served).cloned().collect();
        Self {
            floating: floating.filter(|_| !names.is_empty()),
            names,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_name_whose_certificate_is_elsewhere_is_left_to_the_dns() {
        let all = ["a.example.net", "a.example.org", "a.internal"];
        let routes = all.map(|name| json!({"name": name, "service": "a", "port": 80}));
        let wildcard = json!({"names": ["*.example.org"], "chain": "", "key": ""});
        let routing = json!({"routes": routes, "https": {"certificates": [wildcard]}});
        let mut routing: Routing = serde_json::from_value(routing).unwrap();
        let floating = Some(Ipv4Addr::new(192, 168, 1, 50));
        let names = |routing: &Routing, floating| Vec::from_iter(RouteNames::of(routing, floating).names);
        assert_eq!(names(&routing, floating), all);
        assert_eq!(names(&routing, None), ["a.example.org"]);
        routing.proxies.named = "192.168.1.5".parse().unwrap();
        assert_eq!(names(&routing, floating), ["a.example.org", "a.internal"]);
    }
}
