//! Tasks of three boards in one network.

use std::{collections::BTreeMap, net::Ipv4Addr, sync::Arc};

use exec::{HostPort, OverlayEndpoint, SandboxOptions};
use model::PortProtocol;

use crate::place::{
    self, ask,
    boards::{APP, Boards, CALLER, IDLE, MESH, WEB, at, gate, lan, serving},
    call, call_udp, on_lan, options, ping, serve, within,
};

#[test]
fn tasks_of_all_boards_are_neighbours() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        for from in 0..3 {
            for (to, name) in ["a", "b", "c"].into_iter().enumerate() {
                for vni in [APP, MESH] {
                    let (own, other) = (at(vni, 11 + from), at(vni, 11 + u8::try_from(to).unwrap()));
                    let said = format!("{name} saw {own}");
                    let here = Some(tasks[usize::from(from)].namespace.as_path());
                    assert_eq!(call(here, other, 80).await.unwrap(), said);
                    assert_eq!(call_udp(here, other, 80).await.unwrap(), said);
                }
            }
        }
        let inner = within(&tasks[0].namespace, "ip -o link");
        assert_eq!(inner.matches("mtu 1450").count(), 1, "{inner}");
    });
}

#[test]
fn a_task_leaves_a_network_and_comes_back_while_it_runs() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        let (a, b) = (&tasks[0].namespace, Some(tasks[1].namespace.as_path()));
        serve(Some(a), 80, "a").await;
        let reached = async || {
            [
                call(b, at(APP, 11), 80).await.is_ok(),
                call(b, at(MESH, 11), 80).await.is_ok(),
            ]
        };
        assert_eq!(reached().await, [true, true]);
        boards.attach_to("a", &[("ingress", MESH)]).await.unwrap();
        let inner = within(a, "ip -o link");
        assert_eq!(inner.matches(": eth").count(), 2, "{inner}");
        assert_eq!(reached().await, [false, true]);
        boards
            .attach_to("a", &[("ingress", MESH), ("app", APP)])
            .await
            .unwrap();
        assert_eq!(reached().await, [true, true]);
    });
}

/// A task's place in the network "app".
fn in_app() -> OverlayEndpoint {
    OverlayEndpoint {
        network: "app".into(),
        address: at(APP, 11),
        prefix: 24,
    }
}

#[test]
fn a_task_leaves_the_lan_and_comes_back_while_it_runs() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.apply().await;
        let by_lan0 = |last: &u8| on_lan("lan0", Ipv4Addr::new(10, 8, 0, *last));
        for (is_in_app, lans) in [
            (true, &[100][..]),
            (true, &[]),
            (true, &[100, 101, 102]),
            (true, &[101, 102]),
            // Its links have other names without a network of the cluster.
            (false, &[101, 102]),
            (true, &[102]),
        ] {
            let asked = SandboxOptions {
                places: is_in_app.then(in_app).into_iter().collect(),
                lans: lans.iter().map(by_lan0).collect(),
                ..options("a", &[])
            };
            let a = boards.boards[0].network().attach(&asked).await.unwrap();
            let addresses = within(&a.namespace, "ip -4 -o addr");
            let found = [100_u8, 101, 102].iter();
            let found = found.filter(|last| addresses.contains(&format!(" 10.8.0.{last}/24 ")));
            assert!(found.eq(lans), "{is_in_app} {lans:?}: {addresses}");
        }
    });
}

