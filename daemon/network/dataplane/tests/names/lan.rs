//! `.local` names: hosts of the LAN answer by mDNS, name servers as usual.

use std::net::SocketAddr;

use hickory_proto::{
    op::{MessageType, ResponseCode},
    rr::rdata,
};

use super::*;
use crate::place::{self, PEER};

const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const RESOLVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 53);
const OF_RESOLVER: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// The address for a name, none for an unknown name, and where the answer goes.
type Reply = (Option<Ipv4Addr>, SocketAddr);

/// Answers queries at a socket, as `reply` says for a name and its asker.
fn serve(socket: UdpSocket, reply: fn(&str, SocketAddr) -> Option<Reply>) {
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok((length, from)) = socket.recv_from(&mut buffer) {
            let mut message = Message::from_vec(&buffer[..length]).unwrap();
            let name = message.queries[0].name.clone();
            let is_query = message.metadata.message_type == MessageType::Query;
            let Some((address, to)) = reply(&name.to_ascii(), from).filter(|_| is_query) else {
                continue;
            };
            message.metadata.message_type = MessageType::Response;
            match address {
                Some(address) => {
                    message.answers = vec![Record::from_rdata(name, 60, RData::A(rdata::A(address)))]
                }
                None => message.metadata.response_code = ResponseCode::NXDomain,
            }
            socket.send_to(&message.to_vec().unwrap(), to).unwrap();
        }
    });
}

#[test]
fn local_names_are_those_of_name_servers_and_of_hosts_on_the_lan() {
    place::run(async |place| {
        let resolver = inside(None, || UdpSocket::bind((RESOLVER, 53)).unwrap()).await;
        serve(resolver, |name, from| {
            let is_known = ["office.local.", "mail.office.local."].contains(&name);
            (name != "slow.local.").then_some((is_known.then_some(OF_RESOLVER), from))
        });
        let host = inside(Some(&place.peer()), || {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 5353)).unwrap();
            socket.join_multicast_v4(&GROUP, &PEER).unwrap();
            let fixed = nix::sys::socket::sockopt::BindToDevice;
            let mut links = nix::ifaddrs::getifaddrs().unwrap();
            let link = links
                .find(|held| held.address.and_then(|one| Some(one.as_sockaddr_in()?.ip())) == Some(PEER));
            nix::sys::socket::setsockopt(&socket, fixed, &link.unwrap().interface_name.into()).unwrap();
            socket
        })
        .await;
        serve(host, |name, from| match name {
            "nas.local." | "slow.local." => Some((Some(PEER), from)),
            // Small devices answer by multicast, even to a one-shot query.
            "lamp.local." => Some((Some(PEER), (GROUP, 5353).into())),
            _ => None,
        });
        let network = board(&place, &format!("nameserver {RESOLVER}\n")).await;
        let task = network.attach(&options("a", &[])).await.unwrap().namespace;
        for (name, expected) in [
            ("NAS.local.", PEER),
            ("lamp.local.", PEER),
            ("slow.local.", PEER),
            ("office.local.", OF_RESOLVER),
            ("mail.office.local.", OF_RESOLVER),
        ] {
            let answer = ask(&task, name, RecordType::A, Way::Udp).await;
            assert_eq!(addresses(&answer), [expected], "{name}");
        }
        for (name, kind, code) in [
            ("nas.local.", RecordType::AAAA, ResponseCode::NoError),
            ("nobody.local.", RecordType::A, ResponseCode::NXDomain),
        ] {
            let answer = ask(&task, name, kind, Way::Udp).await;
            assert_eq!(
                (answer.metadata.response_code, answer.answers.len()),
                (code, 0),
                "{name}"
            );
        }
    });
}
