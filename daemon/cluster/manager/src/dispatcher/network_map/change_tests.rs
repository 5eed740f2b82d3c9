//! Maps that follow the cluster by differences, against maps made from nothing.

use super::tests::{network, node, node_map, task, world};
use super::*;
use crate::dispatcher::feed::Concerned;
use model::Protocol;
use model::{Driver, NetworkAttachmentConfig, PortConfig, Service, TaskState};
use plan::Reports;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use state::{Change, Object, Transaction};

const NODES: [&str; 3] = ["a", "b", "c"];
const NETWORKS: [&str; 4] = ["mesh", "net", "other", "lan"];

fn pick(rng: &mut StdRng, all: &[&'static str]) -> &'static str {
    all.choose(rng).unwrap()
}

fn some_network(rng: &mut StdRng, id: &str) -> Network {
    let mut network = network(id, "10.0.1.0/24", 4097, id == "mesh");
    let driver = |name: &str, option: &str| Driver {
        name: Some(name.into()),
        options: Some([(option.to_owned(), "eth0".to_owned())].into()),
    };
    network.spec.driver_configuration = match id {
        "lan" => Some(driver("macvlan", model::PARENT_OPTION)),
        "other" => Some(driver("overlay", model::ENCRYPTED_OPTION)),
        _ => None,
    };
    network.spec.name += pick(rng, &["", "-renamed"]);
    network
}

fn some_ports(rng: &mut StdRng) -> Vec<PortConfig> {
    let port = PortConfig {
        target_port: rng.random_range(80..82),
        published_port: Some(rng.random_range(8080..8082)),
        following: u16::from(rng.random_ratio(1, 5)),
        host_ip: rng.random_ratio(1, 5).then_some(Ipv4Addr::LOCALHOST),
        ..PortConfig::default()
    };
    rng.random::<bool>().then_some(port).into_iter().collect()
}

fn some_attachments(rng: &mut StdRng) -> Option<Vec<NetworkAttachmentConfig>> {
    Some(vec![NetworkAttachmentConfig {
        target: Some(pick(rng, &NETWORKS[1..]).into()),
        aliases: Some(vec![pick(rng, &["x", "y"]).into()]),
        ..NetworkAttachmentConfig::default()
    }])
}

fn some_task(rng: &mut StdRng) -> Task {
    let networks = NETWORKS.map(|id| some_network(rng, id));
    let held = networks.iter().filter(|_| rng.random_ratio(1, 3));
    let held: Vec<(&Network, &str)> = held.map(|network| (network, "10.0.1.7/24")).collect();
    let mut task = task(pick(rng, &["t", "u", "v", "w"]), pick(rng, &NODES), &held);
    task.service_id = pick(rng, &["web", "db"]).into();
    task.spec.networks = some_attachments(rng);
    task.spec.container_spec.get_or_insert_default().hostname = Some("{{.Node.Hostname}}".into());
    task.origin.ports = some_ports(rng);
    (task.status.state, task.desired_state) = (some_state(rng), some_state(rng));
    task
}

fn some_state(rng: &mut StdRng) -> TaskState {
    use TaskState::{Assigned, Pending, Running, Shutdown};
    *[Pending, Assigned, Running, Running, Shutdown]
        .choose(rng)
        .unwrap()
}

fn some_object(rng: &mut StdRng) -> Object {
    match rng.random_range(0..5) {
        0 => {
            let id = pick(rng, &NETWORKS[..3]);
            some_network(rng, id).into()
        }
        1 => {
            let address = [10, 0, 1, rng.random_range(2..4)];
            let places = NETWORKS[..3].iter().filter(|_| rng.random());
            let places: Vec<_> = places.map(|id| (*id, address)).collect();
            let mut node = node(pick(rng, &NODES), &places);
            node.description.hostname = pick(rng, &["pi", "nas"]).into();
            node.description.wireguard = rng.random::<bool>().then_some(WireguardKey([1; 32]));
            node.description.engine.engine_version = Some("1".into());
            node.description.protocol = Some(Protocol(rng.random_range(1..5).min(2)));
            node.into()
        }
        2 => {
            let mut service = Service {
                id: pick(rng, &["web", "db"]).into(),
                standalone: rng.random::<bool>().then(Default::default),
                ..Service::default()
            };
            service.spec.name = service.id.to_string();
            service.spec.task_template.networks = some_attachments(rng);
            service.endpoint.ports = Some(some_ports(rng));
            service.into()
        }
        _ => some_task(rng).into(),
    }
}

/// Writes or removes an object, or changes a report.
fn step(rng: &mut StdRng, view: &mut View, reports: &mut Reports) {
    match rng.random_range(0..5) {
        0 => {
            let report = reports.nodes.entry(pick(rng, &NODES).into()).or_default();
            report.unreachable = rng.random_ratio(1, 3);
            report.addr = Some(pick(rng, &["192.168.0.1", "192.168.0.2", "fd00::1"]).into());
        }
        1 => {
            let task = some_task(rng);
            reports.tasks.insert(task.id, task.status);
        }
        _ => {
            let object = some_object(rng);
            let key = object.key();
            let removal = view.version(&key).map(|version| Change::Remove(key, version));
            let creation = rng.random_ratio(4, 5).then_some(Change::Create(object));
            let changes = removal.into_iter().chain(creation).collect();
            *view = view.apply(view.index() + 1, &Transaction { changes }).unwrap();
        }
    }
}

#[test]
fn nodes_that_are_woken_and_apply_changes_have_the_whole_map() {
    for seed in 0..20 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let (view, mut reports) = world();
        let mut view = view
            .apply(2, Transaction::new().create(some_network(rng, "lan")))
            .unwrap();
        let mut topology = Topology::default().advanced(&view, &reports);
        let mut nodes = NODES.map(|id| {
            let sent = NodeMap::of(&topology, &id.into());
            (NodeId::from(id), sent.whole(0), sent)
        });
        for round in 0..150 {
            for _ in 0..rng.random_range(1..3) {
                step(rng, &mut view, &mut reports);
            }
            let next = topology.advanced(&view, &reports);
            let concerned = next.concerned_since(&std::mem::replace(&mut topology, next.clone()));
            for (id, known, sent) in &mut nodes {
                if !matches!(&concerned, Concerned::Nodes(woken) if !woken.contains(id)) {
                    let map = NodeMap::of(&topology, id);
                    if let Some(difference) = map.since(sent) {
                        (*known, *sent) = (difference.change(0).apply(known), map);
                    }
                }
                let expected = node_map(&view, &reports, id).whole(0);
                assert_eq!(*known, expected, "seed {seed}, round {round}, node {id}");
            }
        }
    }
}

#[test]
fn a_task_among_many_is_compared_alone_and_wakes_only_its_network() {
    let (view, mut reports) = world();
    let net = (**view.network(&"net".into()).unwrap()).clone();
    let mut many = Transaction::new();
    for number in 0..200 {
        many.create(task(&format!("t{number}"), "a", &[(&net, "10.0.1.8/24")]));
    }
    let view = view.apply(2, &many).unwrap();
    let before = Topology::default().advanced(&view, &reports);
    reports.tasks.entry("t7".into()).or_default().state = TaskState::Failed;
    let after = before.advanced(&view, &reports);
    assert_eq!(
        after.concerned_since(&before),
        Concerned::Nodes(["a".into()].into())
    );
    let map = |topology| NodeMap::of(topology, &"a".into());
    let Difference(old, new) = map(&after).since(&map(&before)).unwrap();
    let sizes = |map: &NetworkMap| {
        let networks = map.networks.iter();
        networks
            .map(|one| one.endpoints.len() + one.services.len())
            .collect::<Vec<_>>()
    };
    assert_eq!((sizes(&old), sizes(&new)), (vec![1], vec![0]));
}
