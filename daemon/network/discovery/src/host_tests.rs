use super::*;
use crate::{Announcement, ClusterName, Discovery, Peer, Role, Scope};
use mdns_sd::{HostnameResolutionEvent, IfKind};
use std::collections::BTreeSet;

fn name(hostname: &str, taken: bool) -> Option<String> {
    let host = Host {
        board: "1x8k2m0fj3q9z7c5v6b4n2m1a".into(),
        hostname: hostname.into(),
        addresses: Vec::new(),
        readdressed: 0,
    };
    host.name(taken)
}

#[test]
fn a_host_name_becomes_one_of_dns() {
    for (hostname, wanted) in [
        ("home-1", Some("home-1.local.")),
        ("Kitchen", Some("kitchen.local.")),
        ("pi.example.org", Some("pi.local.")),
        ("my_pi", None),
        ("küche", None),
        ("-a", None),
        ("", None),
        (&"a".repeat(64), None),
    ] {
        assert_eq!(name(hostname, false).as_deref(), wanted, "{hostname}");
    }
    assert_eq!(name("home-1", true).as_deref(), Some("home-1-4n2m1a.local."));
    let longest = format!("{}-{}", "a".repeat(55), "b".repeat(7));
    assert_eq!(
        name(&longest, true),
        Some(format!("{}-4n2m1a.local.", "a".repeat(55)))
    );
}

/// A board on this machine's loopback, at an address of its own there.
fn board(key: &str, hostname: &str, address: &str) -> Discovery {
    board_with(Scope::NamesAndBoards, key, hostname, address)
}

fn board_with(scope: Scope, key: &str, hostname: &str, address: &str) -> Discovery {
    let board = Discovery::start(
        |name, _| name == "lo",
        tokio::sync::watch::channel(Vec::new()).1,
        key.into(),
        scope,
    );
    let announcement = Announcement {
        board: key.into(),
        hostname: hostname.into(),
        cluster: "names".into(),
        role: Role::New,
        port: 2377,
        ..Announcement::default()
    };
    let address = address.parse().unwrap();
    board.announce(announcement, vec![address], address);
    board
}

/// Lists those that answer to a name within a second.
async fn ask(name: &str) -> BTreeSet<String> {
    let asker = ServiceDaemon::new().unwrap();
    asker.disable_interface(IfKind::All).unwrap();
    asker.enable_interface(IfKind::Name("lo".into())).unwrap();
    let answers = asker.resolve_hostname(name, Some(1000)).unwrap();
    let mut found = BTreeSet::new();
    while let Ok(event) = answers.recv_async().await {
        match event {
            HostnameResolutionEvent::AddressesFound(_, addresses) => {
                found.extend(addresses.iter().map(|address| address.to_ip_addr().to_string()));
            }
            HostnameResolutionEvent::SearchTimeout(_) | HostnameResolutionEvent::SearchStopped(_) => break,
            _ => {}
        }
    }
    let _ = asker.shutdown();
    found
}

/// Asks until this one alone answers: who had the name before needs a moment to give it up.
async fn comes_to_answer(name: &str, address: &str) {
    let mut found = BTreeSet::new();
    for _ in 0..20 {
        found = ask(name).await;
        if found == [address.to_owned()].into() {
            return;
        }
    }
    panic!("{name} is answered by {found:?}");
}

/// Asks until somebody answers, and wants it to be this one alone.
async fn answers(name: &str, address: &str) {
    for _ in 0..20 {
        let found = ask(name).await;
        if !found.is_empty() {
            assert_eq!(found, [address.to_owned()].into(), "{name}");
            return;
        }
    }
    panic!("nobody answers to {name}");
}

#[tokio::test]
async fn a_board_without_mdns_discovery_only_answers_to_its_name() {
    let run = std::process::id();
    let (hidden, shown) = (format!("hidden{run}"), format!("shown{run}"));
    let first = board_with(Scope::Names, &hidden, &hidden, "127.0.0.1");
    answers(&format!("{hidden}.local."), "127.0.0.1").await;
    let second = board(&shown, &shown, "127.0.0.2");
    answers(&format!("{shown}.local."), "127.0.0.2").await;
    assert!(first.peers().borrow().is_empty());
    let seen = second.peers().borrow().clone();
    assert!(seen.iter().all(|peer| peer.announcement.board != hidden));
}

