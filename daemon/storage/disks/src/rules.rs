//! Decisions about disks. Pure.

use crate::Cluster;
use crate::content::{Content, Identity};
use crate::device::Activity;
use crate::known::Record;
use fsutil::space::Space;
use model::{
    Condition, ConditionKind, DataDisk, DiskAction, DiskLocation, DiskState, LocalVolume, RemedyAction,
    Severity, first_names, size_in_words,
};
use std::collections::BTreeSet;

/// A smaller disk is hardly worth a file system, and may be the boot loader of a gadget.
const MIN_SIZE: u64 = 64 << 20;

/// The state that a data disk is to have. `record`: the board's record of that name. `plug`: the disk's [`crate::device::Device::plug`].
///
/// Anybody can read a cluster's id from its certificates, and mark a disk with it. So a disk that is new to the board must also be known to the cluster.
pub(crate) fn wanted(
    identity: &Identity,
    record: Option<&Record>,
    cluster: &Cluster,
    plug: &str,
) -> DiskState {
    let is_known = record.is_some() || cluster.disks.contains(&identity.name);
    let is_own = is_known && !cluster.id.is_empty() && identity.cluster == cluster.id;
    match record {
        _ if !is_own && record.is_none_or(|record| record.cluster != identity.cluster) => {
            DiskState::OtherCluster
        }
        Some(record) if record.ejected.as_deref() == Some(plug) => DiskState::Ejected,
        _ => DiskState::InUse,
    }
}

/// True if no request was completed between two looks, though some were waiting.
pub(crate) fn is_stalled(before: Activity, now: Activity) -> bool {
    before.in_flight > 0 && now.in_flight > 0 && before.completed == now.completed
}

/// True of the states in which a disk may be erased.
pub(crate) fn is_erasable(disk: &DataDisk) -> bool {
    use DiskState::{Ejected, Failed, OtherCluster, Unused};
    matches!(disk.state, Unused | OtherCluster | Ejected | Failed) && disk.size >= MIN_SIZE
}

/// True of a disk with backups and this cluster's mark that the board has not recognised, as while there is no leader. It must not be erased.
pub(crate) fn awaits_recognition(state: DiskState, content: &Content, cluster: &str) -> bool {
    let is_marked = |identity: &Identity| !cluster.is_empty() && identity.cluster == cluster;
    state == DiskState::OtherCluster
        && content.has_backups
        && content.identity.as_ref().is_some_and(is_marked)
}

/// Refuses an action that the disk's state does not allow.
pub(crate) fn check(disk: &DataDisk, action: &DiskAction) -> Result<(), String> {
    use DiskAction::{Adopt, Eject, Erase, Forget, Use};
    use DiskState::{Busy, Ejected, Failed, InUse, Mounted, OtherCluster, System};
    let (id, is_data_disk) = (disk.id(), disk.name.is_some());
    let reason = match (action, disk.state) {
        (Forget, _) if disk.path.is_none() => "is no data disk of this board".to_owned(),
        (Forget, InUse | Busy | Ejected) if disk.device.is_some() => {
            "is plugged in: eject it, and unplug it first".to_owned()
        }
        (Forget, _) | (Eject, InUse | Ejected) | (Use | Adopt, InUse) => return Ok(()),
        (_, System) => "has the board's system".to_owned(),
        (_, Mounted) => "is mounted, or in use by another program: unmount it on its board first".to_owned(),
        (_, Busy) => format!("is busy ({}): try again", disk.message),
        (Eject, _) => "is not in use, so it can be unplugged".to_owned(),
        (Erase(_), InUse) => format!("is in use: eject it first (bramble disk eject {id})"),
        (Erase(_), _) if disk.size < MIN_SIZE => format!("has only {}", size_in_words(disk.size)),
        (Erase(_), OtherCluster) if disk.consent.is_none() && disk.has_backups => {
            "has backups of this cluster, so it was not erased: take it over with --adopt".to_owned()
        }
        (Erase(_), _) if disk.consent.is_none() => format!("can't be used: {}", disk.message),
        (Erase(consent), _) if disk.consent.as_ref() == Some(consent) => return Ok(()),
        (Erase(_), _) => {
            "is not the disk that you were shown, or its content has changed; nothing was erased".to_owned()
        }
        (Use, Ejected | Failed) | (Adopt, OtherCluster | Ejected | Failed) if is_data_disk => return Ok(()),
        (Use, OtherCluster) => "is not known to this cluster: take it over with --adopt".to_owned(),
        (Use | Adopt, _) => "is no data disk yet, and must be erased to become one".to_owned(),
    };
    Err(format!("{id} {reason}"))
}

/// The conditions of a board with these disks.
pub fn conditions(disks: &[DataDisk]) -> Vec<Condition> {
    let known = disks.iter().filter(|disk| disk.path.is_some());
    known
        .flat_map(|disk| [state_condition(disk), space_condition(disk)])
        .flatten()
        .collect()
}

