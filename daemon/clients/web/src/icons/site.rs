//! The addresses at which the daemon may ask an app for its icon. Pure.

use crate::app::{self, Member, Object};
use crate::cluster::ClusterState;
use management::{AppStatus, Entrance, EntranceKind};
use model::Timestamp;
use reqwest::Url;
use std::net::IpAddr;

/// An app's web page.
pub(super) struct Site {
    pub start: Url,
    /// The board that stands for the host name. No name server is asked, so a route's name can't lead out of the cluster.
    pub board: IpAddr,
    pub is_route: bool,
}

impl Site {
    /// The first route and the first web port of a running app.
    pub fn all(state: &ClusterState, status: &AppStatus) -> Vec<Self> {
        let board = state
            .own
            .addresses
            .iter()
            .find_map(|address| address.parse::<IpAddr>().ok());
        let Some(board) = board.filter(|_| !status.is_asleep()) else {
            return Vec::new();
        };
        let apps = app::all(state, &board.to_string(), Timestamp::UNIX_EPOCH);
        let members = apps
            .iter()
            .filter(|app| app.name == status.app.name)
            .flat_map(|app| &app.members);
        let running: Vec<&Member<'_>> = members.filter(|member| member.row.is_running).collect();
        let route = status
            .entrances
            .iter()
            .find_map(route_url)
            .filter(|_| !running.is_empty());
        // Only the proxy can pass a request to an app without waking the app or keeping it awake.
        let port = running
            .iter()
            .find_map(|member| port_url(member, status))
            .filter(|_| status.sleep.idle_seconds.is_none());
        let site = |(start, is_route): (Option<Url>, bool)| {
            Some(Self {
                start: start?,
                board,
                is_route,
            })
        };
        [(route, true), (port, false)]
            .into_iter()
            .filter_map(site)
            .collect()
    }

    /// True if the URL leads to the same app. A route answers by both HTTP and HTTPS.
    pub fn has(&self, url: &Url) -> bool {
        let is_same_port = match self.is_route {
            true => url.port().is_none(),
            false => url.port_or_known_default() == self.start.port_or_known_default(),
        };
        ["http", "https"].contains(&url.scheme()) && url.host_str() == self.start.host_str() && is_same_port
    }
}

/// The URL of a route that the LAN may use without signing in.
fn route_url(entrance: &Entrance) -> Option<Url> {
    let is_open =
        entrance.kind == EntranceKind::Route && (entrance.sign_in.is_none() || entrance.lan_is_exempt);
    let url = Url::parse(&format!("http://{}/", entrance.name)).ok()?;
    (is_open && url.domain().is_some()).then_some(url)
}

/// The URL of a member's web port. A service's label can name any port of a board, so the port must be the service's own.
fn port_url(member: &Member<'_>, status: &AppStatus) -> Option<Url> {
    let url = Url::parse(member.row.ports.iter().find_map(|port| port.url.as_deref())?).ok()?;
    let number = url.port_or_known_default()?;
    // A port that is published at one address may be another program's at this board.
    let is_everywhere =
        |port: &model::PortConfig| port.host_ip.is_none_or(|address| address.is_unspecified());
    let is_own = match member.object {
        Object::Service(service) => {
            let mut ports = service
                .spec
                .ports()
                .iter()
                .chain(service.endpoint.ports.iter().flatten());
            let has_all_ports = |entrance: &Entrance| {
                entrance.kind == EntranceKind::HostNetwork && entrance.service == service.spec.name
            };
            ports.any(|port| port.publishes(model::PortProtocol::Tcp, number) && is_everywhere(port))
                || status.entrances.iter().any(has_all_ports)
        }
        Object::Container(container) => container.ports.iter().all(|port| is_everywhere(&port.config())),
    };
    is_own.then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_app_that_may_sleep_is_asked_only_by_its_route_and_while_awake() {
        let port = json!({ "PrivatePort": 80, "PublicPort": 8080, "Type": "tcp" });
        let state = ClusterState {
            own: serde_json::from_value(json!({ "Addresses": ["192.0.2.1"] })).unwrap(),
            containers: serde_json::from_value(
                json!([{ "Names": ["/wiki"], "State": "running", "Ports": [port] }]),
            )
            .unwrap(),
            ..ClusterState::default()
        };
        let route = json!({ "Kind": EntranceKind::Route, "Name": "wiki.local" });
        for (sleep, expected) in [
            (json!({}), "http://wiki.local/ http://192.0.2.1:8080/"),
            (json!({ "IdleSeconds": 60 }), "http://wiki.local/"),
            (json!({ "IdleSeconds": 60, "IsAsleep": true }), ""),
        ] {
            let status = json!({ "Name": "wiki", "Entrances": [route], "Sleep": sleep });
            let sites = Site::all(&state, &serde_json::from_value(status).unwrap());
            assert_eq!(
                Vec::from_iter(sites.iter().map(|site| site.start.as_str())).join(" "),
                expected
            );
        }
    }

    #[test]
    fn a_site_ends_at_its_host_and_port() {
        for (start, is_route, url, expected) in [
            ("http://a.local", true, "https://a.local/b", true),
            ("http://a.local", true, "http://a.local:2378/", false),
            ("http://a.local", true, "http://a.local@b.local/", false),
            ("http://a.local", true, "ftp://a.local/", false),
            ("http://192.0.2.1:81", false, "http://192.0.2.1:81/b", true),
            ("http://192.0.2.1:80", false, "https://192.0.2.1/", false),
        ] {
            let site = Site {
                start: start.parse().unwrap(),
                board: [192, 0, 2, 1].into(),
                is_route,
            };
            assert_eq!(site.has(&url.parse().unwrap()), expected, "{url}");
        }
    }
}
