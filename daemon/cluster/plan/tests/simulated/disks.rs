//! Boards' local volumes, and their steps in operations. A running task writes one row in each step of time, so a copy that lacks a row is known by
//! its count.

use super::SimulatedCluster;
use super::recorded_marks::{self, RecordedMarks};
use bramble_plan::StepReport;
use management::*;
use model::*;
use state::Transaction;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A data disk with the volume `db`.
pub const DATA_DISK: &str = "disk-00000001";

type Place = (NodeId, String);

#[derive(Default)]
pub struct Disks {
    /// The rows of each volume on each board.
    pub rows: BTreeMap<Place, u64>,
    /// The marks beside those rows.
    pub marks: BTreeMap<Place, DataMark>,
    /// The IDs of the marks whose rows each board has removed or replaced on request.
    pub retired: BTreeMap<NodeId, BTreeSet<String>>,
    marks_made: u64,
    pub recorded: RecordedMarks,
    /// Volumes that no container may use, by the operation that holds them; true of those that have arrived.
    pub held: BTreeMap<Place, (OperationId, bool)>,
    /// The restored rows that wait beside their volumes, by the operation that has sealed them.
    pub sealed: BTreeMap<Place, (OperationId, u64, Restore)>,
    /// The sealed restores that boards have put in place.
    pub swapped: Vec<Restore>,
    /// The rows that the last restore of each volume has replaced.
    pub set_aside: BTreeMap<Place, (model::SetAside, u64)>,
    /// True if the next board that swaps gives up before its last volume.
    pub fails_next_swap: bool,
    /// The swaps that have failed. A repeated step has the same outcome.
    failed_swaps: BTreeSet<(NodeId, OperationId)>,
    /// True while swaps fail without any effect.
    pub refuses_swaps: bool,
    /// The board whose swap does not end.
    pub stalled_swap: Option<NodeId>,
    /// Boards without room for another volume.
    pub full: BTreeSet<NodeId>,
    /// The boards that have an anonymous volume with files, and since when.
    pub anonymous: BTreeMap<NodeId, model::Timestamp>,
    /// The room that the other boards report.
    pub room: u64,
    /// The paths that pulled images declare as volumes.
    pub image_volumes: Vec<String>,
    /// The phase whose step does not end.
    pub stalled: Option<Phase>,
    /// The number of cards that each board has had before this one.
    pub cards: BTreeMap<NodeId, u32>,
    /// The boards that know [`DATA_DISK`]; true of the one that has it plugged in.
    pub data_disk: BTreeMap<NodeId, bool>,
    /// For the volumes named here, the rows that were written: no task may run with fewer.
    pub acknowledged: BTreeMap<String, u64>,
    /// The volumes to which no program writes.
    pub unwritten: BTreeSet<String>,
    /// The volumes on servers that boards of an earlier release have created.
    pub unshared: BTreeMap<Place, model::ShareSource>,
    /// The fault that all boards have with all shares.
    pub share_fault: Option<model::ShareFault>,
    /// The boards that have restarted to try settings, in order, with the operations.
    pub trials: Vec<(usize, OperationId)>,
    /// The last step that each board has performed of each operation.
    performed: BTreeMap<(Option<NodeId>, OperationId), u32>,
}

impl Disks {
    fn retire(&mut self, place: &Place) {
        let id = self.marks.remove(place).map(|mark| mark.id);
        self.retired.entry(place.0.clone()).or_default().extend(id);
    }

    /// Retires the marks of removed volumes, and marks new volumes.
    fn update_marks(&mut self) {
        let mut removed: Vec<Place> = self.marks.keys().cloned().collect();
        removed.retain(|place| !self.rows.contains_key(place));
        removed.iter().for_each(|place| self.retire(place));

        for place in self.rows.keys() {
            self.marks.entry(place.clone()).or_insert_with(|| {
                self.marks_made += 1;
                DataMark {
                    id: self.marks_made.to_string(),
                    generation: 0,
                }
            });
        }
    }
}

/// True if a board's check at the mount fails.
pub fn is_unexpected(simulated: &SimulatedCluster, place: &Place) -> bool {
    let copy = simulated
        .view
        .local_volume(&place.1)
        .and_then(|volume| volume.copy_on(&place.0));
    let retired = simulated.disks.retired.get(&place.0).cloned().unwrap_or_default();
    let expected = copy.and_then(|copy| copy.mark.as_ref());
    expected.is_some_and(|mark| mark.compare(simulated.disks.marks.get(place), &retired).is_some())
        || recorded_marks::is_unexpected(simulated, &place.0, &place.1)
}

