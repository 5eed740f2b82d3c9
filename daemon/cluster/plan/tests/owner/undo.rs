//! An owner restores the app by mistake, and undoes that.

use super::home::{Home, VOLUMES};
use super::is_replicated;
use crate::simulated::disks;
use controlapi::restores::{self, undo};
use management::{RestoreNoticeKind, RestoreSubject, UndoWish};
use rand::RngExt as _;
use rand::rngs::StdRng;

/// Every record from before the restore is back, whatever the leader has forgotten in between.
pub fn undo_restore(home: &mut Home, rng: &mut StdRng) {
    if is_replicated(home) {
        return;
    }
    home.back_up();
    home.pass(rng.random_range(1..10));

    let before = home.simulated.disks.acknowledged.clone();
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.pass(rng.random_range(1..10));
    if rng.random() {
        home.simulated.new_leader();
        home.pass(2);
    }
    disks::flush_history(&mut home.simulated);

    let newest = undo::list(&restores::input(&home.cluster())).remove(0);
    assert_eq!(newest.volumes.len(), VOLUMES.len(), "{newest:?}");
    assert!(
        newest
            .notices
            .iter()
            .all(|one| one.kind == RestoreNoticeKind::SetAside),
        "{newest:?}"
    );

    let wish = UndoWish {
        id: newest.id.to_string(),
        volumes: Vec::new(),
    };
    let plan = home.plan_restore(RestoreSubject::Undo(wish.clone())).unwrap();
    home.carry_out(&plan.operations[0]).unwrap();
    home.pass(2);

    let after = &home.simulated.disks.acknowledged;
    assert!(
        before.iter().all(|(name, rows)| after[name] >= *rows),
        "{before:?} {after:?}"
    );

    // The files are used up, so a stale page can't take the app back again.
    assert!(home.plan_restore(RestoreSubject::Undo(wish)).is_err());
    assert!(home.start(&plan.operations[0]).is_err());
    home.restored.clear();
}

#[test]
fn an_undo_brings_back_the_records_that_no_backup_has() {
    use rand::SeedableRng as _;

    for seed in 0..4 {
        let home = &mut Home::new(seed, (seed % 2 == 0).then_some(2));
        undo_restore(home, &mut StdRng::seed_from_u64(seed));
    }
}

#[test]
fn the_snapshots_of_an_undo_are_kept_while_its_board_is_off() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.pass(2);

    let needed = |home: &Home| {
        let all = undo::needed_snapshots(&home.simulated.view, &home.simulated.reports);
        Vec::from_iter(all.into_iter().map(str::to_owned))
    };
    let before = needed(home);
    assert_eq!(before.len(), VOLUMES.len());

    home.simulated.board_is(2, model::NodeState::Down);
    home.simulated.new_leader();
    home.pass(2);
    disks::flush_history(&mut home.simulated);
    assert_eq!(needed(home), before);
}

#[test]
fn a_volume_that_the_owner_spares_is_not_restored() {
    let home = &mut Home::new(1, None);
    home.back_up();

    let plan = |without: &[&str]| {
        home.plan_wish(&management::RestoreWish {
            without: without.iter().map(|name| (*name).to_owned()).collect(),
            ..RestoreSubject::App(super::home::APP.to_owned()).into()
        })
    };
    let spared = plan(&["photos"]).unwrap();
    assert_eq!(spared.operations[0].volumes(), ["rows"]);
    assert!(spared.is_partial);
    assert!(plan(&["typo"]).is_err() && plan(&VOLUMES).is_err());
}
