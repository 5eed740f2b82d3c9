//! A board's steps in the trial of settings. Each can be repeated.

use super::{boot_slot, command_line, own_card, proofs, radios, read, update};
use crate::slots::{self, Error, Paths, restart, trials};
use card::from_cluster::{FromCluster, Proofs, Trial, TrialState, boot};
use model::OperationId;
use model::board_settings::{TrialOrder, TriedSettings};
use std::path::Path;

/// The difference between the board's settings and an order.
struct Difference {
    settings: TriedSettings,
    proofs: Proofs,
    /// False if the new settings change nothing on this board: they equal the card's, or name a network for a board without a radio.
    needs_restart: bool,
}

impl Difference {
    fn of(root: &Path, held: &FromCluster, order: &TrialOrder) -> Self {
        let mut settings = order.settings.clone();
        if order.keeps_wifi {
            settings.wifi.clone_from(&held.tried.wifi);
        }

        let card = own_card(root);
        let (old, new) = (held.applied_to(&card), held.with_tried(&card, &settings));
        let changes_wifi = old.wifi != new.wifi && radios(root).next().is_some();
        let changes_address = old.network != new.network;

        let proofs = Proofs {
            slot: boot::revision(&command_line(root)) != settings.revisions().boot,
            radio: changes_wifi && new.wifi.is_some(),
            address: changes_address,
            ..Proofs::default()
        };
        Self {
            needs_restart: proofs.slot || changes_wifi || changes_address,
            settings,
            proofs,
        }
    }
}

fn save(root: &Path, change: impl FnOnce(&mut FromCluster)) -> Result<(), Error> {
    let saved = update(root, change).map(drop);
    saved.map_err(|error| Error::Program(format!("{error:#}")))
}

/// Checks that this board can try the settings, and changes nothing.
///
/// # Errors
/// [`Error::Refused`] if it lacks an overlay or a module, or can't start a slot on trial.
pub fn check(root: &Path, order: &TrialOrder) -> Result<(), Error> {
    let difference = Difference::of(root, &read(root), order);
    if !difference.proofs.slot {
        return Ok(());
    }

    if let Some(obstacle) = slots::facts(&Paths::below(root)).and_then(|facts| facts.impossible) {
        return Err(Error::Refused(obstacle));
    }
    boot_slot::check(root, &difference.settings)
}

/// Writes the idle slot, if the boot settings change. Returns false if the board needs no restart: it has then taken the settings.
///
/// The caller must hold the installer's turn, and no slot may be on trial.
///
/// # Errors
/// If the slot or the settings can't be written. The running slot is untouched.
pub fn prepare(root: &Path, order: &TrialOrder) -> Result<bool, Error> {
    let held = read(root);
    if held.running_trial().is_some() {
        return Err(Error::Busy("other settings are still on trial".to_owned()));
    }
    let difference = Difference::of(root, &held, order);

    if difference.proofs.slot {
        boot_slot::write(root, &difference.settings)?;
    }
    if !difference.needs_restart {
        save(root, |held| {
            (held.tried, held.trial) = (difference.settings, None)
        })?;
    }
    Ok(difference.needs_restart)
}

/// Restarts into the trial, unless this operation's trial has begun before. `has_peers`: other boards are up.
///
/// # Errors
/// If the trial can't be recorded, or the restart does not begin.
pub fn begin(root: &Path, order: &TrialOrder, operation: &OperationId, has_peers: bool) -> Result<(), Error> {
    let (paths, held) = (Paths::below(root), read(root));
    let difference = Difference::of(root, &held, order);
    let has_begun = held.trial.as_ref().is_some_and(|trial| {
        trial.operation == *operation && !matches!(trial.state, TrialState::Requested(_))
    });
    if has_begun || !difference.needs_restart {
        return Ok(());
    }

    let trial = Trial {
        operation: operation.clone(),
        settings: difference.settings,
        proofs: Proofs {
            link: proofs::is_online(root),
            peer: has_peers,
            ..difference.proofs
        },
        state: TrialState::Requested(trials::boot(&paths)),
        rejection: None,
    };
    save(root, |held| held.trial = Some(trial))?;

    let restarted = match difference.proofs.slot {
        true => restart::into_trial(&paths),
        false => restart::as_usual(&paths),
    };
    if let Err(error) = &restarted {
        save(root, |held| {
            held.fail_trial(format!("the board can't restart: {error}"))
        })?;
    }
    restarted
}
