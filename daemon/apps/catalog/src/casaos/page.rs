//! The way to an app's web page: a route where possible, or else a port.

use super::service::Service;
use super::yaml::text;
use super::{App, variables};
use management::catalog::{AnswerKind, Question, placeholder_in};
use serde_json::Value as Json;

const PAGE_LABEL: &str = "bramble.page";
/// What files write for the address that their author can't know, besides placeholders.
const OWN_HOSTS: [&str; 4] = ["localhost", "127.0.0.1", "0.0.0.0", "casaos.local"];
/// The UDP ports at which Squeezebox players and UniFi devices find their server. The devices then call the page's port by IP address, which
/// no route matches.
const DISCOVERY_PORTS: [&str; 2] = ["3483", "10001"];

pub(super) fn add(app: &mut App, about: &Json) {
    let number = variables::resolve(&text(&about["port_map"]), &app.name);
    if !number.parse::<u16>().is_ok_and(|number| number > 0) {
        return;
    }
    let scheme = if about["scheme"] == "https" {
        "https"
    } else {
        "http"
    };
    let path = path(&text(&about["index"]));
    let takes_routes = app
        .services
        .iter()
        .flat_map(|service| &service.ports)
        .any(|port| port.publishes_tcp("80") && number != "80");
    // `main` is not always the service with the port.
    let place = |service: &Service| service.ports.iter().position(|port| port.publishes_tcp(&number));
    let candidates = app
        .services
        .iter_mut()
        .filter(|service| place(service).is_some() || service.is_on_host_network());
    let Some(service) =
        candidates.min_by_key(|service| (place(service).is_none(), about["main"] != service.name))
    else {
        return;
    };
    let url = match place(service).filter(|_| !service.is_on_host_network()) {
        None => {
            service.ports.clear();
            service.label(PAGE_LABEL, &format!("{scheme}://:{number}{path}"));
            format!("{scheme}://BOARD.local:{number}{path}, where BOARD is the board that runs the app")
        }
        // The proxy speaks plain HTTP to programs, and gets no requests while a service publishes port 80.
        Some(at) if scheme == "https" || takes_routes || serves_devices(service) => {
            service.ports[at].published = "${PORT}".to_owned();
            service.label(PAGE_LABEL, &format!("{scheme}://:${{PORT}}{path}"));
            app.questions
                .push(Question::new("PORT", AnswerKind::Port, "Port", Some(&number)));
            format!("{scheme}://${{CLUSTER}}:${{PORT}}{path}")
        }
        Some(at) => {
            route(service, at, &path);
            format!("http://${{ADDRESS}}{}", if path == "/" { "" } else { &path })
        }
    };
    app.steps.push(format!("Open {url}."));
}

fn serves_devices(service: &Service) -> bool {
    service
        .ports
        .iter()
        .any(|port| port.protocol == "udp" && DISCOVERY_PORTS.contains(&port.target.as_str()))
}

/// The path of `index`, without a query: that may hold a fixed password.
fn path(index: &str) -> String {
    let is_plain = |letter: &char| letter.is_ascii_alphanumeric() || "/._-~#!%".contains(*letter);
    let path: String = index
        .trim_start_matches('/')
        .chars()
        .take_while(is_plain)
        .collect();
    format!("/{path}")
}

/// Replaces the port at this position with a route.
fn route(service: &mut Service, at: usize, path: &str) {
    let port = &mut service.ports[at];
    // Published only if PORT has a value: a port would lead past a sign-in of the route.
    let published = std::mem::replace(&mut port.published, "${PORT:-127.0.0.1:}".to_owned());
    port.address.clear();
    let target = port.target.clone();
    // The route has HTTPS, and this port would take it from all routes.
    service.ports.retain(|port| !port.publishes_tcp("443"));
    service.label("bramble.route", &format!("${{ADDRESS}}:{target}"));
    if path != "/" {
        service.label(PAGE_LABEL, &format!("http://:${{PORT:-80}}{path}"));
    }
    for (name, value) in &mut service.environment {
        if let Some(own) = own_address(value, [&published, &target]).filter(|_| !name.contains("INTERNAL")) {
            *value = own;
        }
    }
}

/// The value with the route's name, if it tells a program the address of its own page.
fn own_address(value: &str, ports: [&str; 2]) -> Option<String> {
    if value == "casaos.local" {
        return Some("${ADDRESS}".to_owned());
    }
    let rest = value.strip_prefix("http://")?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let (host, port) = authority.split_once(':')?;
    let is_listener = host == "0.0.0.0" && port == ports[1];
    let is_own = OWN_HOSTS.contains(&host) || placeholder_in(host) == Some(host);
    (is_own && ports.contains(&port) && !is_listener).then(|| format!("http://${{ADDRESS}}{path}"))
}
