use super::*;
use crate::paths::service::MAX_PROBES;

/// A path under test, which is checked once a second.
struct Path {
    peer: RoutedPeer,
    evidence: Evidence,
    now: Instant,
}

impl Path {
    fn new(link_mtu: u32) -> Self {
        let peer = RoutedPeer {
            node: "other".into(),
            address: [10, 9, 2, 12].into(),
            ports: [4789, 4790].into(),
            link_mtu,
            mtu: link_mtu,
        };
        Self {
            peer,
            evidence: Evidence::default(),
            now: Instant::now(),
        }
    }

    fn add(&mut self, times: usize, outcome: &Outcome) {
        for _ in 0..times {
            self.now += Duration::from_secs(1);
            let mtu = self.evidence.add(&self.peer, outcome, self.now);
            self.peer.mtu = mtu.unwrap_or(self.peer.mtu);
        }
    }

    fn check(&mut self, times: usize, passes: impl Fn(&Probe) -> bool) {
        for _ in 0..times {
            let probes = self.evidence.probes(&self.peer);
            let is_valid = |probe: &Probe| Probe::checked(probe.port.into(), probe.size.into()).is_some();
            assert!(
                probes.len() <= MAX_PROBES && probes.iter().all(is_valid),
                "{probes:?}"
            );
            self.add(
                1,
                &connected(Some(probes.into_iter().filter(&passes).collect()), &[]),
            );
        }
    }

    fn messages(&self) -> Vec<String> {
        let conditions = self.evidence.conditions("a", "b").into_iter();
        conditions.map(|condition| condition.message).collect()
    }
}

fn connected(arrived: Option<BTreeSet<Probe>>, silent_volumes: &[u16]) -> Outcome {
    Outcome::Connected {
        arrived,
        silent_volumes: silent_volumes.to_vec(),
    }
}

#[test]
fn the_mtu_becomes_the_largest_size_that_arrives_and_stays() {
    for (link, limit, expected) in [
        (1500, 1500, 1500),
        (1500, 1492, 1492),
        (1500, 1412, 1400),
        (1500, 600, 576),
        (1410, 1500, 1410),
        (9000, 1500, 1500),
        (65_536, 9000, 65_536),
    ] {
        let mut path = Path::new(link);
        for times in [CHECKS_TO_LOWER, 100] {
            path.check(times, |probe| probe.size <= limit);
            assert_eq!(path.peer.mtu, expected, "link {link}, path {limit}");
            assert!(!path.evidence.is_urgent(&path.peer) && path.messages().is_empty());
        }
        assert!(
            path.evidence.probes(&path.peer).len() <= 8,
            "a stable path takes few probes"
        );
    }
}

#[test]
fn occasional_loss_changes_nothing() {
    let mut path = Path::new(1500);
    for _ in 0..20 {
        path.check(CHECKS_TO_LOWER - 1, |probe| probe.size < 1400);
        path.check(2, |_| false);
        path.check(1, |_| true);
        assert_eq!((path.peer.mtu, path.messages()), (1500, vec![]));
    }
}

#[test]
fn a_board_that_is_off_slow_or_of_an_earlier_release_changes_nothing() {
    for outcome in [Outcome::Unknown, connected(None, &[])] {
        let mut path = Path::new(1500);
        path.add(100, &outcome);
        assert_eq!((path.peer.mtu, path.messages()), (1500, vec![]));
        assert!(!path.evidence.is_urgent(&path.peer));
    }
}

#[test]
fn the_mtu_rises_only_after_the_path_has_been_wide_for_long() {
    let mut path = Path::new(1500);
    path.check(CHECKS_TO_LOWER, |probe| probe.size <= 1300);
    for _ in 0..5 {
        path.check(CHECKS_TO_RAISE - 1, |_| true);
        assert!(!path.evidence.is_urgent(&path.peer));
        path.check(1, |probe| probe.size <= 1300);
        assert_eq!(path.peer.mtu, 1300);
    }
    path.check(CHECKS_TO_RAISE, |_| true);
    assert_eq!(path.peer.mtu, 1500);
}

#[test]
fn a_blocked_tunnel_is_reported_until_a_probe_arrives() {
    for (port, effect) in [
        (4789, "overlay networks and published ports"),
        (4790, "encrypted networks"),
    ] {
        let mut path = Path::new(1500);
        path.check(10, |probe| probe.port != port);
        assert!(path.messages().is_empty() && path.evidence.is_urgent(&path.peer));
        path.check(1, |probe| probe.port != port);
        path.add(1, &Outcome::Unknown);
        let expected = format!("port {port}/udp is blocked from b to a, so {effect} fail");
        assert_eq!((path.peer.mtu, path.messages()), (1500, vec![expected]));
        path.check(1, |_| true);
        assert!(path.messages().is_empty());
    }
}

#[test]
fn blocked_tcp_ports_are_reported_after_uninterrupted_failures() {
    for (outcome, port) in [
        (Outcome::Closed(2377), 2377),
        (connected(None, &[61_001]), 61_001),
    ] {
        let mut path = Path::new(1500);
        path.add(10, &outcome);
        path.add(1, &Outcome::Unknown);
        path.add(10, &outcome);
        assert!(path.messages().is_empty());
        path.add(1, &outcome);
        let expected = format!("port {port}/tcp is blocked from a to b, so ");
        assert!(matches!(&path.messages()[..], [message] if message.starts_with(&expected)));
        path.add(1, &connected(None, &[]));
        assert!(path.messages().is_empty());
    }
}

#[test]
fn the_hint_names_the_cluster_and_the_boards_behind_routers() {
    assert_eq!(local_names(Some("home"), &[]), None);
    let hint = local_names(Some("home"), &["b".to_owned(), "c".to_owned()]).unwrap();
    assert_eq!(
        hint.message,
        "home.local and the boards' .local names don't cross the router between this board and b, c"
    );
    assert!(!hint.is_warning());
}
