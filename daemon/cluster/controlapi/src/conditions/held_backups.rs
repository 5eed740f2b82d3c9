//! Conditions of volumes whose backups are held for the owner, while their repository is one of the places.

use crate::ClusterView;
use management::places::HeldSnapshot;
use model::{BackupPlace, Condition, ConditionKind, RemedyAction, Subject, size_in_words};
use std::collections::{BTreeMap, BTreeSet};

const TIME: &str = "%Y-%m-%d %H:%M UTC";
/// The rotten files that a condition names.
const MAX_NAMED: usize = 5;

/// One volume's snapshots, the oldest first.
type Held = Vec<(BackupPlace, HeldSnapshot)>;

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let mut by_volume: BTreeMap<String, Held> = BTreeMap::new();
    for (place, one) in cluster.view.held_snapshots() {
        by_volume
            .entry(one.backup.volume.clone())
            .or_default()
            .push((place, one));
    }
    let all = by_volume.iter().flat_map(|(name, held)| {
        [
            of_passed_over(name, held),
            of_loss(name, held),
            of_rotten(cluster, name, held),
        ]
    });
    all.flatten().collect()
}

/// Offers the newest snapshot that a restore has passed over.
fn of_passed_over(name: &str, held: &Held) -> Option<Condition> {
    let (place, HeldSnapshot { backup, .. }) = held.iter().rfind(|(_, one)| one.is_passed_over())?;
    let text = format!(
        "it has continued without its newer backup from {}, which is kept",
        backup.time.strftime(TIME)
    );
    let advice = format!(
        "\"{}\" restores it beside the volume, \"bramble backup release {}\" lets it expire",
        backup.restore_command(*place),
        shell_words::quote(name)
    );
    let condition = Condition::new(ConditionKind::BackupPassedOver, text).about(Subject::volume(name));
    Some(condition.advise(advice).offer(RemedyAction::ReleaseBackups, name))
}

/// Offers the newest snapshot that has nearly all that was lost: the last backup after a sudden loss, and the peak after a gradual loss.
fn of_loss(name: &str, held: &Held) -> Option<Condition> {
    let all = || {
        held.iter()
            .filter_map(|(place, one)| Some((*place, &one.backup, one.lost?)))
    };
    let files = all().map(|(.., lost)| lost.files).max()?;
    let bytes = all().map(|(.., lost)| lost.bytes).max()?;
    let is_near = |part: u64, most: u64| part >= most - most / 10;
    let (place, backup, lost) = all().max_by_key(|(place, _, lost)| {
        (
            is_near(lost.files, files),
            is_near(lost.bytes, bytes),
            place.is_first(),
        )
    })?;
    let amount = match (lost.files, size_in_words(lost.bytes)) {
        (0 | 1, size) => size,
        (count, size) => format!("{count} files and {size}"),
    };
    let text = format!(
        "it has lost {amount} since its backup from {}, which is held until you dismiss the loss",
        backup.time.strftime(TIME)
    );
    let advice = format!(
        "\"{}\" restores that backup beside the volume, \"bramble backup dismiss {}\" lets it expire",
        backup.restore_command_as(place, "before"),
        shell_words::quote(name)
    );
    let condition = Condition::new(ConditionKind::VolumeShrunk, text).about(Subject::volume(name));
    Some(
        condition
            .advise(advice)
            .offer(RemedyAction::SettleLoss, &backup.snapshot),
    )
}

/// Offers the repair. Files without a name, and those of included folders, need a restore beside the volume.
fn of_rotten(cluster: &ClusterView, name: &str, held: &Held) -> Option<Condition> {
    let (place, oldest) = held.iter().find(|(_, one)| one.rotten.is_some())?;
    let lists = || held.iter().filter_map(|(_, one)| one.rotten.as_ref());
    let files = lists().flat_map(|files| &files.named);
    let paths: BTreeSet<&str> = files.map(|file| file.path.as_str()).collect();

    // Programs choose the names, and the text reaches terminals.
    let shown = paths.iter().take(MAX_NAMED);
    let mut shown: Vec<String> = shown.map(|path| path.replace(char::is_control, "?")).collect();
    if lists().any(|files| files.has_more) {
        shown.push("more than can be listed".to_owned());
    } else if paths.len() > MAX_NAMED {
        shown.push(format!("{} more", paths.len() - MAX_NAMED));
    }
    let text = format!(
        "it has rotten files, whose content has changed under the same size and time, as on a failing disk: {}. \
         Their good backup from {} is held",
        shown.join(", "),
        oldest.backup.time.strftime(TIME)
    );

    let is_included = cluster
        .view
        .local_volume(name)
        .is_some_and(|one| one.is_saved_on_request());
    let is_repairable = !is_included && !paths.is_empty();
    let quoted = shell_words::quote(name);
    let remedy = if is_repairable {
        format!("\"bramble backup repair {quoted}\" puts the good files back")
    } else {
        let restore = oldest.backup.restore_command_as(*place, "good");
        format!("\"{restore}\" restores that backup beside the volume")
    };
    let advice =
        format!("{remedy}, \"bramble backup dismiss --rotten {quoted}\" accepts the files as they are");

    let target = if is_repairable { name } else { "" };
    let condition = Condition::new(ConditionKind::FilesRotten, text).about(Subject::volume(name));
    Some(condition.advise(advice).offer(RemedyAction::RepairFiles, target))
}
