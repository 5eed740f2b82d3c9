//! Which certificate a route needs, and from which source.

use model::https::{AcmeSettings, PRIVATE_DOMAINS, Source, is_within};
use state::View;
use std::collections::BTreeMap;

pub(super) fn acme(view: &View) -> Option<&AcmeSettings> {
    super::settings(view)?.acme.as_ref()
}

/// The name and source of the certificate for a route; none for a public name while ACME is off.
pub(super) fn for_route(route: &str, acme: Option<&AcmeSettings>) -> Option<(String, Source)> {
    let dns = acme.and_then(|acme| acme.dns.as_ref());
    if let Some(dns) = dns.filter(|dns| is_within(route, &dns.domain)) {
        let parent = route.split_once('.').filter(|_| route != dns.domain);
        let name = parent.map_or_else(|| route.to_owned(), |(_, parent)| format!("*.{parent}"));
        return Some((name, Source::Dns01));
    }
    match PRIVATE_DOMAINS.iter().any(|domain| is_within(route, domain)) {
        true => Some((route.to_owned(), Source::Local)),
        false => acme.map(|_| (route.to_owned(), Source::Http01)),
    }
}

/// The wildcard of the DNS-01 domain. It is ordered without a route, so that wrong settings show at once.
pub(super) fn wildcard(acme: Option<&AcmeSettings>) -> Option<String> {
    Some(format!("*.{}", acme?.dns.as_ref()?.domain))
}

/// All certificates that the cluster needs, by name.
pub(super) fn all(view: &View) -> BTreeMap<String, Source> {
    let acme = acme(view);
    let routes = crate::remote::all_routes(view).into_iter();
    let of_routes = routes.filter_map(|named| for_route(&named.route.name, acme));
    of_routes
        .chain(wildcard(acme).map(|name| (name, Source::Dns01)))
        .collect()
}
