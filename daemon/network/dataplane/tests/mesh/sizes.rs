//! Whatever passes a bridge passes a published port: packets of every size, and half-closed connections.

use std::path::Path;

use crate::place::{
    self, DROP_ICMP, SIZES,
    boards::{Board, Boards, MESH, lan},
    echo, lost_sizes, sh, stream_through, within,
};

#[test]
fn packets_of_every_size_pass_a_published_port_without_icmp() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards.iter().for_each(Board::without_bridge_netfilter);
        boards.add("a", 1, 11);
        boards.apply().await;
        let task = boards.attach_to("a", &[("ingress", MESH)]).await.unwrap();
        let container = boards.container("caller", 0).await;
        echo(&task.namespace, 80).await;
        sh(DROP_ICMP);
        within(&task.namespace, DROP_ICMP);
        let board = boards.boards[0].namespace();
        let callers: [Option<&Path>; 3] = [None, Some(&container.namespace), Some(&board)];
        for (from, to) in callers
            .into_iter()
            .flat_map(|from| [(from, lan(0)), (from, lan(1))])
        {
            assert_eq!(
                lost_sizes(from, to, 8080, &SIZES).await,
                [0; 0],
                "{from:?} to {to}"
            );
            stream_through(from, to, 8080).await;
        }
        let link = within(&task.namespace, "ip -o link show eth1");
        assert!(
            link.contains("mtu 1500"),
            "replies may forbid fragments too: {link}"
        );

        // Boards that drop fragments: TCP must not need them.
        for board in &boards.boards {
            board.sh("nft \"table ip whole { chain in { type filter hook prerouting priority -500; ip frag-off & 0x3fff != 0 drop; }; }\"");
        }
        stream_through(None, lan(0), 8080).await;
    });
}

/// A map that an earlier release has saved may lack full packets.
#[test]
fn the_mesh_changes_its_mtu_under_running_tasks() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.full_packets = false;
        boards.add("a", 1, 11);
        boards.apply().await;
        let task = boards.attach("a").await;
        echo(&task.namespace, 80).await;
        sh(DROP_ICMP);
        assert_eq!(lost_sizes(None, lan(0), 8080, &[1422, 1472]).await, [1472]);
        for (full_packets, sizes) in [(true, &SIZES[..]), (false, &[1422, 9000])] {
            boards.full_packets = full_packets;
            boards.apply().await;
            assert_eq!(
                lost_sizes(None, lan(0), 8080, sizes).await,
                [0; 0],
                "{full_packets}"
            );
            stream_through(None, lan(0), 8080).await;
        }
    });
}
