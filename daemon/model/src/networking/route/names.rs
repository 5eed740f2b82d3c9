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
    /// A public name needs a certificate, which proves that the name is the owner's: the role `deploy` can give a route any name.
    /// Without a floating address a private name needs a certificate too, as only another board may have its key.
    pub fn of(routing: &Routing, floating: Option<Ipv4Addr>) -> Self {
        let is_served = |name: &&String| {
            let mut certified = routing.https.certificates.iter().flat_map(|one| &one.names);
            let is_private = PRIVATE_DOMAINS.iter().any(|domain| is_within(name, domain));
            (floating.is_some() && is_private) || certified.any(|pattern| covers(pattern, name))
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
    fn a_public_name_without_a_certificate_is_left_to_the_dns() {
        let all = ["a.example.net", "a.example.org", "a.internal"];
        let routes = all.map(|name| json!({"name": name, "service": "a", "port": 80}));
        let wildcard = json!({"names": ["*.example.org"], "chain": "", "key": ""});
        let routing = json!({"routes": routes, "https": {"certificates": [wildcard]}});
        let routing: Routing = serde_json::from_value(routing).unwrap();
        let floating = Some(Ipv4Addr::new(192, 168, 1, 50));
        let names = |routing: &Routing, floating| Vec::from_iter(RouteNames::of(routing, floating).names);
        assert_eq!(names(&routing, None), ["a.example.org"]);
        assert_eq!(names(&routing, floating), ["a.example.org", "a.internal"]);
    }
}
