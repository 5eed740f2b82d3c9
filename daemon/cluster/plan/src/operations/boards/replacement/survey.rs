//! All that a dead board had, and the backups from which it comes back.

use crate::apps::data::is_gone;
use crate::apps::{self, moment};
use crate::draft::Draft;
use crate::operations::absence::repository_board;
use crate::operations::backups::is_trusted;
use crate::operations::boards::destinations::{Cargo, Destinations, is_pinned, tasks_to_move};
use crate::operations::boards::survey::Survey;
use crate::operations::{absent_board, followers};
use management::{Departure, OperationSpec, Restore, is_of_rehearsal};
use model::settings::backup::REPOSITORY;
use model::{
    BackupPlace, DiskLocation, LocalVolume, Node, NodeId, Notice, Service, Task, VolumeBackup, notice,
};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(in crate::operations::boards) fn survey(draft: &Draft<'_>, node: &Node, choices: &Departure) -> Survey {
    let mut survey = Survey::of_cluster(draft, node, choices);
    let name = &node.description.hostname;
    if !is_gone(draft, &node.id) {
        let why = format!("{name} is not down. To move its present data: bramble board retire {name}");
        survey.obstacles.push(why.into());
    }
    if !survey.obstacles.is_empty() {
        return survey;
    }

    let mut surveyor = Surveyor {
        draft,
        node,
        choices,
        destinations: Destinations::new(draft, node, choices),
        seen: BTreeSet::new(),
        survey,
    };
    surveyor.places();
    surveyor.replicated_volumes();
    for (app, members) in apps::all(draft).iter().filter(|(app, _)| !is_of_rehearsal(app)) {
        let volumes = apps::data::of(draft, members).local;
        let volumes = volumes.iter().filter_map(|local| draft.local_volume(&local.name));
        surveyor.app(app, members, volumes.cloned().collect());
    }
    // The volumes of removed apps, and those that services use as a cache.
    for volume in draft.local_volumes().filter(|volume| !volume.is_folder()) {
        surveyor.app(&volume.name, &[], vec![volume.clone()]);
    }

    let mut survey = surveyor.survey;
    survey
        .steps
        .push(format!("The cluster forgets the old {name}.").into());
    survey
}

struct Surveyor<'d, 'a> {
    draft: &'d Draft<'a>,
    node: &'d Node,
    choices: &'d Departure,
    destinations: Destinations<'d, 'a>,
    /// The volumes and folders that an earlier app has brought back.
    seen: BTreeSet<String>,
    survey: Survey,
}

impl Surveyor<'_, '_> {
    /// True if a restore can read this place. A new card may have the name of the board that had the repository.
    fn is_reachable(&self, place: BackupPlace) -> bool {
        absent_board(self.draft, place).is_none() && !self.was_here(place)
    }

    fn was_here(&self, place: BackupPlace) -> bool {
        let location = self.draft.backup_setting(place, REPOSITORY).unwrap_or_default();
        let has_name = location
            .split_once(":/")
            .is_some_and(|(board, _)| self.node.is_called(board));
        let is_mounted = DiskLocation::parse(&location).is_some_and(|location| {
            let board = repository_board(self.draft, place).filter(|board| *board != self.node.id);
            let inventory = board.and_then(|board| self.draft.reports.inventories.get(&board));
            inventory.is_some_and(|inventory| inventory.data_disks.contains(location.disk))
        });
        has_name && !is_mounted
    }

    fn places(&mut self) {
        for place in BackupPlace::ALL {
            let location = self.draft.backup_setting(place, REPOSITORY).unwrap_or_default();
            if self.was_here(place) {
                let advice = match DiskLocation::parse(&location) {
                    Some(_) => "plug their disk into another board first",
                    None => {
                        "if their folder was on a disk that still works, make that the place of backups first"
                    }
                };
                let what = format!("the backups at {location} are out of reach ({advice})");
                self.survey.leave_behind(self.choices, what.into());
            } else if let Some(board) = absent_board(self.draft, place) {
                let what = format!("the backups at {location} are out of reach (switch {board} on first)");
                self.survey.leave_behind(self.choices, what.into());
            }
        }
    }

