//! All that a working board has, and where it can go.

use crate::apps::{anonymous, data};
use crate::draft::{Draft, takes_tasks};
use crate::operations::automatic::{add_related, app_of};
use crate::operations::boards::destinations::{Cargo, Destinations, is_pinned, needed_folder, tasks_to_move};
use crate::operations::boards::survey::Survey;
use crate::operations::boards::{check_able, places};
use crate::operations::{claims, followers, moves};
use management::{Departure, Move, OperationSpec, is_of_rehearsal};
use model::usage::RunState;
use model::{
    Contents, LocalVolume, Node, NodeState, Notice, Service, ServiceId, Task, notice, size_in_words,
};
use std::collections::BTreeSet;

/// `moved`: the volumes that the operation has moved already. The old board may still report them.
pub(in crate::operations::boards) fn survey(
    draft: &Draft<'_>,
    node: &Node,
    choices: &Departure,
    moved: &[String],
) -> Survey {
    let mut survey = Survey::of_cluster(draft, node, choices);
    survey
        .obstacles
        .extend(check_ready(draft, node).err().map(Notice::from));
    if !survey.obstacles.is_empty() {
        return survey;
    }

    for relocation in places::relocations(draft, node, choices) {
        match relocation {
            Ok(new) => {
                let location = format!("{}:{}", draft.node_name(&new.to), new.folder);
                survey
                    .steps
                    .push(format!("The backups are copied to {location}.").into());
            }
            Err(why) => survey.obstacles.push(why.into()),
        }
    }

    let mut surveyor = Surveyor {
        draft,
        node,
        choices,
        destinations: Destinations::new(draft, node, choices),
        followers: BTreeSet::new(),
        survey,
    };
    surveyor.local_volumes(moved);
    surveyor.replicated_volumes();
    for service in draft
        .services()
        .iter()
        .filter(|service| !ends_with_board(service))
    {
        surveyor.service(service);
    }

    let mut survey = surveyor.survey;
    let name = &node.description.hostname;
    survey
        .steps
        .push(format!("{name} leaves the cluster, erases the cluster's keys, and switches off.").into());
    survey
}

fn check_ready(draft: &Draft<'_>, node: &Node) -> Result<(), String> {
    let name = &node.description.hostname;
    if node.status.state == NodeState::Down {
        return Err(format!(
            "{name} does not answer: switch it on. If it is dead, its apps can continue from their backups: bramble board replace {name}"
        ));
    }
    check_able(draft, node)?;

    // Without its inventory, a volume that is new could be missed.
    match draft.reports.inventories.get(&node.id) {
        Some(inventory) if node.status.state == NodeState::Ready && inventory.is_complete => Ok(()),
        Some(_) if node.status.state == NodeState::Ready => Err(format!(
            "{name} can't list all of its volumes: see bramble status"
        )),
        _ => Err(format!(
            "{name} has not reported its volumes yet: try again in a moment"
        )),
    }
}

/// True of what belongs to the board, and needs no new home.
pub(super) fn ends_with_board(service: &Service) -> bool {
    let is_temporary = service
        .standalone
        .as_ref()
        .is_some_and(|settings| settings.auto_remove);
    is_temporary || service.spec.name == model::BUILDKIT || is_of_rehearsal(service.app())
}

struct Surveyor<'d, 'a> {
    draft: &'d Draft<'a>,
    node: &'d Node,
    choices: &'d Departure,
    destinations: Destinations<'d, 'a>,
    /// The services that go with their volumes.
    followers: BTreeSet<ServiceId>,
    survey: Survey,
}

impl Surveyor<'_, '_> {
    fn local_volumes(&mut self, moved: &[String]) {
        let draft = self.draft;
        let volumes = draft
            .local_volumes()
            .filter(|volume| !volume.is_folder() && !moved.contains(&volume.name));
        let mut movable = Vec::new();
        for volume in volumes {
            match self.can_move(volume) {
                Ok(can_move) => movable.extend(can_move.then(|| volume.name.clone())),
                Err(why) => self
                    .survey
                    .leave_behind(self.choices, Notice::volume(&volume.name).and(why)),
            }
        }

        while let Some(first) = movable.first().cloned() {
            let (spec, tasks) = self.group(first, &movable);
            movable.retain(|name| !spec.volumes.contains(name));
            self.place_group(spec, &tasks);
        }
    }

