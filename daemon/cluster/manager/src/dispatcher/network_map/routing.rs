//! What boards need to serve routes and devices, and the part of it that one node may know. Pure.

use super::entries::Inputs;
use controlapi::{certificates, remote};
use imbl::OrdSet;
use model::household::ServedApp;
use model::https::{Certificate, HttpsSettings};
use model::remote::RemoteAccess;
use model::route::{AddressList, Route, Routing, TrustedProxies, TunnelTask};
use model::settings::{HOUSEHOLD, ROUTES_PASSWORD, ROUTES_SIGNED_OUT, ROUTES_TOKENS, TRUSTED_PROXIES};
use model::{BOARD_SUBNET, Hidden, Node, Service, ServiceId, Subnet, Task};
use state::{Kind, View};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// True if the routing may differ for another reason than the services' labels or the nodes' addresses.
pub(super) fn settings_differ(old: &View, new: &View) -> bool {
    fn differs<K: Kind>(old: &View, new: &View) -> bool {
        !K::table(old).ptr_eq(K::table(new))
    }
    let tables = [
        differs::<Certificate>,
        differs::<HttpsSettings>,
        differs::<RemoteAccess>,
    ];
    tables.iter().any(|differs| differs(old, new)) || old.cluster() != new.cluster()
}

/// The services of all apps in which a service has changed. Any service can decide whether its app's routes may sleep.
pub(super) fn members_of_changed_apps(old: &View, new: &View) -> Vec<ServiceId> {
    let changed = state::changed(Service::table(old), Service::table(new));
    let versions = changed.flat_map(|(_, before, after)| before.into_iter().chain(after));
    let apps: BTreeSet<&str> = versions.map(|service| service.app()).collect();
    let members = apps.into_iter().flat_map(|app| new.members_of(app));
    members.map(|member| member.id.clone()).collect()
}

/// True while a service that was a tunnel may pass requests on. A removed service does so until its containers have stopped, and its clients
/// must not count as the LAN meanwhile.
pub(super) fn is_open_tunnel(inputs: &Inputs, id: &ServiceId) -> bool {
    match inputs.services.get(id) {
        Some(service) => spec::is_tunnel(service),
        None => inputs
            .view
            .tasks_of_service(id)
            .any(|task| !task.status.state.is_final()),
    }
}

/// The tasks of these services that have a node, and have not ended.
pub(super) fn tunnel_tasks(inputs: &Inputs, tunnels: &OrdSet<ServiceId>) -> Vec<TunnelTask> {
    let tasks = tunnels.iter().flat_map(|id| inputs.view.tasks_of_service(id));
    let open = tasks.filter(|task| !task.status.state.is_final());
    open.filter_map(|task| tunnel_task(inputs, task)).collect()
}

fn tunnel_task(inputs: &Inputs, task: &Task) -> Option<TunnelTask> {
    let node = task.node_id.as_ref()?;
    let owner = inputs.view.task(task.sandbox()).map_or(task, |owner| &**owner);
    let on_lan = owner.held().iter().filter(|held| held.network.lan().is_some());
    Some(TunnelTask {
        sandbox: task.sandbox().clone(),
        node: node.clone(),
        board: inputs.view.node(node).and_then(|node| inputs.underlay(node)),
        is_local: false,
        is_on_host: owner.is_on_host(),
        lan_addresses: on_lan.filter_map(|held| held.address().map(IpAddr::V4)).collect(),
    })
}

/// The whole routing of a cluster whose services have these routes.
pub(super) fn of(
    inputs: &Inputs,
    routes: Vec<Route>,
    apps: Vec<ServedApp>,
    has_tunnel: bool,
    tasks: Vec<TunnelTask>,
) -> Routing {
    let view = &inputs.view;
    let gateway = remote::gateway(view);
    let household = view.setting(HOUSEHOLD).unwrap_or_default().0;
    let proxies = TrustedProxies {
        named: view.setting(TRUSTED_PROXIES).unwrap_or_default(),
        relays: match has_tunnel {
            true => own_addresses(inputs),
            false => AddressList::default(),
        },
        tasks,
    };
    // The store keeps certificates and settings that boards without routes have no use for.
    if routes.is_empty() {
        return Routing {
            proxies,
            gateway,
            apps,
            household,
            ..Routing::default()
        };
    }
    let has_sign_in = routes.iter().any(|route| route.sign_in.is_some());
    let routes = remote::with_second_names(view, routes).into_iter();
    Routing {
        routes: routes.map(|named| named.route).collect(),
        https: certificates::served(view),
        proxies,
        password: view
            .setting(ROUTES_PASSWORD)
            .filter(|_| has_sign_in)
            .map(Hidden::new),
        tokens: view.setting(ROUTES_TOKENS).unwrap_or_default(),
        signed_out: view.setting(ROUTES_SIGNED_OUT).unwrap_or_default(),
        gateway,
        apps,
        household,
    }
}