fn local_mounts(simulated: &SimulatedCluster, task: &Task) -> Vec<spec::DataMount> {
    let is_local = |name: &str| {
        simulated.view.volumes().all(|volume| volume.spec.name != name)
            && simulated.view.share(name).is_none()
    };
    let mounts = spec::data_mounts(task);
    mounts
        .filter(|mount| !mount.is_folder() && is_local(&mount.name))
        .collect()
}

/// True if a task has to wait for a volume that an operation holds, whose disk is missing, or that lacks
/// the expected data.
pub fn is_held(simulated: &SimulatedCluster, task: &Task) -> bool {
    let node = task.node_id.clone().unwrap_or_default();
    let lacks_disk = simulated.disks.data_disk.get(&node) == Some(&false);
    spec::data_mounts(task).any(|mount| {
        let (disks, place) = (&simulated.disks, (node.clone(), mount.name));
        lacks_disk && place.1 == "db"
            || disks.held.contains_key(&place)
            || disks.sealed.contains_key(&place)
            || is_unexpected(simulated, &place)
    })
}

/// Lets tasks write, boards perform steps, and all report. True while an operation is under way.
pub fn step(simulated: &mut SimulatedCluster) -> bool {
    for task in simulated.view.tasks().cloned().collect::<Vec<_>>() {
        write(simulated, &task);
    }
    let operations = simulated.view.operations().cloned().collect::<Vec<_>>();
    let mut is_busy = false;
    for operation in &operations {
        is_busy |= perform(simulated, operation);
    }
    report(simulated);
    is_busy
}

fn write(simulated: &mut SimulatedCluster, task: &Task) {
    let state = simulated.seen(task).state;
    let Some(node) = task.node_id.clone().filter(|node| simulated.is_up(node)) else {
        return;
    };
    if !(TaskState::Ready..=TaskState::Running).contains(&state) || is_held(simulated, task) {
        return;
    }
    let is_idle = task
        .spec
        .container_spec
        .as_ref()
        .is_some_and(|spec| spec.image.as_deref() == Some("idle"));
    // One on a board that was cut off is ended as soon as the board hears of that.
    let is_cut_off = simulated.stale.contains(&task.id) && !task.is_wanted();
    for mount in local_mounts(simulated, task) {
        let is_idle = is_idle || simulated.disks.unwritten.contains(&mount.name);
        let rows = simulated
            .disks
            .rows
            .entry((node.clone(), mount.name.clone()))
            .or_default();
        if state != TaskState::Running || is_cut_off {
            continue;
        }
        let had = *rows;
        *rows += u64::from(mount.is_writable && !is_idle);
        if let Some(acknowledged) = simulated.disks.acknowledged.get_mut(&mount.name) {
            let last: Vec<_> = simulated
                .reasons
                .iter()
                .rev()
                .take(25)
                .map(|(_, reason)| reason.to_string())
                .collect();
            assert!(
                had >= *acknowledged,
                "{} runs on {node} with {had} of {acknowledged} rows: {last:#?}",
                task.name()
            );
            *acknowledged = *rows;
        }
    }
}

/// Performs an operation's step if its board is up; true if it did.
fn perform(simulated: &mut SimulatedCluster, operation: &Operation) -> bool {
    let (id, status) = (&operation.id, &operation.status);
    let Some(step) = status
        .admitted_step()
        .filter(|step| step.node.as_ref().is_none_or(|node| simulated.is_up(node)))
    else {
        return false;
    };
    // Tests of backups answer these themselves.
    if matches!(step.action, Action::Backup(_)) {
        return false;
    }
    if status.state == OperationState::Running && simulated.disks.stalled == Some(status.phase) {
        return false;
    }
    if status.state.is_committed() && step.node.is_some() && step.node == simulated.disks.stalled_swap {
        return false;
    }
    let before = simulated
        .disks
        .performed
        .insert((step.node.clone(), id.clone()), status.step_number);
    assert!(before <= Some(status.step_number), "{operation:?} went back");
    let event = act(
        simulated,
        id,
        &step.node.clone().unwrap_or_default(),
        &step.action,
    );
    let number = status.step_number;
    simulated
        .reports
        .steps
        .insert(id.clone(), StepReport { number, event });
    true
}

