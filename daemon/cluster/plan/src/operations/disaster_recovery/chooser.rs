//! Chooses the snapshot of each lost copy, and names the newer snapshots that this choice passes over.

use super::anonymous::{Anonymous, Listing};
use super::store::RecoveryInput;
use crate::draft::Draft;
use crate::local_volumes;
use crate::operations::backups::apps::all_groups;
use management::places::HeldSnapshots;
use management::{LostVolume, Recovery};
use model::{
    AppSnapshot, BackupPlace, Contents, LocalCopy, LocalVolume, NodeId, ReplicatedVolume, Snapshot,
    SnapshotTag, Timestamp, VolumeBackup, VolumeUser, first_names, last_moment,
};
use std::collections::{BTreeMap, BTreeSet};

/// The newest snapshots of a volume that are held if they are passed over.
const MAX_PASSED_OVER: usize = 32;

pub(super) struct Chooser<'a> {
    input: &'a RecoveryInput,
    listing: &'a Listing,
    now: Timestamp,
    /// The snapshots of the last moment of each group of apps.
    moments: BTreeMap<String, &'a Snapshot>,
    /// The volumes that share no moment with the others of their apps.
    unmatched: BTreeSet<String>,
    /// The apps that wait for each volume.
    apps: BTreeMap<String, Vec<String>>,
    /// The app of each service and container.
    users: BTreeMap<String, String>,
    /// The folders that backups save.
    included: BTreeSet<String>,
    held: HeldSnapshots,
}

impl<'a> Chooser<'a> {
    pub fn new(
        draft: &Draft<'_>,
        input: &'a RecoveryInput,
        listing: &'a Listing,
        anonymous: &[Anonymous],
    ) -> Self {
        let users = draft
            .services()
            .into_iter()
            .map(|service| (service.spec.name.clone(), service.app().to_owned()));
        let mut chooser = Self {
            input,
            listing,
            now: draft.now,
            moments: BTreeMap::new(),
            unmatched: BTreeSet::new(),
            apps: BTreeMap::new(),
            users: users.collect(),
            held: draft.place_status(BackupPlace::First).held.clone(),
            included: crate::apps::scope::included(draft),
        };
        for group in all_groups(draft) {
            let apps: Vec<String> = group.iter().map(|app| app.name.clone()).collect();
            let named: BTreeSet<String> = group.into_iter().flat_map(|app| app.volumes).collect();
            let own = anonymous.iter().filter(|one| apps.contains(&one.app));
            let own = own.map(|one| one.name.clone()).collect();
            chooser.add_group(&apps, Vec::from_iter(named), own);
        }
        // Caches and the volumes of global services are in no group, but a task that started early would create them empty.
        for service in draft.services() {
            let mounts = draft
                .tasks_of(&service.id)
                .flat_map(|task| local_volumes::mounts(draft, task));
            for mount in mounts {
                let apps = chooser.apps.entry(mount.name.clone()).or_default();
                if !apps.iter().any(|app| app == service.app()) {
                    apps.push(service.app().to_owned());
                }
            }
        }
        chooser
    }

    fn add_group(&mut self, apps: &[String], mut named: Vec<String>, anonymous: Vec<String>) {
        let all: Vec<&'a Snapshot> = self.listing.snapshots.iter().collect();
        for volume in named.iter().chain(&anonymous) {
            self.apps.insert(volume.clone(), apps.to_vec());
        }
        named.retain(|name| all.iter().any(|one| one.volume() == Some(name)));
        let of_named = last_moment(&all, &named);
        let volumes = [named, anonymous].concat();
        // An anonymous volume that later moments lack must not take the named ones back in time.
        let is_last =
            |moment: &Vec<&Snapshot>| of_named.as_ref().is_none_or(|last| last[0].id == moment[0].id);
        let moment = last_moment(&all, &volumes).filter(is_last);
        let moment = moment.or(of_named).unwrap_or_default();
        if volumes.len() > 1 {
            self.unmatched.extend(volumes.iter().skip(moment.len()).cloned());
        }
        self.moments.extend(volumes.into_iter().zip(moment));
    }

    /// Takes a volume from the snapshot that an earlier restore chose, as its app's other volumes are of that moment.
    pub fn prefer(&mut self, name: &str, recorded: [&Option<VolumeBackup>; 2]) {
        let is_recorded = |one: &&Snapshot| {
            one.is_whole() && recorded.into_iter().flatten().any(|last| last.snapshot == one.id)
        };
        if let Some(snapshot) = self.listing.snapshots.iter().rfind(is_recorded) {
            self.moments.insert(name.to_owned(), snapshot);
            self.unmatched.remove(name);
        }
    }

    pub fn add_replicated(&self, recovery: &mut Recovery, volume: &ReplicatedVolume) {
        let first = volume.copies.first().map(|copy| &copy.node);
        let from = volume.writer.as_ref().or(first).cloned().unwrap_or_default();
        self.add(recovery, &volume.spec.name, &from, &|one| !one.twin, false);
    }

