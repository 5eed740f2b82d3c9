//! The backup repository of a [`Home`], and the effects of the boards' jobs on it.

use super::{Home, Snapshot, VOLUMES};
use crate::simulated::disks;
use crate::simulated::recorded_marks;
use management::*;
use model::*;
use rand::RngExt as _;

impl Home {
    /// Photos are added and saved, and are gone at the next backup.
    pub fn lose_photos(&mut self) {
        self.photos = 200;
        self.back_up();
        let last = self
            .listing
            .iter()
            .rfind(|one| one.volume() == Some("photos") && !one.twin);
        self.before_losses.push(last.unwrap().id.clone());
        self.photos = 0;
        self.back_up();
    }

    /// Checks that exactly the losses are warned of, and that no prune would remove the backups from before them.
    #[track_caller]
    pub fn check_holds(&self) {
        let protected = controlapi::apps::protected_snapshots(&self.simulated.view);
        assert!(
            self.before_losses.iter().all(|id| protected.contains(id)),
            "{protected:?}"
        );
        assert_eq!(self.is_told("volume-shrunk"), !self.before_losses.is_empty());
    }

    pub(super) fn note_swaps(&mut self) {
        for restore in std::mem::take(&mut self.simulated.disks.swapped) {
            self.note_restored(&restore);
        }
    }

    pub(super) fn end_job(&mut self, operation: &Operation) -> StepEvent {
        let (rate, rng) = (self.jobs.failure_rate, &mut self.simulated.rng);
        if rate == 0.0 || !rng.random_bool(rate) {
            return self.perform(operation);
        }
        // The files of a volume's restore are only staged, and its undo discards them.
        if rng.random() && !matches!(operation.spec, OperationSpec::Restore(_)) {
            self.perform(operation);
        }
        StepEvent::Failed("input/output error".to_owned())
    }

    fn perform(&mut self, operation: &Operation) -> StepEvent {
        let Some(Step {
            node,
            action: Action::Backup(step),
        }) = &operation.status.step
        else {
            panic!("{operation:?} has no job");
        };
        let mut output = StepOutput::default();
        match step {
            BackupStep::Save(share) if share.scope.share.is_some() => {
                self.save_nas(node.as_ref().unwrap(), share)
            }
            BackupStep::Save(share) => {
                output.backup.volumes = self.save_shares(&[(node.clone().unwrap(), share.clone())]);
                StepEvent::Done(output)
            }
            BackupStep::SaveTogether(shares) => {
                output.backup.volumes = self.save_shares(shares);
                StepEvent::Done(output)
            }
            BackupStep::SaveCluster => {
                self.saved_store = Some(self.simulated.view.clone());
                StepEvent::Done(output)
            }
            BackupStep::Restore { restore, .. } if self.is_unreadable(operation, restore) => {
                StepEvent::Failed("no room".to_owned())
            }
            BackupStep::Restore { restore, .. } => {
                if self.rotten.contains(&restore.snapshot) {
                    output.backup.failures.push("a-file".to_owned());
                }
                self.restore(restore);
                StepEvent::Done(output)
            }
            BackupStep::Stage(staging) => self.stage(&operation.id, staging),
            _ => StepEvent::Done(output),
        }
    }

    /// Saves an included share, unless it is the unreadable volume.
    fn save_nas(&mut self, node: &NodeId, save: &Save) -> StepEvent {
        let name = save.scope.share.clone().unwrap();
        if self.unreadable == Some(&name) {
            return StepEvent::Failed("nas does not answer".to_owned());
        }

        // No restore may choose it: its ID is that of no snapshot with records.
        let id = format!("{:f>64}", self.listing.len());
        self.listing.push(model::Snapshot {
            id: id.clone(),
            path: model::snapshot_path(&name),
            host: self
                .simulated
                .view
                .node(node)
                .unwrap()
                .description
                .hostname
                .clone(),
            tags: vec![SnapshotTag::Moment.with(&id)],
            ..Default::default()
        });

        let mut output = StepOutput::default();
        output.backup.volumes.push(SavedVolume {
            name,
            node: node.clone(),
            snapshot: Some(id),
            ..SavedVolume::default()
        });
        StepEvent::Done(output)
    }

