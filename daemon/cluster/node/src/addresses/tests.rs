use super::*;

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn held(link: &str, address: &str, runs: bool) -> Held {
    let address = ip(address);
    Held {
        link: link.to_owned(),
        address,
        lan: match address {
            IpAddr::V4(address) => Some(Subnet::around(address, 24)),
            IpAddr::V6(_) => None,
        },
        runs,
        broadcasts: true,
    }
}

#[test]
fn only_an_address_on_a_cable_has_a_wired_subnet() {
    let tunnel = Held {
        broadcasts: false,
        ..held("wg0", "10.0.2.9", true)
    };
    let links = [
        held("end0", "10.0.0.9", true),
        held("wlan0", "10.0.1.9", true),
        tunnel,
    ];
    let subnets =
        ["10.0.0.9", "10.0.1.9", "10.0.2.9", "10.0.3.9"].map(|address| wired_subnet(&links, ip(address)));
    assert_eq!(subnets, ["10.0.0.0/24".parse().ok(), None, None, None]);
}

#[test]
fn a_call_to_oneself_comes_from_oneself() {
    let itself: SocketAddr = "127.0.0.1:2377".parse().unwrap();
    assert_eq!(calls_from(itself), Some(itself.ip()));
}

#[test]
fn a_board_is_found_by_links_that_something_gets_through() {
    let links = |eth_runs, wlan_runs| {
        [
            held("lo", "127.0.0.1", true),
            held("bramble0", "172.30.0.1", true),
            held("wlan0", "10.0.0.7", wlan_runs),
            held("eth0", "fd00::9", eth_runs),
            held("eth0", "fe80::9", eth_runs),
            held("eth0", "10.0.0.9", eth_runs),
        ]
    };
    let eth0 = Advertise::Interface("eth0".to_owned());
    let [own, lost, routers, other_lans] = ["10.0.0.9", "10.0.0.4", "198.51.100.7", "192.168.1.7"]
        .map(|address| Advertise::Address(ip(address)));
    for (eth_runs, wlan_runs, advertise, wanted) in [
        (true, true, None, &["10.0.0.7", "10.0.0.9", "fd00::9"][..]),
        (true, true, Some(&eth0), &["10.0.0.9", "fd00::9"]),
        (false, true, None, &["10.0.0.7"]),
        (false, true, Some(&eth0), &["10.0.0.7"]),
        (false, false, Some(&eth0), &["10.0.0.9", "fd00::9"]),
        (true, true, Some(&own), &["10.0.0.9"]),
        (false, true, Some(&own), &["10.0.0.7"]),
        (true, true, Some(&lost), &["10.0.0.7", "10.0.0.9", "fd00::9"]),
        (true, true, Some(&routers), &["198.51.100.7"]),
        (true, true, Some(&other_lans), &["192.168.1.7"]),
    ] {
        let wanted: Vec<IpAddr> = wanted.iter().copied().map(ip).collect();
        assert_eq!(reached(&links(eth_runs, wlan_runs), advertise), wanted);
    }
}

#[test]
fn a_board_without_the_address_of_its_settings_is_known_by_the_one_that_it_calls_from() {
    for (wanted, runs, at) in [
        ("0.0.0.0:99", true, "0.0.0.0:99"),
        ("10.0.0.9:99", true, "10.0.0.9:99"),
        ("10.0.0.9:99", false, "0.0.0.0:99"),
        ("10.0.0.7:99", true, "0.0.0.0:99"),
        ("[fd00::7]:99", true, "[::]:99"),
    ] {
        let reached = reached_at(wanted.parse().unwrap(), &[held("eth0", "10.0.0.9", runs)]);
        assert_eq!(reached, at.parse().unwrap(), "{wanted} {runs}");
    }
}

#[test]
fn a_leader_reaches_itself_also_without_the_address_of_its_settings() {
    for (listen, at) in [
        ("0.0.0.0:99", &["127.0.0.1:99"][..]),
        ("[::]:99", &["127.0.0.1:99"]),
        ("10.0.0.9:99", &["127.0.0.1:99", "10.0.0.9:99"]),
    ] {
        let at: Vec<SocketAddr> = at.iter().map(|address| address.parse().unwrap()).collect();
        assert_eq!(itself(listen.parse().unwrap()), at);
    }
}

#[test]
fn a_board_is_known_by_the_address_that_others_see() {
    let (a, b, c) = (ip("10.0.0.1"), ip("10.0.0.2"), ip("10.0.0.3"));
    for (reached, towards, known, wanted) in [
        (&[][..], &[][..], Some(a), None),
        (&[a, b], &[], None, Some(a)),
        (&[a, b], &[], Some(b), Some(b)),
        (&[a, b], &[], Some(c), Some(a)),
        // A second LAN, where no other board is.
        (&[a, b], &[b], None, Some(b)),
        (&[a, b], &[b], Some(a), Some(b)),
        (&[a, b], &[a, b, b], Some(a), Some(a)),
        (&[a, b], &[a, b, b], Some(c), Some(b)),
        // Routes that have not followed yet.
        (&[a, b], &[c], Some(c), Some(a)),
    ] {
        let chosen = choose(reached, towards, known);
        assert_eq!(chosen, wanted, "{reached:?} {towards:?} {known:?}");
    }
}

#[test]
fn a_board_that_knows_no_other_registers_its_address_towards_the_store() {
    let urls = [
        "mdns",
        "nodes://10.0.0.9",
        "etcd://10.0.7.2,nas.lan",
        "consul://127.0.0.1",
    ];
    let urls = urls.map(|url| url.parse::<SourceUrl>().unwrap());
    assert_eq!(
        landmarks(&urls),
        [IpAddr::from([10, 0, 7, 2]), ELSEWHERE, ELSEWHERE]
    );
    assert!(landmarks(&urls[..2]).is_empty());
}
