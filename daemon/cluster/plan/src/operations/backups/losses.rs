//! Detects that a volume has lost much of its files, and holds its backups from before the loss.
//!
//! Each complete backup is compared with the previous backup, and with the volume's peak, which reveals a gradual loss. A prune keeps
//! whole moments, so the hold of one snapshot covers the other volumes of its app.

use super::{records, steps};
use crate::draft::Draft;
use crate::operations::add_note;
use jiff::SignedDuration;
use management::places::{HeldSnapshot, HeldSnapshots, SavedSize, SizeBaseline, SizeBaselines, SizedBackup};
use management::{Operation, OperationSpec, SavedVolume, Step};
use model::settings::backup::{ID, KEEP, RETENTION};
use model::{AppSnapshot, BackupPlace, Keep, is_anonymous_name};
use spec::LabelOptions;
use state::Format;
use std::cmp::Reverse;

const MB: u64 = 1_000_000;
/// Below this number, missing files count only by their bytes.
const FEW_FILES: u64 = 20;
/// So many files are a loss even if they are small beside the remaining files.
const MANY_FILES: u64 = 1000;
/// More than the logs that a database recycles. PostgreSQL has up to 1 GB by default.
const LOG_BYTES: u64 = 2000 * MB;
/// The backup of an empty volume still has the volume's metadata.
const EMPTY_BYTES: u64 = 4096;
/// After this time, a peak expires as soon as the volume stops shrinking.
const PEAK_LIFETIME: SignedDuration = SignedDuration::from_hours(90 * 24);

/// Recycling logs removes many bytes but few files, and a compaction removes many files but few bytes. Neither is a loss.
fn is_loss(before: SavedSize, after: SavedSize) -> bool {
    let lost = before.minus(after);
    let of_files = lost.files >= FEW_FILES.max(before.files / 4)
        && (lost.bytes >= before.bytes / 10 || lost.files >= MANY_FILES);
    let of_bytes = lost.bytes >= LOG_BYTES.max(before.bytes / 3);
    let of_nearly_all = before.bytes >= 10 * MB && after.bytes <= before.bytes / 20;
    let of_all = before.bytes >= MB && after.bytes <= EMPTY_BYTES;
    of_files || of_bytes || of_nearly_all || of_all
}

fn has_lost(baseline: &SizeBaseline, now: SavedSize) -> bool {
    baseline.backups().any(|old| is_loss(old.size, now))
}

/// The peak that remains after a new backup.
fn peak_after(old: SizeBaseline, new: &SizedBackup) -> Option<SizedBackup> {
    let is_shrinking = !new.size.covers(old.last.size);
    let peak = old.peak.unwrap_or(old.last);
    let is_recent = new.time.duration_since(peak.time).abs() < PEAK_LIFETIME;
    (!new.size.covers(peak.size) && (is_recent || is_shrinking)).then_some(peak)
}

/// Takes a backup into the baselines. After a loss, returns the backups to hold, of all repositories.
fn compare(
    all: &mut Vec<SizeBaseline>,
    volume: &str,
    repository: &str,
    new: SizedBackup,
) -> Vec<HeldSnapshot> {
    let is_own = |one: &SizeBaseline| one.volume == volume && one.repository == repository;
    // Sizes from before a new exclusion can't be compared.
    all.retain(|one| !is_own(one) || new.excluded.is_subset(&one.last.excluded));
    let mut held = Vec::new();
    if all.iter().any(|one| is_own(one) && has_lost(one, new.size)) {
        for baseline in all.extract_if(.., |one| one.volume == volume && has_lost(one, new.size)) {
            held.extend(baseline.backups().map(|old| HeldSnapshot {
                backup: AppSnapshot {
                    volume: volume.to_owned(),
                    snapshot: old.snapshot.clone(),
                    time: old.time,
                    ..AppSnapshot::default()
                },
                repository: baseline.repository.clone(),
                lost: Some(old.size.minus(new.size)),
                rotten: None,
            }));
        }
    }
    let known = all.iter().position(is_own);
    let baseline = SizeBaseline {
        volume: volume.to_owned(),
        repository: repository.to_owned(),
        peak: known.and_then(|at| peak_after(all.remove(at), &new)),
        last: new,
    };
    // A volume that is too small for any loss needs no baseline.
    if has_lost(&baseline, SavedSize::default()) {
        all.push(baseline);
    }
    all.sort_by_key(|one| Reverse(one.last.size.bytes));
    all.truncate(SizeBaselines::MAX);
    held
}

/// True of a volume whose services may all start without its files.
fn is_cache(draft: &Draft<'_>, name: &str) -> bool {
    let mut users = draft
        .services()
        .into_iter()
        .filter(|one| one.spec.task_template.mounts_volume(name))
        .peekable();
    draft.volume_named(name).is_none()
        && users.peek().is_some()
        && users.all(|one| LabelOptions::checked(&one.spec.labels).volume_affinity == Some(false))
}