    fn is_unreadable(&self, operation: &Operation, restore: &Restore) -> bool {
        // A lost volume is filled under a temporary name.
        let name = match &operation.spec {
            OperationSpec::RestoreLost(spec) => &spec.volume,
            _ => &restore.volume,
        };
        self.unreadable == Some(name)
    }

    fn stage(&mut self, id: &OperationId, Staging { volumes, pass }: &Staging) -> StepEvent {
        if volumes.iter().any(|one| self.unreadable == Some(&one.volume)) {
            return StepEvent::Failed("no room".to_owned());
        }
        let is_sealed_by_other = |restore: &&Restore| {
            let place = (restore.node.clone(), restore.volume.clone());
            let sealed = self.simulated.disks.sealed.get(&place);
            sealed.is_some_and(|(by, ..)| by != id)
        };
        if let Some(Restore { volume, .. }) = volumes.iter().find(is_sealed_by_other) {
            return StepEvent::Failed(format!("waiting for volume {volume}, which is being restored"));
        }
        let users = ["shop_db", "shop_web"].map(|name| self.running(name)).concat();
        let is_used = |restore: &Restore| users.iter().any(|task| task.spec.mounts_volume(&restore.volume));
        assert!(
            *pass < StagingPass::Seal || !volumes.iter().any(is_used),
            "files are sealed while the app runs"
        );
        for restore in volumes {
            match (pass, self.is_replicated(&restore.volume)) {
                (StagingPass::Seal, false) => {
                    let place = (restore.node.clone(), restore.volume.clone());
                    let rows = match &restore.undoes {
                        Some(undone) => {
                            let (entry, rows) = &self.simulated.disks.set_aside[&place];
                            assert_eq!((&entry.id, entry.snapshot()), (undone, Some(&*restore.snapshot)));
                            *rows
                        }
                        None => self.snapshot_of(restore).records,
                    };
                    self.simulated
                        .disks
                        .sealed
                        .insert(place, (id.clone(), rows, restore.clone()));
                }
                (StagingPass::Swap, true) => self.restore(restore),
                _ => {}
            }
        }

        let mut output = StepOutput::default();
        let rotten = volumes.iter().filter(|one| self.rotten.contains(&one.snapshot));
        for restore in rotten.filter(|_| *pass > StagingPass::Measure) {
            assert!(restore.partial, "the board would refuse with a mere sentence");
            output.backup.failures.push(format!("{}: a-file", restore.volume));
            output.backup.damaged.push(restore.volume.clone());
        }
        StepEvent::Done(output)
    }

    /// Lets the last snapshot of a volume lose a file.
    pub fn rot(&mut self, volume: &str) {
        let id = self.last_snapshot(volume).id.clone();
        self.rotten.insert(id);
    }

    fn is_replicated(&self, name: &str) -> bool {
        self.simulated
            .view
            .volumes()
            .any(|volume| volume.spec.name == name)
    }

    fn snapshot_of(&self, restore: &Restore) -> Snapshot {
        self.snapshots[restore.snapshot.parse::<usize>().unwrap()]
    }

    /// The volumes of one step are saved at one moment. Programs that run write between two steps.
    fn save_shares(&mut self, shares: &[(NodeId, Save)]) -> Vec<SavedVolume> {
        disks::step(&mut self.simulated);
        let step = self.snapshots.len();
        let (moment, mut saved) = (SnapshotTag::Moment.with(step), Vec::new());
        let step = match self.uses_data() {
            true => step,
            false => *self.idle_step.get_or_insert(step),
        };
        for (node, share) in shares {
            saved.extend(self.save_anonymous(node, share, step));
            let names = VOLUMES
                .map(str::to_owned)
                .into_iter()
                .chain(share.scope.folders.iter().cloned())
                .filter(|name| !share.done.contains(name));
            for name in names.filter(|name| share.volumes.is_empty() || share.volumes.contains(name)) {
                let Some(id) = self.save(node, &name, step) else {
                    continue;
                };
                let incomplete = share.apps.iter().any(|app| app.is_partial);
                if self.is_mixed() && !incomplete && !share.apps.is_empty() {
                    self.saved_mixtures.push(id.clone());
                }
                self.listing.push(model::Snapshot {
                    id: id.clone(),
                    path: model::snapshot_path(&name),
                    host: self
                        .simulated
                        .view
                        .node(node)
                        .unwrap()
                        .description
                        .hostname
                        .clone(),
                    tags: vec![moment.clone()],
                    twin: share.twins.contains(&name),
                    incomplete,
                    size: 1,
                    ..Default::default()
                });
                saved.push(SavedVolume {
                    files: if name == "photos" { self.photos } else { 1 },
                    name,
                    node: node.clone(),
                    snapshot: (!incomplete).then_some(id),
                    bytes: 1,
                    ..SavedVolume::default()
                });
            }
        }
        saved
    }

