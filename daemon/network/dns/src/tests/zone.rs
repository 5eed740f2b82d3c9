//! The addresses that a name stands for, and the names of addresses.

use exec::{LanEndpoint, Sandbox, SandboxOptions};
use model::{LanLink, LanMode};

use super::*;

#[test]
fn names_stand_for_what_is_in_the_task_s_networks() {
    let table: &[(&str, &[&str])] = &[
        // The first network has a virtual address for it.
        ("web.", &["10.0.1.2"]),
        ("WEB.", &["10.0.1.2"]),
        ("www.", &["10.0.1.2"]),
        // Two services under one alias.
        ("shared.", &["10.0.1.2", "10.0.1.3"]),
        ("tasks.web.", &["10.0.1.11", "10.0.1.12"]),
        ("Tasks.WWW.", &["10.0.1.11", "10.0.1.12"]),
        ("tasks.shared.", &["10.0.1.11", "10.0.1.12", "10.0.1.21"]),
        // No virtual address: all tasks that take connections.
        ("db.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"]),
        ("store.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"]),
        ("tasks.db.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"]),
        // Known, but nobody is there.
        ("lost.", &[]),
        ("tasks.lost.", &[]),
        // Single tasks, those too that are about to end.
        ("web.1.id1.", &["10.0.1.11"]),
        ("web.3.id3.", &["10.0.1.13"]),
        // In one network.
        ("web.front.", &["10.0.1.2"]),
        ("web.back.", &["10.0.2.2"]),
        ("db.back.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"]),
        ("tasks.db.Back.", &["10.0.2.11", "10.0.2.12", "10.0.2.13"]),
        ("web.1.id1.front.", &["10.0.1.11"]),
        // Itself, in the first of its networks that has names.
        ("0123456789AB.", &["10.0.1.21"]),
    ];
    for (name, expected) in table {
        let message = answer(name, RecordType::A, 0).unwrap_or_else(|| panic!("{name} is asked of others"));
        assert_eq!(addresses(&message), *expected, "{name}");
        assert_eq!(message.metadata.response_code, ResponseCode::NoError, "{name}");
        assert!(message.answers.iter().all(|record| record.ttl == 2), "{name}");
    }
}

#[test]
fn a_service_is_reached_by_a_network_where_it_takes_connections() {
    let (mut network_map, mut dns) = (network_map(), dns());
    dns.places.reverse();
    let found = |network_map: &NetworkMap, name: &str| {
        addresses(&answer_in(network_map, &dns, name, RecordType::A, 0).unwrap())
    };
    // On its way from "front" to "back", where nobody is yet.
    assert_eq!(found(&network_map, "web."), ["10.0.1.2"]);
    assert_eq!(found(&network_map, "tasks.web."), ["10.0.1.11", "10.0.1.12"]);
    assert_eq!(found(&network_map, "web.back."), ["10.0.2.2"]);
    let back = &mut network_map.networks[1];
    back.endpoints.push(endpoint("web", 4, "10.0.2.24", false));
    assert_eq!(found(&network_map, "web."), ["10.0.1.2"]);
    network_map.networks[1].endpoints[4].accepts_connections = true;
    assert_eq!(found(&network_map, "web."), ["10.0.2.2"]);
    assert_eq!(found(&network_map, "tasks.web."), ["10.0.2.24"]);

    // Nobody else is taken for a service that is down.
    network_map.networks[1]
        .services
        .push(service("idle", &["shop"], None));
    assert!(found(&network_map, "shop.").is_empty());
}

/// As while one release of a program takes another's place.
#[test]
fn of_services_under_one_name_those_are_meant_that_take_connections() {
    let (mut network_map, dns) = (network_map(), dns());
    let found = |network_map: &NetworkMap| {
        addresses(&answer_in(network_map, &dns, "shared.", RecordType::A, 0).unwrap())
    };
    let of_web = [0, 1];
    for task in of_web {
        network_map.networks[2].endpoints[task].accepts_connections = false;
    }
    assert_eq!(found(&network_map), ["10.0.1.3"]);
    let of_shop = 3;
    network_map.networks[2].endpoints[of_shop].accepts_connections = false;
    assert_eq!(
        found(&network_map),
        ["10.0.1.2", "10.0.1.21"],
        "the other service refuses at once, and the task's own leads to the task, for its health check"
    );
}

