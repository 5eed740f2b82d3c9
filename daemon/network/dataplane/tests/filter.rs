//! Changes by netlink, beside the same ones by `nft`: one in the board's namespace, one in a neighbour's.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, Ipv6Addr, UdpSocket},
    path::Path,
    sync::Arc,
};

use exec::{HostPort, OverlayEndpoint as LocalEndpoint, SandboxOptions};
use model::PortProtocol;
use model::network_map::{Endpoint, MeshPort, NetworkMap, NetworkService, Overlay, Peer};
use netstate::{BridgeSubnet, desired::DesiredState, rules};
use nftables::{Balance, Change, Family, NAT_OUTPUT, Redirect, Rule, Set, Table, TableId, Type, Value};
use proptest::{
    collection::{btree_map, btree_set},
    prelude::*,
    test_runner::{Config, TestRunner},
};
use serde_json::Value as Json;
use tokio::{runtime::Handle, task::block_in_place};

use crate::place::{self, inside, sh};

const PROTOCOLS: [PortProtocol; 3] = [PortProtocol::Tcp, PortProtocol::Udp, PortProtocol::Sctp];
/// The address of the task whose namespace is looked at.
const OWN: u16 = 9;

/// The parts of a network map that change all the time.
#[derive(Debug, Clone, Default)]
struct News {
    /// Tasks by the number of their address: their services, and whether they take connections.
    tasks: BTreeMap<u16, (u8, bool)>,
    /// Published ports by protocol and number, and whose they are.
    ports: BTreeMap<(u8, u16), u8>,
    /// Ports of the mesh that are a program's.
    own: BTreeSet<u16>,
    /// Ports of the board that lead to tasks here.
    host: BTreeSet<u16>,
}

fn news() -> impl Strategy<Value = News> {
    (
        btree_map(10..40_u16, (0..4_u8, any::<bool>()), 0..12),
        btree_map((0..3_u8, 8080..8084_u16), 0..4_u8, 0..6),
        btree_set(8080..8084_u16, 0..2),
        btree_set(9000..9009_u16, 0..4),
    )
        .prop_map(|(tasks, ports, own, host)| News {
            tasks,
            ports,
            own,
            host,
        })
}

fn address(network: u8, number: u16) -> Ipv4Addr {
    let [high, low] = number.to_be_bytes();
    Ipv4Addr::new(10, network, high, low)
}

/// One of two networks, the first of which is the mesh's.
fn overlay(network: u8, news: &News) -> Overlay {
    let service = |number: u8| NetworkService {
        service: format!("s{number}").as_str().into(),
        name: format!("s{number}"),
        aliases: Vec::new(),
        address: Some(address(network, 60_000 + u16::from(number))),
    };
    let own = (OWN, (0, true));
    let tasks = news.tasks.iter().map(|(number, task)| (*number, *task));
    let endpoint = |(number, (service, accepts_connections)): (u16, (u8, bool))| Endpoint {
        task: format!("t{number}").as_str().into(),
        name: format!("t{number}"),
        hostname: None,
        service: format!("s{service}").as_str().into(),
        node: "other".into(),
        address: address(network, number),
        accepts_connections,
        targets: Vec::new(),
    };
    Overlay {
        id: format!("n{network}").as_str().into(),
        name: format!("n{network}"),
        vni: 0x1000 + u32::from(network),
        subnet: address(network, 0),
        prefix: 16,
        board: address(network, 1),
        ingress: network == 0,
        peers: vec![Peer {
            node: "other".into(),
            address: address(network, 2),
            underlay: Ipv4Addr::new(192, 168, 0, 2),
            key: None,
            mesh_ipv6: true,
        }],
        endpoints: std::iter::once(own).chain(tasks).map(endpoint).collect(),
        services: (0..4).map(service).collect(),
        ..Overlay::default()
    }
}

