//! Questions that are passed on to other DNS servers.

use std::net::{IpAddr, SocketAddr};

use exec::Networking;
use hickory_proto::{
    op::{MessageType, ResponseCode},
    rr::rdata,
};

use super::*;
use crate::place::{self, BOARD, PEER};

/// The address of the board's own resolver, in the tests' `resolv.conf`.
const RESOLVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 53);

/// A resolver of the world: it says `says` to everything, and is silent where it is asked for `silent.`.
async fn resolver(namespace: Option<&Path>, at: Ipv4Addr, says: &'static str) {
    let (udp, tcp) = inside(namespace, move || {
        let udp = UdpSocket::bind((at, 53)).unwrap();
        let tcp = std::net::TcpListener::bind((at, 53)).unwrap();
        (udp, tcp)
    })
    .await;
    let reply = move |question: &[u8], from: SocketAddr| {
        let mut message = Message::from_vec(question).ok()?;
        let query = message.queries.first()?.clone();
        if query.name.to_ascii() == "silent." {
            return None;
        }
        message.metadata.message_type = MessageType::Response;
        message.edns = None;
        let mut records = vec![RData::A(rdata::A(says.parse().ok()?))];
        if query.query_type == RecordType::TXT {
            records = vec![RData::TXT(
                rdata::TXT::try_new([from.ip().to_string().into_bytes()].into_iter()).unwrap(),
            )];
        }
        message.answers = records
            .into_iter()
            .map(|data| Record::from_rdata(query.name.clone(), 60, data))
            .collect();
        message.to_vec().ok()
    };
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok((length, from)) = udp.recv_from(&mut buffer) {
            if let Some(answer) = reply(&buffer[..length], from) {
                let _ = udp.send_to(&answer, from);
            }
        }
    });
    std::thread::spawn(move || {
        while let Ok((mut stream, from)) = tcp.accept() {
            let question = read_framed(&mut stream);
            if let Some(answer) = reply(&question, from) {
                let length = u16::try_from(answer.len()).unwrap();
                let _ = stream.write_all(&[&length.to_be_bytes()[..], &answer].concat());
            }
        }
    });
}

#[test]
fn names_of_the_world_are_asked_of_others() {
    place::run(async |place| {
        resolver(None, RESOLVER, "192.0.2.1").await;
        resolver(Some(&place.peer()), PEER, "192.0.2.2").await;
        let network = board(&place, &format!("nameserver {RESOLVER}\n")).await;
        let task = network.attach(&options("a", &[])).await.unwrap().namespace;
        for way in [Way::Udp, Way::Tcp, Way::Edns(4096)] {
            let answer = ask(&task, "example.com.", RecordType::A, way).await;
            assert_eq!(addresses(&answer), [Ipv4Addr::new(192, 0, 2, 1)]);
        }
        // Read anew, and past one that is not there.
        std::fs::write(
            place.dir.join("resolv.conf"),
            format!("nameserver 127.0.0.99\nnameserver {PEER}\n"),
        )
        .unwrap();
        for way in [Way::Udp, Way::Tcp] {
            let answer = ask(&task, "example.com.", RecordType::A, way).await;
            assert_eq!(addresses(&answer), [Ipv4Addr::new(192, 0, 2, 2)]);
        }
        // A service's own choice is asked from the task's network; the server itself is not asked in circles.
        let chosen = SandboxOptions {
            resolvers: vec![IpAddr::V4(SERVER.0), IpAddr::V4(PEER)],
            ..options("b", &[])
        };
        std::fs::write(place.dir.join("resolv.conf"), "nameserver 127.0.0.99\n").unwrap();
        let other = network.attach(&chosen).await.unwrap().namespace;
        for way in [Way::Udp, Way::Tcp] {
            let answer = ask(&other, "example.com.", RecordType::TXT, way).await;
            assert_eq!(answer.answers[0].data.to_string(), BOARD.to_string());
        }
        // Nobody there, nobody named, nobody who speaks.
        let nobody = ask(&task, "example.com.", RecordType::A, Way::Udp).await;
        assert_eq!(nobody.metadata.response_code, ResponseCode::ServFail);
        std::fs::write(place.dir.join("resolv.conf"), "search home\n").unwrap();
        let nobody = ask(&task, "example.com.", RecordType::A, Way::Tcp).await;
        assert_eq!(nobody.metadata.response_code, ResponseCode::ServFail);
        let nobody = ask(&other, "silent.", RecordType::A, Way::Udp).await;
        assert_eq!(nobody.metadata.response_code, ResponseCode::ServFail);
    });
}

/// Else what its packet filter keeps in goes out as names (CVE-2024-29018 of Docker's).
#[test]
fn a_task_of_internal_networks_asks_nobody_outside() {
    place::run(async |place| {
        resolver(None, RESOLVER, "192.0.2.1").await;
        let network = board(&place, &format!("nameserver {RESOLVER}\n")).await;
        let internal = |internal| {
            let mut network_map = network_map(1);
            Arc::make_mut(&mut network_map).networks[0].internal = internal;
            network_map
        };
        Networking::apply(&network, internal(true)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        for way in [Way::Udp, Way::Tcp] {
            let world = ask(&task, "secret.example.com.", RecordType::A, way).await;
            assert_eq!(world.metadata.response_code, ResponseCode::ServFail);
            assert_eq!(ask(&task, "web.", RecordType::A, way).await.answers.len(), 1);
        }
        // A server inside may be asked, if the service chose it.
        resolver(Some(&task), Ipv4Addr::new(127, 0, 0, 9), "192.0.2.3").await;
        let chosen = SandboxOptions {
            resolvers: vec![Ipv4Addr::new(127, 0, 0, 9).into()],
            ..attachment("a")
        };
        network.attach(&chosen).await.unwrap();
        let inside = ask(&task, "example.com.", RecordType::A, Way::Udp).await;
        assert_eq!(addresses(&inside), [Ipv4Addr::new(192, 0, 2, 3)]);

        network.attach(&attachment("a")).await.unwrap();
        Networking::apply(&network, internal(false)).await.unwrap();
        let world = ask(&task, "example.com.", RecordType::A, Way::Udp).await;
        assert_eq!(addresses(&world), [Ipv4Addr::new(192, 0, 2, 1)]);
    });
}
