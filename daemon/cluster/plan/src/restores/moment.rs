//! Chooses the snapshots of one moment.

use super::passed_over;
use management::BackupListing;
use model::errdefs::Error;
use model::{AppSnapshot, Snapshot, SnapshotTag, is_anonymous_name};

/// The newest whole snapshots of these volumes that are of one moment, in the order of the names.
pub(super) fn last_whole<'s>(all: &'s [Snapshot], volumes: &[String]) -> Option<Vec<&'s Snapshot>> {
    // Snapshots of early releases have no moment, and a single volume needs none.
    if let [only] = volumes {
        let is_usable = |one: &&Snapshot| one.volume() == Some(only) && one.is_whole() && !one.twin;
        return all.iter().rfind(is_usable).map(|snapshot| vec![snapshot]);
    }
    model::last_moment(&Vec::from_iter(all), volumes)
}

/// The snapshots that take an app back to one moment.
#[derive(Debug, Default)]
pub(super) struct Moment {
    /// Of the app's named volumes, and of its anonymous ones.
    pub snapshots: Vec<Snapshot>,
    /// The volumes' newer snapshots, whose moments are incomplete.
    pub passed_over: Vec<AppSnapshot>,
    /// The moment's snapshots of volumes that the app no longer mounts.
    pub unmounted: Vec<Snapshot>,
}

/// The moment of the snapshot whose ID has this prefix, or else the app's last complete moment. `volumes` are
/// the app's named volumes.
pub(super) fn choose(
    listing: &BackupListing,
    app: &str,
    volumes: &[String],
    id: Option<&str>,
) -> Result<Moment, Error> {
    let all = id.map_or_else(|| listing.candidates(), |_| listing.snapshots.clone());
    let mut usable: Vec<&Snapshot> = all.iter().filter(|one| !one.twin).collect();
    if let Some(id) = id {
        let chosen = all.iter().find(|one| one.has_id(id));
        let chosen = chosen
            .ok_or_else(|| Error::NotFound(format!("no backup has the id {id}: see bramble backup ls")))?;
        usable.retain(|one| one.tag(SnapshotTag::Moment) == chosen.tag(SnapshotTag::Moment));
    }

    let is_of_app = |one: &Snapshot| one.values(SnapshotTag::App).any(|name| name == app);
    let is_anonymous = |one: &Snapshot| {
        let is_unnamed = |name: &str| is_anonymous_name(name) && !volumes.iter().any(|own| own == name);
        one.volume().is_some_and(is_unnamed) && is_of_app(one)
    };

    // A volume that was added after the backup stays as it is.
    let mut saved = volumes.to_vec();
    saved.retain(|name| usable.iter().any(|one| one.volume() == Some(name)));
    let named = model::last_moment(&usable, &saved);

    let first = match &named {
        Some(named) => named.first(),
        None if saved.is_empty() => usable.iter().rfind(|one| is_anonymous(one) && one.is_whole()),
        None => None,
    };
    let Some(moment) = first.copied().and_then(|first| first.tag(SnapshotTag::Moment)) else {
        return Err(Error::NotFound(format!(
            "{app} has no such complete backup of one moment: see bramble backup ls, and restore single \
             volumes with --volume"
        )));
    };
    usable.retain(|one| one.tag(SnapshotTag::Moment) == Some(moment));

    let anonymous = usable.iter().copied().filter(|one| is_anonymous(one));
    let snapshots: Vec<Snapshot> = named.into_iter().flatten().chain(anonymous).cloned().collect();

    let newer = |chosen: &Snapshot| match id {
        None => passed_over::newer_than(chosen, &all),
        Some(_) => passed_over::incomplete_after(chosen, &all),
    };
    usable.retain(|one| is_of_app(one) && snapshots.iter().all(|chosen| chosen.volume() != one.volume()));

    Ok(Moment {
        unmounted: usable.into_iter().cloned().collect(),
        passed_over: snapshots.iter().flat_map(newer).collect(),
        snapshots,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a snapshot of the app `shop`: its volume (`a` is anonymous), its moment, and `i` if it is incomplete.
    fn moment(words: &str, volumes: &[&str], id: Option<&str>) -> Option<Moment> {
        let snapshot = |id: &str| Snapshot {
            id: id.to_owned(),
            path: format!(
                "/volumes/{}",
                id[..1].repeat(if id.starts_with('a') { 64 } else { 1 })
            ),
            incomplete: id.ends_with('i'),
            tags: vec![SnapshotTag::Moment.with(&id[1..2]), SnapshotTag::App.with("shop")],
            ..Snapshot::default()
        };
        let listing = BackupListing {
            snapshots: words.split(' ').map(snapshot).collect(),
            unreadable: Vec::new(),
            cluster: None,
        };
        let volumes: Vec<String> = volumes.iter().map(|name| (*name).to_owned()).collect();
        choose(&listing, "shop", &volumes, id).ok()
    }

    fn chosen(words: &str, volumes: &[&str], id: Option<&str>) -> Option<String> {
        let moment = moment(words, volumes, id)?;
        let ids = |all: &[Snapshot]| Vec::from_iter(all.iter().map(|one| one.id.as_str())).join(" ");
        let newer = Vec::from_iter(moment.passed_over.iter().map(|one| one.snapshot.as_str()));
        Some(format!("{} | {}", ids(&moment.snapshots), newer.join(" ")))
    }

    #[test]
    fn a_moment_has_the_anonymous_volumes_too() {
        assert_eq!(chosen("d1 a1 d2 a2", &["d"], None).unwrap(), "d2 a2 | ");
        assert_eq!(
            chosen("d1 a1 d2 a2", &["d", "new"], Some("a1")).unwrap(),
            "d1 a1 | "
        );
        assert_eq!(chosen("a1 a2", &[], None).unwrap(), "a2 | ");
    }

    #[test]
    fn a_volume_that_the_app_no_longer_mounts_is_named() {
        let unmounted = moment("d1 p1 d2 p2 a2", &["d"], None).unwrap().unmounted;
        assert_eq!(Vec::from_iter(unmounted.iter().map(|one| &one.id)), ["p2"]);
    }

    #[test]
    fn newer_snapshots_of_incomplete_moments_are_named() {
        assert_eq!(
            chosen("d1 p1 d2i p2i p3i", &["d", "p"], None).unwrap(),
            "d1 p1 | d2i p2i p3i"
        );
        // The power failed before the database's snapshot was written.
        assert_eq!(chosen("d1 p1 p2", &["d", "p"], None).unwrap(), "d1 p1 | p2");
        assert_eq!(chosen("d1 p1 d2i p2i", &["d", "p"], Some("p2")), None);
        assert_eq!(chosen("d1i a1", &["d"], None), None);
    }
}
