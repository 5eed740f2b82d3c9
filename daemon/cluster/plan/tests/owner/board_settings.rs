//! An owner changes settings that the boards have to try.

use super::home::Home;
use crate::simulated::settings::HANGS;
use crate::simulated::{disks, node_id};
use controlapi::Request;
use model::board_settings::{BoardSettings, SettingsChange};
use model::{OperationId, UPDATING};
use rand::RngExt as _;
use rand::rngs::StdRng;

/// Lets a board report its settings, as one with the image does.
pub fn give_image(home: &mut Home, board: usize) {
    home.simulated.edit_node(board, |node| {
        node.description.settings.get_or_insert_default();
    });
}

pub fn change(home: &mut Home, change: SettingsChange) -> Result<OperationId, String> {
    let id = OperationId::generate(&mut home.simulated.rng);
    let request = Request::BoardSettings(id.clone(), Box::new(change));
    disks::request(&mut home.simulated, |all| {
        request.decide(&all.view, &all.reports, all.now, &mut all.rng)
    })?;
    Ok(id)
}

pub fn module(name: &str, board: Option<usize>) -> SettingsChange {
    SettingsChange {
        node: board.map(node_id),
        modules: Some(vec![name.to_owned()]),
        ..SettingsChange::default()
    }
}

pub fn stored(home: &Home) -> BoardSettings {
    let stored = controlapi::board_settings::stored(&home.simulated.view);
    stored.map(|stored| (**stored).clone()).unwrap_or_default()
}

/// True if every board that is up has the stored settings, and takes tasks.
pub fn is_settled(home: &Home) -> bool {
    let (view, settings) = (&home.simulated.view, stored(home));
    let mut up = view.nodes().filter(|node| home.simulated.is_up(&node.id));
    up.all(|node| {
        !settings.order_for(node, None, None).is_due_on(node) && !node.spec.labels.contains_key(UPDATING)
    }) && view
        .operations()
        .all(|operation| operation.status.settings.is_none() || !operation.is_active())
}

/// However the operation ends, all boards end up with the stored settings, and those are the new ones only after a success.
pub fn try_settings(home: &mut Home, rng: &mut StdRng) {
    for board in home.simulated.boards() {
        give_image(home, board);
    }
    home.pass(1);
    home.until("new boards to catch up", is_settled);
    let before = stored(home).all;

    let hangs = rng.random_bool(0.3);
    let id = match change(home, module(if hangs { HANGS } else { "sg" }, None)) {
        Ok(id) => id,
        Err(refusal) => return assert!(refusal.contains("no quorum"), "{refusal}"),
    };
    home.pass(rng.random_range(0..30));
    match rng.random_range(0..3) {
        0 => home.simulated.new_leader(),
        1 => drop(home.cancel(&id)),
        _ => {}
    }

    let outcome = home.follow(&id);
    assert!(outcome.is_err() || !hangs);
    assert_eq!(stored(home).all == before, outcome.is_err(), "{outcome:?}");
    home.until("the stored settings on all boards", is_settled);
}
