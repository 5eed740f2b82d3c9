//! Whether the system can move to a disk, and what its owner is told before.

use super::{attribute, old_disk};
use crate::slots::{self, Installer, Paths, TrialState};
use fsutil::space::Space;
use management::SystemMovePlan;
use model::{DataDisk, DiskState, Notice, size_in_words};
use nix::sys::statvfs::{FsFlags, statvfs};

/// The partitions before DATA.
const SYSTEM_BYTES: u64 = 2 << 30;
/// The room that stays free on the new disk, for an update and for the apps.
const SPARE_BYTES: u64 = 1 << 30;
/// The end of what an MBR can describe.
const MAX_BYTES: u64 = 2 << 40;

/// What the plan depends on, beside the list of disks.
#[derive(Clone, Debug, Default)]
struct Facts {
    has_image: bool,
    /// True while a system is installed or on trial.
    is_updating: bool,
    /// False if DATA is read-only, or the board runs from memory.
    has_sound_data: bool,
    data_bytes: u64,
    /// True if the system is on soldered memory.
    is_on_emmc: bool,
    /// True of the models whose boot ROM ignores USB unless a fuse was set, while they start from a card.
    starts_only_cards: bool,
    /// True if the disk is the retired disk that the firmware starts.
    is_old_disk: bool,
    /// True if the disk is in a reader.
    is_removable: bool,
    has_large_sectors: bool,
}

impl Facts {
    fn read(installer: &Installer, device: &str) -> Self {
        let paths = installer.paths();
        let Some(slots) = slots::facts(paths) else {
            return Self::default();
        };
        let data = paths.at("data");
        let is_writable = statvfs(&data).is_ok_and(|facts| !facts.flags().contains(FsFlags::ST_RDONLY));
        let own = own_disk(paths);

        let model = std::fs::read_to_string(paths.compatible()).unwrap_or_default();
        let ignores_usb = model.contains("brcm,bcm2837") && !model.contains("3-model-b-plus");
        Self {
            has_image: true,
            is_updating: installer.is_busy()
                || matches!(slots.outcome, TrialState::OnTrial | TrialState::Restarting),
            has_sound_data: is_writable && !paths.at("run/bramble/data-trouble").exists(),
            data_bytes: Space::of(&data).map_or(0, |space| space.total.saturating_sub(space.free)),
            is_on_emmc: attribute(paths, &own, "device/type") == "MMC",
            starts_only_cards: ignores_usb && (own.starts_with("mmcblk") || old_disk(paths).is_some()),
            is_old_disk: old_disk(paths).is_some_and(|old| old == device),
            is_removable: attribute(paths, device, "removable") == "1",
            has_large_sectors: attribute(paths, device, "queue/logical_block_size") != "512",
        }
    }

    /// A tenth is for the new file system's own tables and journal.
    fn needed_bytes(&self) -> u64 {
        let data = self.data_bytes.saturating_add(self.data_bytes / 10);
        data.saturating_add(SYSTEM_BYTES + SPARE_BYTES)
    }
}

/// The disk that the system runs from.
fn own_disk(paths: &Paths) -> String {
    let found = std::fs::read_to_string(paths.at("run/bramble/boot")).unwrap_or_default();
    let name = found.lines().find_map(|line| line.strip_prefix("DISK=/dev/"));
    name.unwrap_or_default().to_owned()
}

/// Plans the move to one of the board's disks. Blocks.
pub fn plan(installer: &Installer, disk: DataDisk) -> SystemMovePlan {
    let facts = Facts::read(installer, disk.device.as_deref().unwrap_or_default());
    let refusal = board_refusal(&facts, &disk.board).or_else(|| disk_refusal(&facts, &disk));
    SystemMovePlan {
        steps: refusal
            .as_ref()
            .map_or_else(|| steps(&facts, &disk), |_| Vec::new()),
        refusal,
        disk,
    }
}

fn board_refusal(facts: &Facts, board: &str) -> Option<String> {
    let reason = if !facts.has_image {
        "does not run Bramble's image, so its system can't be moved: use a data disk (bramble disk use)"
            .to_owned()
    } else if facts.is_updating {
        "is being updated, or has a system on trial: wait until that has ended".to_owned()
    } else if !facts.has_sound_data {
        format!(
            "can't write to its card, so the card can't be retired: restart the board. If that does not help, write a new card, and run \
             bramble board replace {board}"
        )
    } else {
        return None;
    };
    Some(format!("{board} {reason}"))
}