    fn replicated_volumes(&mut self) {
        let id = &self.node.id;
        for volume in self.draft.volumes() {
            let mut complete = apps::data::complete_copies(volume);
            if volume.is_in_step_on(id) && complete.all(|node| node == id) {
                self.survey.obstacles.push(notice![
                    "no other board has a complete copy of the replicated ",
                    Notice::volume(&volume.spec.name),
                    ": bring it back first (bramble restore --lost), or remove it"
                ]);
            }
        }
    }

    /// Chooses one board for an app's lost volumes, and for its members that are bound to the dead board.
    fn app(&mut self, app: &str, members: &[Arc<Service>], mut lost: Vec<Arc<LocalVolume>>) {
        let (draft, node) = (self.draft, self.node);
        lost.retain(|volume| {
            volume.copy_on(&node.id).is_some_and(|copy| copy.has_data())
                && self.seen.insert(volume.name.clone())
        });
        let place = self.best_place(&lost);
        let (mut restores, unsaved) = self.restores(&lost, place);
        restores.extend(self.anonymous_restores(app, members, place));
        for volume in unsaved {
            self.give_up(volume);
        }

        let bound: Vec<&Arc<Service>> = members.iter().filter(|member| self.is_bound(member)).collect();
        if restores.is_empty() && bound.is_empty() {
            return;
        }

        let names: Vec<String> = restores
            .iter()
            .map(|(restore, _)| restore.volume.clone())
            .collect();
        let mut tasks: Vec<Task> = followers::on_board(draft, &names, &node.id);
        tasks.extend(bound.iter().flat_map(|member| tasks_to_move(draft, member, node)));
        let cargo = Cargo {
            app,
            tasks: &followers::newest(&tasks),
            bytes: restores
                .iter()
                .map(|(_, backup)| backup.bytes)
                .fold(0, u64::saturating_add),
        };
        let may_restore = |new: &Node| match restores.is_empty() || is_trusted(draft, new) {
            true => Ok(()),
            false => Err(new.backup_refusal()),
        };
        let what = if members.is_empty() {
            Notice::volume(app)
        } else {
            Notice::app(app)
        };
        match self.destinations.choose(&cargo, &may_restore) {
            Ok(new) => {
                let step = notice!["Bring ", what, format!(" back on {}.", new.description.hostname)];
                self.survey.steps.push(step);
                self.bring_back(&new.id, restores, &bound);
            }
            Err(why) => self
                .survey
                .obstacles
                .push(notice!["no board can take ", what, ": ", why]),
        }
    }

    fn is_bound(&self, member: &Service) -> bool {
        match &member.standalone {
            Some(settings) => {
                !settings.auto_remove && !tasks_to_move(self.draft, member, self.node).is_empty()
            }
            None => is_pinned(member, self.node),
        }
    }

    fn bring_back(&mut self, to: &NodeId, restores: Vec<(Restore, VolumeBackup)>, bound: &[&Arc<Service>]) {
        for (restore, backup) in restores {
            let time = backup.time.strftime("%Y-%m-%d %H:%M UTC");
            let loss = notice![
                "the changes to ",
                Notice::data(&restore.volume),
                format!(" since its backup of {time}")
            ];
            self.survey.losses.push(loss);
            self.survey.parts.push(OperationSpec::Restore(Restore {
                node: to.clone(),
                ..restore
            }));
        }

        for member in bound {
            self.survey.homes.insert(member.id.clone(), to.clone());
            if member.standalone.is_some() {
                let name = Notice::member(&member.spec.name);
                self.survey
                    .losses
                    .push(notice!["the files of ", name, " outside its named volumes"]);
            }
        }
    }