fn state_condition(disk: &DataDisk) -> Option<Condition> {
    let id = disk.id();
    let title = format!("data disk {id} ({})", disk.summary());
    let volumes = match disk.volumes.is_empty() {
        true => String::new(),
        false => format!(", with the volumes {}", first_names(&disk.volumes)),
    };
    let plug = format!("plug it into any board; if it is gone for good: bramble disk forget {id}");
    let missing = |what: &str| Condition::new(ConditionKind::DiskMissing, format!("{title} {what}{volumes}"));
    Some(match disk.state {
        DiskState::InUse => Condition::new(
            ConditionKind::DiskFailing,
            format!("{title} may fail soon: {}", disk.health.problem()?),
        )
        .advise("make a backup, and move its volumes to another disk"),
        DiskState::Failed => Condition::new(
            ConditionKind::DiskFailing,
            format!("{title} has failed: {}", disk.message),
        )
        .with_severity(Severity::Critical)
        .advise(format!(
            "check its cable and power, then plug it in again, or run bramble disk use {id}"
        ))
        .offer(RemedyAction::UseDisk, id),
        DiskState::Busy => missing(&format!("is busy ({})", disk.message)).with_severity(Severity::Hint),
        DiskState::Ejected if disk.device.is_some() => missing("was ejected")
            .with_severity(Severity::Hint)
            .advise(format!("unplug it, or run bramble disk use {id}"))
            .offer(RemedyAction::UseDisk, id),
        DiskState::Ejected => missing("was ejected")
            .with_severity(Severity::Hint)
            .advise(plug)
            .offer(RemedyAction::ForgetDisk, id),
        DiskState::Missing => missing("is missing")
            .advise(plug)
            .offer(RemedyAction::ForgetDisk, id),
        _ => missing(&format!(
            "is plugged in, but can't be used ({})",
            disk.state.as_str()
        ))
        .advise(format!("run bramble disk use {id}"))
        .offer(RemedyAction::UseDisk, id),
    })
}

fn space_condition(disk: &DataDisk) -> Option<Condition> {
    let space = Space {
        total: disk.size,
        free: disk.free?,
    };
    let message = format!("data disk {} is nearly full", disk.id());
    let condition = Condition::new(ConditionKind::DiskFull, message)
        .advise("remove files, or move a volume to another disk");
    (space.free < space.reserve()).then_some(condition)
}

/// The names of the data disks that belong to the cluster: the store has volumes or a place of backups on them, or another board has them on
/// record. `places`: the locations of the backups.
pub fn known_to_cluster(
    volumes: Vec<LocalVolume>,
    places: &[String],
    elsewhere: Vec<DataDisk>,
) -> BTreeSet<String> {
    let of_backups = places
        .iter()
        .filter_map(|place| Some(DiskLocation::parse(place)?.disk.to_owned()));
    let copies = volumes.into_iter().flat_map(|volume| volume.copies);
    let recorded = elsewhere
        .into_iter()
        .filter(|disk| disk.path.is_some())
        .filter_map(|disk| disk.name);
    copies
        .filter_map(|copy| copy.data_disk)
        .chain(of_backups)
        .chain(recorded)
        .collect()
}

/// True if a board may forget its disk: the disk is not plugged in there, and another board uses it.
pub fn has_moved(own: &DataDisk, elsewhere: &[DataDisk]) -> bool {
    let uses_it = |other: &DataDisk| other.state == DiskState::InUse && other.name == own.name;
    own.device.is_none() && elsewhere.iter().any(uses_it)
}

#[cfg(test)]
mod tests {
    use super::*;
    use DiskState::*;

    const STATES: [DiskState; 9] = [
        Unused,
        OtherCluster,
        Mounted,
        System,
        InUse,
        Ejected,
        Missing,
        Failed,
        Busy,
    ];

    fn disk(state: DiskState) -> DataDisk {
        DataDisk {
            name: (state != Unused).then_some("disk-00000001".to_owned()),
            device: (state != Missing).then_some("sda".to_owned()),
            path: (state != Unused).then_some("/disk".to_owned()),
            consent: (state != Missing).then_some("shown".to_owned()),
            size: 1 << 40,
            state,
            ..DataDisk::default()
        }
    }

    #[test]
    fn a_missing_disk_is_forgotten_only_once_another_board_uses_it() {
        for state in STATES {
            assert_eq!(
                has_moved(&disk(Missing), &[disk(state)]),
                state == InUse,
                "{state:?}"
            );
        }
        let another = DataDisk {
            name: Some("disk-00000002".to_owned()),
            ..disk(InUse)
        };
        assert!(!has_moved(&disk(Missing), &[another]));
        assert!(
            !has_moved(&disk(Ejected), &[disk(InUse)]),
            "the other board has a clone"
        );
    }

