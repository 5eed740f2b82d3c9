//! Gates hold the clients of sleeping tasks. Datagrams show that no packet is lost, because nobody retransmits them.

use std::{
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream},
    path::Path,
    sync::Arc,
    time::Duration,
};

use exec::{
    GateState::{Closed, Open, Starting},
    Gates, Networking, Sandbox,
};
use futures::FutureExt as _;
use model::TaskId;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};
use verdict::InTime as _;

use crate::place::{
    self, BOARD, PEER,
    boards::{APP, Boards, CALLER, WEB, at, beside, lan},
    call, datagrams, echo, inside, options, ping, serve, serve_at, within,
};

/// A client repeats a dropped SYN after 15, 31 and 63 s. On an emulated processor, the network's restart may miss the earlier attempts.
const PATIENCE: Duration = Duration::from_secs(90);

/// Boards whose only task is "a", on the first board.
async fn one_task(place: &place::Place) -> (Boards, Sandbox, Arc<dyn Gates>) {
    let mut boards = Boards::new(&place.dir).await;
    boards.ipv6 = Some(beside());
    boards.add("a", 0, 11);
    boards.apply().await;
    let a = boards.attach("a").await;
    let gates = boards.boards[0].network().gates().unwrap();
    (boards, a, gates)
}

/// Starts a TCP client that waits for its answer.
fn client(from: Option<&Path>, address: impl Into<IpAddr>, port: u16) -> JoinHandle<String> {
    let (from, to) = (from.map(Path::to_owned), SocketAddr::new(address.into(), port));
    let ask = move || {
        let stream = TcpStream::connect_timeout(&to, PATIENCE).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        std::io::read_to_string(stream).unwrap()
    };
    tokio::spawn(async move { inside(from.as_deref(), ask).await })
}

/// The number of packets in the kernel's queues. None if the queues have no reader.
fn queued(namespace: &Path) -> Option<usize> {
    let queues = within(namespace, "cat /proc/net/netfilter/nfnetlink_queue");
    let length = |line: &str| line.split_whitespace().nth(2).unwrap().parse::<usize>().unwrap();
    (!queues.is_empty()).then(|| queues.lines().map(length).sum())
}

async fn until(condition: impl Fn() -> bool) {
    let poll = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(PATIENCE, poll).await.in_time();
}

#[test]
fn clients_of_the_mesh_and_an_overlay_wait_and_keep_their_addresses() {
    place::run(async |place| {
        let (mut boards, a, gates) = one_task(&place).await;
        let app = [TaskId::from("a")];
        boards.add("b", 1, 12);
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        let b = boards.attach("b").await;
        gates.traffic(&app).await.unwrap();
        gates.set(&app[0], Closed).await.unwrap();
        assert!(ping(Some(&b.namespace), at(APP, 11)).await);
        assert_eq!(queued(&a.namespace), Some(0));

        let ipv6 = |last| beside().ipv6_of(at(APP, last));
        let clients = [
            (client(None, lan(0), 8080), CALLER.to_ipv6_mapped()),
            (client(None, lan(2), 8080), CALLER.to_ipv6_mapped()),
            (client(Some(&b.namespace), WEB, 80), at(APP, 12).to_ipv6_mapped()),
            (client(Some(&b.namespace), ipv6(11), 80), ipv6(12)),
        ];
        timeout(PATIENCE, gates.requested(&app)).await.in_time();
        until(|| queued(&a.namespace) >= Some(clients.len())).await;
        gates.set(&app[0], Open).await.unwrap();
        assert_eq!(gates.requested(&app).now_or_never(), None);
        serve_at(Some(&a.namespace), (Ipv6Addr::UNSPECIFIED, 80).into(), "a").await;
        for (client, address) in clients {
            assert_eq!(client.await.unwrap(), format!("a saw {address}"));
        }
    });
}

#[test]
fn held_datagrams_outlast_a_new_map_and_a_second_attachment() {
    place::run(async |place| {
        let (mut boards, a, gates) = one_task(&place).await;
        let task = TaskId::from("a");
        gates.set(&task, Closed).await.unwrap();
        let socket = datagrams(None, lan(1), 8080).await;
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        let sizes = [1, 2, 1000];
        for size in sizes {
            socket.send(&vec![7; size]).unwrap();
        }
        until(|| queued(&a.namespace) == Some(sizes.len())).await;
        boards.add("b", 1, 12);
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        gates.set(&task, Starting).await.unwrap();
        boards.attach("a").await;
        gates.set(&task, Open).await.unwrap();
        echo(&a.namespace, 80).await;
        assert_eq!(sizes.map(|_| socket.recv(&mut [0; 2000]).unwrap()), sizes);
    });
}

