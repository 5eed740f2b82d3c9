//! The disks that a machine may start from: its card, and an NVMe disk beside it.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use anyhow::{Context, Result};

use super::{card::Card, firmware::Partition, qemu::BootDisk};

/// What is plugged in, and what the firmware tries. A change counts from the next boot on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plugged {
    /// True if the card is in its slot.
    pub card: bool,
    /// True if the NVMe disk is plugged in.
    pub ssd: bool,
    /// The EEPROM's `BOOT_ORDER`. A disk that it lacks is one that the firmware can't start, though the kernel sees it.
    pub boot_order: &'static [BootDisk],
}

impl Plugged {
    /// Both disks, and a Pi 5's default order.
    pub const BOTH: Self = Self {
        card: true,
        ssd: true,
        boot_order: &[BootDisk::Card, BootDisk::Nvme, BootDisk::Usb],
    };
}

#[derive(Debug)]
pub(super) struct Disks {
    pub card: Card,
    pub ssd: OnceLock<Card>,
    plugged: Mutex<Plugged>,
}

impl Disks {
    pub fn new(card: Card) -> Self {
        Self {
            card,
            ssd: OnceLock::new(),
            plugged: Mutex::new(Plugged::BOTH),
        }
    }

    pub fn plugged(&self) -> MutexGuard<'_, Plugged> {
        self.plugged.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn present_card(&self) -> Option<&Card> {
        self.plugged().card.then_some(&self.card)
    }

    pub fn present_ssd(&self) -> Option<&Card> {
        self.ssd.get().filter(|_| self.plugged().ssd)
    }

    /// The firmware's choice: the first disk of its order that has a FAT. `card_kind`: how the card is attached.
    pub fn first_bootable(&self, card_kind: BootDisk) -> Result<(BootDisk, &Card)> {
        let present = [
            (card_kind, self.present_card()),
            (BootDisk::Nvme, self.present_ssd()),
        ];
        let present = present.into_iter().filter_map(|(kind, disk)| Some((kind, disk?)));
        let has_fat = |disk: &Card| {
            disk.partitions()
                .is_ok_and(|all| all.iter().any(Partition::is_fat))
        };

        let order = self.plugged().boot_order;
        let mut tried = order
            .iter()
            .flat_map(|wanted| present.clone().filter(move |(kind, _)| kind == wanted));
        tried
            .find(|(_, disk)| has_fat(disk))
            .context("no disk of the boot order has a FAT partition")
    }
}
