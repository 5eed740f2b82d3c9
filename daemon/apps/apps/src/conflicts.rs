//! What the cluster would refuse, found before anything is changed. Pure.

use crate::cluster::{self, Cluster};
use crate::lines;
use crate::problem::{Field, Problem, Severity};
use crate::translate::{Wanted, WantedService};
use model::{PortConfig, PortProtocol, PortSpan, STACK_LABEL, ServiceSpec};
use spec::LabelOptions;

pub(crate) fn conflicts(app: &str, file: &str, wanted: &Wanted, cluster: &Cluster) -> Vec<Problem> {
    let mut problems = missing(file, wanted, cluster);
    problems.extend(disabled_routes(app, file, wanted, cluster));
    if cluster.is_project {
        let text = format!(
            "docker compose runs containers by the name {app}. To make them an app with their data, run bramble app import here {app}. \
             Otherwise choose another name, or remove them with docker compose down: the app then takes over only their named volumes."
        );
        problems.push(Problem::error(None, text).of(Field::Name));
    }
    if cluster.versions.is_empty() && cluster.services_of(app).next().is_some() {
        let text = format!(
            "The cluster has a stack {app}. This file replaces its services, and takes over its volumes."
        );
        problems.push(Problem::new(Severity::Warning, None, text).of(Field::Name));
    }
    let foreign = cluster
        .services
        .iter()
        .filter(|service| service.spec.stack() != Some(app));
    let mut others: Vec<(&ServiceSpec, &[PortConfig])> = foreign
        .map(|service| {
            (
                &service.spec,
                service.endpoint.ports.as_deref().unwrap_or(service.spec.ports()),
            )
        })
        .collect();
    for WantedService { key, spec, .. } in &wanted.services {
        let found = others.iter().find_map(|(other, ports)| clash(spec, other, ports));
        if let Some((at, needle, text)) = found {
            problems.push(Problem::error(
                lines::of_key(file, &["services", key, at], &needle),
                format!("{key}: {text}"),
            ));
        }
        others.push((spec, spec.ports()));
    }
    for (name, spec) in &wanted.networks {
        let (Some(spec), Some(network)) = (spec, cluster::named(&cluster.networks, name)) else {
            continue;
        };
        if cluster::label(network, STACK_LABEL) == Some(app)
            && (spec["Internal"] == true) != (network["Internal"] == true)
        {
            let text =
                format!("The network {name} exists, and can't be changed. Give it another name in the file.");
            problems.push(Problem::error(
                lines::of_key(file, &["networks"], "internal"),
                text,
            ));
        }
    }
    problems
}

/// The port of routes that a service publishes.
fn web_port(spec: &ServiceSpec) -> Option<u16> {
    let mut ports = spec
        .ports()
        .iter()
        .filter_map(PortConfig::published_span)
        .flat_map(PortSpan::ports);
    let (_, number) = ports.find(|port| matches!(port, (PortProtocol::Tcp, 80 | 443)))?;
    Some(number)
}

fn route_names<'a>(specs: impl Iterator<Item = &'a ServiceSpec>) -> Vec<String> {
    let routes = specs.flat_map(|spec| LabelOptions::checked(&spec.labels).routes);
    routes.map(|route| route.name).collect()
}

/// A published port 80 or 443 takes the requests for all routes.
fn disabled_routes(app: &str, file: &str, wanted: &Wanted, cluster: &Cluster) -> Option<Problem> {
    let foreign = || {
        cluster
            .services
            .iter()
            .map(|service| &service.spec)
            .filter(|spec| spec.stack() != Some(app))
    };
    let own = || wanted.services.iter().map(|service| &service.spec);
    if let Some((service, port)) = wanted
        .services
        .iter()
        .find_map(|service| Some((service, web_port(&service.spec)?)))
    {
        let others = foreign().chain(own().filter(|spec| spec.name != service.spec.name));
        let (key, routes) = (
            &service.key,
            Some(route_names(others)).filter(|routes| !routes.is_empty())?,
        );
        let had_port = cluster
            .service(&service.spec.name)
            .is_some_and(|old| web_port(&old.spec).is_some());
        let text = format!(
            "{key}: with port {port} published, it gets the requests for the routes {}. Publish another port, or give it a route instead.",
            model::first_names(&routes)
        );
        let severity = if had_port {
            Severity::Warning
        } else {
            Severity::Question
        };
        return Some(Problem::new(
            severity,
            lines::of_key(file, &["services", key, "ports"], &port.to_string()),
            text,
        ));
    }
    let (owner, port) = foreign().find_map(|spec| Some((&spec.name, web_port(spec)?)))?;
    let routes = Some(route_names(own())).filter(|routes| !routes.is_empty())?;
    let text = format!(
        "The route {} will not answer at port {port}, which the service {owner} publishes. Give that service another port.",
        model::first_names(&routes)
    );
    Some(Problem::new(
        Severity::Warning,
        lines::with(file, spec::ROUTE_LABEL),
        text,
    ))
}

/// A service's key, a text in the line, and the message.
type Found = (&'static str, String, String);

fn clash(spec: &ServiceSpec, other: &ServiceSpec, ports: &[PortConfig]) -> Option<Found> {
    let owner = &other.name;
    if spec.name == *owner {
        return Some((
            "",
            String::new(),
            format!("a service outside this app has the name {owner}. Rename the app or this service."),
        ));
    }
    for port in spec.ports() {
        let overlaps = |theirs: &PortConfig| {
            let both = port.published_span().zip(theirs.published_span());
            (port.is_of_mesh() || theirs.is_of_mesh())
                && both.is_some_and(|(ours, theirs)| ours.overlaps(theirs))
        };
        if let Some(number) = port.published().filter(|_| ports.iter().any(overlaps)) {
            let text =
                format!("port {number} is already in use by the service {owner}. Publish another port.");
            return Some(("ports", number.to_string(), text));
        }
    }
    let theirs = LabelOptions::checked(&other.labels).routes;
    let mut routes = LabelOptions::checked(&spec.labels).routes.into_iter();
    let name = routes
        .find(|route| theirs.iter().any(|other| other.name == route.name))?
        .name;
    Some((
        "",
        spec::ROUTE_LABEL.to_owned(),
        format!("{name} is already the address of the service {owner}. Choose another name."),
    ))
}

/// The external objects that don't exist.
fn missing(file: &str, wanted: &Wanted, cluster: &Cluster) -> Vec<Problem> {
    let mut missing: Vec<(&str, &String)> = Vec::new();
    for (kind, all, existing) in [
        ("network", &wanted.networks, &cluster.networks),
        ("config", &wanted.configs, &cluster.configs),
    ] {
        let absent = all
            .iter()
            .filter(|(name, spec)| spec.is_none() && cluster::named(existing, name).is_none());
        missing.extend(absent.map(|(name, _)| (kind, name)));
    }
    let secrets = wanted
        .external_secrets
        .iter()
        .filter(|name| cluster::named(&cluster.secrets, name).is_none());
    missing.extend(secrets.map(|name| ("secret", name)));
    missing.extend(
        wanted
            .external_volumes
            .difference(&cluster.volumes)
            .map(|name| ("volume", name)),
    );
    let problem = |(kind, name): (&str, &String)| {
        let as_share = if kind == "volume" {
            " add it as a share,"
        } else {
            ""
        };
        let text = format!(
            "The {kind} {name} is external, but the cluster does not have it. Deploy the app that has it first,{as_share} or remove external: true."
        );
        Problem::error(lines::of_key(file, &[&format!("{kind}s")], name), text)
    };
    missing.into_iter().map(problem).collect()
}