#[test]
fn an_apps_own_tasks_wait_for_each_other_and_are_no_traffic() {
    place::run(async |place| {
        let (mut boards, a, gates) = one_task(&place).await;
        boards.add("b", 0, 12);
        boards.apply().await;
        let b = boards.attach("b").await;
        let app = ["a", "b", "not attached"].map(TaskId::from);
        let idle = gates.traffic(&app).await.unwrap();
        gates.set(&app[0], Starting).await.unwrap();
        let early = client(Some(&b.namespace), at(APP, 11), 80);
        until(|| queued(&a.namespace) > Some(0)).await;
        assert_eq!(gates.requested(&app).now_or_never(), None);
        serve(Some(&a.namespace), 80, "a").await;
        assert_eq!(early.await.unwrap(), format!("a saw {}", at(APP, 12)));

        gates.set(&app[0], Closed).await.unwrap();
        call(Some(&b.namespace), at(APP, 11), 80).await.unwrap();
        call(Some(&a.namespace), Ipv4Addr::LOCALHOST, 80).await.unwrap();
        assert!(gates.traffic(&app).await.unwrap().is_unchanged_since(&idle));
        gates.set(&app[2], Closed).await.unwrap_err();
    });
}

#[test]
fn an_open_connection_counts_and_passes_a_closed_gate() {
    place::run(async |place| {
        let network = place.open().await;
        let a = network.attach(&options("a", &[])).await.unwrap();
        let (gates, app) = (network.gates().unwrap(), [TaskId::from("a")]);
        echo(&a.namespace, 80).await;
        serve(Some(&place.peer()), 53, "peer").await;
        let idle = gates.traffic(&app).await.unwrap();
        let stream = TcpStream::connect((a.address, 80)).unwrap();
        gates.set(&app[0], Closed).await.unwrap();
        let busy = gates.traffic(&app).await.unwrap();
        assert_eq!((idle.connections, busy.connections), (0, 1));
        assert_ne!(idle.packets, busy.packets);

        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        assert_eq!(std::io::read_to_string(stream).unwrap(), "");
        call(Some(&a.namespace), PEER, 53).await.unwrap();
        place::call_udp(Some(&a.namespace), PEER, 53).await.unwrap();
        assert_eq!(gates.traffic(&app).await.unwrap().connections, 0);
        assert_eq!(queued(&a.namespace), Some(0));
    });
}

#[test]
fn a_gate_stays_closed_without_the_daemon() {
    place::run(async |place| {
        let (network, a) = place.open_with_server().await;
        let app = [TaskId::from("a")];
        network.gates().unwrap().set(&app[0], Closed).await.unwrap();
        drop(network);
        until(|| queued(&a.namespace).is_none()).await;
        let patient = client(Some(&place.peer()), BOARD, 8080);
        let impatient = call(Some(&place.peer()), BOARD, 8080).await.unwrap_err();
        assert_eq!(impatient.kind(), ErrorKind::TimedOut);

        let network = place.open().await;
        let gates = network.gates().unwrap();
        gates.traffic(&app).await.unwrap();
        gates.set(&app[0], Closed).await.unwrap();
        timeout(PATIENCE, gates.requested(&app)).await.in_time();
        gates.set(&app[0], Open).await.unwrap();
        assert_eq!(patient.await.unwrap(), format!("a saw {PEER}"));
    });
}

#[test]
fn detaching_a_task_ends_its_gate() {
    place::run(async |place| {
        let (network, a) = place.open_with_server().await;
        let (gates, app) = (network.gates().unwrap(), [TaskId::from("a")]);
        gates.set(&app[0], Closed).await.unwrap();
        datagrams(None, a.address, 80).await.send(b"?").unwrap();
        timeout(PATIENCE, gates.requested(&app)).await.in_time();
        network.detach(&app[0]).await.unwrap();
        until(|| gates.requested(&app).now_or_never().is_none()).await;
    });
}