/// Databases and queues are told to listen at their own names.
#[test]
fn a_container_is_found_at_its_own_address() {
    let (mut network_map, mut dns) = (network_map(), dns());
    let front = &mut network_map.networks[2];
    let container = Endpoint {
        name: "queue".to_owned(),
        ..endpoint("queue", 7, "10.0.1.41", true)
    };
    front.endpoints.push(container);
    front.services.push(service("queue", &["mq"], Some("10.0.1.4")));
    let found = |network_map: &NetworkMap, dns: &TaskDns, name: &str| {
        addresses(&answer_in(network_map, dns, name, RecordType::A, 0).unwrap())
    };
    for name in ["queue.", "mq.", "queue.front."] {
        assert_eq!(found(&network_map, &dns, name), ["10.0.1.41"], "{name}");
    }
    // It is stopped: others are refused at once.
    network_map.networks[2].endpoints[5].accepts_connections = false;
    assert_eq!(found(&network_map, &dns, "mq."), ["10.0.1.4"]);
    dns.places[1] = place("front", "10.0.1.41");
    assert_eq!(found(&network_map, &dns, "mq."), ["10.0.1.41"]);
}

#[test]
fn tasks_know_each_other_by_host_name_and_container() {
    let (mut network_map, dns) = (network_map(), dns());
    let front = &mut network_map.networks[2].endpoints;
    for (task, hostname) in [
        (0, "kafka-1"),
        (1, "twin"),
        (2, "twin"),
        (3, "db"),
        (4, "db.back"),
    ] {
        front[task].hostname = Some(hostname.to_owned());
    }
    front[4].task = "other".into();
    let found = |network_map: &NetworkMap, name: &str| {
        answer_in(network_map, &dns, name, RecordType::A, 0).map(|message| addresses(&message))
    };
    let one = |address: &str| Some(vec![address.to_owned()]);
    assert_eq!(found(&network_map, "Kafka-1."), one("10.0.1.11"));
    assert_eq!(found(&network_map, "kafka-1.front."), one("10.0.1.11"));
    assert_eq!(found(&network_map, "kafka-1.back."), None);
    // A task and its replacement: who takes connections is meant, or whoever is there.
    assert_eq!(found(&network_map, "twin."), one("10.0.1.12"));
    network_map.networks[2].endpoints[1].accepts_connections = false;
    assert_eq!(found(&network_map, "twin.").unwrap().len(), 2);
    // Services go before, in whichever network they are.
    for name in ["db.", "db.back."] {
        assert_eq!(found(&network_map, name).unwrap().len(), 3, "{name}");
    }
    let id = model::container_id(&"other".into());
    assert_eq!(found(&network_map, &format!("{}.", &id[..12])), one("10.0.1.31"));
    assert_eq!(found(&network_map, &format!("{}.", &id[..11])), None);
    assert_eq!(found(&network_map, "000000000000."), None);
}

#[test]
fn other_names_are_asked_of_others() {
    // A network that the task is not in, the routing mesh, the world.
    for name in [
        "secret.",
        "tasks.secret.",
        "secret.elsewhere.",
        "web.elsewhere.",
        "open.",
        "open.ingress.",
        "tasks.",
        "tasks.nothing.",
        "front.",
        "nothing.",
        "example.com.",
        "web.example.com.",
        ".",
    ] {
        assert!(answer(name, RecordType::A, 0).is_none(), "{name}");
    }
}

