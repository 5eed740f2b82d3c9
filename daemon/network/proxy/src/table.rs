//! What the daemon tells the proxy, derived from the board's network map. Pure.

use guestpages::{Face, Faces};
use model::household::{Availability, ServedApp};
use model::network_map::NetworkMap;
use model::route::{FALLBACK_ADDRESS, Https, ProxyPorts, Reach, TrustedProxies};
use model::sign_in::{SignedOut, Tokens};
use model::{Hidden, ServiceId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};

/// Everything that the proxy serves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    pub(crate) hosts: BTreeMap<String, Host>,
    /// The server for plain HTTP to all other names: the household's page in the daemon.
    pub(crate) fallback: Option<SocketAddr>,
    pub(crate) https: Https,
    pub(crate) proxies: TrustedProxies,
    pub(crate) password: Option<Hidden<String>>,
    pub(crate) tokens: Tokens,
    pub(crate) signed_out: SignedOut,
}

/// The tasks behind one name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Host {
    pub reach: Reach,
    pub backends: BTreeSet<SocketAddr>,
    /// Present if clients must sign in first.
    pub sign_in: Option<Guard>,
    #[serde(default)]
    pub may_sleep: bool,
    #[serde(default)]
    pub app: Option<HostedApp>,
}

/// The app behind a name, for the pages that stand in for the app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HostedApp {
    pub name: String,
    pub availability: Availability,
    pub face: Option<Face>,
}

/// The sign-in of one name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Guard {
    pub open_paths: Vec<String>,
    pub lan_is_exempt: bool,
    /// None if several apps share the name.
    pub app: Option<String>,
}

/// A request to the proxy. Certificates are only sent when they have changed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Update {
    pub hosts: BTreeMap<String, Host>,
    pub fallback: Option<SocketAddr>,
    pub https: Option<Https>,
    pub proxies: TrustedProxies,
    pub password: Option<Hidden<String>>,
    pub tokens: Tokens,
    pub signed_out: SignedOut,
}

/// The proxy's answer, once new requests follow the update.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Updated {
    pub ports: ProxyPorts,
    /// Why certificates of the update are not used.
    pub problems: Vec<String>,
    /// The proxy's log since its last answer.
    pub warnings: Vec<String>,
    /// The history's messages about wrong passwords and tokens, since the last answer.
    pub guesses: Vec<String>,
    /// The sessions that have signed out, if the update lacked any.
    pub signed_out: Option<SignedOut>,
}

impl Table {
    /// The table of a board. `fallback` is a port at [`FALLBACK_ADDRESS`].
    pub fn of(network_map: &NetworkMap, fallback: Option<u16>) -> Self {
        let routing = &network_map.routing;
        if routing.routes.is_empty() {
            return Self::default();
        }
        let ingress = network_map.networks.iter().filter(|network| network.ingress);
        let mut healthy: BTreeMap<&ServiceId, Vec<Ipv4Addr>> = BTreeMap::new();
        for endpoint in ingress.flat_map(|network| &network.endpoints) {
            if endpoint.accepts_connections {
                healthy
                    .entry(&endpoint.service)
                    .or_default()
                    .push(endpoint.address);
            }
        }
        let mut apps: BTreeMap<&ServiceId, &ServedApp> = BTreeMap::new();
        for app in &routing.apps {
            apps.extend(app.services.iter().map(|service| (service, app)));
        }
        let mut hosts = BTreeMap::new();
        for route in &routing.routes {
            let host = hosts.entry(route.name.clone()).or_insert(Host {
                reach: route.reach,
                backends: BTreeSet::new(),
                sign_in: None,
                may_sleep: false,
                app: apps.get(&route.service).map(|app| HostedApp {
                    name: app.name.clone(),
                    availability: app.availability,
                    face: None,
                }),
            });
            host.may_sleep |= route.may_sleep;
            // Standalone containers may share a name. None of them is exposed further than its own label says.
            host.reach = host.reach.min(route.reach);
            if let Some(paths) = &route.sign_in {
                let guard = host.sign_in.get_or_insert_with(|| Guard {
                    open_paths: paths.clone(),
                    lan_is_exempt: true,
                    app: route.app.clone(),
                });
                guard.open_paths.retain(|path| paths.contains(path));
                guard.lan_is_exempt &= route.lan_is_exempt;
                if guard.app != route.app {
                    guard.app = None;
                }
            }
            let addresses = healthy.get(&route.service).into_iter().flatten();
            host.backends
                .extend(addresses.map(|address| SocketAddr::from((*address, route.port))));
        }
        Self {
            hosts,
            fallback: fallback.map(|port| (FALLBACK_ADDRESS, port).into()),
            https: routing.https.clone(),
            proxies: routing.proxies.clone(),
            password: routing.password.clone(),
            tokens: routing.tokens.clone(),
            signed_out: routing.signed_out.clone(),
        }
    }

    /// Gives the apps their titles and icons.
    pub fn set_faces(&mut self, faces: &Faces) {
        for app in self.hosts.values_mut().filter_map(|host| host.app.as_mut()) {
            app.face = faces.get(&app.name).cloned();
        }
    }

    /// The request that brings a proxy to this table. `known` is the table that the proxy has.
    pub(crate) fn update(&self, known: Option<&Self>) -> Update {
        let is_known = known.is_some_and(|known| known.https == self.https);
        Update {
            hosts: self.hosts.clone(),
            fallback: self.fallback,
            https: (!is_known).then(|| self.https.clone()),
            proxies: self.proxies.clone(),
            password: self.password.clone(),
            tokens: self.tokens.clone(),
            signed_out: self.signed_out.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::network_map::{Endpoint, Overlay};
    use model::route::{Route, Routing};
    use std::sync::Arc;

    fn endpoint(service: &str, last: u8, accepts_connections: bool) -> Endpoint {
        Endpoint {
            task: format!("t{last}").as_str().into(),
            name: String::new(),
            hostname: None,
            service: service.into(),
            node: "n".into(),
            address: Ipv4Addr::new(10, 0, 0, last),
            accepts_connections,
            targets: Vec::new(),
        }
    }

    #[test]
    fn a_shared_name_has_all_healthy_tasks_and_the_narrowest_reach() {
        let route = |service: &str, port, reach| Route {
            name: "photos.local".to_owned(),
            service: service.into(),
            port,
            reach,
            sign_in: (service == "a").then(Vec::new),
            lan_is_exempt: false,
            may_sleep: service == "a",
            app: None,
        };
        let network = |ingress, endpoints| Overlay {
            ingress,
            endpoints,
            ..Overlay::default()
        };
        let tasks = [("a", 1, true), ("a", 2, false), ("b", 3, true), ("c", 4, true)];
        let tasks = tasks.map(|(service, last, healthy)| endpoint(service, last, healthy));
        let network_map = NetworkMap {
            networks: vec![
                network(true, tasks.into()),
                network(false, vec![endpoint("a", 5, true)]),
            ],
            routing: Arc::new(Routing {
                routes: vec![route("a", 80, Reach::Internet), route("b", 81, Reach::Lan)],
                ..Routing::default()
            }),
            ..NetworkMap::default()
        };
        let table = Table::of(&network_map, None);
        let host = &table.hosts["photos.local"];
        let backends: Vec<String> = host.backends.iter().map(ToString::to_string).collect();
        assert_eq!(backends, ["10.0.0.1:80", "10.0.0.3:81"]);
        assert_eq!((host.reach, host.sign_in.is_some()), (Reach::Lan, true));
        assert!(host.may_sleep);
        assert!(table.update(None).https.is_some() && table.update(Some(&table)).https.is_none());
    }
}