/// The table of the board, and that of a task of it that is in both networks.
fn tables(news: &News) -> [Table; 2] {
    let port = |(&(protocol, published), service): (&(u8, u16), &u8)| MeshPort {
        protocol: PROTOCOLS[usize::from(protocol)],
        published,
        target: 80,
        service: format!("s{service}").as_str().into(),
        following: 0,
        reach: Default::default(),
    };
    let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    desired.apply(&NetworkMap {
        number: 1,
        bound_ports: Vec::new(),
        board_ports: Vec::new(),
        lans: Vec::new(),
        routing: Default::default(),
        key: None,
        networks: vec![overlay(0, news), overlay(1, news)],
        ports: news.ports.iter().map(port).collect(),
    });
    desired.set_program_ports(news.own.iter().map(|port| (PortProtocol::Tcp, *port)).collect());
    let local_endpoint = |network: u8| LocalEndpoint {
        network: format!("n{network}").as_str().into(),
        address: address(network, OWN),
        prefix: 16,
    };
    let host_port = |published: &u16| HostPort {
        protocol: PROTOCOLS[usize::from(published % 3)],
        published: *published,
        target: 80,
        following: 0,
    };
    let options = SandboxOptions {
        task: "own".into(),
        host_ports: news.host.iter().map(host_port).collect(),
        places: vec![local_endpoint(0), local_endpoint(1)],
        ..SandboxOptions::default()
    };
    desired.add_task(&options).unwrap();
    let task = rules::task_rules(&desired, &desired.attachments()["own"]).unwrap();
    [rules::board_table(&desired), task.ipv4]
}

/// All objects by what they are and whose; the rules of a chain in their order, elements in an order of their own.
type Objects = BTreeMap<String, Vec<Json>>;

fn listed(namespace: Option<&Path>) -> Objects {
    let within = namespace.map_or(String::new(), |path| format!("nsenter --net={} ", path.display()));
    let all: Json = serde_json::from_str(&sh(&format!("{within}nft -j list ruleset"))).unwrap();
    let mut objects = Objects::new();
    for object in all["nftables"].as_array().unwrap() {
        let (kind, object) = object.as_object().unwrap().iter().next().unwrap();
        let selector = if kind == "rule" { "chain" } else { "name" };
        let name = format!("{kind} {} {}", object["table"], object[selector]);
        objects.entry(name).or_default().push(ordered(object.clone()));
    }
    objects
}

/// nft lists elements as the kernel happens to have them.
fn ordered(mut value: Json) -> Json {
    match &mut value {
        Json::Object(fields) => {
            for (name, field) in fields {
                *field = ordered(field.take());
                if let (true, Some(list)) = (["elem", "set"].contains(&name.as_str()), field.as_array_mut()) {
                    list.sort_by_key(Json::to_string);
                }
            }
        }
        Json::Array(list) => list.iter_mut().for_each(|one| *one = ordered(one.take())),
        _ => {}
    }
    value
}

fn without_handles(objects: &Objects) -> Objects {
    let mut objects = objects.clone();
    for object in objects.values_mut().flatten() {
        object.as_object_mut().unwrap().remove("handle");
    }
    objects
}

/// Changes one table into the other here by netlink and there by `nft`, and compares what is in force. False if only `nft` can.
async fn compare(here: Option<&Path>, there: Option<&Path>, before: &Table, after: &Table) -> bool {
    for namespace in [here, there] {
        nftables::by_nft(namespace, &before.to_string()).await.unwrap();
    }
    let old = listed(here);
    let change = Change::between(before, after).unwrap();
    let by_netlink = nftables::by_netlink(here, &change).await.unwrap();
    assert_eq!(
        by_netlink,
        change.filled_chains.iter().all(|(_, chain)| chain.hook.is_none()),
        "only rules of hooks need nft: {change}"
    );
    if !by_netlink {
        return false;
    }
    nftables::by_nft(there, &change.to_string()).await.unwrap();
    let new = listed(here);
    assert_eq!(without_handles(&new), without_handles(&listed(there)), "{change}");
    nftables::by_nft(there, &after.to_string()).await.unwrap();
    assert_eq!(without_handles(&new), without_handles(&listed(there)), "{change}");
    // A rule that was made anew would have another handle, and begin its turns at the first again.
    for (name, objects) in old.iter().filter(|(name, _)| name.starts_with("rule")) {
        let bare = |objects: &Objects| without_handles(objects).remove(name);
        if bare(&old) == bare(&new) {
            assert_eq!(Some(objects), new.get(name), "{change}");
        }
    }
    true
}