/// Compares the volumes that a step has saved, after they were recorded.
pub(super) fn detect(draft: &mut Draft<'_>, operation: &mut Operation, step: &Step, volumes: &[SavedVolume]) {
    // The backup before an update may have only a part of an app.
    if volumes.is_empty() || !matches!(operation.spec, OperationSpec::Backup(_)) {
        return;
    }
    let (place, shares) = (operation.spec.backup_place(), steps::shares(step));
    let repository = draft.backup_setting(place, ID).unwrap_or_default();
    let mut baselines = draft.place_status(BackupPlace::First).baselines.clone();
    let is_recorded = |name: &str| {
        BackupPlace::ALL
            .into_iter()
            .any(|place| records::last(draft, place, name).is_some())
    };
    // The name of an anonymous volume is never used again.
    baselines
        .0
        .retain(|one| !is_anonymous_name(&one.volume) || is_recorded(&one.volume));
    let mut held = Vec::new();
    for saved in volumes {
        let name = saved.name.as_str();
        let primary = shares
            .iter()
            .find(|(node, share)| **node == saved.node && !share.twins.contains(&saved.name));
        // The store may no longer list a volume that is empty.
        let is_known = is_recorded(name) || baselines.0.iter().any(|one| one.volume == name);
        let Some((snapshot, (_, share))) = saved.snapshot.clone().zip(primary).filter(|_| is_known) else {
            continue;
        };
        if is_cache(draft, name) {
            baselines.0.retain(|one| one.volume != name);
            continue;
        }
        let size = SavedSize {
            files: saved.files,
            bytes: saved.bytes,
        };
        let new = SizedBackup {
            snapshot,
            time: draft.now,
            size,
            excluded: share.scope.excluded.get(name).cloned().unwrap_or_default(),
        };
        let before_loss = compare(&mut baselines.0, name, &repository, new);
        if !before_loss.is_empty() {
            let note = format!(
                "{name} has lost much of its files. Its backup from before is held: see bramble backup ls"
            );
            add_note(&mut operation.status, note);
        }
        held.extend(before_loss);
    }
    draft.edit_place_status(BackupPlace::First, |status| status.baselines = baselines);
    if !held.is_empty() {
        hold(draft, |all| all.insert(held));
    }
}

/// Adds holds, and keeps an earlier release from pruning their snapshots.
pub(super) fn hold(draft: &mut Draft<'_>, add: impl FnOnce(&mut HeldSnapshots)) {
    let first = BackupPlace::First;
    draft.edit_place_status(first, |status| add(&mut status.held));

    // A board on trial may return to a release that knows no holds, and that prunes nothing without KEEP.
    if draft.manager_before(Format::Claims).is_some() {
        let keep = draft
            .backup_secret(first)
            .and_then(|secret| Keep::of(&secret.spec));
        draft.set_backup_setting(first, RETENTION, keep);
        draft.set_backup_setting(first, KEEP, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;

    /// Saves so many photos on a day. Returns the snapshots to hold.
    fn save(all: &mut Vec<SizeBaseline>, repository: &str, day: u32, files: u32) -> Vec<String> {
        let new = SizedBackup {
            snapshot: format!("{repository}{day}"),
            time: Timestamp::from_second(i64::from(day) * 86_400).unwrap(),
            size: SavedSize {
                files: files.into(),
                bytes: u64::from(files) * MB,
            },
            ..SizedBackup::default()
        };
        let held = compare(all, "photos", repository, new).into_iter();
        held.map(|one| one.backup.snapshot).collect()
    }

    #[test]
    fn lost_files_are_told_from_housekeeping() {
        let size = |(files, bytes): (u64, u64)| SavedSize { files, bytes };
        for (case, before, after, expected) in [
            ("all photos", (201, 2 * MB), (1, 100), true),
            ("a third of the notes", (90, 90_000), (60, 60_000), true),
            (
                "documents beside a video",
                (5000, 9000 * MB),
                (2, 8900 * MB),
                true,
            ),
            ("half of a few films", (10, 9000 * MB), (5, 4500 * MB), true),
            ("a database starts anew", (2, 50 * MB), (2, 200_000), true),
            ("the only file", (2, 2 * MB), (1, 100), true),
            ("an album", (5000, 9000 * MB), (4700, 8400 * MB), false),
            ("a tiny volume", (6, 50_000), (1, 100), false),
            ("PostgreSQL's log", (1064, 1100 * MB), (1002, 60 * MB), false),
            ("SQLite's log", (4, 4 * MB), (2, 20_000), false),
            ("a compaction", (120, 200 * MB), (30, 190 * MB), false),
            ("growth", (0, 0), (u64::MAX, u64::MAX), false),
        ] {
            assert_eq!(is_loss(size(before), size(after)), expected, "{case}");
        }
    }

    #[test]
    fn a_gradual_loss_holds_the_peak_and_the_last_backup() {
        let all = &mut Vec::new();
        let held = Vec::from_iter((0..130).flat_map(|day| save(all, "usb", day, 1000 - 2 * day)));
        assert_eq!(held, ["usb0", "usb124"]);
    }

    #[test]
    fn a_peak_expires_once_the_volume_is_steady() {
        let all = &mut Vec::new();
        for (day, files) in [(0, 1000), (1, 800), (90, 800), (91, 700)] {
            assert!(save(all, "usb", day, files).is_empty(), "day {day}");
        }
    }

    #[test]
    fn a_loss_is_held_in_both_places_and_reported_once() {
        let all = &mut Vec::new();
        save(all, "usb", 0, 200);
        save(all, "nas", 0, 200);
        assert_eq!(save(all, "usb", 1, 0), ["usb0", "nas0"]);
        assert!(save(all, "nas", 1, 0).is_empty());
        assert!(all.is_empty());
    }

    #[test]
    fn a_new_exclusion_is_no_loss_but_a_later_loss_counts() {
        let all = &mut Vec::new();
        save(all, "usb", 0, 1000);
        let held = [100, 0].map(|files| {
            let new = SizedBackup {
                size: SavedSize {
                    files,
                    bytes: files * MB,
                },
                excluded: ["cache"].into_iter().collect(),
                ..SizedBackup::default()
            };
            compare(all, "photos", "usb", new).len()
        });
        assert_eq!(held, [0, 1]);
    }
}
