//! An empty volume is a volume: it has a home and backups, also while no program runs on it.

use crate::owner::home::Home;
use crate::simulated::node_id;
use management::AppWish;
use model::NodeState;

/// `shop_web` waits for the database, and has no photos.
fn without_photos() -> Home {
    let mut home = Home::new(1, Some(2));
    let disks = &mut home.simulated.disks;
    disks.unwritten.insert("photos".to_owned());
    disks.acknowledged.insert("photos".to_owned(), 0);
    disks.rows.insert((node_id(2), "photos".to_owned()), 0);

    home.pass(5);
    home
}

#[test]
fn an_empty_volume_cancels_no_update() {
    let home = &mut without_photos();
    let update = home.publish(&["web"]);

    home.carry_out(&update).unwrap();
    assert_eq!(home.running_releases(), [1, 2, 2]);
}

#[test]
fn an_app_continues_from_a_backup_that_was_made_while_it_was_stopped() {
    let home = &mut without_photos();
    home.wish(AppWish::Stop).unwrap();
    home.pass(30);
    home.back_up();
    assert!(
        home.status()
            .volumes
            .iter()
            .all(|volume| volume.last_backup.is_some())
    );

    home.wish(AppWish::Start).unwrap();
    home.until_running();
    home.simulated.board_is(2, NodeState::Down);
    home.pass(30);

    home.carry_out(&home.recovery(1)).unwrap();
    home.until_running();
    home.check_one_moment();
}