#[test]
fn netlink_and_nft_come_to_the_same() {
    place::run(async |place| {
        let peer = place.peer();
        let mut runner = TestRunner::new(Config {
            cases: 16,
            failure_persistence: None,
            ..Config::default()
        });
        let compared = runner.run(&(news(), news()), |(before, after)| {
            let ([board, task], [new_board, new_task]) = (tables(&before), tables(&after));
            let compared = async {
                assert!(compare(None, Some(&peer), &board, &new_board).await);
                // Who serves a port of UDP has a chain more.
                compare(Some(&peer), None, &task, &new_task).await;
            };
            block_in_place(|| Handle::current().block_on(compared));
            Ok(())
        });
        compared.unwrap();
    });
}

/// A table with one element in each kind of set and map, and one chain for it to lead to.
fn every_kind(family: Family, last: u8, protocol: Option<PortProtocol>, to: Vec<Vec<Value>>) -> Table {
    let ipv4 = Value::from(Ipv4Addr::new(10, 0, 0, last));
    let ipv6 = Value::from(Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, last.into()));
    let link = Value::Link(format!("eth{last}"));
    let port = Value::Port(last.into());
    let mut table = Table::new(TableId { family, name: "t" });
    let chain = format!("to{last}");
    table.chain(chain.clone(), [Rule::Balance(Balance { protocol, to })]);
    table.set("ipv4", Set::new(&[Type::Ipv4], [vec![ipv4]]));
    table.set("ipv6", Set::new(&[Type::Ipv6], [vec![ipv6.clone()]]));
    table.set("port", Set::new(&[Type::Port], [vec![port.clone()]]));
    table.set("link", Set::new(&[Type::Link], [vec![link.clone()]]));
    let joined = vec![link, ipv6.clone()];
    table.set("joined", Set::new(&[Type::Link, Type::Ipv6], [joined]));
    let mac = vec![Value::Mac([2, 0x42, 0, 0, 0, last])];
    let marks = [(mac, vec![Value::Mark(last.into())])];
    table.set("marks", Set::map(&[Type::Mac], &[Type::Mark], marks));
    let sctp = vec![PortProtocol::Sctp.into(), port.clone()];
    let jumps = Set::jumps(&[Type::Protocol, Type::Port], [(sctp, chain)]);
    table.set("jumps", jumps);
    let places = [(vec![ipv6.clone()], vec![ipv6, port])];
    table.set(
        "places",
        Set::map(&[Type::Ipv6], &[Type::Ipv6, Type::Port], places),
    );
    table
}

#[test]
fn every_kind_of_element_and_destination_has_its_words() {
    place::run(async |place| {
        let peer = place.peer();
        for (family, protocol, is_ipv6, has_port) in [
            (Family::Ip, None, false, false),
            (Family::Ip6, None, true, false),
            (Family::Ip6, Some(PortProtocol::Tcp), true, true),
            (Family::Inet, Some(PortProtocol::Udp), false, true),
            (Family::Inet, Some(PortProtocol::Sctp), true, true),
        ] {
            let destination = |last: u8| {
                let address: Value = if is_ipv6 {
                    Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, last.into()).into()
                } else {
                    Ipv4Addr::new(10, 0, 0, last).into()
                };
                let port = has_port.then(|| Value::Port(80 + u16::from(last)));
                std::iter::once(address).chain(port).collect()
            };
            let table = |last: u8| every_kind(family, last, protocol, (11..=last).map(destination).collect());
            sh(&format!(
                "nft flush ruleset; nsenter --net={} nft flush ruleset",
                peer.display()
            ));
            // To two destinations, and to one.
            assert!(compare(Some(&peer), None, &table(11), &table(12)).await);
            assert!(compare(Some(&peer), None, &table(12), &table(11)).await);
            assert!(listed(None).len() > 9, "{family:?}");
        }
    });
}