/// The addresses from which a container's request can reach a proxy. The proxy itself recognizes all other addresses of its own board.
fn own_addresses(inputs: &Inputs) -> AddressList {
    let boards = inputs.view.nodes().filter_map(|node| inputs.underlay(node));
    let boards = boards.map(|address| Subnet::around(address, 32));
    boards.chain([BOARD_SUBNET]).collect()
}

/// The routing that a node gets. A route whose guard the node can't enforce is left out.
pub(super) fn for_node(routing: &Arc<Routing>, view: &View, node: Option<&Node>) -> Arc<Routing> {
    let is_trusted = node.is_some_and(|node| node.is_trusted_by(view.cluster().map(|cluster| &**cluster)));
    let is_local = |task: &TunnelTask| node.is_some_and(|node| node.id == task.node);
    if is_trusted && !routing.proxies.tasks.iter().any(is_local) {
        return routing.clone();
    }
    let mut own = (**routing).clone();
    for task in &mut own.proxies.tasks {
        task.is_local = is_local(task);
    }
    if is_trusted {
        return Arc::new(own);
    }
    (own.password, own.tokens, own.signed_out) = Default::default();
    own.routes.retain(|route| route.sign_in.is_none());
    let is_routed = |app: &ServedApp| {
        own.routes
            .iter()
            .any(|route| app.route.as_ref() == Some(&route.name))
    };
    own.apps
        .retain(|app| routing.household.contains(&app.name) || is_routed(app));
    if let Some(gateway) = &mut own.gateway {
        gateway.vpn = None;
    }
    keep_own_keys(&mut own, view, node);
    Arc::new(own)
}

/// An untrusted worker gets the keys of the routes whose tasks it runs, as it sees their requests anyway, and no wildcard's.
fn keep_own_keys(routing: &mut Routing, view: &View, node: Option<&Node>) {
    let runs = |service: &ServiceId| {
        let mut tasks = node.into_iter().flat_map(|node| view.tasks_of_node(&node.id));
        tasks.any(|task| task.service_id == *service && !task.status.state.is_final())
    };
    let routes = &routing.routes;
    let is_own = |name: &String| {
        routes
            .iter()
            .any(|route| route.name == *name && runs(&route.service))
    };
    routing
        .https
        .certificates
        .retain(|certificate| certificate.names.iter().all(is_own));
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::NodeRole::{Manager, Worker};
    use model::remote::{Gateway, Vpn};
    use model::route::Reach;

    #[test]
    fn a_node_gets_no_route_whose_guard_it_cannot_enforce() {
        let route = |name: &str, reach, sign_in: bool| Route {
            name: name.to_owned(),
            service: "s".into(),
            port: 80,
            reach,
            sign_in: sign_in.then(Vec::new),
            lan_is_exempt: false,
            may_sleep: false,
            app: None,
        };
        let vpn = Vpn {
            key: Hidden::new([1; 32]),
            port: 1,
            peers: Vec::new(),
        };
        let routing = Arc::new(Routing {
            routes: vec![
                route("guarded", Reach::Internet, true),
                route("private", Reach::Lan, false),
                route("public", Reach::Internet, false),
            ],
            password: Some(Hidden::new("hash".to_owned())),
            gateway: Some(Gateway {
                vpn: Some(vpn),
                ..Gateway::default()
            }),
            ..Routing::default()
        });
        let told = |role| {
            let mut node = Node::default();
            node.membership.role = role;
            let own = for_node(&routing, &View::default(), Some(&node));
            let has_secrets = own.password.is_some() || own.gateway.as_ref().unwrap().vpn.is_some();
            (
                Vec::from_iter(own.routes.iter().map(|route| route.name.as_str())).join(" "),
                has_secrets,
            )
        };
        assert_eq!(told(Manager), ("guarded private public".to_owned(), true));
        assert_eq!(told(Worker), ("private public".to_owned(), false));
    }

    #[test]
    fn a_removed_tunnel_counts_until_its_task_has_ended() {
        for (state, is_open) in [
            (model::TaskState::Running, true),
            (model::TaskState::Shutdown, false),
        ] {
            let mut task = model::Task {
                id: "t1".into(),
                service_id: "gone".into(),
                node_id: Some("n1".into()),
                ..model::Task::default()
            };
            task.status.state = state;
            let view = View::default()
                .apply(1, state::Transaction::new().create(task))
                .unwrap();
            let inputs = Inputs {
                view,
                ..Inputs::default()
            };
            assert_eq!(is_open_tunnel(&inputs, &"gone".into()), is_open);
            let tasks = tunnel_tasks(&inputs, &OrdSet::unit(ServiceId::from("gone")));
            assert_eq!(tasks.len(), usize::from(is_open));
        }
    }
}
