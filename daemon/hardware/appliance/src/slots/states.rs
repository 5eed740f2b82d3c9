//! The slots' states, which RAUC queries from its bootloader backend. They are stored next to RAUC's own status.

use crate::slots::{Error, Paths, Running, Slot, card, keep};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A slot's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The slot may be booted.
    Good,
    /// The slot has not been healthy since it was written.
    Bad,
}

impl State {
    /// As RAUC writes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Bad => "bad",
        }
    }
}

impl std::str::FromStr for State {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "good" => Ok(Self::Good),
            "bad" => Ok(Self::Bad),
            other => Err(format!("invalid slot state \"{other}\": must be good or bad")),
        }
    }
}

/// Reads a slot's state. Without a record, the default slot is good and the other slot is bad.
pub fn get(paths: &Paths, slot: Slot) -> State {
    let all: BTreeMap<Slot, State> = keep::read(&paths.states()).unwrap_or_default();
    let unsaid = || match card::read(paths).usual == slot {
        true => State::Good,
        false => State::Bad,
    };
    all.get(&slot).copied().unwrap_or_else(unsaid)
}

/// Records a slot's state. Writes both slots, so that the other slot's implicit state does not change.
///
/// # Errors
/// If the disk cannot be written.
pub fn set(paths: &Paths, slot: Slot, state: State) -> Result<(), Error> {
    let other = slot.other();
    let all = BTreeMap::from([(slot, state), (other, get(paths, other))]);
    let now: Option<BTreeMap<Slot, State>> = keep::read(&paths.states());
    if now.as_ref() == Some(&all) {
        return Ok(());
    }
    keep::write(&paths.states(), &all)
}

/// Makes the slot on trial the default, and marks it as good.
///
/// # Errors
/// If no slot is on trial, or the card cannot be written.
pub fn confirm(paths: &Paths, running: &Running) -> Result<Slot, Error> {
    let slot = match running {
        Running {
            slot: Some(slot),
            trial: true,
        } => *slot,
        _ => return Err(Error::Refused("no slot is on trial".to_owned())),
    };
    // A full disk must not fail a healthy update: only `autoboot.txt` decides which slot boots.
    if let Err(error) = set(paths, slot, State::Good) {
        tracing::warn!(%slot, %error, "cannot mark the slot as good");
    }
    card::set_usual(paths, slot)?;
    Ok(slot)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slots::autoboot;
    use crate::slots::testing::{empty_board, put};

    #[test]
    fn states_last_and_do_not_mix() {
        let (_dir, paths) = empty_board();
        put(paths.autoboot(), autoboot::render(Slot::B));
        assert_eq!(get(&paths, Slot::B), State::Good);
        assert_eq!(get(&paths, Slot::A), State::Bad);
        let both = || (get(&paths, Slot::A), get(&paths, Slot::B));
        set(&paths, Slot::A, State::Good).unwrap();
        card::set_usual(&paths, Slot::A).unwrap();
        assert_eq!(both(), (State::Good, State::Good));
        set(&paths, Slot::B, State::Bad).unwrap();
        assert_eq!(both(), (State::Good, State::Bad));
        std::fs::write(paths.states(), "torn").unwrap();
        assert_eq!(both(), (State::Good, State::Bad));
    }

    #[test]
    fn only_what_is_on_trial_is_confirmed() {
        let (_dir, paths) = empty_board();
        put(paths.autoboot(), autoboot::render(Slot::A));
        let usual = Running {
            slot: Some(Slot::A),
            trial: false,
        };
        assert!(confirm(&paths, &usual).is_err());
        let trial = Running {
            slot: Some(Slot::B),
            trial: true,
        };
        assert_eq!(confirm(&paths, &trial).unwrap(), Slot::B);
        assert_eq!(card::read(&paths).usual, Slot::B);
    }

    #[test]
    fn a_disk_that_takes_no_notes_keeps_no_slot_from_being_confirmed() {
        let (_dir, paths) = empty_board();
        std::fs::create_dir_all(paths.states()).unwrap();
        put(paths.autoboot(), autoboot::render(Slot::A));
        let trial = Running {
            slot: Some(Slot::B),
            trial: true,
        };
        assert_eq!(confirm(&paths, &trial).unwrap(), Slot::B);
        assert_eq!(card::read(&paths).usual, Slot::B);
    }
}
