//! Conditions of backups. Most follow from the status of their places.

use crate::ClusterView;
use management::is_of_rehearsal;
use management::places::PlaceStatus;
use model::settings::BACKUP_TRACING;
use model::settings::backup::{REPOSITORY, SCHEDULE, counted_from};
use model::{
    BackupPlace, Condition, ConditionKind, Contents, LocalVolume, Node, Notice, RemedyAction, Secret,
    Severity, SharedDisk, Subject, Timestamp, is_being_filled, notice,
};
use spec::Schedule;
use std::sync::Arc;

/// The time by which a scheduled backup may begin late, in seconds.
const START_GRACE: i64 = 600;
/// A backup that has not finished after this many seconds counts as interrupted.
const DURATION_LIMIT: i64 = 24 * 3600;

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let secret = |place| cluster.view.backup_place(place);
    let first = secret(BackupPlace::First);
    let left_out = first.map(|_| left_out(cluster)).unwrap_or_default();
    let mut found = vec![of_unsaved_volumes(cluster, BackupPlace::First, &left_out)];
    for (place, (own, first)) in BackupPlace::ALL
        .into_iter()
        .filter_map(|place| Some((place, secret(place).zip(first)?)))
    {
        let status = cluster.view.place_status(place);
        let of_schedule = of_other_cluster(&status).or_else(|| of_schedule(cluster, place, own, first));
        found.extend([
            of_schedule,
            of_damage(place, &status),
            of_data_disk(cluster, place, own).or_else(|| of_shared_disk(cluster, place)),
        ]);
    }
    found.push(of_missed_write(cluster));
    // One hint is enough while both places lack volumes.
    if found[0].is_none() && secret(BackupPlace::Second).is_some() {
        found[0] = of_unsaved_volumes(cluster, BackupPlace::Second, &left_out);
    }
    found
        .into_iter()
        .flatten()
        .chain(
            left_out
                .into_iter()
                .map(|(node, names)| of_untrusted_worker(&node, &names)),
        )
        .map(|condition| condition.about(Subject::backups()))
}

/// The workers that are not trusted and have volumes to save, with those volumes.
fn left_out(cluster: &ClusterView) -> Vec<(Arc<Node>, Vec<String>)> {
    let (view, stored) = (&cluster.view, cluster.view.cluster().map(|cluster| &**cluster));
    let untrusted = view.nodes().filter(|node| !node.is_trusted_by(stored));
    let all = untrusted.map(|node| {
        (
            node.clone(),
            plan::volumes_saved_by(&node.id, view.local_volumes(), view.volumes()),
        )
    });
    all.filter(|(_, names)| !names.is_empty()).collect()
}

fn of_untrusted_worker(node: &Node, volumes: &[String]) -> Condition {
    let text = notice![
        "these volumes of ",
        &node.description.hostname,
        " are not saved, as the cluster does not trust that worker: ",
        Notice::volumes(volumes)
    ];
    Condition::new(ConditionKind::BackupLeftOut, text).advise(node.trust_advice())
}

fn of_other_cluster(status: &PlaceStatus) -> Option<Condition> {
    let time: Timestamp = status.foreign_backup.as_ref()?.parse().ok()?;
    let text = format!(
        "scheduled backups wait: their place has the backups of another cluster, last saved on {}",
        time.strftime("%Y-%m-%d")
    );
    let advice = "after a loss of all boards, bring that cluster back with bramble restore --cluster; otherwise run bramble backup";
    Some(Condition::new(ConditionKind::BackupOfOtherCluster, text).advise(advice))
}

/// The local volumes that are on the data disk of a place, and have no backup at the other place.
fn of_data_disk(cluster: &ClusterView, place: BackupPlace, secret: &Secret) -> Option<Condition> {
    let repository = REPOSITORY.get(&secret.spec)?;
    let disk = model::disk_of_path(&repository)?;
    let shares = |volume: &&Arc<LocalVolume>| {
        let elsewhere = if place.is_first() {
            &volume.second_backup
        } else {
            &volume.last_backup
        };
        let is_there = volume
            .primary()
            .is_some_and(|copy| copy.data_disk.as_deref() == Some(disk));
        is_there && elsewhere.is_none() && !is_of_rehearsal(&volume.name)
    };
    let names: Vec<String> = cluster
        .view
        .local_volumes()
        .filter(shares)
        .map(|volume| volume.name.clone())
        .collect();
    let text = notice![
        format!("these volumes are on {disk}, beside their only backups: "),
        Notice::volumes(&names)
    ];
    let advice = "move them to another disk (bramble volume move), or add a second place (bramble backup init --second)";
    (!names.is_empty()).then(|| Condition::new(ConditionKind::BackupSharesDisk, text).advise(advice))
}

