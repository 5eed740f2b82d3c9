//! Decisions while volumes go to another board, or into a replicated volume.
//!
//! The files are copied while programs write, until little is left. Then the containers are stopped, and copies follow until nothing has
//! changed.

use super::{Journal, Side, VolumeError};
use fsutil::space::Space;
use model::Volume;

/// The maximum number of copy passes while programs are writing.
const COPIES_IN_USE: usize = 4;
/// Once at most this many bytes are left, the programs are stopped for the final pass.
const FEW_BYTES: u64 = 16 << 20;
/// The maximum number of copy passes after the programs have stopped.
const COPIES_AT_REST: usize = 5;

/// True if the files are copied once more before programs stop: `copies` were made so far, the last one of so many bytes.
pub fn copy_again_in_use(copies: usize, bytes: u64) -> bool {
    copies < COPIES_IN_USE && bytes >= FEW_BYTES
}

/// True if the files are copied once more after programs stopped: `copies` were made since, and the last one found so many changed files.
///
/// # Errors
/// If files change again and again.
pub fn copy_again_at_rest(copies: usize, changed: u64) -> Result<bool, VolumeError> {
    match changed {
        0 => Ok(false),
        _ if copies < COPIES_AT_REST => Ok(true),
        _ => Err(VolumeError::Failed(
            "a process outside the containers is writing to the volume".to_owned(),
        )),
    }
}

/// Refuses files for which a file system has no room: all sizes in bytes. `place` names it.
///
/// # Errors
/// [`VolumeError::Invalid`]
pub fn check_room(place: &str, needed: u64, free: u64, total: u64) -> Result<(), VolumeError> {
    let reserve = Space { total, free }.reserve();
    if free >= needed.saturating_add(reserve) {
        return Ok(());
    }
    let mega = |bytes: u64| bytes.div_ceil(1_000_000);
    Err(VolumeError::Invalid(format!(
        "{place} has no room for {} MB: {} MB are free, and {} MB must stay free",
        mega(needed),
        mega(free),
        mega(reserve)
    )))
}

/// Rejects a volume whose name is in use on this board, unless the existing volume is dispensable.
///
/// # Errors
/// [`VolumeError::Invalid`]
pub fn check_name(volumes: &[Volume], name: &str, board: &str) -> Result<(), VolumeError> {
    let is_missed = |volume: &Volume| {
        let status = volume.status.as_ref();
        status.is_none_or(|status| !status.empty || status.in_use)
    };
    match volumes.iter().find(|volume| volume.name == name) {
        Some(volume) if is_missed(volume) => Err(VolumeError::Invalid(format!(
            "{board} already has a volume {name} that contains files or is in use: see docker volume inspect {board}/{name}"
        ))),
        _ => Ok(()),
    }
}

/// Whether a board commits a transfer whose operation the leader does not know. Both sides keep their files, and the store says which count.
pub fn commits_orphan(journal: &Journal) -> bool {
    journal.side == Side::Arriving { is_complete: true }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeStatus;

    #[test]
    fn without_its_operation_only_a_complete_arrival_is_committed() {
        let decide = |side| {
            commits_orphan(&Journal {
                volumes: Vec::new(),
                side,
            })
        };
        assert!(decide(Side::Arriving { is_complete: true }));
        assert!(!decide(Side::Arriving { is_complete: false }));
        assert!(!decide(Side::Leaving {
            is_replicated: false,
            stopped: Vec::new()
        }));
    }

    #[test]
    fn copies_are_made_until_programs_stop_for_a_moment_only() {
        assert!(copy_again_in_use(1, 1 << 30));
        assert!(!copy_again_in_use(1, 1 << 20), "little is left");
        assert!(
            !copy_again_in_use(4, 1 << 30),
            "programs write as fast as it is copied"
        );
    }

    #[test]
    fn the_last_copy_finds_no_changes() {
        assert_eq!(copy_again_at_rest(1, 0), Ok(false));
        assert_eq!(copy_again_at_rest(4, 1), Ok(true));
        assert_eq!(copy_again_at_rest(5, 0), Ok(false));
        assert!(copy_again_at_rest(5, 1).is_err());
    }

    #[test]
    fn a_reserve_stays_free() {
        let gigabyte = 1_000_000_000;
        assert_eq!(
            check_room("pi-2", 5 * gigabyte, 6 * gigabyte, 20 * gigabyte),
            Ok(())
        );
        let refused = check_room("pi-2", 5 * gigabyte, 5 * gigabyte, 20 * gigabyte).unwrap_err();
        assert_eq!(
            refused.to_string(),
            "pi-2 has no room for 5000 MB: 5000 MB are free, and 1000 MB must stay free"
        );
        assert_eq!(
            check_room("pi-2", 5 * gigabyte, 6 * gigabyte, 4000 * gigabyte),
            Ok(())
        );
        assert!(check_room("pi-2", u64::MAX, gigabyte, 20 * gigabyte).is_err());
    }

    #[test]
    fn a_volume_with_files_or_users_is_not_replaced() {
        let volumes = |empty, in_use| {
            let status = VolumeStatus {
                empty,
                in_use,
                ..VolumeStatus::default()
            };
            [Volume {
                name: "db".to_owned(),
                status: Some(status),
                ..Volume::default()
            }]
        };
        assert_eq!(check_name(&volumes(true, false), "db", "pi-2"), Ok(()));
        assert_eq!(check_name(&volumes(false, true), "other", "pi-2"), Ok(()));
        assert!(check_name(&volumes(false, false), "db", "pi-2").is_err());
        assert!(check_name(&volumes(true, true), "db", "pi-2").is_err());
    }
}