#[test]
fn tasks_follow_their_network_to_another_subnet() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        let moved = |address: Ipv4Addr| {
            let [a, b, _, last] = address.octets();
            Ipv4Addr::new(a, b, 9, last)
        };
        for number in 0..3 {
            let mut network_map = boards.network_map(number);
            let app = network_map
                .networks
                .iter_mut()
                .find(|one| one.vni == APP)
                .unwrap();
            (app.subnet, app.board) = (moved(app.subnet), moved(app.board));
            app.peers
                .iter_mut()
                .for_each(|one| one.address = moved(one.address));
            app.endpoints
                .iter_mut()
                .for_each(|one| one.address = moved(one.address));
            for service in &mut app.services {
                service.address = service.address.map(moved);
            }
            let applied = boards.boards[number].network().apply(Arc::new(network_map));
            assert_eq!(applied.await.unwrap(), []);
        }
        let a = Some(tasks[0].namespace.as_path());
        let all = ["a", "b", "c"].map(|name| (format!("{name} saw {}", moved(at(APP, 11))), 1));
        for news in ["of the networks", "of the task, which are older"] {
            assert_eq!(
                ask(a, moved(WEB), 80, 3).await,
                all.clone().into(),
                "after news {news}"
            );
            assert_eq!(ask(None, lan(1), 8080, 3).await.len(), 3, "after news {news}");
            boards.attach("a").await;
        }
    });
}

#[test]
fn a_virtual_address_is_served_in_turn() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        for (n, task) in tasks.iter().enumerate() {
            let own = at(APP, 11 + u8::try_from(n).unwrap());
            let answers = ask(Some(&task.namespace), WEB, 80, 30).await;
            let all = ["a", "b", "c"].map(|name| (format!("{name} saw {own}"), 10));
            assert_eq!(answers, BTreeMap::from(all));
            assert!(ping(Some(&task.namespace), WEB).await);
            let refused = call(Some(&task.namespace), IDLE, 80).await.unwrap_err();
            assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
            // The kernel refuses to send, rather than to hear of it.
            let refused = call_udp(Some(&task.namespace), IDLE, 80).await.unwrap_err();
            assert_eq!(refused.kind(), std::io::ErrorKind::PermissionDenied);
        }
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        let answers = ask(Some(&tasks[0].namespace), WEB, 80, 30).await;
        let own = at(APP, 11);
        assert_eq!(
            answers,
            BTreeMap::from([(format!("a saw {own}"), 15), (format!("c saw {own}"), 15)])
        );
    });
}

#[test]
fn an_internal_network_has_no_way_out() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.internal = true;
        let tasks = boards.populate().await;
        serve(Some(&tasks[1].namespace), 80, "b").await;
        serve(None, 90, "lan").await;
        serve(Some(&boards.boards[0].namespace()), 91, "board").await;
        let a = Some(tasks[0].namespace.as_path());
        assert!(call(a, at(APP, 12), 80).await.is_ok());
        assert!(call(a, CALLER, 90).await.is_err());
        for gate in [tasks[0].gateway, lan(0), gate(APP, 0), gate(MESH, 0)] {
            assert!(call(a, gate, 91).await.is_err(), "{gate}");
        }
        // A hostile task may bend its own routes and rules.
        within(
            &tasks[0].namespace,
            &format!("ip route add default via {}", tasks[0].gateway),
        );
        within(&tasks[0].namespace, "nft delete table ip bramble");
        assert!(call(a, CALLER, 90).await.is_err());
        assert!(call(a, tasks[0].gateway, 91).await.is_err());
        within(
            &tasks[0].namespace,
            &format!("ip route replace default via {}", gate(APP, 0)),
        );
        assert!(call(a, CALLER, 90).await.is_err());
        assert!(call(a, gate(APP, 0), 91).await.is_err());
    });
}

#[test]
fn a_port_of_the_board_leads_to_a_task_of_internal_networks() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.internal = true;
        boards.apply().await;
        let port = |protocol| HostPort {
            protocol,
            published: 5353,
            target: 80,
            following: 0,
        };
        let asked = SandboxOptions {
            host_ports: [PortProtocol::Tcp, PortProtocol::Udp].map(port).into(),
            places: vec![in_app()],
            ..options("a", &[])
        };
        let a = boards.boards[0].network().attach(&asked).await.unwrap();
        serve(Some(&a.namespace), 80, "a").await;
        let said = format!("a saw {CALLER}");
        assert_eq!(call(None, lan(0), 5353).await.unwrap(), said);
        assert_eq!(call_udp(None, lan(0), 5353).await.unwrap(), said);
    });
}