/// The volumes and folders that their boards have found on a place's disk, without a backup on another disk.
fn of_shared_disk(cluster: &ClusterView, place: BackupPlace) -> Option<Condition> {
    let at_risk = |volume: &Arc<LocalVolume>| {
        let records = [&volume.last_backup, &volume.second_backup];
        let disk = records[place as usize].as_ref()?.shared_disk?;
        let is_safe = records.into_iter().flatten().any(|one| one.shared_disk.is_none());
        // One warning is enough while both places are on that disk.
        let is_told = !place.is_first() && volume.last_backup.is_some();
        (!is_safe && !is_told).then(|| (volume.name.clone(), disk))
    };
    let (names, disks): (Vec<String>, Vec<SharedDisk>) =
        cluster.view.local_volumes().filter_map(at_risk).unzip();
    if names.is_empty() {
        return None;
    }

    // The owner was warned when the repository was created on the board's own disk.
    let severity = if disks.contains(&SharedDisk::Other) {
        Severity::Warning
    } else {
        Severity::Hint
    };
    let text = notice![
        "one disk has both these files and their only backups: ",
        Notice::volumes(&names)
    ];
    let advice = "add a second place (bramble backup init --second), or move the files to another disk, and run bramble backup";
    Some(
        Condition::new(ConditionKind::BackupSharesDisk, text)
            .advise(advice)
            .with_severity(severity),
    )
}

fn of_missed_write(cluster: &ClusterView) -> Option<Condition> {
    let board = cluster
        .view
        .place_status(BackupPlace::First)
        .missed_write_on
        .clone()?;
    if cluster.view.setting(BACKUP_TRACING) == Some(false) {
        return None;
    }

    let text = format!(
        "the kernel of {board} did not report a write during a backup, which was therefore repeated. Backups no \
         longer trace writes, and pause large databases for longer"
    );
    let advice = "accept that with bramble swarm settings backup_tracing=false";
    Some(Condition::new(ConditionKind::BackupTracingFailed, text).advise(advice))
}

fn of_damage(place: BackupPlace, status: &PlaceStatus) -> Option<Condition> {
    let damage = status.damage.as_ref()?;
    let condition = Condition::new(
        ConditionKind::BackupDamaged,
        format!("the backups{} are damaged: {damage}", place.suffix()),
    );
    Some(condition.advise(match status.is_unrepaired {
        true => {
            "new backups may lack files too until the damage is repaired: run bramble backup check, then bramble \
             backup. An append-only server has to allow deleting for the repair"
        }
        false => "run bramble backup, then bramble backup check; replace the disk if the damage recurs",
    }))
}

/// `first`: the secret with the schedule.
fn of_schedule(
    cluster: &ClusterView,
    place: BackupPlace,
    secret: &Secret,
    first: &Secret,
) -> Option<Condition> {
    let schedule = SCHEDULE.get(&first.spec);
    if schedule.is_none() && !place.is_first() {
        return None;
    }
    let status = cluster.view.place_status(place);
    let last = status.last_start;
    if let Some(reason) = &status.failure {
        let failed = Condition::new(
            ConditionKind::BackupFailed,
            format!("the last scheduled backup{} failed: {reason}", place.suffix()),
        );
        return Some(
            failed
                .since(last)
                .advise("fix the cause, then run bramble backup"),
        );
    }
    let schedule = Schedule::parse(&schedule?).ok()?;
    let began = counted_from(secret, last, first, cluster.now);
    let (due, limit) = if status.is_unfinished {
        (began, DURATION_LIMIT)
    } else if cluster.view.operations().any(|one| !one.status.state.has_ended()) {
        // It waits for the backup at the other place, or for the restore of the cluster.
        (schedule.after(began)?, DURATION_LIMIT)
    } else {
        (schedule.after(began)?, START_GRACE)
    };
    (cluster.seconds_since(due) > limit).then(|| {
        let overdue = Condition::new(
            ConditionKind::BackupOverdue,
            format!("the scheduled backup{} is overdue", place.suffix()),
        );
        overdue.since(due).advise("run bramble backup")
    })
}

fn of_unsaved_volumes(
    cluster: &ClusterView,
    place: BackupPlace,
    left_out: &[(Arc<Node>, Vec<String>)],
) -> Option<Condition> {
    let has_files = |volume: &LocalVolume| {
        !volume.is_folder()
            && !is_of_rehearsal(&volume.name)
            && volume
                .primary()
                .is_some_and(|copy| copy.contents == Contents::Files)
    };
    let local = cluster.view.local_volumes().filter(|volume| {
        has_files(volume) && [&volume.last_backup, &volume.second_backup][place as usize].is_none()
    });
    let replicated = cluster.view.volumes().filter(|volume| {
        [&volume.last_backup, &volume.second_backup][place as usize].is_none()
            && !is_being_filled(&volume.spec.name)
    });
    let names = local
        .map(|volume| &volume.name)
        .chain(replicated.map(|volume| &volume.spec.name));
    let mut names: Vec<String> = names.cloned().collect();
    names.retain(|name| left_out.iter().all(|(_, names)| !names.contains(name)));
    names.sort();
    let (text, advice, action) = match cluster.view.backup_place(place).is_some() {
        false => (
            "these volumes have no backup",
            "set up backups with bramble backup init",
            RemedyAction::SetUpBackups,
        ),
        // Earlier releases did not record their backups.
        true => (
            "no complete backup is recorded for these volumes",
            "run bramble backup",
            RemedyAction::BackUp,
        ),
    };
    (!names.is_empty()).then(|| {
        Condition::new(
            ConditionKind::NoBackup,
            notice![text, place.suffix(), ": ", Notice::volumes(&names)],
        )
        .advise(advice)
        .offer(action, "")
    })
}