fn disk_refusal(facts: &Facts, disk: &DataDisk) -> Option<String> {
    let (id, needed) = (disk.id(), facts.needed_bytes());
    let reason = match disk.state {
        DiskState::System => "has the board's system already".to_owned(),
        DiskState::InUse => format!("is in use as a data disk: move its volumes and backups away, and eject it (bramble disk eject {id})"),
        DiskState::Mounted => "is mounted, or in use by another program: unmount it on its board first".to_owned(),
        DiskState::Busy => format!("is busy ({}): try again", disk.message),
        _ if !disk.volumes.is_empty() => format!("has the volumes {}: move or remove them first", disk.volumes.join(", ")),
        _ if disk.has_backups && (disk.path.is_some() || disk.consent.is_none()) => {
            "has backups of this cluster: choose another disk".to_owned()
        }
        _ if facts.is_old_disk => "is the disk that the firmware starts the board from: choose another disk".to_owned(),
        _ if disk.size.min(MAX_BYTES) < needed => format!(
            "is too small: it has {}, and the system with its data needs {}",
            size_in_words(disk.size.min(MAX_BYTES)),
            size_in_words(needed)
        ),
        _ if facts.has_large_sectors => "does not have sectors of 512 bytes, which the system needs: use it as a data disk".to_owned(),
        _ if facts.starts_only_cards && !facts.is_removable => {
            "is at USB, from which this model does not start: use it as a data disk, or move to a card in a USB reader".to_owned()
        }
        _ if disk.consent.is_none() => format!("can't be used: {}", disk.message),
        _ => return None,
    };
    Some(format!("{id} {reason}"))
}

fn steps(facts: &Facts, disk: &DataDisk) -> Vec<Notice> {
    let (board, id) = (&disk.board, disk.id());
    let ending = if facts.is_on_emmc {
        format!("Afterwards, put {id} first in the BOOT_ORDER of the board's EEPROM.")
    } else if facts.is_removable {
        "Afterwards, switch the board off and take the old card out. A new card goes into the slot."
            .to_owned()
    } else {
        "Afterwards, switch the board off and take the old card or disk out.".to_owned()
    };

    let steps = [
        Some(format!("{id} is erased.")),
        (disk.size > MAX_BYTES).then(|| "The system can use only its first 2 TiB.".to_owned()),
        Some(format!(
            "The system and {} of data are copied and read back, while the apps run.",
            size_in_words(facts.data_bytes)
        )),
        Some("Services without data move to other boards. The others stop for the last changes and two restarts.".to_owned()),
        Some(format!("{board} goes on from {id} as the same node. The old disk's data is never used again unasked.")),
        Some(format!("{ending} Until then the board runs, but can't be updated.")),
    ];
    steps.into_iter().flatten().map(Notice::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn board() -> Facts {
        Facts {
            has_image: true,
            has_sound_data: true,
            data_bytes: 10 << 30,
            ..Facts::default()
        }
    }

    fn disk(gibibytes: u64) -> DataDisk {
        DataDisk {
            device: Some("sda".to_owned()),
            size: gibibytes << 30,
            state: DiskState::Unused,
            consent: Some("code".to_owned()),
            ..DataDisk::default()
        }
    }

    #[test]
    fn a_disk_needs_room_for_the_data_and_not_for_the_card() {
        assert_eq!(disk_refusal(&board(), &disk(14)), None);
        let refusal = disk_refusal(&board(), &disk(13)).unwrap();
        assert_eq!(
            refusal,
            "sda is too small: it has 13 GB, and the system with its data needs 15 GB"
        );

        assert_eq!(disk_refusal(&board(), &disk(4000)), None);
        assert!(steps(&board(), &disk(4000))[1].text.contains("2 TiB"));
    }

    #[test]
    fn disks_that_are_needed_or_could_not_start_are_refused() {
        type Change = fn(&mut Facts, &mut DataDisk);
        let cases: [(Change, &str); 8] = [
            (|_, disk| disk.state = DiskState::System, "has the board's system"),
            (|_, disk| disk.state = DiskState::InUse, "in use as a data disk"),
            (|_, disk| disk.state = DiskState::Mounted, "is mounted"),
            (
                |_, disk| disk.volumes = vec!["db".to_owned()],
                "has the volumes db",
            ),
            (
                |_, disk| (disk.has_backups, disk.path) = (true, Some(String::new())),
                "has backups",
            ),
            (|facts, _| facts.is_old_disk = true, "the firmware starts"),
            (|facts, _| facts.has_large_sectors = true, "512 bytes"),
            (|facts, _| facts.starts_only_cards = true, "does not start"),
        ];
        for (change, words) in cases {
            let (mut facts, mut disk) = (board(), disk(100));
            change(&mut facts, &mut disk);
            let refusal = disk_refusal(&facts, &disk).unwrap_or_default();
            assert!(refusal.contains(words), "{words}: {refusal}");
        }

        let pi_3_with_reader = Facts {
            starts_only_cards: true,
            is_removable: true,
            ..board()
        };
        assert_eq!(disk_refusal(&pi_3_with_reader, &disk(100)), None);
    }

    #[test]
    fn a_board_needs_the_image_a_settled_system_and_a_card_that_it_can_mark() {
        let refusal = |facts: Facts| board_refusal(&facts, "home-1").unwrap_or_default();
        assert_eq!(refusal(board()), "");
        assert!(refusal(Facts::default()).contains("does not run Bramble's image"));
        assert!(
            refusal(Facts {
                is_updating: true,
                ..board()
            })
            .contains("on trial")
        );
        assert!(
            refusal(Facts {
                has_sound_data: false,
                ..board()
            })
            .contains("bramble board replace home-1")
        );
    }
}