fn act(simulated: &mut SimulatedCluster, id: &OperationId, node: &NodeId, action: &Action) -> StepEvent {
    let at = |node: &NodeId, name: &String| (node.clone(), name.clone());
    match action {
        Action::Copy(_) if simulated.disks.full.contains(node) => {
            return StepEvent::Failed(format!("{node} has no room"));
        }
        Action::Copy(transfer) | Action::Sync(transfer) if !simulated.is_up(&transfer.from) => {
            return StepEvent::Interrupted("the connection broke".to_owned());
        }
        Action::Stop(transfer) => {
            let held = transfer
                .volumes
                .iter()
                .map(|name| (at(node, name), (id.clone(), false)));
            simulated.disks.held.extend(held);
        }
        Action::Sync(transfer) if transfer.into.is_none() => {
            for name in &transfer.volumes {
                let disks = &mut simulated.disks;
                assert!(
                    disks.held.contains_key(&at(&transfer.from, name)),
                    "{name} may still change"
                );
                let rows = disks
                    .rows
                    .get(&at(&transfer.from, name))
                    .copied()
                    .unwrap_or_default();
                disks.rows.insert(at(node, name), rows);
                disks.held.insert(at(node, name), (id.clone(), true));
            }
        }
        Action::Settle { committed } => {
            let expected = bramble_plan::expected_marks(&simulated.view, node);
            return settle(
                &mut simulated.disks,
                id,
                (node, &expected),
                *committed,
                simulated.now,
            );
        }
        Action::CreateReplicated(volume, spec) if simulated.view.volume(volume).is_none() => {
            let volume = ReplicatedVolume {
                id: volume.clone(),
                meta: Meta::new(simulated.now),
                is_new: true,
                spec: ReplicatedVolumeSpec {
                    size: 100,
                    ..spec.clone()
                },
                ..ReplicatedVolume::default()
            };
            simulated.commit(Transaction::new().create(volume));
        }
        Action::RemoveReplicated(volume) => {
            simulated.devices.copies.retain(|(other, _), _| other != volume);
            if let Some(volume) = simulated.view.volume(volume).cloned() {
                simulated.commit(Transaction::new().remove((*volume).clone()));
            }
        }
        Action::Measure(_) if !simulated.disks.full.contains(node) => {
            return StepEvent::Done(StepOutput {
                room: simulated.disks.room,
                memory: 1 << 30,
                ..StepOutput::default()
            });
        }
        Action::RemoveVolumes(names) => simulated
            .disks
            .rows
            .retain(|(on, name), _| on != node || !names.contains(name)),
        Action::Pull(_) => {
            return StepEvent::Done(StepOutput {
                image_volumes: simulated.disks.image_volumes.clone(),
                ..StepOutput::default()
            });
        }
        Action::Board(step) => act_on_board(simulated, node, step),
        Action::MoveSystem(management::SystemMoveStep::Restart) => {
            act_on_board(simulated, node, &management::BoardStep::Restart);
        }
        Action::Settings(step) => return super::settings::act(simulated, id, node, *step),
        Action::StartRehearsal | Action::EndRehearsal | Action::RemoveNodes(_) | Action::RemoveApp(_) => {
            act_as_leader(simulated, id, action)
        }
        _ => {}
    }
    StepEvent::Done(StepOutput::default())
}