    pub fn add_copy(&self, recovery: &mut Recovery, volume: &LocalVolume, copy: &LocalCopy) {
        let (name, board) = (&volume.name, &copy.board);
        let has_survived = self.input.is_same_card && copy.node == self.input.me;
        let is_saved = self.included.contains(name)
            && self
                .listing
                .snapshots
                .iter()
                .any(|one| one.volume() == Some(name));
        if (volume.is_folder() || copy.contents == Contents::Device) && (has_survived || !is_saved) {
            let is_in_use = copy.users.iter().any(|user| self.app_of(user).is_some());
            let is_part = self
                .included
                .iter()
                .any(|outer| outer != name && model::data_contains(outer, name));
            if is_in_use && !has_survived && !is_part {
                recovery.missing.push(format!("{} of {board}, as backups don't have it: docker service ps shows how its services continue", volume.title()));
            }
            return;
        }
        let is_twin = volume.primary() != Some(copy);
        // Earlier releases do not mark the backups of twins.
        let is_of_twin = |one: &Snapshot| {
            let mut others = volume.copies.iter().filter(|other| other.board != *board);
            one.twin || others.any(|other| other.has_data() && other.board == one.host)
        };
        let fits = |one: &Snapshot| match is_twin {
            true => one.host == *board,
            false => !is_of_twin(one),
        };
        let Some(added) = self.add(recovery, name, &copy.node, &fits, is_twin) else {
            return;
        };
        added.disk.clone_from(&copy.data_disk);
        if added.apps.is_empty() {
            let apps = copy.users.iter().filter_map(|user| self.app_of(user));
            added.apps = Vec::from_iter(apps.collect::<BTreeSet<_>>());
        }
    }

    fn app_of(&self, user: &VolumeUser) -> Option<String> {
        match user {
            VolumeUser::Service(name, _) | VolumeUser::Container(name) => self.users.get(name).cloned(),
            VolumeUser::Project(name) => self.users.values().find(|app| *app == name).cloned(),
        }
    }

    /// The snapshot of the volume's moment, or else its last whole one that `fits`, or else the last one that does.
    fn choose(&self, name: &str, fits: &dyn Fn(&Snapshot) -> bool, is_twin: bool) -> Option<&'a Snapshot> {
        let fitting = || {
            let all = self.listing.snapshots.iter().rev();
            all.filter(|one| one.volume() == Some(name) && fits(one))
        };
        let of_moment = self.moments.get(name).copied().filter(|_| !is_twin);
        of_moment
            .or_else(|| fitting().find(|one| one.is_whole()))
            .or_else(|| fitting().next())
    }

    fn add<'r>(
        &self,
        recovery: &'r mut Recovery,
        name: &str,
        from: &NodeId,
        fits: &dyn Fn(&Snapshot) -> bool,
        is_twin: bool,
    ) -> Option<&'r mut LostVolume> {
        let mut note = |problem: String| {
            if !recovery.missing.contains(&problem) {
                recovery.missing.push(problem);
            }
        };
        let Some(snapshot) = self.choose(name, fits, is_twin) else {
            note(format!(
                "volume {name} has no backup: bramble volume start-empty {name} continues without it"
            ));
            return None;
        };
        let apps = self.apps.get(name).cloned().unwrap_or_default();
        if let Some(defect) = snapshot.defect() {
            note(format!(
                "a complete backup of {name}: the restored one is {defect}"
            ));
        }
        if self.unmatched.contains(name) {
            note(format!(
                "a backup of {} at one moment: its volumes are from their last backups, and may not match",
                first_names(&apps)
            ));
        }
        let later = self.listing.snapshots.iter().rev();
        let later = later.take_while(|one| one.id != snapshot.id);
        let newer: Vec<&Snapshot> = later
            .filter(|one| one.volume() == Some(name) && fits(one))
            .collect();
        let held = newer.iter().take(MAX_PASSED_OVER).rev();
        let notices = [self.held.loss_notice(snapshot), self.offer(snapshot, &newer)];
        recovery.volumes.push(LostVolume {
            name: name.to_owned(),
            source: self.listing.sources.get(&snapshot.id).cloned(),
            from: from.clone(),
            apps,
            is_twin,
            backup: VolumeBackup {
                time: snapshot.timestamp(),
                snapshot: snapshot.id.clone(),
                bytes: snapshot.size,
                repository: self.input.repository.clone(),
                shared_disk: None,
            },
            passed_over: held.map(|one| self.describe(one)).collect(),
            offer: notices
                .into_iter()
                .flatten()
                .reduce(|loss, offer| format!("{loss} {offer}")),
            ..LostVolume::default()
        });
        recovery.volumes.last_mut()
    }

    fn describe(&self, snapshot: &Snapshot) -> AppSnapshot {
        AppSnapshot {
            volume: snapshot.subject().to_owned(),
            snapshot: snapshot.id.clone(),
            time: snapshot.timestamp(),
            source: self.listing.sources.get(&snapshot.id).cloned(),
            ..AppSnapshot::default()
        }
    }

    /// Tells the owner of the newest snapshot that is passed over. `newer`: the newest first.
    fn offer(&self, chosen: &Snapshot, newer: &[&Snapshot]) -> Option<String> {
        let newest = newer.first()?;
        let reason = match newest.tag(SnapshotTag::Read) {
            _ if newest.damaged => "is damaged",
            _ if !newest.incomplete => "is not of one moment with the other volumes of its app",
            Some(_) => "has all its files, but the backup of its app was incomplete",
            None => "is incomplete",
        };
        let others = match newer.len() {
            1 => "It is kept".to_owned(),
            count => format!("It is the newest of {count}, which are kept"),
        };
        Some(format!(
            "{} comes back as it was {} ago. Its newer backup {} from {} ago is passed over: it {reason}. {others}: {}",
            chosen.subject(),
            age(chosen, self.now),
            newest.short_id(),
            age(newest, self.now),
            self.describe(newest)
                .restore_command(self.input.operation.1.place)
        ))
    }
}

fn age(snapshot: &Snapshot, now: Timestamp) -> String {
    match (now.as_second() - snapshot.timestamp().as_second()).max(0) {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7200 => format!("{} minutes", seconds / 60),
        seconds @ 7200..172_800 => format!("{} hours", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
