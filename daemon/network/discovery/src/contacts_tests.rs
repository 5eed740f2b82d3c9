use super::*;
use crate::Role;

const HEARTBEAT: Duration = Duration::from_secs(60);
const SETTLED: Pace = Pace::Settled(HEARTBEAT);

fn at(host: u16) -> SocketAddr {
    let [high, low] = host.to_be_bytes();
    SocketAddr::from(([10, 0, high, low], 2377))
}

fn announcement(board: &str, role: Role) -> Announcement {
    Announcement {
        board: board.into(),
        hostname: board.into(),
        role,
        ..Announcement::default()
    }
}

fn board(key: &str) -> Found {
    Found::Board(announcement(key, Role::New))
}

fn listing(hosts: impl IntoIterator<Item = u16>) -> Contacts {
    let mut contacts = Contacts::default();
    contacts.list(&hosts.into_iter().map(at).collect());
    contacts
}

fn started(contacts: &mut Contacts, pace: Pace, now: Instant) -> Vec<SocketAddr> {
    let (calls, _) = contacts.start_calls(pace, now);
    calls.iter().map(|call| call.address).collect()
}

/// Makes all calls that are due, and returns their number.
fn answer_all(contacts: &mut Contacts, found: &Found, now: Instant) -> usize {
    let addresses = started(contacts, SETTLED, now);
    for address in &addresses {
        contacts.record(*address, found.clone(), now);
    }
    addresses.len()
}

/// A table with one listed peer, which answered at `now`.
fn with_peer(now: Instant) -> Contacts {
    let mut contacts = listing([1]);
    assert_eq!(answer_all(&mut contacts, &board("a"), now), 1);
    contacts
}

#[test]
fn peers_are_polled_quickly_only_while_the_board_seeks() {
    let now = Instant::now();
    let mut contacts = with_peer(now);
    assert_eq!(
        contacts.start_calls(SETTLED, now),
        (vec![], Some(now + HEARTBEAT))
    );
    let soon = now + SEEKING_INTERVAL;
    assert_eq!(contacts.start_calls(Pace::Seeking, now), (vec![], Some(soon)));
    let call = Call {
        address: at(1),
        is_known: true,
    };
    assert_eq!(contacts.start_calls(Pace::Seeking, soon), (vec![call], None));
}

#[test]
fn many_peers_are_polled_less_often() {
    let (mut contacts, now) = (listing(0..100), Instant::now());
    while answer_all(&mut contacts, &board("a"), now) > 0 {}
    let (_, next) = contacts.start_calls(Pace::Seeking, now);
    assert_eq!(next, Some(now + INTERVAL_PER_PEER * 100));
}

#[test]
fn a_silent_address_backs_off() {
    let (mut contacts, mut now) = (listing([1]), Instant::now());
    let mut delays = Vec::new();
    for _ in 0..8 {
        assert_eq!(answer_all(&mut contacts, &Found::Silent, now), 1);
        let next = contacts.start_calls(SETTLED, now).1.unwrap();
        delays.push((next - now).as_secs());
        now = next;
    }
    assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60]);
    answer_all(&mut contacts, &Found::Silent, now);
    assert_eq!(contacts.start_calls(Pace::Seeking, now).1, Some(now + MAX_RETRY));
}

#[test]
fn a_sweep_is_bounded_and_delays_no_caller() {
    let (mut contacts, now) = (listing(0..200), Instant::now());
    assert_eq!(started(&mut contacts, Pace::Seeking, now).len(), MAX_SWEEP_CALLS);
    assert_eq!(contacts.start_calls(Pace::Seeking, now), (vec![], None));
    for host in [199, 300] {
        contacts.note_caller(at(host), announcement("a", Role::New), false, now);
    }
    assert_eq!(started(&mut contacts, Pace::Seeking, now), [at(199), at(300)]);
}

#[test]
fn untried_addresses_come_before_retries() {
    let (mut contacts, now) = (listing(0..50), Instant::now());
    answer_all(&mut contacts, &Found::Silent, now);
    assert_eq!(contacts.untried().collect::<Vec<_>>(), [at(48), at(49)]);
    assert_eq!(
        started(&mut contacts, SETTLED, now + HEARTBEAT)[..2],
        [at(48), at(49)]
    );
}