/// Two boards whose cards name them alike: each has a name of its own, none the next number's, and they know each other.
#[tokio::test]
async fn boards_answer_to_their_host_names() {
    let run = std::process::id();
    let hostname = format!("names{run}-1");
    let (one, other) = (format!("{run}aaaaaa"), format!("{run}bbbbbb"));
    let first = board(&one, &hostname, "127.0.0.1");
    answers(&format!("{hostname}.local."), "127.0.0.1").await;
    let second = board(&other, &hostname, "127.0.0.2");
    answers(&format!("{hostname}-bbbbbb.local."), "127.0.0.2").await;
    answers(&format!("{hostname}.local."), "127.0.0.1").await;
    assert_eq!(ask(&format!("names{run}-2.local.")).await, BTreeSet::new());

    let seen = |board: &Discovery| -> Vec<(String, String)> {
        let of = |one: &Peer| (one.announcement.board.clone(), format!("{:?}", one.addresses));
        board.peers().borrow().iter().map(of).collect()
    };
    assert!(
        seen(&first).contains(&(other, "[127.0.0.2]".into())),
        "{:?}",
        seen(&first)
    );
    assert!(
        seen(&second).contains(&(one, "[127.0.0.1]".into())),
        "{:?}",
        seen(&second)
    );
    first.close().await;
    second.close().await;
}

/// The time between the questions passes at once, as nothing else waits for it.
#[tokio::test(start_paused = true)]
async fn a_name_comes_back_once_nobody_else_has_it() {
    let run = std::process::id();
    let hostname = format!("back{run}");
    let first = board(&format!("{run}gggggg"), &hostname, "127.0.0.7");
    answers(&format!("{hostname}.local."), "127.0.0.7").await;
    let second = board(&format!("{run}hhhhhh"), &hostname, "127.0.0.8");
    answers(&format!("{hostname}-hhhhhh.local."), "127.0.0.8").await;
    first.close().await;
    comes_to_answer(&format!("{hostname}.local."), "127.0.0.8").await;
    second.close().await;
}

/// Boards that are switched on together ask for their name at the same moment: one of them gets it.
#[tokio::test]
async fn of_two_that_start_together_one_gets_the_name() {
    let run = std::process::id();
    let hostname = format!("together{run}");
    let base = format!("{hostname}.local.");
    let names = [format!("{run}cccccc"), format!("{run}dddddd")];
    let boards = [
        board(&names[0], &hostname, "127.0.0.3"),
        board(&names[1], &hostname, "127.0.0.4"),
    ];
    let mut found = (BTreeSet::new(), BTreeSet::new());
    for _ in 0..20 {
        let (one, other) = (
            format!("{hostname}-cccccc.local."),
            format!("{hostname}-dddddd.local."),
        );
        let (own, one, other) = tokio::join!(ask(&base), ask(&one), ask(&other));
        found = (own, one.union(&other).cloned().collect());
        if found.0.len() == 1 && found.1.len() == 1 && found.0 != found.1 {
            break;
        }
    }
    assert_eq!((found.0.len(), found.1.len()), (1, 1), "{found:?}");
    assert!(found.0.is_disjoint(&found.1), "{found:?}");
    for board in boards {
        board.close().await;
    }
}

/// Another machine has the cluster's name until it gives it up.
#[tokio::test]
async fn one_board_at_a_time_answers_to_the_cluster_s_name() {
    let run = std::process::id();
    let cluster = format!("cluster{run}");
    let name = format!("{cluster}.local.");
    let first = board(&format!("{run}eeeeee"), &format!("first{run}"), "127.0.0.5");
    let second = board(&format!("{run}ffffff"), &format!("second{run}"), "127.0.0.6");
    let wanted = ClusterName {
        floating: None,
        name: cluster,
        page: ([0, 0, 0, 0], 2378).into(),
        members: BTreeSet::new(),
    };
    first.answer_to(Some(wanted.clone()));
    answers(&name, "127.0.0.5").await;
    second.answer_to(Some(wanted));
    answers(&name, "127.0.0.5").await;
    first.answer_to(None);
    comes_to_answer(&name, "127.0.0.6").await;
    answers(&format!("first{run}.local."), "127.0.0.5").await;
    second.answer_to(None);
    first.close().await;
    second.close().await;
}