/// A table that hands calls of port 8080 to so many destinations, and then drops them: each datagram is a new call, and only one
/// that was handed to nobody can be sent.
fn dropping(destinations: u8) -> Table {
    let mut table = Table::new(TableId {
        family: Family::Inet,
        name: "t",
    });
    let to = |last| vec![Ipv4Addr::new(127, 0, 1, last).into(), Value::Port(80)];
    let rule = Balance {
        protocol: Some(PortProtocol::Udp),
        to: (1..=destinations).map(to).collect(),
    };
    table.chain("turns", [Rule::Balance(rule)]);
    let ports = [(vec![Value::Port(8080)], "turns".to_owned())];
    table.set("ports", Set::jumps(&[Type::Port], ports));
    // These rules keep a packet in the chain for long enough to meet a change there.
    let slow = std::iter::repeat_n("fib daddr type broadcast accept".into(), 300);
    let calls = slow.chain(["udp dport vmap @ports".into()]);
    table.base_chain("calling", "nat hook output priority -100", calls);
    let handed = ["ct status dnat drop".into()];
    table.base_chain("sending", "filter hook output priority filter", handed);
    table
}

/// Calls port 8080 of [`dropping`] for as long as the changes take.
async fn assert_no_call_is_missed(changes: impl Future<Output = ()>) {
    let changing = Arc::new(());
    let goes_on = Arc::downgrade(&changing);
    let calls = inside(None, move || {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let call = || socket.send_to(b"?", (Ipv4Addr::LOCALHOST, 8080));
        std::iter::from_fn(|| goes_on.upgrade().map(|_| call())).any(|sent| sent.is_ok())
    });
    let changes = async move {
        changes.await;
        drop(changing);
    };
    let (is_missed, ()) = tokio::join!(calls, changes);
    assert!(!is_missed, "a call was handed to nobody");
}

#[test]
fn no_call_is_missed_while_a_restarted_daemon_replaces_the_table() {
    place::run(async |_| {
        let table = dropping(2);
        nftables::apply(None, None, &table).await.unwrap();
        let changes = async {
            for _ in 0..30 {
                nftables::apply(None, None, &table).await.unwrap();
            }
        };
        assert_no_call_is_missed(changes).await;
    });
}

#[test]
fn a_replaced_table_is_never_deleted_and_keeps_nothing_old() {
    place::run(async |_| {
        let handles = |mut objects: Objects| {
            objects.retain(|name, _| name.starts_with("table "));
            objects
        };
        let few = News {
            tasks: [(10, (0, true)), (11, (0, true))].into(),
            ports: [((0, 8080), 0)].into(),
            ..News::default()
        };
        for (mut before, after) in tables(&thousand()).into_iter().zip(tables(&few)) {
            before.chain("stale", ["accept".into()]);
            let jumps = [(vec![Value::Port(1)], "stale".to_owned())];
            before.set("stale", Set::jumps(&[Type::Port], jumps));
            nftables::apply(None, None, &before).await.unwrap();
            let old = listed(None);
            nftables::apply(None, None, &after).await.unwrap();
            let refilled = listed(None);
            nftables::by_nft(None, &after.to_string()).await.unwrap();
            assert_eq!(without_handles(&refilled), without_handles(&listed(None)));
            assert_eq!(handles(refilled), handles(old));
        }
    });
}

#[test]
fn no_call_is_missed_while_its_destinations_change() {
    place::run(async |_| {
        let mut before = dropping(1);
        nftables::apply(None, None, &before).await.unwrap();
        let changes = async move {
            for destinations in [2, 3, 1].into_iter().cycle().take(300) {
                let after = dropping(destinations);
                nftables::apply(None, Some(&before), &after).await.unwrap();
                before = after;
            }
        };
        assert_no_call_is_missed(changes).await;
    });
}