    /// The backup of the dead board's copy at a place. The backups of a volume are those of its primary copy.
    fn backup_at<'v>(&self, volume: &'v LocalVolume, place: BackupPlace) -> Option<&'v VolumeBackup> {
        let backup = match place {
            BackupPlace::First => &volume.last_backup,
            BackupPlace::Second => &volume.second_backup,
        };
        let is_primary = volume.primary().is_some_and(|copy| copy.node == self.node.id);
        backup.as_ref().filter(|_| is_primary && self.is_reachable(place))
    }

    /// The place with the most of an app's volumes, and then with the newest. Volumes of one place are of one moment.
    fn best_place(&self, lost: &[Arc<LocalVolume>]) -> BackupPlace {
        let worth = |place: &BackupPlace| {
            let times = || {
                lost.iter()
                    .filter_map(|volume| Some(self.backup_at(volume, *place)?.time))
            };
            (
                times().count(),
                times().min(),
                self.is_reachable(*place),
                place.is_first(),
            )
        };
        BackupPlace::ALL.into_iter().max_by_key(worth).unwrap_or_default()
    }

    /// The restores of the volumes that have a backup, and the other volumes.
    fn restores<'v>(
        &mut self,
        lost: &'v [Arc<LocalVolume>],
        preferred: BackupPlace,
    ) -> (Vec<(Restore, VolumeBackup)>, Vec<&'v LocalVolume>) {
        let (mut restores, mut unsaved) = (Vec::new(), Vec::new());
        for volume in lost {
            // The disk has most likely survived, with newer files than any backup.
            if let Some(disk) = volume
                .copy_on(&self.node.id)
                .and_then(|copy| copy.data_disk.as_ref())
            {
                let advice = format!(" is on the disk {disk} (plug that disk into another board first)");
                self.survey
                    .leave_behind(self.choices, Notice::data(&volume.name).and(advice));
            }

            let mut places = [preferred].into_iter().chain(BackupPlace::ALL);
            match places.find_map(|place| Some((place, self.backup_at(volume, place)?))) {
                Some((place, backup)) => {
                    let restore = Restore {
                        instead_of: Some(self.node.id.clone()),
                        ..restore_of(&volume.name, backup, place)
                    };
                    restores.push((restore, backup.clone()));
                }
                None => unsaved.push(&**volume),
            }
        }
        (restores, unsaved)
    }

    fn anonymous_restores(
        &self,
        app: &str,
        members: &[Arc<Service>],
        place: BackupPlace,
    ) -> Vec<(Restore, VolumeBackup)> {
        if members.is_empty() || !self.is_reachable(place) {
            return Vec::new();
        }

        let volumes = moment::last(self.draft, app, place).volumes.into_iter();
        let lost = volumes.filter(|volume| volume.node.as_ref() == Some(&self.node.id));
        let restores = lost.filter_map(|volume| {
            let (point, backup) = volume.mounted.zip(volume.backup)?;
            let restore = Restore {
                volume: point.volume_name(),
                mounted: Some(point),
                ..restore_of(&volume.name, &backup, place)
            };
            Some((restore, backup))
        });
        restores.collect()
    }

    fn give_up(&mut self, volume: &LocalVolume) {
        self.survey.given_up.push(volume.name.clone());

        // Backups save twins too, but the store records only those of the primary copy.
        let is_twin = volume.primary().is_none_or(|copy| copy.node != self.node.id);
        let (name, is_saved) = (
            &volume.name,
            volume.last_backup.is_some() || volume.second_backup.is_some(),
        );
        let end = match (is_saved, is_twin) {
            (false, _) => ", of which the cluster knows no backup".to_owned(),
            (true, false) => ", whose backups are out of reach".to_owned(),
            (true, true) => format!(
                " that were on this board. To get them back, find this board's backup (bramble backup ls), and run bramble \
                 restore --volume {name} --snapshot ID --board BOARD --replace"
            ),
        };
        self.survey
            .losses
            .push(notice!["all files of ", Notice::data(name), end]);
    }
}

fn restore_of(volume: &str, backup: &VolumeBackup, place: BackupPlace) -> Restore {
    Restore {
        snapshot: backup.snapshot.clone(),
        source: volume.to_owned(),
        volume: volume.to_owned(),
        place,
        ..Restore::default()
    }
}
