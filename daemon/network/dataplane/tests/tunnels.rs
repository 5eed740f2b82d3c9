//! Containers can't send to the ports of the boards' tunnels.

use std::{
    net::{Ipv4Addr, UdpSocket},
    path::Path,
};

use crate::place::{
    self,
    boards::{Boards, MESH, gate, lan},
    call_udp, inside, serve, within,
};

/// An address of the second board that the managers don't know, such as its Wi-Fi's.
const OTHER: Ipv4Addr = Ipv4Addr::new(10, 8, 0, 112);
/// A port that no rule is about.
const OPEN: u16 = 4788;

async fn send(namespace: &Path, from: (Ipv4Addr, u16), to: (Ipv4Addr, u16)) {
    inside(Some(namespace), move || {
        // The container's own packet filter may refuse.
        let _ = UdpSocket::bind(from).unwrap().send_to(b"?", to);
    })
    .await;
}

#[test]
fn no_datagram_of_a_container_reaches_a_tunnel_s_port() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.add("a", 0, 11);
        boards.apply().await;
        let (task, container) = (boards.attach("a").await, boards.container("c", 0).await);
        serve(Some(&task.namespace), 80, "a").await;
        boards.boards[1].sh(&format!("ip addr add {OTHER}/24 dev lan0"));
        // After the daemon's chain. Packets of real tunnels are longer.
        let count = "nft \"table inet seen { chain in { type filter hook input priority 10; udp dport 4789-4790 udp length < 50 counter; }; }\"";
        for board in &boards.boards[..2] {
            board.sh(count);
            serve(Some(&board.namespace()), OPEN, "board").await;
        }
        let any = (Ipv4Addr::UNSPECIFIED, 0);
        let addresses = [lan(0), lan(1), OTHER, task.gateway, gate(MESH, 0), gate(MESH, 1)];
        for sender in [&task, &container] {
            // With another board's address as the source, which needs no masquerading.
            within(&sender.namespace, &format!("ip addr add {}/32 dev lo", lan(2)));
            for to in addresses
                .into_iter()
                .flat_map(|address| [(address, 4789), (address, 4790)])
            {
                send(&sender.namespace, any, to).await;
                send(&sender.namespace, (lan(2), 0), to).await;
            }
        }
        // The reply of a published port would go to the source.
        within(&container.namespace, &format!("ip addr add {OTHER}/32 dev lo"));
        send(&container.namespace, (OTHER, 4789), (lan(0), 8080)).await;

        // These take the same paths, later.
        for (to, port) in [(container.gateway, OPEN), (lan(1), OPEN), (lan(0), 8080)] {
            call_udp(Some(&container.namespace), to, port).await.unwrap();
        }
        for board in &boards.boards[..2] {
            let seen = board.sh("nft list table inet seen");
            assert!(seen.contains("counter packets 0 "), "{seen}");
        }
    });
}