    /// True if the board has a copy that has to move.
    ///
    /// # Errors
    /// The reason why its files can't.
    fn can_move(&self, volume: &LocalVolume) -> Result<bool, &'static str> {
        let Some(copy) = volume.copy_on(&self.node.id).filter(|copy| !copy.is_superseded) else {
            return Ok(false);
        };
        let mut others = volume.copies.iter().filter(|other| other.node != copy.node);
        let users = || followers::users(self.draft, std::slice::from_ref(&volume.name));
        let is_per_board = |task: &Task| task.slot.is_none() && !task.is_standalone();

        match copy.contents {
            // The files are not here, and the record outlives the board.
            _ if copy.is_offline || copy.contents == Contents::Missing => Ok(false),
            _ if copy.mismatch.is_some() => Err(" has other files than the cluster expects"),
            Contents::Remote
                if others.next().is_none()
                    && users().iter().any(|task| lacks_options(task, &volume.name)) =>
            {
                Err(" is a share whose options only this board knows")
            }
            Contents::Remote | Contents::Missing => Ok(false),
            Contents::Device => Err(" has its files in a folder or on a device of the board"),
            Contents::Empty => Ok(others.next().is_none() && !users().iter().any(is_per_board)),
            Contents::Files if others.any(|other| other.has_data()) || users().iter().any(is_per_board) => {
                Err(" has other files on each board, so this board's files can't move")
            }
            Contents::Files => Ok(true),
        }
    }

    /// The move of a volume, with the other volumes of its app and of its users; and those users.
    fn group(&self, first: String, movable: &[String]) -> (Move, Vec<Task>) {
        let mut spec = Move {
            volumes: vec![first],
            from: self.node.id.clone(),
            ..Move::default()
        };

        for task in add_related(self.draft, &mut spec) {
            let of_app = data::of(self.draft, &self.draft.members_of(app_of(self.draft, &task))).local;
            spec.volumes.extend(
                of_app
                    .into_iter()
                    .map(|local| local.name)
                    .filter(|name| movable.contains(name)),
            );
        }
        let tasks = add_related(self.draft, &mut spec);
        (spec, followers::newest(&tasks))
    }

    fn place_group(&mut self, mut spec: Move, tasks: &[Task]) {
        let draft = self.draft;
        self.followers
            .extend(tasks.iter().map(|task| task.service_id.clone()));
        let what = Notice::volumes(&spec.volumes);
        if let Err(why) = claims::check_imports(draft, &spec.volumes) {
            return self.survey.obstacles.push(why.into());
        }

        // The folders that bind a task are checked with its service. The others are only read.
        spec.same_folders = true;
        let sizes = draft
            .reports
            .usage
            .board(&self.node.id)
            .map(|usage| &usage.volumes);
        let measured = spec.volumes.iter().filter_map(|name| sizes?.get(name).copied());
        let cargo = Cargo {
            app: tasks.first().map_or(&spec.volumes[0], |task| app_of(draft, task)),
            tasks,
            bytes: measured.fold(0, u64::saturating_add),
        };
        let to = |new: &Node| Move {
            to: new.id.clone(),
            ..spec.clone()
        };

        match self
            .destinations
            .choose(&cargo, &|new| moves::check(draft, &to(new)))
        {
            Ok(new) => {
                let size = Some(cargo.bytes).filter(|bytes| *bytes > 0).map(size_in_words);
                let size = size.map(|size| format!(" ({size})")).unwrap_or_default();
                let step = notice!["Move ", what, format!("{size} to {}.", new.description.hostname)];
                self.survey.steps.push(step);
                self.survey.parts.push(OperationSpec::Move(to(&new)));
            }
            Err(why) => self
                .survey
                .obstacles
                .push(notice!["no board can take ", what, ": ", why]),
        }
    }

    /// The drain moves their copies.
    fn replicated_volumes(&mut self) {
        let (draft, id) = (self.draft, &self.node.id);
        let mut others = draft
            .nodes()
            .filter(|other| other.id != *id && takes_tasks(other));
        let has_taker = others.any(|other| other.description.replicates_volumes());

        for volume in draft.volumes().filter(|volume| volume.copy_on(id).is_some()) {
            let what = Notice::volume(&volume.spec.name);
            match has_taker {
                true => self
                    .survey
                    .steps
                    .push(notice!["The other boards keep the copies of ", what, "."]),
                false => self
                    .survey
                    .obstacles
                    .push(notice!["no other board can keep a copy of ", what]),
            }
        }
    }

    /// Notes the files that a member has in its containers and in anonymous volumes.
    fn own_files(&mut self, name: &Notice, tasks: &[Task]) {
        let placed = || tasks.iter().filter(|task| task.node_id.is_some());
        let usage = |task| self.draft.reports.usage.task(task);
        let has_saved = placed().any(|task| usage(task).is_some_and(|usage| usage.has_saved_files));
        // A board does not look into stopped containers.
        let is_unknown =
            placed().any(|task| usage(task).is_none_or(|usage| usage.state == RunState::Stopped));

        if !placed().any(Task::is_standalone) {
            // Each update of a service drops these files too.
            let loss = notice![
                "the files that ",
                name.clone(),
                " has written outside its volumes"
            ];
            self.survey.losses.extend(has_saved.then_some(loss));
        } else if is_unknown {
            let why = " does not run, or has just started, so it may have files outside its volumes (see docker diff)";
            self.survey.leave_behind(self.choices, name.clone().and(why));
        } else if has_saved {
            let why = " has files outside its volumes (see docker diff; docker cp saves them)";
            self.survey.leave_behind(self.choices, name.clone().and(why));
        }

        let anonymous = placed().flat_map(|task| anonymous::named_candidates(self.draft, task));
        let with_files = anonymous.filter(|(_, volume)| volume.contents == Contents::Files);
        for volume in with_files.map(|(volume, _)| volume).collect::<BTreeSet<_>>() {
            let start = format!("the anonymous volume {volume} has files, and may belong to ");
            let what = notice![start, name.clone(), " (if not: docker volume rm)"];
            self.survey.leave_behind(self.choices, what);
        }
    }

    fn service(&mut self, service: &Service) {
        let (draft, node) = (self.draft, self.node);
        let tasks = followers::newest(&tasks_to_move(draft, service, node));
        let name = Notice::member(&service.spec.name);
        // A global service ends on this board, unless it is meant for this board alone.
        if tasks.is_empty() || service.spec.is_global() && !is_pinned(service, node) {
            return;
        }

        self.own_files(&name, &tasks);
        let folder = tasks.iter().find_map(|task| needed_folder(draft, task, node));
        if let Some(folder) = folder.as_ref().filter(|_| !self.choices.same_folders) {
            self.survey.folders.push(notice![
                name.clone(),
                " uses ",
                Notice::data(folder),
                " of the board"
            ]);
        }
        if self.followers.contains(&service.id) {
            return;
        }

        // Replicas may go to different boards, unless the service is bound to one.
        let is_bound = service.standalone.is_some() || is_pinned(service, node) || folder.is_some();
        let together = if is_bound { tasks.len() } else { 1 };
        let mut boards = BTreeSet::new();
        for tasks in tasks.chunks(together) {
            let cargo = Cargo {
                app: service.app(),
                tasks,
                bytes: 0,
            };
            match self.destinations.choose(&cargo, &|_| Ok(())) {
                Ok(new) => boards.insert(new.id.clone()),
                Err(why) => {
                    return self
                        .survey
                        .obstacles
                        .push(notice!["no board can take ", name, ": ", why]);
                }
            };
        }

        let step = match boards.pop_first().filter(|_| is_bound) {
            Some(home) => {
                let step = notice!["Move ", name, format!(" to {}.", draft.node_name(&home))];
                self.survey.homes.insert(service.id.clone(), home);
                step
            }
            None => notice!["Move ", name, " to another board."],
        };
        self.survey.steps.push(step);
    }
}

/// True if another board would create a plain volume for this task.
fn lacks_options(task: &Task, volume: &str) -> bool {
    let containers = task.spec.container_spec.iter();
    let mut mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    mounts.any(|mount| {
        let driver = mount
            .volume_options
            .as_ref()
            .and_then(|options| options.driver_config.as_ref());
        mount.source.as_deref() == Some(volume) && driver.is_none()
    })
}
