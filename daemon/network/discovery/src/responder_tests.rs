use crate::{Announcement, Discovery, Peer, Role, Scope};
use std::net::IpAddr;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Announces each burst of roles without a pause. After each burst, another board must list only its last role.
async fn last_role_is_seen(name: &str, bursts: &[&[Role]]) {
    let key = format!("{name}{}", std::process::id());
    let addresses = tokio::sync::watch::Sender::default();
    let start = |key: String| {
        Discovery::start(
            |link, _| link == "lo",
            addresses.subscribe(),
            key,
            Scope::NamesAndBoards,
        )
    };
    let (board, observer) = (start(key.clone()), start(format!("{key}observer")));
    let address = IpAddr::from([127, 0, 0, 7]);

    let mut peers = observer.peers();
    let roles = |peers: &[Peer]| -> Vec<Role> {
        let entries = peers.iter().filter(|peer| peer.announcement.board == key);
        entries.map(|peer| peer.announcement.role).collect()
    };

    for burst in bursts {
        for &role in *burst {
            let announcement = Announcement {
                board: key.clone(),
                role,
                port: 2377,
                ..Announcement::default()
            };
            board.announce(announcement, vec![address], address);
            tokio::task::yield_now().await;
        }

        let last = &burst[burst.len() - 1..];
        let seen = peers.wait_for(|peers| roles(peers) == last);
        let is_seen = tokio::time::timeout(TIMEOUT, seen).await.is_ok();
        assert!(is_seen, "after {burst:?}: {:?}", roles(&peers.borrow()));
    }
}

#[tokio::test]
async fn a_quick_return_to_an_earlier_role_is_seen() {
    let (worker, manager) = (&[Role::Worker][..], &[Role::Manager][..]);
    last_role_is_seen("return", &[manager, worker, manager, worker]).await;
}

/// A manager is a worker for a moment when it starts, and again when it abandons its cluster.
#[tokio::test]
async fn a_passing_role_does_not_stay_listed() {
    let (start, abandon) = ([Role::Worker, Role::Manager], [Role::Worker, Role::New]);
    last_role_is_seen("passing", &[&start, &abandon]).await;
}
