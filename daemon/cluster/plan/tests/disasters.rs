//! Rehearsals, and the restore of a cluster after the loss of all boards.

use crate::owner::home::{APP, Home, SERVICES, protection, rehearsal};
use crate::simulated::{node_id, spec};
use management::*;
use model::*;

fn rehearsals(home: &Home) -> Rehearsals {
    home.status().app.rehearsals.unwrap()
}

fn notes(home: &Home, id: &OperationId) -> String {
    home.simulated.view.operation(id).unwrap().status.notes.join("\n")
}

#[test]
fn a_rehearsal_runs_a_copy_that_reaches_nothing_and_leaves_nothing() {
    let home = &mut Home::new(1, Some(2));
    assert!(
        home.start(&rehearsal())
            .unwrap_err()
            .contains("bramble backup shop")
    );
    spec::change(
        &mut home.simulated,
        "shop_web",
        &["label:bramble.route=shop", "label:bramble.privileged=true"],
    );
    home.until_running();
    home.back_up();
    let id = home.start(&rehearsal()).unwrap();
    home.until("the copy", |home| {
        home.simulated.view.services().count() == 2 * SERVICES.len()
    });
    let view = home.simulated.view.clone();
    let network = view
        .networks()
        .find(|network| is_of_rehearsal(&network.spec.name))
        .unwrap();
    assert_eq!(network.spec.internal, Some(true));
    for copy in view.services().filter(|service| is_of_rehearsal(service.app())) {
        assert!(
            copy.spec
                .networks()
                .iter()
                .map(NetworkAttachmentConfig::target)
                .eq([network.id.as_str()])
        );
        assert!(copy.spec.task_template.volumes().all(is_of_rehearsal));
        assert!(
            !copy
                .spec
                .labels
                .keys()
                .any(|name| ["bramble.route", "bramble.privileged"].contains(&name.as_str()))
        );
    }
    assert_eq!(home.cluster().apps(&|_| true).len(), 1);
    home.follow(&id).unwrap();
    home.pass(70);
    let view = &home.simulated.view;
    assert!(rehearsals(home).proved_at.is_some());
    assert!(!view.local_volumes().any(|volume| is_of_rehearsal(&volume.name)));
    assert!(!view.networks().any(|network| is_of_rehearsal(&network.spec.name)));
}

#[test]
fn a_failed_rehearsal_is_a_condition_and_too_little_room_is_none() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    home.simulated.disks.full.extend([1, 2, 3].map(node_id));
    assert!(
        home.carry_out(&rehearsal())
            .unwrap_err()
            .contains("no board has room")
    );
    assert!(rehearsals(home).obstacle.is_some() && !home.is_told("rehearsal"));
    home.simulated.disks.full.clear();
    let id = home.start(&rehearsal()).unwrap();
    while home.simulated.view.operation(&id).unwrap().status.state == OperationState::Running {
        home.pass(1);
        let view = home.simulated.view.clone();
        let database = view.service_named(&format!("{}_0", rehearsal_name(&id)));
        for task in database
            .map(|service| home.running(service.id.as_str()))
            .unwrap_or_default()
        {
            home.simulated.fail(&task.id);
        }
        assert!(!home.is_told("tasks-failing"));
    }
    assert!(
        home.follow(&id)
            .unwrap_err()
            .contains("shop_db did not become healthy")
    );
    assert!(home.is_told("rehearsal-failed"));
    home.carry_out(&rehearsal()).unwrap();
    assert!(!home.is_told("rehearsal-failed"));
}

#[test]
fn an_app_of_a_lost_board_runs_on_a_stand_in_until_a_new_board_has_that_name() {
    let home = &mut Home::new(1, Some(3));
    home.simulated.edit_node(1, |node| {
        drop(node.spec.labels.insert("ssd".to_owned(), "true".to_owned()))
    });
    home.back_up_all();
    let id = home.burn_down(["board-2", "board-1"]);
    home.pass(2);
    home.simulated.new_leader();
    home.follow(&id).unwrap();
    home.check_one_moment();
    home.until_running();
    let labelled = home
        .simulated
        .view
        .nodes()
        .filter(|node| node.spec.labels.contains_key("ssd"));
    assert!(labelled.map(|node| &node.description.hostname).eq(["board-1"]));
    assert_eq!(home.simulated.view.nodes().count(), 2, "{}", notes(home, &id));
    let third = home.add_board("board-3");
    home.until("the app's return", |home| {
        SERVICES.iter().all(|name| {
            home.running(name)
                .iter()
                .any(|task| task.node_id == Some(node_id(third)))
        })
    });
}

#[test]
fn a_protected_app_gets_replicated_volumes_again() {
    let home = &mut Home::new(1, None);
    home.carry_out(&protection()).unwrap();
    home.until_running();
    home.back_up_all();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    home.check_one_moment();
    home.until_running();
    home.until("both copies", |home| home.status().risks.is_empty());
    assert!(
        home.simulated
            .view
            .volumes()
            .map(|volume| &volume.spec.name)
            .all(|name| !is_being_filled(name))
    );
}

#[test]
fn programs_wait_for_what_did_not_come_back() {
    let home = &mut Home::new(1, Some(1));
    spec::create(
        &mut home.simulated,
        "sync",
        &[
            "image=ok",
            "replicas=1",
            "mount=/srv/photos",
            "constraint=node.hostname==board-1",
        ],
    );
    home.pass(10);
    home.back_up_all();
    home.unreadable = Some("rows");
    let id = home.burn_down(["board-1", "board-2"]);
    assert!(home.follow(&id).unwrap_err().starts_with("incomplete"));
    home.pass(30);
    let notes = notes(home, &id);
    for part in [
        "photos is restored",
        "not back: volume rows",
        "not back: folder /srv/photos of board-1",
    ] {
        assert!(notes.contains(part), "{notes}");
    }
    assert!(home.running("sync").is_empty() && home.running("shop_db").is_empty());
    assert!(home.is_told("waits-for-data") && home.is_told(&format!("bramble app continue {APP}")));
}

#[test]
fn a_restore_without_room_for_a_volume_is_incomplete() {
    let home = &mut Home::new(1, Some(1));
    home.back_up_all();
    home.simulated.disks.room = 0;
    let id = home.burn_down(["board-1", "board-2"]);
    assert!(home.follow(&id).unwrap_err().starts_with("incomplete"));
    assert!(notes(home, &id).contains("no board has room"));
}
