//! The inventory of this board's volumes, by which the leader places tasks.

use super::{Side, Volumes, anonymous_id, is_empty};
use fsutil::data_disks;
use model::{Contents, InventoryEntry, MAX_INVENTORY, VolumeInventory};
use std::path::Path;

/// In the state folder: its random id.
const DISK_ID: &str = "disk-id.json";

/// The id of a state folder, which gets one at its first use. Empty if the card can't be read or written.
pub(crate) fn disk_id(state: &Path) -> String {
    let path = state.join(DISK_ID);
    let new = || {
        // A board without a clock starts at the same time from every card, so the kernel's random id of this boot is mixed in.
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        let id = anonymous_id(
            &boot,
            &format!("{:?} {}", std::time::SystemTime::now(), state.display()),
        );
        let id: String = id.chars().take(16).collect();
        atomicfile::write_json(&path, &id).map(|()| id)
    };
    let id = atomicfile::read_json(&path).and_then(|known| known.map_or_else(new, Ok));
    id.unwrap_or_default()
}

impl Volumes {
    /// Lists what each volume holds. A volume that can't be read counts as one with files.
    pub fn inventory(&self) -> VolumeInventory {
        // No volume is renamed meanwhile, which could hide it.
        let _lock = self.shared.lock.lock();
        self.check_marks_locked();

        let entries = std::fs::read_dir(&self.shared.volumes);
        let entries = entries.and_then(|entries| entries.collect::<Result<Vec<_>, _>>());
        let mut inventory = VolumeInventory {
            disk: self.shared.disk.clone(),
            is_complete: entries.is_ok(),
            data_disks: data_disks::open(&self.shared.state)
                .map(|disk| disk.name)
                .collect(),
            disks_folder: Some(self.shared.state.join(data_disks::FOLDER).display().to_string()),
            ..VolumeInventory::default()
        };
        let names = entries
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.file_name().into_string().ok());
        for name in names.filter(|name| model::check_volume_name(name).is_ok() && !self.is_replicated(name)) {
            if self.is_stale(&name) {
                continue;
            }
            let entry = self.find(&name).map(|volume| InventoryEntry {
                contents: match &volume.options {
                    Some(options) => Contents::of_options(options),
                    None if is_empty(&self.data(&name)) => Contents::Empty,
                    None => Contents::Files,
                },
                created_at: (!self.is_offline(&name)).then_some(volume.created_at),
                is_anonymous: volume.is_anonymous(),
                data_disk: self.disk_of(&name),
                mark: self.mark_of(&name, volume.options.is_none() && !volume.is_anonymous()),
            });
            inventory.volumes.insert(name, entry.unwrap_or_default());
        }
        // The files of these are set aside, and come back if the operation is undone.
        for name in self.shared.held.borrow().set_aside() {
            inventory.volumes.entry(name.clone()).or_default();
        }
        // The leader may have committed these restores already. As the youngest copies, they are chosen over no other one.
        let journals = self.journals().into_values();
        let staged =
            journals.filter(|journal| matches!(journal.side, Side::Restoring { staged: Some(_), .. }));
        for name in staged
            .flat_map(|journal| journal.volumes)
            .filter(|name| self.saved_folder(name).is_none())
        {
            let entry = inventory.volumes.entry(name).or_default();
            (entry.contents, entry.created_at) =
                (Contents::Files, entry.created_at.or(Some(model::Timestamp::MAX)));
        }
        self.report_shares(&mut inventory);
        inventory.marks = self.recorded_marks(|name| {
            let entry = inventory.volumes.get(name);
            entry.is_some_and(|entry| !model::is_anonymous_name(name) && entry.contents != Contents::Device)
        });
        inventory.set_aside = self.set_aside_entries();
        // After the volumes: a move retires a mark without the lock.
        inventory.retired_marks = Some(self.shared.marks.retired());
        if inventory.volumes.len() > MAX_INVENTORY {
            inventory.is_complete = false;
            inventory.volumes.retain(|_, entry| !entry.is_anonymous);
            inventory.volumes = inventory.volumes.into_iter().take(MAX_INVENTORY).collect();
        }
        inventory
    }
}