#[test]
fn a_known_name_has_no_other_kinds_of_records() {
    for kind in [
        RecordType::AAAA,
        RecordType::MX,
        RecordType::HTTPS,
        RecordType::SRV,
    ] {
        let message = answer("web.", kind, 0).unwrap();
        assert_eq!(message.metadata.response_code, ResponseCode::NoError);
        assert!(message.answers.is_empty());
        assert!(answer("example.com.", kind, 0).is_none());
    }
    assert_eq!(
        addresses(&answer("web.", RecordType::ANY, 0).unwrap()),
        ["10.0.1.2"]
    );
}

#[test]
fn tasks_take_turns_in_being_first() {
    let firsts: Vec<_> = (0..4)
        .map(|turn| addresses(&answer("db.", RecordType::A, turn).unwrap())[0].clone())
        .collect();
    assert_eq!(firsts, ["10.0.2.11", "10.0.2.12", "10.0.2.13", "10.0.2.11"]);
}

#[test]
fn addresses_have_names() {
    for (address, name) in [
        ("10.0.1.11", "web.1.id1.front."),
        ("10.0.1.13", "web.3.id3.front."),
        ("10.0.1.2", "web.front."),
        ("10.0.2.12", "db.2.id2.back."),
        ("172.30.0.5", "0123456789ab."),
    ] {
        let reversed = Name::from(ip(address)).to_ascii();
        let message = answer(&reversed, RecordType::PTR, 0).unwrap_or_else(|| panic!("{address}"));
        assert_eq!(addresses(&message), [name]);
    }
    // Nobody has it, and nobody outside need know that it was asked for.
    let message = answer("200.1.0.10.in-addr.arpa.", RecordType::PTR, 0).unwrap();
    assert_eq!(message.metadata.response_code, ResponseCode::NXDomain);
    for foreign in [
        "11.3.0.10.in-addr.arpa.",
        "6.0.30.172.in-addr.arpa.",
        "8.8.8.8.in-addr.arpa.",
        "1.0.10.in-addr.arpa.",
        "1.1.1.0.10.in-addr.arpa.",
        "1.0.0.0.ip6.arpa.",
        "x.in-addr.arpa.",
    ] {
        assert!(answer(foreign, RecordType::PTR, 0).is_none(), "{foreign}");
    }
}

#[test]
fn a_task_on_the_lan_may_ask_for_names_of_the_world() {
    let mut network_map = network_map();
    network_map
        .networks
        .iter_mut()
        .for_each(|network| network.internal = true);
    let is_closed = |lans| {
        let options = SandboxOptions {
            places: vec![place("front", "10.0.1.21")],
            lans,
            ..SandboxOptions::default()
        };
        zone_of(&network_map, &TaskDns::of(&options, &attached())).is_closed()
    };
    assert!(is_closed(Vec::new()));
    assert!(!is_closed(vec![on_lan()]));
}

fn attached() -> Sandbox {
    Sandbox {
        namespace: "/run/t".into(),
        address: ip("172.30.0.5"),
        prefix: 16,
        gateway: ip("172.30.0.1"),
    }
}

fn on_lan() -> LanEndpoint {
    LanEndpoint {
        link: LanLink {
            parent: "eth0".to_owned(),
            mode: LanMode::MacvlanBridge,
        },
        address: ip("192.168.1.200"),
        prefix: 24,
        gateway: Some(ip("192.168.1.1")),
        mac: None,
    }
}

