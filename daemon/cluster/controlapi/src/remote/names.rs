//! Second names for `.local` routes. Clients resolve `.local` only by multicast, so never through a VPN.

use model::remote::INTERNAL_DOMAIN;
use model::route::Route;
use state::View;
use std::collections::BTreeSet;

/// A route under one of its names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedRoute {
    /// The route.
    pub route: Route,
    /// For a second name, the `.local` name that it stands for.
    pub alias_of: Option<String>,
}

/// The routes of all services, with their second names.
pub fn all_routes(view: &View) -> Vec<NamedRoute> {
    with_second_names(
        view,
        view.services()
            .flat_map(|service| spec::routes_of(service))
            .collect(),
    )
}

/// The routes and their second names, sorted by name. A name in a label comes before a second name.
pub fn with_second_names(view: &View, routes: Vec<Route>) -> Vec<NamedRoute> {
    let acme = crate::certificates::settings(view).and_then(|settings| settings.acme.as_ref());
    let public = acme.and_then(|acme| Some(acme.dns.as_ref()?.domain.as_str()));
    // Each of these names needs a certificate of its own, so they exist only while a name server answers them.
    let internal = super::has_name_server(view).then_some(INTERNAL_DOMAIN);
    let taken: BTreeSet<String> = routes.iter().map(|route| route.name.clone()).collect();
    let mut all = Vec::new();
    for route in routes {
        let label = route.name.strip_suffix(".local");
        let names = public
            .into_iter()
            .chain(internal)
            .filter_map(|domain| Some(format!("{}.{domain}", label?)));
        all.extend(names.filter(|name| !taken.contains(name)).map(|name| NamedRoute {
            route: Route {
                name,
                ..route.clone()
            },
            alias_of: Some(route.name.clone()),
        }));
        all.push(NamedRoute {
            route,
            alias_of: None,
        });
    }
    all.sort_by(|one, other| one.route.name.cmp(&other.route.name));
    all
}

/// The web page's second name, such as `home.internal`.
pub(super) fn of_page(view: &View) -> String {
    let name = view.cluster().and_then(|cluster| cluster.spec.name.as_deref());
    let name = name.filter(|name| *name != "default" && model::https::is_host_name(name));
    format!(
        "{}.{INTERNAL_DOMAIN}",
        name.unwrap_or("bramble").to_ascii_lowercase()
    )
}
