//! The apps that boards describe to visitors: their addresses, and whether they can be opened. Pure.

use super::entries::{Inputs, runs};
use imbl::OrdMap;
use management::App;
use model::errdefs::Reason;
use model::household::{Availability, ServedApp};
use model::settings::HOUSEHOLD;
use model::{PortConfig, PortProtocol, Service, Task, TaskState};
use spec::{LabelOptions, ROUTE_LABEL, ServicePage};
use state::{Kind as _, changed};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The number of consecutive failures from which a service no longer counts as starting.
const FAILING: u32 = 3;

/// By name.
pub(super) type ServedApps = OrdMap<String, ServedApp>;

/// The apps at the moment `new`. `known`: those at the moment `old`.
pub(super) fn advanced(
    known: &ServedApps,
    old: &Inputs,
    new: &Inputs,
    have_nodes_changed: bool,
) -> ServedApps {
    let chosen = new.view.setting(HOUSEHOLD).unwrap_or_default();
    let mut stale = changed_apps(old, new);
    if have_nodes_changed || old.view.cluster() != new.view.cluster() {
        stale.extend(known.keys().chain(&chosen.0).map(String::as_str));
    }
    let mut next = known.clone();
    for name in stale {
        match describe(new, name, chosen.contains(name)) {
            app if app.as_ref() == known.get(name) => None,
            Some(app) => next.insert(name.to_owned(), app),
            None => next.remove(name),
        };
    }
    next
}

fn changed_apps<'a>(old: &'a Inputs, new: &'a Inputs) -> BTreeSet<&'a str> {
    let stored = changed(Task::table(&old.view), Task::table(&new.view));
    let stored = stored.filter_map(|(_, before, after)| after.or(before));
    let reported = changed(&old.statuses, &new.statuses).filter_map(|(id, ..)| new.view.task(id));
    let of_tasks = stored
        .chain(reported)
        .filter_map(|task| new.services.get(&task.service_id));
    let services =
        changed(&old.services, &new.services).flat_map(|(_, before, after)| before.into_iter().chain(after));
    let apps = changed(App::table(&old.view), App::table(&new.view)).map(|(name, ..)| name.as_str());
    services
        .chain(of_tasks)
        .map(|service| service.app())
        .chain(apps)
        .collect()
}

/// None for an app without a route, unless the app is chosen and has a page at a port.
fn describe(inputs: &Inputs, name: &str, is_chosen: bool) -> Option<ServedApp> {
    let members = inputs
        .view
        .members_of(name)
        .filter_map(|member| inputs.services.get(&member.id));
    let mut members: Vec<&Service> = members.map(|member| &**member).collect();
    members.sort_by(|one, other| one.spec.name.cmp(&other.spec.name));
    let stored = inputs.view.app(name);
    let routed = members
        .iter()
        .filter(|member| member.spec.labels.contains_key(ROUTE_LABEL));
    let mut app = ServedApp {
        name: name.to_owned(),
        origin: stored.and_then(|app| app.deployed.as_ref()?.origin.clone()),
        services: routed.map(|member| member.id.clone()).collect(),
        ..ServedApp::default()
    };
    let routes = members.iter().flat_map(|member| spec::routes_of(member));
    let front: &Service = match routes.min_by_key(|route| route.name.split('.').next() != Some(name)) {
        Some(route) => {
            app.route = Some(route.name);
            members
                .iter()
                .copied()
                .find(|member| member.id == route.service)?
        }
        None if is_chosen => {
            let (front, page) = page_at_port(&members)?;
            (app.page, app.address) = (Some(page.to_string()), address_of(inputs, front, page.port));
            front
        }
        None => return None,
    };
    let is_stopped = front.standalone.is_none() && stored.is_some_and(|app| app.spec.is_stopped);
    let is_off = |member: &&Service| availability(inputs, member) == Availability::BoardOff;
    app.availability = match availability(inputs, front) {
        _ if is_stopped => Availability::Stopped,
        // The front may be waiting for its database.
        Availability::Starting | Availability::Failing if members.iter().any(is_off) => {
            Availability::BoardOff
        }
        own => own,
    };
    Some(app)
}

fn ports(service: &Service) -> impl Iterator<Item = &PortConfig> {
    service
        .endpoint
        .ports
        .iter()
        .flatten()
        .chain(service.spec.ports())
}

/// The page that a label names, or else the first published port that is likely to have a page.
fn page_at_port<'a>(members: &[&'a Service]) -> Option<(&'a Service, ServicePage)> {
    let guess = |port: &PortConfig| {
        let is_tcp = port.protocol.unwrap_or_default() == PortProtocol::Tcp;
        let is_usable =
            is_tcp && !port.is_range() && !port.host_ip.is_some_and(|address| address.is_loopback());
        ServicePage::guess(port.published().filter(|_| is_usable)?, port.target_port)
    };
    let labelled = members
        .iter()
        .find_map(|member| Some((*member, LabelOptions::checked(&member.spec.labels).page?)));
    labelled.or_else(|| {
        members
            .iter()
            .find_map(|member| Some((*member, ports(member).find_map(guess)?)))
    })
}