#[test]
fn a_peer_outlasts_its_listing_until_it_stops_answering() {
    let now = Instant::now();
    let mut contacts = with_peer(now);
    contacts.list(&[at(1), at(2)].into());
    contacts.list(&BTreeSet::new());
    assert_eq!(answer_all(&mut contacts, &board("a"), now + HEARTBEAT), 1);
    let lost = now + HEARTBEAT * 2;
    answer_all(&mut contacts, &Found::Silent, lost);
    assert!(!contacts.peers()[0].is_answering);
    assert_eq!(contacts.silent_for(at(1), lost), None);
    answer_all(&mut contacts, &Found::Silent, lost + EXPIRY);
    assert!(contacts.0.is_empty());
}

#[test]
fn a_stranger_at_the_address_of_a_peer_replaces_it_at_once() {
    let now = Instant::now();
    let mut contacts = with_peer(now);
    answer_all(&mut contacts, &Found::NoBoard, now + HEARTBEAT);
    assert!(contacts.peers().is_empty());
    assert_eq!(contacts.found_at(at(1)), Some(&Found::NoBoard));
}

#[test]
fn a_caller_becomes_a_peer_by_answering_and_then_updates_itself() {
    let (mut contacts, now) = (Contacts::default(), Instant::now());
    let manager = announcement("a", Role::Manager);
    contacts.note_caller(at(1), manager.clone(), true, now);
    assert!(contacts.peers().is_empty());
    assert_eq!(answer_all(&mut contacts, &board("a"), now), 1);
    contacts.note_caller(at(1), manager.clone(), true, now);
    assert_eq!(contacts.found_at(at(1)), Some(&Found::Board(manager)));
    // A callback to each call would never end.
    assert_eq!(started(&mut contacts, SETTLED, now + MIN_INTERVAL), []);
}

#[test]
fn a_restarted_or_different_board_at_a_known_address_is_called_back() {
    for (key, is_complete) in [("a", false), ("b", true)] {
        let now = Instant::now();
        let mut contacts = with_peer(now);
        contacts.note_caller(at(1), announcement(key, Role::Worker), is_complete, now);
        assert_eq!(contacts.found_at(at(1)), Some(&board("a")));
        assert_eq!(
            contacts.start_calls(SETTLED, now),
            (vec![], Some(now + MIN_INTERVAL))
        );
    }
}

#[test]
fn news_during_a_call_causes_another_call() {
    let now = Instant::now();
    let (mut contacts, later) = (with_peer(now), now + HEARTBEAT);
    assert_eq!(started(&mut contacts, SETTLED, later), [at(1)]);
    contacts.note_caller(at(1), announcement("a", Role::Manager), true, later);
    contacts.record(at(1), board("a"), later);
    assert_eq!(started(&mut contacts, SETTLED, later + MIN_INTERVAL), [at(1)]);
}

#[test]
fn a_new_announcement_goes_to_peers_and_a_new_address_to_all() {
    let now = Instant::now();
    let mut contacts = with_peer(now);
    contacts.list(&[at(1), at(2)].into());
    answer_all(&mut contacts, &Found::Silent, now);
    contacts.notify_peers();
    assert_eq!(started(&mut contacts, SETTLED, now + MIN_INTERVAL), [at(1)]);
    contacts.start_over();
    assert_eq!(contacts.untried().count(), 2);
    assert_eq!(
        started(&mut contacts, SETTLED, now + MIN_INTERVAL),
        [at(1), at(2)]
    );
}

#[test]
fn only_a_listed_board_can_refer_to_others() {
    let now = Instant::now();
    let mut contacts = with_peer(now);
    contacts.note_referrals(at(1), &[at(2)]);
    assert_eq!(answer_all(&mut contacts, &board("b"), now), 1);
    contacts.note_referrals(at(2), &[at(3)]);
    assert_eq!(contacts.untried().count(), 0);
}

#[test]
fn callers_are_bounded_and_displace_no_peer() {
    let (mut contacts, now) = (Contacts::default(), Instant::now());
    let caller = announcement("a", Role::New);
    for port in 1..100 {
        contacts.note_caller(SocketAddr::new(at(0).ip(), port), caller.clone(), true, now);
    }
    assert_eq!(answer_all(&mut contacts, &board("a"), now), MAX_PORTS);
    for host in 1..1_000 {
        contacts.note_caller(at(host), caller.clone(), true, now);
    }
    assert_eq!(
        (contacts.0.len(), contacts.peers().len()),
        (MAX_LEARNED, MAX_PORTS)
    );
    assert!(contacts.untried().any(|address| address == at(999)));
}

#[test]
fn a_strangers_host_name_cannot_control_a_terminal() {
    let found = Found::OtherCluster(Some("a\x1b[2J\n".into()));
    assert_eq!(found.to_string(), "a [2J , not of this cluster");
}
