//! The one list of an app's data, which restores and rehearsals read.

use super::data::{self, AppData, complete_copies};
use super::{anonymous, left_out};
use crate::draft::Draft;
use model::{BackupPlace, Contents, MountPoint, NodeId, Service, VolumeBackup};
use std::sync::Arc;

/// All of an app's data, with its last complete backups at one place.
pub(crate) struct Moment {
    /// Its named and anonymous volumes, sorted by name.
    pub volumes: Vec<MomentVolume>,
    /// What it mounts beside these, as phrases: `the folder /srv/photos`.
    pub left_out: Vec<String>,
}

/// A volume that backups save.
pub(crate) struct MomentVolume {
    /// Its name in the backup.
    pub name: String,
    /// The board that has or had it.
    pub node: Option<NodeId>,
    pub backup: Option<VolumeBackup>,
    /// The user of an anonymous volume.
    pub mounted: Option<MountPoint>,
    /// True if its board reports that it has no files, so that it needs no backup.
    pub is_empty: bool,
}

/// An app's data as of its last backups at a place.
pub(crate) fn last(draft: &Draft<'_>, app: &str, place: BackupPlace) -> Moment {
    let (object, members) = (draft.app(app), draft.members_of(app));
    let data = data::of(draft, &members);
    let named = data.saved_volumes().into_iter();
    let mut volumes: Vec<MomentVolume> = named
        .map(|name| tracked(draft, (&members, &data), name, place))
        .collect();
    for one in anonymous::volumes(draft, &object, &members, place) {
        // Compose names the anonymous volumes of a container that it recreates.
        if let Some(known) = volumes.iter_mut().find(|known| known.name == one.name) {
            known.backup = known.backup.take().or(one.backup);
            known.mounted = Some(one.mounted);
            continue;
        }
        volumes.push(MomentVolume {
            is_empty: one.is_empty(draft),
            name: one.name,
            node: Some(one.node),
            backup: one.backup,
            mounted: Some(one.mounted),
        });
    }
    volumes.sort_by(|a, b| a.name.cmp(&b.name));
    Moment {
        volumes,
        left_out: left_out::phrases(draft, &object, &members, &data)
            .into_iter()
            .map(|phrase| phrase.text)
            .collect(),
    }
}

/// A volume that has an object in the store.
fn tracked(
    draft: &Draft<'_>,
    (members, data): (&[Arc<Service>], &AppData),
    name: String,
    place: BackupPlace,
) -> MomentVolume {
    let at_place = |first: &Option<VolumeBackup>, second: &Option<VolumeBackup>| match place {
        BackupPlace::First => first.clone(),
        BackupPlace::Second => second.clone(),
    };
    if let Some(volume) = draft.volume_named(&name) {
        return MomentVolume {
            node: volume
                .writer
                .as_ref()
                .or_else(|| complete_copies(volume).next())
                .cloned(),
            backup: at_place(&volume.last_backup, &volume.second_backup),
            mounted: None,
            is_empty: false,
            name,
        };
    }
    let copy = data
        .local
        .iter()
        .find(|local| local.name == name)
        .and_then(|local| local.copy.as_ref());
    // The backup of another copy has another program's files.
    let volume = draft
        .local_volume(&name)
        .filter(|volume| volume.primary().is_none_or(|primary| Some(primary) == copy));
    MomentVolume {
        node: copy.map(|copy| copy.node.clone()),
        backup: volume.and_then(|volume| at_place(&volume.last_backup, &volume.second_backup)),
        mounted: taken_over(members, &name),
        is_empty: copy.is_some_and(|copy| copy.contents == Contents::Empty),
        name,
    }
}

/// The mount point at which a standalone container has an anonymous volume by its 64 digits.
fn taken_over(members: &[Arc<Service>], name: &str) -> Option<MountPoint> {
    let mut containers = members
        .iter()
        .filter(|member| member.standalone.is_some() && model::is_anonymous_name(name));
    containers.find_map(|member| {
        let mount = anonymous::mounts(member).find(|mount| mount.source.as_deref() == Some(name))?;
        Some(MountPoint {
            member: member.spec.name.clone(),
            target: mount.target.clone()?,
        })
    })
}
