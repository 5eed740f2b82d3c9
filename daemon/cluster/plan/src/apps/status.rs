//! The status of an app: where its data is, and whether it would survive the loss of a board.

use super::data::{self, AppData, complete_copies, is_gone};
use super::failover::Failovers;
use crate::constraint_enforcer::can_hold;
use crate::draft::{Draft, takes_tasks};
use crate::scheduler::board_to_continue;
use crate::{BackupAge, Reports, board_constraints};
use management::places::HeldSnapshot;
use management::{AppStatus, AppVersion, AppVolume, MentionTable};
use model::{BackupPlace, Node, NodeRole, Notice, Service, TaskState, Timestamp, notice};
use rand::Rng;
use state::View;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The fewest managers whose quorum survives the loss of one.
const SAFE_MANAGERS: usize = 3;

/// The apps whose names are wanted, by name. An app that was removed is listed while its versions or its images are kept.
pub fn app_statuses(
    view: &View,
    reports: &Reports,
    is_wanted: &dyn Fn(&str) -> bool,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Vec<AppStatus> {
    let draft = Draft::new(view, reports, now, rng);
    let mut versions = draft.newest_versions();
    let mut members = super::all(&draft);
    let with_images = draft.apps().filter(|app| !app.images.is_empty());
    for name in versions.keys().chain(with_images.map(|app| &app.name)) {
        members.entry(name.clone()).or_default();
    }
    let (age, held) = (BackupAge::new(view, now), view.held_snapshots());
    let mut failovers = Failovers::new(&draft);
    let wanted = members.iter().filter(|(name, _)| is_wanted(name));
    wanted
        .map(|(name, members)| AppStatus {
            entrances: members
                .iter()
                .flat_map(|member| super::entrances(view, member))
                .collect(),
            ..status(&draft, name, versions.remove(name), members)
        })
        .map(|mut status| {
            if status.risks.is_empty() {
                let risk = failovers.risk(&draft, &status.services);
                status.risks = status.mentions.record_all(risk);
            }
            status.continue_on = continue_on(&draft, &status);
            status
        })
        .map(|status| with_backup_warnings(status, &age, &held))
        .collect()
}

/// See [`AppStatus::continue_on`].
fn continue_on(draft: &Draft<'_>, status: &AppStatus) -> Option<String> {
    if status.lost_boards.is_empty() {
        return None;
    }
    // A recovery rewrites the constraints that ask for the lost board.
    let may_run = |node: &Node| {
        let mut services = status.services.iter().filter_map(|id| draft.service(id));
        services.all(|service| {
            can_hold(draft, service, node) || board_constraints::boards(service).next().is_some()
        })
    };
    board_to_continue(draft, &status.app.name, may_run).map(|node| draft.node_name(node))
}

fn with_backup_warnings(
    status: AppStatus,
    age: &BackupAge,
    held: &[(BackupPlace, HeldSnapshot)],
) -> AppStatus {
    let (mut old_backups, mut shrunk_volumes) = (Vec::new(), Vec::new());
    for (title, volume) in status.titled_volumes().chain(status.titled_shares()) {
        if volume
            .last_backup
            .as_ref()
            .is_some_and(|backup| age.is_old(backup.time))
        {
            old_backups.push(title.text.clone());
        }
        if held
            .iter()
            .any(|(_, one)| one.lost.is_some() && one.backup.volume == volume.name)
        {
            shrunk_volumes.push(title.text);
        }
    }
    AppStatus {
        old_backups,
        shrunk_volumes,
        ..status
    }
}

/// The status without the entrances, the warnings of backups and what follows from free memory, which no rule of the planner reads.
pub(crate) fn status(
    draft: &Draft<'_>,
    name: &str,
    deployed: Option<AppVersion>,
    members: &[Arc<Service>],
) -> AppStatus {
    let data = data::of(draft, members);
    let (containers, services): (Vec<_>, Vec<_>) =
        members.iter().partition(|member| member.standalone.is_some());
    let container_services = containers.iter().map(|container| container.id.clone()).collect();
    let containers: Vec<String> = containers
        .iter()
        .map(|container| container.spec.name.clone())
        .collect();
    let mut risks = risks_of_data(draft, &data);
    risks.extend(
        services
            .iter()
            .filter_map(|service| risk_of_placement(draft, service, &data)),
    );
    if !containers.is_empty() {
        let names = Notice::first(containers.iter().map(|name| Notice::member(name)));
        risks.push(notice!["standalone containers stay on their board (", names, ")"]);
    }
    let tasks = services.iter().flat_map(|service| draft.tasks_of(&service.id));
    let managers = draft
        .nodes()
        .filter(|node| node.membership.role == NodeRole::Manager);
    let mut app = super::current(draft, name, deployed, members);
    app.git = app.public_git();
    app.unfinished_restore
        .take_if(|restore| draft.operations().any(|one| one.completes(restore)));

    let mut mentions = MentionTable::default();
    AppStatus {
        anonymous_volumes: super::anonymous::statuses(draft, &app, members),
        left_out: mentions.record_all(super::left_out::phrases(draft, &app, members, &data)),
        unsaved: mentions.record_all(super::left_out::unsaved(draft, members, &data)),
        app,
        update: crate::operations::update_of_app(draft, name),
        services: services.iter().map(|service| service.id.clone()).collect(),
        running_tasks: tasks
            .filter(|task| task.status.state == TaskState::Running && !draft.is_stopped(task))
            .filter(|task| !draft.reports.is_stopped_for_power(task))
            .count(),
        containers,
        container_services,
        sleep: crate::sleep::status(draft, name),
        entrances: Vec::new(),
        old_backups: Vec::new(),
        shrunk_volumes: Vec::new(),
        volumes: volumes(draft, &data),
        saved_shares: saved_shares(draft, members),
        shared_volumes: data
            .saved_volumes()
            .into_iter()
            .filter_map(|volume| {
                let others = data::other_users(draft, name, &volume);
                (!others.is_empty()).then_some((volume, others))
            })
            .collect(),
        risks: mentions.record_all(risks),
        mentions,
        lacks_managers: managers.filter(|node| !is_gone(draft, &node.id)).count() < SAFE_MANAGERS,
        lost_boards: lost_boards(draft, members, &data),
        continue_on: None,
        absent_places: BackupPlace::ALL
            .into_iter()
            .filter_map(|place| Some((place, crate::operations::absent_board(draft, place)?)))
            .collect(),
    }
}

fn volumes(draft: &Draft<'_>, data: &AppData) -> Vec<AppVolume> {
    let local = data.local.iter().map(|local| AppVolume {
        name: local.name.clone(),
        boards: local.copy.iter().map(|copy| copy.board.clone()).collect(),
        is_replicated: false,
        is_left_out: !local.is_saved,
        is_only_read: !data.is_written(&local.name),
        is_lost: local.lost_copy(draft).is_some(),
        last_backup: local.last_backup.clone(),
        second_backup: local.second_backup.clone(),
    });
    let replicated = data.replicated.iter().map(|volume| AppVolume {
        name: volume.spec.name.clone(),
        boards: complete_copies(volume)
            .map(|node| draft.node_name(node))
            .collect(),
        is_replicated: true,
        is_left_out: false,
        is_only_read: !data.is_written(&volume.spec.name),
        is_lost: volume.epoch > 0 && complete_copies(volume).all(|node| is_gone(draft, node)),
        last_backup: volume.last_backup.clone(),
        second_backup: volume.second_backup.clone(),
    });
    let mut all: Vec<AppVolume> = local.chain(replicated).collect();
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

fn saved_shares(draft: &Draft<'_>, members: &[Arc<Service>]) -> Vec<AppVolume> {
    let listed = |name: String| {
        let volume = draft.local_volume(&name);
        AppVolume {
            last_backup: volume.and_then(|volume| volume.last_backup.clone()),
            second_backup: volume.and_then(|volume| volume.second_backup.clone()),
            name,
            ..AppVolume::default()
        }
    };
    super::scope::shares_of(draft, members)
        .into_iter()
        .map(listed)
        .collect()
}

fn risks_of_data(draft: &Draft<'_>, data: &AppData) -> Vec<Notice> {
    let mut by_board: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for local in &data.local {
        let board = local.copy.as_ref().map_or("one board", |copy| &copy.board);
        by_board.entry(board).or_default().push(local.name.clone());
    }
    let local = by_board
        .iter()
        .map(|(board, names)| notice![format!("only {board} has "), Notice::volumes(names)]);
    let degraded = data.replicated.iter().filter(|volume| {
        complete_copies(volume)
            .filter(|node| !is_gone(draft, node))
            .count()
            < 2
    });
    local
        .chain(degraded.map(|volume| Notice::data(&volume.spec.name).and(" has no complete second copy")))
        .collect()
}

/// True if the service may run on the board, and the board has its replicated volumes.
fn is_usable(draft: &Draft<'_>, service: &Service, data: &AppData, node: &Node) -> bool {
    // A volume without a second copy is a risk of its own.
    let mut own = data.replicated.iter().filter(|volume| {
        volume.copies.len() > 1 && service.spec.task_template.mounts_volume(&volume.spec.name)
    });
    takes_tasks(node)
        && can_hold(draft, service, node)
        && own.all(|volume| volume.copy_on(&node.id).is_some())
}

/// A service needs a second usable board.
fn risk_of_placement(draft: &Draft<'_>, service: &Service, data: &AppData) -> Option<Notice> {
    let mut boards = draft.nodes().filter(|node| is_usable(draft, service, data, node));
    let name = Notice::member(&service.spec.name);
    match (boards.next(), boards.next()) {
        (None, _) => Some(notice!["no board can run ", name]),
        (Some(only), None) => Some(notice!["only ", &only.description.hostname, " can run ", name]),
        _ => None,
    }
}

/// The lost boards that have an app's local data, or that its services' constraints ask for.
pub(crate) fn lost_boards(draft: &Draft<'_>, members: &[Arc<Service>], data: &AppData) -> Vec<String> {
    let is_there = |board: &str| {
        draft
            .nodes()
            .any(|node| board_constraints::names(board, node) && !is_gone(draft, &node.id))
    };
    let services = members.iter().filter(|member| member.standalone.is_none());
    let asked = services
        .flat_map(|service| board_constraints::boards(service))
        .filter(|board| !is_there(board));
    let of_data = data
        .local
        .iter()
        .filter_map(|local| Some(local.lost_copy(draft)?.board.as_str()));
    let boards: BTreeSet<&str> = asked.chain(of_data).collect();
    boards.into_iter().map(str::to_owned).collect()
}