    #[test]
    fn a_disk_that_another_board_merely_sees_is_not_known_to_the_cluster() {
        let seen = DataDisk {
            path: None,
            ..disk(OtherCluster)
        };
        assert!(known_to_cluster(Vec::new(), &[], vec![seen]).is_empty());
        let known = known_to_cluster(Vec::new(), &[], vec![disk(Missing)]);
        assert_eq!(Vec::from_iter(known), ["disk-00000001"]);
    }

    #[test]
    fn the_disk_of_the_backups_is_known_and_never_erased_as_a_strangers() {
        let places = ["lost:/state/disks/disk-00000001/backups".to_owned()];
        let known = known_to_cluster(Vec::new(), &places, Vec::new());
        assert_eq!(Vec::from_iter(known), ["disk-00000001"]);
        let content = Content {
            identity: Some(Identity {
                cluster: "a".to_owned(),
                ..Identity::default()
            }),
            has_backups: true,
            ..Content::default()
        };
        assert!(awaits_recognition(OtherCluster, &content, "a"));
        assert!(!awaits_recognition(OtherCluster, &content, "b"));
        assert!(!awaits_recognition(Ejected, &content, "a"));
    }

    #[test]
    fn a_disk_is_mounted_only_by_its_cluster_or_by_a_board_that_had_it() {
        let state = |marked: &str, record: Option<(&str, Option<&str>)>, cluster: &str| {
            let identity = Identity {
                cluster: marked.to_owned(),
                ..Identity::default()
            };
            let record = record.map(|(cluster, ejected)| Record {
                cluster: cluster.to_owned(),
                ejected: ejected.map(str::to_owned),
                ..Record::default()
            });
            let (id, disks) = (cluster.to_owned(), [identity.name.clone()].into());
            wanted(&identity, record.as_ref(), &Cluster { id, disks }, "now")
        };
        let (id, disks) = ("a".to_owned(), [].into());
        let forged = Identity {
            cluster: id.clone(),
            ..Identity::default()
        };
        assert_eq!(wanted(&forged, None, &Cluster { id, disks }, "now"), OtherCluster);
        assert_eq!(state("a", None, "a"), InUse);
        assert_eq!(state("a", Some(("a", None)), ""), InUse, "early in a boot");
        assert_eq!([state("b", None, "a"), state("", None, "")], [OtherCluster; 2]);
        assert_eq!(state("b", Some(("a", None)), "a"), OtherCluster, "adopted since");
        assert_eq!(state("a", Some(("a", Some("now"))), "a"), Ejected);
        assert_eq!(state("a", Some(("a", Some("before"))), "a"), InUse);
    }

    #[test]
    fn each_action_is_allowed_in_few_states() {
        let allowed = |action: DiskAction| {
            let states = STATES
                .into_iter()
                .filter(|state| check(&disk(*state), &action).is_ok());
            states.collect::<Vec<_>>()
        };
        assert_eq!(
            allowed(DiskAction::Erase("shown".to_owned())),
            [Unused, OtherCluster, Ejected, Failed]
        );
        for other in ["", "other"] {
            assert_eq!(allowed(DiskAction::Erase(other.to_owned())), []);
        }
        assert_eq!(allowed(DiskAction::Use), [InUse, Ejected, Failed]);
        assert_eq!(allowed(DiskAction::Eject), [InUse, Ejected]);
        assert_eq!(
            allowed(DiskAction::Forget),
            [OtherCluster, Mounted, System, Missing, Failed]
        );
    }

    #[test]
    fn only_disks_that_the_board_has_used_have_conditions() {
        let kinds = |disk: DataDisk| {
            conditions(&[disk])
                .iter()
                .map(|one| (one.kind.as_str(), one.is_warning()))
                .collect::<Vec<_>>()
        };
        assert_eq!(kinds(disk(InUse)), []);
        assert_eq!(
            kinds(DataDisk {
                path: None,
                ..disk(Failed)
            }),
            []
        );
        assert_eq!(kinds(disk(Missing)), [("disk-missing", true)]);
        assert_eq!(kinds(disk(Ejected)), [("disk-missing", false)]);
        let mut worn = DataDisk {
            free: Some(1 << 20),
            ..disk(InUse)
        };
        worn.health.io_errors = 50;
        assert_eq!(kinds(worn), [("disk-failing", true), ("disk-full", true)]);
    }

    #[test]
    fn an_idle_or_slow_disk_is_not_stalled() {
        let at = |completed, in_flight| Activity {
            completed,
            in_flight,
            ..Activity::default()
        };
        assert!(is_stalled(at(5, 1), at(5, 3)));
        assert!(
            !is_stalled(at(5, 0), at(5, 0))
                && !is_stalled(at(5, 0), at(5, 1))
                && !is_stalled(at(5, 9), at(6, 9))
        );
    }
}