/// The address of a port that not every board has.
fn address_of(inputs: &Inputs, service: &Service, number: u16) -> Option<Ipv4Addr> {
    if let Some(port) =
        ports(service).find(|port| port.is_of_mesh() && port.publishes(PortProtocol::Tcp, number))
    {
        return port.host_ip.filter(|address| !address.is_unspecified());
    }
    let task = inputs
        .view
        .tasks_of_service(&service.id)
        .find(|task| serves(inputs, task))?;
    inputs.underlay(inputs.view.node(task.node_id.as_ref()?)?)
}

fn is_cut_off(inputs: &Inputs, task: &Task) -> bool {
    task.node_id.as_ref().is_some_and(|node| inputs.is_gone(node))
}

fn serves(inputs: &Inputs, task: &Task) -> bool {
    task.is_wanted() && runs(inputs.status(task)) && !is_cut_off(inputs, task)
}

fn availability(inputs: &Inputs, service: &Service) -> Availability {
    let tasks = || inputs.view.tasks_of_service(&service.id);
    let any_wanted = |holds: &dyn Fn(&Task) -> bool| tasks().any(|task| task.is_wanted() && holds(task));
    if any_wanted(&|task| serves(inputs, task)) {
        return Availability::Ready;
    }
    let is_unplaced = any_wanted(&|task| {
        matches!(
            inputs.status(task).reason,
            Some(Reason::WaitsForData | Reason::NoSuitableNode)
        )
    });
    let has_given_up =
        !any_wanted(&|_| true) && tasks().any(|task| inputs.status(task).state == TaskState::Failed);
    // A container's task goes on running without its process.
    let has_exited =
        service.standalone.is_some() && any_wanted(&|task| inputs.status(task).state == TaskState::Running);
    if tasks().any(|task| is_cut_off(inputs, task) && (is_unplaced || task.is_wanted())) {
        Availability::BoardOff
    } else if has_exited || service.spec.replicas() == Some(0) {
        Availability::Stopped
    } else if is_unplaced || has_given_up || any_wanted(&|task| task.origin.failures >= FAILING) {
        Availability::Failing
    } else {
        Availability::Starting
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Node, NodeState};
    use state::{Transaction, View};

    fn cluster(label: (&str, &str), tasks: &[Task], board: NodeState) -> Inputs {
        let mut service = Service {
            id: "s".into(),
            ..Service::default()
        };
        service.spec.name = "photos".to_owned();
        service.spec.labels.insert(label.0.to_owned(), label.1.to_owned());
        let node = Node {
            id: "n".into(),
            ..Node::default()
        };
        let mut transaction = Transaction::new();
        transaction.create(service).create(node);
        for task in tasks {
            transaction.create(task.clone());
        }
        let view = View::default().apply(1, &transaction).unwrap();
        let mut inputs = Inputs {
            services: plan::served_services(&view),
            view,
            ..Inputs::default()
        };
        inputs.nodes.entry("n".into()).or_default().state = board;
        inputs
    }

    fn task(id: &str, state: TaskState, desired_state: TaskState) -> Task {
        let mut task = Task {
            id: id.into(),
            service_id: "s".into(),
            node_id: (state >= TaskState::Assigned).then(|| "n".into()),
            desired_state,
            ..Task::default()
        };
        task.status.state = state;
        task
    }

    #[test]
    fn an_app_follows_its_tasks_and_their_board() {
        use TaskState::{Failed, Pending, Preparing, Running, Shutdown};
        let mut waiting = task("b", Pending, Running);
        waiting.status.reason = Some(Reason::WaitsForData);
        let (up, down, lost) = (NodeState::Ready, NodeState::Down, task("a", Running, Shutdown));
        let (mut old, mut apps) = (Inputs::default(), ServedApps::new());
        for (tasks, board, expected) in [
            (vec![task("a", Preparing, Running)], up, Availability::Starting),
            (vec![task("a", Running, Running)], up, Availability::Ready),
            (vec![task("a", Running, Running)], down, Availability::BoardOff),
            (
                vec![lost.clone(), task("b", Pending, Running)],
                down,
                Availability::Starting,
            ),
            (vec![lost, waiting], down, Availability::BoardOff),
            (vec![task("a", Failed, Shutdown)], up, Availability::Failing),
        ] {
            let new = cluster((ROUTE_LABEL, "api,photos"), &tasks, board);
            apps = advanced(&apps, &old, &new, old.nodes != new.nodes);
            let app = apps.get("photos").unwrap();
            assert_eq!(
                (app.availability, app.route.as_deref()),
                (expected, Some("photos.local"))
            );
            old = new;
        }
        assert!(advanced(&apps, &old, &Inputs::default(), false).is_empty());
    }

    #[test]
    fn an_app_without_a_route_is_described_only_if_it_is_chosen() {
        let inputs = cluster(("bramble.page", "http://:8123/"), &[], NodeState::Ready);
        assert_eq!(describe(&inputs, "photos", false), None);
        assert_eq!(
            describe(&inputs, "photos", true).unwrap().page.as_deref(),
            Some("http://:8123/")
        );
        assert_eq!(describe(&inputs, "removed", true), None);
    }
}