#[test]
fn containers_on_the_lan_find_each_other() {
    let lan = |name: &str, endpoints| Overlay {
        id: name.into(),
        name: name.to_owned(),
        endpoints,
        services: vec![service("db", &["store"], None)],
        ..Overlay::default()
    };
    let network_map = NetworkMap {
        lans: vec![
            lan("other", vec![endpoint("db", 1, "192.168.2.201", true)]),
            lan(
                "home",
                vec![
                    endpoint("db", 2, "192.168.1.201", true),
                    endpoint("me", 3, "192.168.1.200", true),
                ],
            ),
        ],
        ..network_map()
    };
    let dns = |lans| {
        let options = SandboxOptions {
            task: "id3".into(),
            hostname: "me".to_owned(),
            lans,
            ..SandboxOptions::default()
        };
        TaskDns::of(&options, &attached())
    };
    let (inside, outside) = (dns(vec![on_lan()]), dns(Vec::new()));
    let ask = |dns: &TaskDns, name: &str, kind| {
        answer_in(&network_map, dns, name, kind, 0).map(|message| addresses(&message))
    };
    for (name, address) in [
        ("db.", "192.168.1.201"),
        ("store.", "192.168.1.201"),
        ("db.home.", "192.168.1.201"),
        ("me.", "192.168.1.200"),
    ] {
        let found = ask(&inside, name, RecordType::A);
        assert_eq!(found, Some(vec![address.to_owned()]), "{name}");
    }
    assert_eq!(ask(&inside, "db.other.", RecordType::A), None);
    assert_eq!(ask(&outside, "db.", RecordType::A), None);

    let name_of = |address| ask(&inside, &Name::from(ip(address)).to_ascii(), RecordType::PTR);
    assert_eq!(name_of("192.168.1.201"), Some(vec!["db.2.id2.home.".to_owned()]));
    assert_eq!(
        name_of("192.168.1.1"),
        None,
        "the LAN's own servers know its other names"
    );

    let is_whole = |network_map: &NetworkMap| zone_of(network_map, &inside).is_whole();
    assert!(is_whole(&network_map));
    assert!(
        !is_whole(&NetworkMap::default()),
        "its network there may come a moment later"
    );
}

#[test]
fn a_task_without_networks_knows_itself_only() {
    let (network_map, mut dns) = (network_map(), dns());
    dns.places.clear();
    let zone = zone_of(&network_map, &dns);
    assert!(zone.is_whole());
    let ask = |name: &str| answer_in(&network_map, &dns, name, RecordType::A, 0);
    assert!(ask("web.").is_none());
    let itself = ask("0123456789ab.").unwrap();
    assert_eq!(addresses(&itself), ["172.30.0.5"]);
    dns.places.push(place("coming", "10.0.9.9"));
    let zone = zone_of(&network_map, &dns);
    assert!(!zone.is_whole());
}

#[test]
fn a_name_of_the_task_s_own_app_wins() {
    for (web, own, other) in [
        ("notes_web", "notes_db", "wiki_db"),
        ("notes_web-run-0a1b2c3d", "notes_db", "wiki_db"),
        ("my-notes-web-1", "my-notes-db-1", "my-db-1"),
    ] {
        for is_on_both in [false, true] {
            let mut front = overlay(
                "front",
                "10.0.1.0",
                vec![
                    endpoint(web, 1, "10.0.1.21", true),
                    endpoint(other, 1, "10.0.1.31", true),
                ],
                vec![
                    service(web, &["web"], None),
                    service(other, &["db", "search"], None),
                ],
            );
            if is_on_both {
                front.endpoints.push(endpoint(own, 1, "10.0.1.41", true));
                front.services.push(service(own, &["db"], None));
            }
            let back = overlay(
                "back",
                "10.0.2.0",
                vec![endpoint(own, 1, "10.0.2.41", true)],
                vec![service(own, &["db"], None)],
            );

            let network_map = NetworkMap {
                networks: vec![front, back],
                ..network_map()
            };
            let dns = TaskDns {
                hostname: "web".to_owned(),
                address: ip("172.30.0.2"),
                places: vec![place("front", "10.0.1.21"), place("back", "10.0.2.21")],
                in_bridge: false,
                on_lan: None,
                resolvers: Vec::new(),
                links: Vec::new(),
            };
            let zone = Zone {
                network_map: &network_map,
                dns: &dns,
            };

            let only = |address| {
                crate::zone::Lookup::Addresses(vec![crate::zone::Addresses {
                    ipv4: ip(address),
                    ipv6: None,
                }])
            };
            assert_eq!(
                zone.forward("db"),
                only(if is_on_both { "10.0.1.41" } else { "10.0.2.41" })
            );
            assert_eq!(zone.forward("search"), only("10.0.1.31"));
        }
    }
}
