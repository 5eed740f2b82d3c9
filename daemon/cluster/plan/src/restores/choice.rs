//! Chooses the snapshot of one volume. Several boards may have volumes of the same name, so the last backup
//! of that name may be a twin's.

use model::errdefs::Error;
use model::{LocalCopy, LocalVolume, Snapshot};

/// The backups of a volume, the oldest first.
fn of_volume<'a>(all: &'a [Snapshot], name: &str) -> Result<Vec<&'a Snapshot>, Error> {
    let found: Vec<&Snapshot> = all.iter().filter(|one| one.volume() == Some(name)).collect();
    if found.is_empty() {
        return Err(Error::NotFound(format!(
            "there is no backup of a volume {name}: see bramble backup ls"
        )));
    }
    Ok(found)
}

/// The volume's only backup whose ID has this prefix.
pub(super) fn by_id<'a>(all: &'a [Snapshot], name: &str, id: &str) -> Result<&'a Snapshot, Error> {
    let mut fitting = of_volume(all, name)?;
    fitting.retain(|snapshot| snapshot.has_id(id));

    match fitting[..] {
        [only] => Ok(only),
        [] => Err(Error::NotFound(format!(
            "no backup of {name} has the id {id}: see bramble backup ls"
        ))),
        _ => Err(Error::Invalid(format!(
            "the id {id} matches several backups of {name}"
        ))),
    }
}

/// The last complete backup, or else the last backup. `copy` is the intended copy of the local volume, if the
/// cluster knows one.
pub(super) fn last<'a>(
    all: &'a [Snapshot],
    name: &str,
    copy: Option<(&LocalVolume, &LocalCopy)>,
) -> Result<&'a Snapshot, Error> {
    let mut found = of_volume(all, name)?;
    match copy {
        Some((volume, copy))
            if volume.primary() == Some(copy) && found.iter().any(|one| is_of_primary(one, volume, copy)) =>
        {
            found.retain(|one| is_of_primary(one, volume, copy));
        }
        Some((_, copy)) => found.retain(|one| one.host == copy.board),
        None if found.iter().any(|one| !one.twin) => found.retain(|one| !one.twin),
        None => {}
    }

    let whole = found.iter().rfind(|one| one.defect().is_none());
    whole.or(found.last()).copied().ok_or_else(|| {
        Error::NotFound(format!(
            "all backups of {name} are from other boards' volumes of that name. To use one anyway, pass \
             --snapshot ID (see bramble backup ls)"
        ))
    })
}

fn is_of_primary(snapshot: &Snapshot, volume: &LocalVolume, primary: &LocalCopy) -> bool {
    let is_recorded = volume
        .last_backup
        .as_ref()
        .is_some_and(|backup| backup.snapshot == snapshot.id);

    // Earlier releases do not mark twins' backups. A backup from a board without a twin must be of the
    // primary copy.
    let mut twins = volume
        .copies
        .iter()
        .filter(|other| other.node != primary.node && !other.is_superseded);
    is_recorded || !(snapshot.twin || twins.any(|twin| twin.board == snapshot.host))
}

/// Refuses to guess if the last backup may be that of a removed board's twin.
pub(super) fn check_certain(
    last: &Snapshot,
    all: &[Snapshot],
    volume: &LocalVolume,
    copy: &LocalCopy,
) -> Result<(), Error> {
    let is_own = |one: &Snapshot| one.path == last.path && one.host == copy.board && !one.twin;
    if last.host == copy.board || volume.last_backup.is_some() || !all.iter().any(is_own) {
        return Ok(());
    }

    Err(Error::Conflict(format!(
        "{} is on {}, but the last backup of that name was made on {} and may be of a different volume. \
         Choose a backup with --snapshot ID (see bramble backup ls)",
        volume.name, copy.board, last.host
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Contents, VolumeBackup};

    /// Each word is an id, whose first letter is the board. `t` marks a twin, `i` an incomplete backup.
    fn snapshots(ids: &str) -> Vec<Snapshot> {
        let snapshot = |id: &str| Snapshot {
            id: id.to_owned(),
            host: id[..1].to_owned(),
            path: "/volumes/db".to_owned(),
            twin: id.contains('t'),
            incomplete: id.contains('i'),
            ..Snapshot::default()
        };
        ids.split(' ').map(snapshot).collect()
    }

    /// With a copy on each board, of which the first is the primary one.
    fn volume(boards: &[&str]) -> LocalVolume {
        let mut volume = LocalVolume {
            chosen: Some(boards[0].into()),
            ..LocalVolume::default()
        };
        for board in boards {
            volume.copy_entry(&(*board).into(), board).contents = Contents::Files;
        }
        volume
    }

    #[test]
    fn the_last_whole_backup_is_taken_unless_one_is_named() {
        let all = snapshots("a1 a2 a3i b1t");
        assert_eq!(last(&all, "db", None).unwrap().id, "a2");
        assert_eq!(last(&all[2..], "db", None).unwrap().id, "a3i");
        assert_eq!(by_id(&all, "db", "a1").unwrap().id, "a1");
        assert!(
            by_id(&all, "db", "a").is_err()
                && by_id(&all, "db", "c").is_err()
                && last(&all, "web", None).is_err()
        );
    }

    #[test]
    fn a_twins_backup_is_not_taken_for_the_volumes() {
        let chosen = |ids: &str, boards: &[&str], meant: &str| {
            let (all, volume) = (snapshots(ids), volume(boards));
            let copy = volume.copy_on(&meant.into()).unwrap();
            last(&all, "db", Some((&volume, copy)))
                .ok()
                .map(|one| one.id.clone())
        };
        assert_eq!(chosen("a1 b1t", &["a"], "a").unwrap(), "a1");
        assert_eq!(
            chosen("a1 b1", &["a", "b"], "a").unwrap(),
            "a1",
            "saved by an earlier release"
        );
        assert_eq!(chosen("b1t a1", &["a", "b"], "b").unwrap(), "b1t");
        assert_eq!(chosen("b1", &["a"], "a").unwrap(), "b1", "it has moved since");
        assert_eq!(chosen("b1", &["a", "b"], "a"), None);
    }

    #[test]
    fn the_last_backup_of_a_removed_board_is_only_taken_if_the_store_knows_better() {
        let (all, mut volume) = (snapshots("a1 b1"), volume(&["a"]));
        let is_certain =
            |volume: &LocalVolume| check_certain(&all[1], &all, volume, &volume.copies[0]).is_ok();
        assert!(!is_certain(&volume));
        volume.last_backup = Some(VolumeBackup::default());
        assert!(is_certain(&volume));
    }
}