    fn save_anonymous(&mut self, node: &NodeId, share: &Save, step: usize) -> Vec<SavedVolume> {
        let mut volumes = self.anonymous.clone();
        volumes.retain(|volume| {
            let user = volume.mounted.clone().unwrap().member;
            let is_wanted = |app: &SavedApp| {
                (app.with_anonymous || !app.volumes.is_empty() && !share.volumes.is_empty())
                    && app.members.contains_key(user.as_str())
            };
            volume.node == *node && !share.done.contains(&volume.name) && share.apps.iter().any(is_wanted)
        });
        for volume in &mut volumes {
            volume.snapshot = Some(format!("{:064}", self.snapshots.len()));
            self.snapshots.push(Snapshot {
                records: 1,
                is_migrated: false,
                is_alone: false,
                step,
                moment: self.simulated.disks.acknowledged.values().sum(),
            });
        }
        volumes
    }

    fn save(&mut self, node: &NodeId, name: &str, step: usize) -> Option<String> {
        let place = (node.clone(), name.to_owned());
        if crate::simulated::disks::is_unexpected(&self.simulated, &place) {
            return None;
        }
        let mark = self.simulated.disks.marks.entry(place);
        mark.and_modify(|mark| mark.generation += 1);
        recorded_marks::advance(&mut self.simulated, node, name);

        let (view, disks) = (&self.simulated.view, &self.simulated.disks);
        let is_open = view
            .volumes()
            .any(|volume| volume.spec.name == name && volume.writer.as_ref() == Some(node));
        let records = disks
            .rows
            .get(&(node.clone(), name.to_owned()))
            .copied()
            .or((is_open || name.starts_with('/')).then_some(0))?;
        self.snapshots.push(Snapshot {
            records,
            is_migrated: self.migrated.contains(name),
            is_alone: VOLUMES
                .iter()
                .all(|other| (*other == name) == view.users_of_volume(other).next().is_some()),
            step,
            moment: disks.acknowledged.values().sum(),
        });
        Some(format!("{:064}", self.snapshots.len() - 1))
    }

    /// The owner has agreed to lose the later records.
    fn restore(&mut self, restore: &Restore) {
        let (snapshot, name) = (self.snapshot_of(restore), &restore.volume);
        if !self.is_replicated(name) {
            let disks = &mut self.simulated.disks;
            disks
                .rows
                .insert((restore.node.clone(), name.clone()), snapshot.records);
            disks
                .acknowledged
                .entry(name.clone())
                .and_modify(|records| *records = snapshot.records);
        }
        self.note_restored(restore);
    }

    fn note_restored(&mut self, restore: &Restore) {
        let (snapshot, name) = (self.snapshot_of(restore), &restore.volume);
        recorded_marks::advance(&mut self.simulated, &restore.node, name);

        match snapshot.is_migrated {
            true => self.migrated.insert(name.clone()),
            false => self.migrated.remove(name),
        };
        if !snapshot.is_alone || !self.rewound.is_empty() {
            self.rewound.insert(name.clone(), snapshot.step);
        }
        if self.rotten.contains(&restore.snapshot) {
            self.lacking_files.insert(name.clone());
        } else {
            self.lacking_files.remove(name);
        }
        self.idle_step = None;
        self.restored.push(snapshot);
    }
}