fn settle(
    disks: &mut Disks,
    id: &OperationId,
    (node, expected): (&NodeId, &ExpectedMarks),
    committed: bool,
    now: model::Timestamp,
) -> StepEvent {
    if committed && disks.refuses_swaps {
        return StepEvent::Failed("the disk is missing".to_owned());
    }
    let held = disks
        .held
        .extract_if(.., |(on, _), (by, _)| on == node && by == id);
    for (place, (_, has_arrived)) in held {
        if has_arrived != committed {
            disks.rows.remove(&place);
        }
    }
    let sealed = disks
        .sealed
        .extract_if(.., |(on, _), (by, ..)| on == node && by == id);
    let mut sealed: Vec<_> = sealed.filter(|_| committed).collect();
    let fails = !sealed.is_empty() && std::mem::take(&mut disks.fails_next_swap);
    sealed.truncate(sealed.len() - usize::from(fails));
    for (place, (_, rows, restore)) in sealed {
        disks
            .acknowledged
            .entry(place.1.clone())
            .and_modify(|count| *count = rows);
        disks.retire(&place);
        let retired = disks.retired.entry(place.0.clone()).or_default();
        let of_volume = expected.get(&place.1).filter(|_| !place.1.starts_with('/'));
        retired.extend(of_volume.map(|mark| mark.id.clone()));

        if let Some(replaced) = disks.rows.insert(place.clone(), rows) {
            let cause = model::AsideCause::Restore {
                snapshot: restore.snapshot.clone(),
                source: restore.source.clone(),
            };
            let entry = model::SetAside::new(id, &place.1, cause, now);
            disks.set_aside.insert(place, (entry, replaced));
        }
        disks.swapped.push(restore);
    }
    let swap = (node.clone(), id.clone());
    disks.failed_swaps.extend(fails.then(|| swap.clone()));
    match disks.failed_swaps.contains(&swap) {
        true => StepEvent::Failed("input/output error".to_owned()),
        false => StepEvent::Done(StepOutput::default()),
    }
}

fn act_on_board(simulated: &mut SimulatedCluster, node: &NodeId, step: &management::BoardStep) {
    use management::BoardStep;
    let number = node.as_str()[1..].parse().unwrap();
    let start = simulated.now.to_string();
    match step {
        BoardStep::Leave | BoardStep::SwitchOff => simulated.board_is(number, model::NodeState::Down),
        BoardStep::Restart => simulated.edit_node(number, |node| node.membership.start = Some(start)),
        BoardStep::Rename(name) => simulated.edit_node(number, |node| {
            let former = std::mem::replace(&mut node.description.hostname, name.clone());
            node.note_former_name(&former);
        }),
        BoardStep::ListImages => {}
    }
}

fn act_as_leader(simulated: &mut SimulatedCluster, id: &OperationId, action: &Action) {
    let cluster = controlapi::ClusterView {
        view: simulated.view.clone(),
        reports: Arc::new(simulated.reports.clone()),
        now: simulated.now,
        ..Default::default()
    };
    for one in
        controlapi::leader_steps::requests(&cluster, cluster.view.operation(id).unwrap(), action).unwrap()
    {
        request(simulated, |all| {
            one.decide(&all.view, &all.reports, all.now, &mut all.rng)
        })
        .unwrap();
    }
}

fn report(simulated: &mut SimulatedCluster) {
    simulated.disks.update_marks();
    for node in simulated.view.nodes().cloned().collect::<Vec<_>>() {
        if !simulated.is_up(&node.id) {
            continue;
        }
        let own = simulated.disks.rows.iter().filter(|((on, _), _)| *on == node.id);
        let volumes = own.map(|(place, rows)| {
            let disks = &simulated.disks;
            let is_undecided = disks.held.contains_key(place) || disks.sealed.contains_key(place);
            let entry = InventoryEntry {
                contents: if *rows > 0 {
                    Contents::Files
                } else {
                    Contents::Empty
                },
                mark: disks.marks.get(place).filter(|_| !is_undecided).cloned(),
                ..InventoryEntry::default()
            };
            (place.1.clone(), entry)
        });
        let set_aside = simulated
            .disks
            .set_aside
            .iter()
            .filter(|((on, _), _)| *on == node.id);
        let mut inventory = VolumeInventory {
            set_aside: set_aside.map(|(_, (entry, _))| entry.clone()).collect(),
            disk: format!("{} {:?}", node.id, simulated.disks.cards.get(&node.id)),
            is_complete: true,
            marks: recorded_marks::of_board(simulated, &node.id),
            volumes: volumes.collect(),
            retired_marks: Some(simulated.disks.retired.get(&node.id).cloned().unwrap_or_default()),
            data_disks: BTreeSet::new(),
            disks_folder: Some(format!("/{}/disks", node.description.hostname)),
            ..VolumeInventory::default()
        };
        for ((_, name), source) in simulated
            .disks
            .unshared
            .iter()
            .filter(|((on, _), _)| *on == node.id)
        {
            inventory.volumes.entry(name.clone()).or_default().contents = Contents::Remote;
            if simulated.view.share(name).is_none() {
                inventory
                    .unshared
                    .insert(name.clone(), (source.clone(), model::Labels::new()));
            }
        }
        if let Some(fault) = &simulated.disks.share_fault {
            let names = simulated.view.shares().map(|share| share.name.clone());
            inventory.share_faults = names.map(|name| (name, fault.clone())).collect();
        }
        for share in simulated.view.shares() {
            let listed = InventoryEntry {
                contents: Contents::Remote,
                ..InventoryEntry::default()
            };
            inventory.volumes.entry(share.name.clone()).or_insert(listed);
        }
        if let Some(at) = simulated.disks.anonymous.get(&node.id) {
            let entry = inventory.volumes.entry("0123abcd".to_owned()).or_default();
            (entry.is_anonymous, entry.created_at) = (true, Some(*at));
        }
        if let Some(&is_plugged) = simulated.disks.data_disk.get(&node.id) {
            let entry = inventory.volumes.entry("db".to_owned()).or_default();
            entry.data_disk = Some(DATA_DISK.to_owned());
            entry.mark.take_if(|_| !is_plugged);
            inventory
                .data_disks
                .extend(is_plugged.then(|| DATA_DISK.to_owned()));
        }
        simulated
            .reports
            .inventories
            .insert(node.id.clone(), Arc::new(inventory));
    }
}

