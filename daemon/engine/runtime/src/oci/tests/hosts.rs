//! `/etc/hosts` of a container.

use super::*;

const BOARDS: &str = "127.0.0.1 localhost\n127.0.1.1 board-1\n";

fn hosts_of(network: Option<&Sandbox>, joined: &Joined, own: &[&str]) -> String {
    let container = ContainerSpec {
        hosts: strings(own),
        ..ContainerSpec::default()
    };
    let parts = Parts {
        task: &Task::default(),
        image: &ImageConfig::default(),
        user: User::default(),
        network,
        joined,
        namespaces: JoinedNamespaces::default(),
        board: &TemplateBoard::default(),
        files: Path::new("/run/files"),
        secrets: &[],
        options: &HostOptions::default(),
        devices: &[],
        init: None,
        uses: &[],
        mounted_images: &[],
        places: &places(),
        sysinfo: SysInfo::default(),
    };
    hosts(&parts, &container, BOARDS)
}

/// Java programs look for the board's own name.
#[test]
fn a_container_on_the_boards_network_knows_the_boards_names() {
    assert_eq!(hosts_of(None, &Joined::Usual, &[]), BOARDS);
    for (network, joined, own) in [
        (Some(&attached()), Joined::Usual, &[][..]),
        (None, Joined::Nothing, &[]),
        (None, Joined::Usual, &["192.0.2.1 board-1"]),
    ] {
        let text = hosts_of(network, &joined, own);
        assert!(!text.contains("127.0.1.1"), "{text}");
        assert_eq!(text.contains("192.0.2.1\tboard-1\n"), !own.is_empty(), "{text}");
    }
}