#[test]
fn a_kernel_without_a_module_has_the_table_without_its_optional_rules() {
    place::run(async |_| {
        // A jump to a chain that is not there fails like a rule whose module is missing.
        let missing = "udp dport 1 jump nowhere";
        let table = |rules: [Rule; 2]| {
            let mut table = Table::new(TableId {
                family: Family::Inet,
                name: "t",
            });
            table.chain("calls", rules);
            table
        };
        let optional = table([Rule::Optional(missing.into()), "udp dport 2 accept".into()]);
        nftables::apply(None, None, &optional).await.unwrap();
        let listed = sh("nft list table inet t");
        assert!(listed.contains("udp dport 2 accept"), "{listed}");
        assert!(!listed.contains("nowhere"), "{listed}");
        let needed = table([missing.into(), Rule::Optional("udp dport 3 accept".into())]);
        nftables::apply(None, Some(&optional), &needed).await.unwrap_err();
        assert_eq!(sh("nft list table inet t"), listed, "all of it stays as it was");
        // It would be accepted by now, but is not tried again: nft would have to load each table twice.
        let mut later = optional.clone();
        later.chain("nowhere", ["accept".into()]);
        nftables::apply(None, None, &later).await.unwrap();
        let listed = sh("nft list table inet t");
        assert!(!listed.contains("jump nowhere"), "{listed}");
    });
}

#[test]
fn a_table_of_redirects_is_the_same_without_nft() {
    place::run(async |_| {
        let table = |to| {
            let mut table = Table::new(TableId {
                family: Family::Ip,
                name: "t",
            });
            let from = "127.0.0.11:53".parse().unwrap();
            let rules = PROTOCOLS.map(|protocol| Rule::Redirect(Redirect { protocol, from, to }));
            table.base_chain("asked", NAT_OUTPUT, rules);
            table
        };
        nftables::by_nft(None, &table(40_000).to_string()).await.unwrap();
        let by_nft = sh("nft list table ip t");
        sh("nft add chain ip t stray");
        for to in [1, 40_000] {
            assert!(nftables::replace_by_netlink(None, &table(to)).await.unwrap());
        }
        assert_eq!(sh("nft list table ip t"), by_nft);
    });
}

/// A thousand tasks of four services.
fn thousand() -> News {
    let task = |number: u16| (number, ((number % 4).to_be_bytes()[1], true));
    News {
        tasks: (1000..2000).map(task).collect(),
        ports: (8000..8020_u16)
            .map(|port| ((0, port), (port % 4).to_be_bytes()[1]))
            .collect(),
        ..News::default()
    }
}

#[test]
fn a_thousand_come_in_one_transaction_and_go_in_one() {
    place::run(async |place| {
        let peer = place.peer();
        let (none, all) = (tables(&News::default()), tables(&thousand()));
        for (none, all) in none.iter().zip(&all) {
            assert!(compare(None, Some(&peer), none, all).await);
            assert!(compare(Some(&peer), None, all, none).await);
        }
    });
}

#[test]
fn a_change_that_does_not_fit_is_refused_as_a_whole_and_the_table_replaced() {
    place::run(async |place| {
        let peer = place.peer();
        let [before, _] = tables(&News::default());
        let [between, _] = tables(&thousand());
        let mut last = thousand();
        last.tasks.pop_last();
        let [after, _] = tables(&last);
        nftables::by_nft(None, &before.to_string()).await.unwrap();
        let old = listed(None);
        // Somebody took it out before.
        let mut misfit = Change::between(&before, &between).unwrap();
        let next = Change::between(&between, &after).unwrap();
        misfit.removed_elements.clone_from(&next.removed_elements);
        nftables::by_netlink(None, &misfit).await.unwrap_err();
        assert_eq!(listed(None), old);
        // Told that the table between is in force, which it is not.
        for namespace in [None, Some(peer.as_path())] {
            nftables::by_nft(namespace, &before.to_string()).await.unwrap();
            nftables::apply(namespace, Some(&between), &after).await.unwrap();
        }
        let [board, neighbour] =
            [None, Some(peer.as_path())].map(|namespace| without_handles(&listed(namespace)));
        assert_eq!(board, neighbour);
        nftables::by_nft(None, &after.to_string()).await.unwrap();
        assert_eq!(without_handles(&listed(None)), neighbour);
    });
}
