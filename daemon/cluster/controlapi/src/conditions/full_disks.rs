//! Names the largest volumes of a full card or data disk in its condition, and chooses the remedy by that cause.

use model::{Condition, ConditionKind, NodeId, Notice, Remedy, RemedyAction, notice, size_in_words};
use plan::Reports;
use std::cmp::Reverse;

/// The most volumes that are named.
const MAX_NAMED: usize = 3;
/// A volume with fewer bytes is not worth the owner's attention.
const MIN_BYTES: u64 = 50_000_000;
/// The volumes of a data disk are named if less than one part in so many of the disk is free.
const FREE_SHARE: u64 = 10;
/// The largest volume counts as the cause if it takes one part in so many of its disk.
const CAUSE_SHARE: u64 = 10;

pub(super) fn is_about_space(condition: &Condition) -> bool {
    matches!(condition.kind, ConditionKind::Full | ConditionKind::DiskFull)
}

pub(super) fn name_volumes(reports: &Reports, node: &NodeId, condition: &mut Condition) {
    let (Some(usage), Some(inventory)) = (reports.usage.board(node), reports.inventories.get(node)) else {
        return;
    };
    let is_full = |disk: Option<&String>| match disk {
        None => condition.kind == ConditionKind::Full,
        Some(name) => {
            condition.kind == ConditionKind::DiskFull
                && usage
                    .data_disks
                    .get(name)
                    .is_some_and(|disk| disk.free < disk.total / FREE_SHARE)
        }
    };
    let mut large: Vec<(&String, u64)> = usage.volumes.iter().map(|(name, bytes)| (name, *bytes)).collect();
    large.retain(|&(name, bytes)| {
        bytes >= MIN_BYTES
            && inventory
                .volumes
                .get(name)
                .is_some_and(|entry| is_full(entry.data_disk.as_ref()))
    });
    large.sort_by_key(|&(_, bytes)| Reverse(bytes));
    if let Some(&(name, bytes)) = large.first() {
        let disk = inventory
            .volumes
            .get(name)
            .and_then(|entry| usage.data_disks.get(entry.data_disk.as_ref()?));
        let total = disk.map_or(usage.disk_total, |disk| disk.total);
        if (total / CAUSE_SHARE..=total).contains(&bytes) {
            name_cause(condition, name, &share(bytes, total));
            large.remove(0);
        }
    }
    let named: Vec<String> = large
        .into_iter()
        .take(MAX_NAMED)
        .map(|(name, bytes)| format!("{name} ({})", size_in_words(bytes)))
        .collect();
    if !named.is_empty() && !condition.advice.is_empty() {
        condition.advice += &format!(". Large volumes to check: {}", named.join(", "));
    }
}

fn name_cause(condition: &mut Condition, volume: &str, share: &str) {
    let message = notice![condition.notice(), "; ", Notice::data(volume), " uses ", share];
    condition.message = message.text;
    condition.mentions = message.mentions;

    condition.advice =
        format!("delete some of its files, or move it with \"bramble volume move {volume} BOARD\"");
    condition.remedy = Some(Remedy {
        action: RemedyAction::MoveVolumes,
        target: volume.to_owned(),
    });
}

/// Such as `1.4 of 1.5 GB`.
fn share(part: u64, total: u64) -> String {
    let gigabytes = |bytes: u64| format!("{}.{}", bytes / 1_000_000_000, bytes / 100_000_000 % 10);
    match total {
        0..1_000_000_000 => format!("{} of {} MB", part / 1_000_000, total / 1_000_000),
        _ => format!("{} of {} GB", gigabytes(part), gigabytes(total)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeInventory;
    use model::usage::{BoardUsage, DataDiskUsage};

    #[test]
    fn the_large_volumes_of_the_full_disk_are_named_on_every_board() {
        let (mut reports, node) = (Reports::default(), NodeId::from("n1"));
        let mut inventory = VolumeInventory::default();
        let mut usage = BoardUsage {
            memory_total: 1 << 30,
            disk_total: 1_500_000_000,
            ..BoardUsage::default()
        };
        for (name, free) in [("disk-00000001", 0), ("disk-00000002", 1 << 39)] {
            usage.data_disks.insert(
                name.to_owned(),
                DataDiskUsage {
                    total: 1 << 40,
                    free,
                    has_backups: false,
                },
            );
        }
        for (name, megabytes, disk) in [
            ("db", 80, None),
            ("notes", 1, None),
            ("photos", 1400, None),
            ("films", 700, Some("disk-00000001")),
            ("music", 600, Some("disk-00000002")),
        ] {
            usage.volumes.insert(name.to_owned(), megabytes * 1_000_000);
            inventory.volumes.entry(name.to_owned()).or_default().data_disk = disk.map(str::to_owned);
        }
        reports.usage.take(&state::View::default(), &node, usage);
        reports.inventories.insert(node.clone(), inventory.into());
        for (kind, message, target, others) in [
            (
                ConditionKind::Full,
                "full; volume photos uses 1.4 of 1.5 GB",
                "photos",
                "db (80 MB)",
            ),
            (ConditionKind::DiskFull, "full", "", "films (700 MB)"),
        ] {
            let own = Condition::new(kind, "full").advise("remove files");
            let mut of_leader = own.clone();
            name_volumes(&reports, &node, &mut of_leader);
            let merged = crate::conditions::merge(vec![own], vec![of_leader], "n1");
            assert_eq!(merged.len(), 1);
            let remedy = merged[0].remedy.clone().unwrap();
            assert_eq!(merged[0].message, message);
            assert_eq!(
                (remedy.action, remedy.target.as_str()),
                (RemedyAction::MoveVolumes, target)
            );
            assert!(
                merged[0]
                    .advice
                    .ends_with(&format!(". Large volumes to check: {others}")),
                "{merged:?}"
            );
        }
    }
}