/// A user's request, as the leader carries it out.
pub fn request(
    simulated: &mut SimulatedCluster,
    decide: impl FnOnce(&mut SimulatedCluster) -> Result<Transaction, model::errdefs::Error>,
) -> Result<(), String> {
    let transaction = decide(simulated).map_err(|error| error.to_string())?;
    simulated.commit(&transaction);
    Ok(())
}

/// Starts an operation.
pub fn start(simulated: &mut SimulatedCluster, spec: &OperationSpec) -> Result<(), String> {
    request(
        simulated,
        |SimulatedCluster {
             view,
             reports,
             now,
             rng,
             ..
         }| {
            let id = OperationId::generate(rng);
            controlapi::operations::create(view, reports, (&id, spec), *now, rng)
        },
    )
}

/// Adds as many ended operations as the history keeps, as two months of nightly backups would.
pub fn flush_history(simulated: &mut SimulatedCluster) {
    simulated.pass(super::SECOND);

    let mut transaction = Transaction::new();
    for _ in 0..50 {
        let id = OperationId::generate(&mut simulated.rng);
        let mut check = Operation::new(id, OperationSpec::CheckBackups, String::new(), simulated.now);
        check.status.state = management::OperationState::Done;
        transaction.create(check);
    }
    simulated.commit(&transaction);
    simulated.settle();
}

/// Rewords all that the store says about ended operations and tasks, as another release might.
pub fn scramble_sentences(simulated: &mut SimulatedCluster) {
    let scramble = |text: &mut String| *text = "lorem ipsum".to_owned();
    let mut transaction = Transaction::new();

    for old in simulated.view.operations().filter(|one| !one.is_active()) {
        let mut new = Operation::clone(old);
        scramble(&mut new.title);
        new.status.error.iter_mut().for_each(scramble);
        new.status.notes.iter_mut().for_each(scramble);
        if new != **old {
            transaction.update(new);
        }
    }

    for old in simulated.view.tasks().filter(|task| task.status.state.is_final()) {
        let mut new = model::Task::clone(old);
        scramble(&mut new.status.message);
        new.status.err.iter_mut().for_each(scramble);
        if new != **old {
            transaction.update(new);
        }
    }
    simulated.commit(&transaction);
}

/// Cancels the newest operation.
pub fn cancel(simulated: &mut SimulatedCluster) -> Result<(), String> {
    let newest = simulated
        .view
        .operations()
        .max_by_key(|operation| operation.meta.created_at);
    let id = newest.expect("an operation").id.clone();
    request(simulated, |one| {
        controlapi::operations::cancel(&one.view, &id, one.now)
    })
}

/// What the leader knows of local volumes, a line for each.
pub fn show(simulated: &SimulatedCluster) -> Vec<String> {
    let lines = simulated.view.local_volumes().map(|volume| {
        let copies = volume.copies.iter().map(|copy| {
            let standing = match copy.is_superseded {
                true => " superseded",
                false if volume.chosen_copy() == Some(copy) => " chosen",
                false => "",
            };
            format!("{} {:?}{standing}", copy.node, copy.contents).to_lowercase()
        });
        format!("{}: {}", volume.name, copies.collect::<Vec<_>>().join(", "))
    });
    lines.collect()
}
