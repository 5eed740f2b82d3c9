//! Docker's volume options become shares, and a share's name means the same files on every board.

use crate::owner::home::Home;
use crate::simulated::{disks, node_id, spec};
use controlapi::Request;
use controlapi::shares::ShareChange;
use model::{ConditionKind, Labels, ShareFault, ShareFaultKind, ShareSource};
use rand::RngExt as _;
use rand::rngs::StdRng;

/// Only a swarm has shares, and a swarm has a name.
fn swarm(seed: u64) -> Home {
    let mut home = Home::new(seed, None);
    let mut cluster = (**home.simulated.view.cluster().unwrap()).clone();
    cluster.spec.name = Some("home".to_owned());
    home.simulated.commit(state::Transaction::new().update(cluster));
    home
}

fn source(device: &str) -> ShareSource {
    ShareSource {
        kind: "nfs".to_owned(),
        device: device.to_owned(),
        ..ShareSource::default()
    }
}

fn address(home: &Home, name: &str) -> Option<String> {
    home.simulated
        .view
        .share(name)
        .map(|share| share.source.address())
}

fn ask(home: &mut Home, name: &str, change: ShareChange) -> Result<(), String> {
    let request = Request::Share(name.to_owned(), change);
    disks::request(&mut home.simulated, |all| {
        request.decide(&all.view, &all.reports, all.now, &mut all.rng)
    })
}

fn messages(home: &Home, kind: ConditionKind) -> Vec<String> {
    let all = home.cluster().conditions().into_iter();
    all.filter(|one| one.kind == kind)
        .map(|one| one.message)
        .collect()
}

/// The owner's NAS gets another name, while the leader may change.
pub fn move_nas(home: &mut Home, rng: &mut StdRng) {
    let device = format!("nas{}:/films", rng.random_range(0..1000));
    ask(home, "films", ShareChange::Set(source(&device))).unwrap();
    if rng.random_bool(0.5) {
        home.simulated.new_leader();
    }
    home.pass(30);
    assert_eq!(address(home, "films"), Some(device));
}

#[test]
fn a_share_follows_new_options_and_rollbacks_but_not_an_old_file() {
    let home = &mut swarm(1);
    spec::create(&mut home.simulated, "player", &["nfs=films@nas:/flims"]);
    home.pass(5);
    assert_eq!(address(home, "films").unwrap(), "nas:/flims");

    spec::change(&mut home.simulated, "player", &["nfs=films@nas:/films"]);
    home.pass(5);
    assert_eq!(address(home, "films").unwrap(), "nas:/films");
    spec::roll_back(&mut home.simulated, "player");
    home.pass(5);
    assert_eq!(address(home, "films").unwrap(), "nas:/flims");

    ask(home, "films", ShareChange::Set(source("new:/films"))).unwrap();
    spec::change(&mut home.simulated, "player", &["force"]);
    home.simulated.new_leader();
    home.pass(30);
    assert_eq!(address(home, "films").unwrap(), "new:/films");
}

#[test]
fn no_app_takes_a_share_away_from_another() {
    let home = &mut swarm(2);
    spec::create(&mut home.simulated, "player", &["nfs=films@nas:/films"]);
    home.pass(5);
    spec::create(&mut home.simulated, "stranger", &["nfs=films@other:/films"]);
    home.pass(5);
    assert_eq!(address(home, "films").unwrap(), "nas:/films");

    let declared = ask(
        home,
        "films",
        ShareChange::Declare(source("other:/films"), Labels::new()),
    );
    assert!(declared.unwrap_err().contains("bramble share set films"));
    assert!(
        ask(home, "films", ShareChange::Remove)
            .unwrap_err()
            .contains("player")
    );
    assert!(
        ask(home, "rows", ShareChange::Add(source("nas:/rows")))
            .unwrap_err()
            .contains("has files")
    );
}

#[test]
fn a_volume_of_an_earlier_release_becomes_a_share_that_binds_no_task() {
    let home = &mut swarm(3);
    home.simulated
        .disks
        .unshared
        .insert((node_id(1), "films".to_owned()), source("nas:/films"));
    home.pass(5);
    assert_eq!(address(home, "films").unwrap(), "nas:/films");

    spec::create(
        &mut home.simulated,
        "player",
        &["replicas=1", "image=ok", "mount=films"],
    );
    home.until("the player", |home| !home.running("player").is_empty());
    let first = home.board_of("player");
    home.simulated.board_is(first, model::NodeState::Down);
    home.until("another board", |home| {
        home.running("player")
            .iter()
            .any(|task| task.node_id != Some(node_id(first)))
    });
}

#[test]
fn a_name_with_two_meanings_becomes_no_share_until_the_owner_decides() {
    let home = &mut swarm(4);
    let all = &mut home.simulated.disks;
    all.unshared
        .insert((node_id(1), "films".to_owned()), source("nas:/films"));
    all.rows.insert((node_id(2), "films".to_owned()), 7);
    all.unshared
        .insert((node_id(1), "music".to_owned()), source("nas:/music"));
    all.unshared
        .insert((node_id(3), "music".to_owned()), source("old:/music"));
    home.pass(5);
    assert_eq!(home.simulated.view.shares().count(), 0);
    assert_eq!(messages(home, ConditionKind::ShareConflict).len(), 2);

    home.simulated
        .disks
        .rows
        .remove(&(node_id(2), "films".to_owned()));
    home.simulated
        .disks
        .unshared
        .remove(&(node_id(3), "music".to_owned()));
    home.pass(5);
    assert_eq!(home.simulated.view.shares().count(), 2);
    assert_eq!(messages(home, ConditionKind::ShareConflict), Vec::<String>::new());
}

#[test]
fn a_nas_that_is_away_is_one_condition() {
    let home = &mut swarm(5);
    spec::create(
        &mut home.simulated,
        "player",
        &["nfs=films@nas:/films", "nfs=music@nas:/music"],
    );
    home.pass(5);
    home.simulated.disks.share_fault = Some(ShareFault {
        kind: ShareFaultKind::Away,
        text: "nas does not answer".to_owned(),
    });
    home.pass(5);

    let [message] = &messages(home, ConditionKind::ShareUnavailable)[..] else {
        panic!("{:?}", home.conditions());
    };
    for part in ["nas does not answer", "films", "music", "player"] {
        assert!(message.contains(part), "{message}");
    }
}
