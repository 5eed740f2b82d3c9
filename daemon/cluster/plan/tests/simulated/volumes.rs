//! Boards' copies of replicated volumes: devices that are connected in pairs, as `ReplicatedVolume` asks of them. Each write is
//! numbered, so a copy that lacks one is known by its number.

use super::SimulatedCluster;
use super::assigned::{have_diverged, tell};
use super::devices::Device;
use bramble_plan::NodeVolumes;
use model::*;
use rand::RngExt as _;
use state::Transaction;

/// The size of a volume for which none is given, and of a board's room.
const SIZE: u64 = 100;
const ROOM: u64 = 1_000;

/// Makes a volume: `size=100 copies=1 spread=room`.
pub fn create(simulated: &mut SimulatedCluster, name: &str, words: &[&str]) {
    let mut volume = ReplicatedVolume {
        id: name.into(),
        meta: Meta::new(simulated.now),
        is_new: true,
        ..ReplicatedVolume::default()
    };
    volume.spec = ReplicatedVolumeSpec {
        name: name.to_owned(),
        size: SIZE,
        copies: 2,
        ..ReplicatedVolumeSpec::default()
    };
    for word in words {
        match word.split_once('=') {
            Some(("size", size)) => volume.spec.size = size.parse().expect("a size"),
            Some(("copies", copies)) => volume.spec.copies = copies.parse().expect("a number"),
            Some(("spread", label)) => volume.spec.spread = Some(label.to_owned()),
            other => panic!("{other:?} is not known"),
        }
    }
    simulated.commit(Transaction::new().create(volume));
}

/// A person wants a volume on another board.
pub fn move_to(simulated: &mut SimulatedCluster, name: &str, node: NodeId) {
    let volume = simulated.view.volume(&name.into()).expect("the volume");
    let mut volume = (**volume).clone();
    volume.move_to = Some(node);
    simulated.commit(Transaction::new().update(volume));
}

/// True if a task in this state waits for a volume to be open on its board. The volumes of a handover are only needed for the start.
pub fn is_waiting(simulated: &SimulatedCluster, task: &Task, state: TaskState) -> bool {
    if !task.is_wanted() || !matches!(state, TaskState::Preparing | TaskState::Starting) {
        return false;
    }
    let handover = task.origin.handover.as_ref();
    let is_needed = |name: &&str| {
        let is_later = handover.is_some_and(|handover| handover.volumes.iter().any(|later| later == name));
        is_later == (state == TaskState::Starting)
    };
    let node = task.node_id.clone().unwrap_or_default();
    let open = |id: &VolumeId| simulated.devices.copies.get(&(id.clone(), node.clone()));
    let mut volumes = simulated.view.volumes().filter(|volume| {
        let name = volume.spec.name.as_str();
        task.spec.mounts_volume(name) && is_needed(&name)
    });
    !volumes.all(|volume| open(&volume.id).is_some_and(|device| device.open))
}

/// A board starts anew: it opens nothing before it hears from a manager.
pub fn restart(simulated: &mut SimulatedCluster, node: &NodeId) {
    for (_, device) in simulated
        .devices
        .copies
        .iter_mut()
        .filter(|((_, on), _)| on == node)
    {
        (device.open, device.alone, device.told.writer) = (false, false, None);
        device.restarted = true;
    }
}

/// A board starts with an older copy of its card, which the managers notice. Its copies have nothing of what was written.
pub fn older_card(simulated: &mut SimulatedCluster, node: &NodeId) {
    restart(simulated, node);
    let start = format!("{:08}", simulated.commits);
    let mut transaction = Transaction::new();
    for volume in simulated.view.volumes() {
        if let Some(next) = volume.with_older_card(node, &start, simulated.now) {
            transaction.update(next);
        }
    }
    if !transaction.is_empty() {
        simulated.commit(&transaction);
    }
    let own = simulated
        .devices
        .copies
        .iter_mut()
        .filter(|((_, on), _)| on == node);
    own.for_each(|(_, device)| device.writes = 0);
}

/// Boards do what they were told, and tell of it. True if anything changed but what is written.
pub fn step(simulated: &mut SimulatedCluster) -> bool {
    let still = |simulated: &SimulatedCluster| {
        let mut copies = simulated.devices.copies.clone();
        copies.values_mut().for_each(|device| device.writes = 0);
        copies
    };
    let before = still(simulated);
    let nodes: Vec<NodeId> = simulated.view.nodes().map(|node| node.id.clone()).collect();
    for node in &nodes {
        if !runs(simulated, node) {
            restart(simulated, node);
        } else if hears(simulated, node) {
            tell(simulated, node);
        }
    }
    connect(simulated);
    let keys: Vec<_> = simulated.devices.copies.keys().cloned().collect();
    for (volume, node) in keys {
        if runs(simulated, &node) && arrives(simulated) {
            act(simulated, &volume, &node);
        }
    }
    for node in &nodes {
        if hears(simulated, node) {
            report(simulated, node);
        }
    }
    still(simulated) != before
}

fn runs(simulated: &SimulatedCluster, node: &NodeId) -> bool {
    simulated.is_up(node) || simulated.devices.unheard.contains(node)
}

/// True if a message gets through this time.
fn arrives(simulated: &mut SimulatedCluster) -> bool {
    !simulated.devices.lossy || simulated.rng.random_bool(0.6)
}

fn hears(simulated: &mut SimulatedCluster, node: &NodeId) -> bool {
    simulated.is_up(node) && !simulated.devices.unheard.contains(node) && arrives(simulated)
}

/// Connects pairs that know each other, and brings the one that lacks something up to date. A board that is to write lets go of one that
/// writes still, and one that is open never takes what it lacks: it is the writer no more.
fn connect(simulated: &mut SimulatedCluster) {
    let keys: Vec<_> = simulated.devices.copies.keys().cloned().collect();
    for (volume, node) in keys {
        let device = simulated.devices.copies[&(volume.clone(), node.clone())].clone();
        let key = device.peer(&node).map(|peer| (volume.clone(), peer));
        let other = key.as_ref().and_then(|key| simulated.devices.copies.get(key));
        let meets = key.iter().zip(other).any(|((_, peer), other)| {
            let is_writer = |one: &Device, on: &NodeId| one.told.writer.as_ref() == Some(on);
            let cut = [&node, peer]
                .iter()
                .any(|on| simulated.devices.unconnected.contains(*on));
            let rivals = device.open && (other.open || is_writer(other, peer))
                || other.open && is_writer(&device, &node);
            let fails = |on: &NodeId| simulated.devices.failing.contains(on);
            let outdated = device.open && !fails(&node) && other.writes > device.writes
                || other.open && !fails(peer) && device.writes > other.writes;
            let incarnations = |one: &Device| -> Vec<u64> {
                let copies = one.told.copies.iter();
                copies.map(|copy| copy.incarnation).collect()
            };
            // It is in the secret by which they know each other.
            let strangers = incarnations(&device) != incarnations(other)
                || !device.has_files(&node)
                || !other.has_files(peer)
                || have_diverged((&device, &node), (other, peer));
            !cut && !rivals
                && !strangers
                && !outdated
                && runs(simulated, &node)
                && runs(simulated, peer)
                && other.peer(peer).as_ref() == Some(&node)
        });
        let takes = device.connected && !device.open && !simulated.devices.failing.contains(&node);
        let source = other.filter(|other| meets && takes && other.writes > device.writes);
        let is_in_step = meets && other.is_some_and(|other| other.writes == device.writes);
        let (writes, before) = source.map_or((device.writes, device.before), |other| {
            (other.writes, other.before)
        });
        // One that is outdated forgets what nobody acknowledged.
        let device = simulated
            .devices
            .copies
            .get_mut(&(volume, node))
            .expect("it is there");
        (device.writes, device.before) = (writes, before);
        device.alone &= !meets;
        device.restarted &= !is_in_step;
        device.connected = meets;
    }
}

fn act(simulated: &mut SimulatedCluster, volume: &VolumeId, node: &NodeId) {
    let key = (volume.clone(), node.clone());
    let device = simulated.devices.copies[&key].clone();
    let peer = device.peer(node);
    let is_writer = device.told.writer.as_ref() == Some(node);
    let free = device.connected || device.alone || peer.is_none();
    let rival = peer.as_ref().and_then(|peer| {
        let other = simulated.devices.copies.get(&(volume.clone(), peer.clone()));
        other.filter(|other| device.connected && other.open)
    });
    let fails = simulated.devices.failing.contains(node);
    let may_open =
        is_writer && device.told.is_in_step_on(node) && device.has_files(node) && !fails && rival.is_none();
    if !device.open && !may_open {
        return;
    }
    if fails {
        act_without_files(simulated, &key, is_writer);
        return;
    }
    let asks = !free && hears(simulated, node);
    let alone = asks && outdate_peer(simulated, volume, node, device.told.epoch);
    let peer = peer.filter(|peer| !simulated.devices.failing.contains(peer));
    let is_restored = !simulated.devices.last.is_empty();
    let generation = simulated
        .view
        .volume(volume)
        .map_or(0, |volume| volume.generation);
    let written = simulated.devices.acknowledged.entry(volume.clone()).or_default();
    let mut writes = device.writes;
    if free || alone {
        assert!(
            is_restored || device.writes >= *written,
            "{node} opens {volume} without all that was written"
        );
        *written = device.writes.max(*written) + 1;
        writes = *written;
        let others = &mut simulated.devices.copies;
        let other = peer.and_then(|peer| others.get_mut(&(volume.clone(), peer)));
        if let Some(other) = other.filter(|other| device.connected && other.writes == device.writes) {
            other.writes = writes;
        }
    }
    let own = simulated.devices.copies.get_mut(&key).expect("it is there");
    own.writes = writes;
    own.alone |= alone;
    if alone {
        own.assigned = (generation, true);
    }
    own.open = match is_writer {
        true => device.open || free || alone,
        // What it could not write is given up, but not before it has heard that it may not.
        false => !free && !asks,
    };
}

/// Writes on a board whose card has failed: they are in the other copy only, and wait without that.
fn act_without_files(simulated: &mut SimulatedCluster, key: &(VolumeId, NodeId), is_writer: bool) {
    let devices = &mut simulated.devices;
    let device = devices.copies.get_mut(key).expect("it is there");
    device.open = is_writer;
    let (connected, peer) = (device.connected, device.peer(&key.1));
    let other = peer.and_then(|peer| devices.copies.get_mut(&(key.0.clone(), peer)));
    if let Some(other) = other.filter(|_| connected && is_writer) {
        let written = devices.acknowledged.entry(key.0.clone()).or_default();
        *written += 1;
        assert!(
            other.writes + 1 >= *written,
            "{key:?} is written without all before"
        );
        other.writes = *written;
    }
}

/// The call of a board that has lost the other copy. The answer may get lost.
fn outdate_peer(simulated: &mut SimulatedCluster, volume: &VolumeId, node: &NodeId, epoch: u64) -> bool {
    let known = simulated.view.volume(volume);
    let Some(next) = known.and_then(|volume| volume.with_outdated_peer(node, epoch, simulated.now)) else {
        return false;
    };
    simulated.commit(Transaction::new().update(next));
    arrives(simulated)
}

fn report(simulated: &mut SimulatedCluster, node: &NodeId) {
    let devices = &simulated.devices;
    let own = devices.copies.iter().filter(|((_, on), _)| on == node);
    let copies = own.map(|((volume, _), device)| {
        let peer = device
            .peer(node)
            .and_then(|peer| devices.copies.get(&(volume.clone(), peer)));
        let fails = devices.failing.contains(node);
        let peer_fails = device
            .peer(node)
            .is_some_and(|peer| devices.failing.contains(&peer));
        let report = VolumeReport {
            behind: fails && device.open || !device.has_files(node),
            peer_failed: peer_fails && device.connected && peer.is_some_and(|peer| peer.open),
            error: (fails && !device.open).then(|| "its card takes no files".to_owned()),
            id: volume.clone(),
            epoch: device.told.epoch,
            generation: device.told.generation,
            open: device.open,
            restarted: device.restarted,
            peer_in_step: device.connected
                && !fails
                && !peer_fails
                && peer.is_some_and(|peer| peer.writes == device.writes),
            ..VolumeReport::default()
        };
        (volume.clone(), report)
    });
    let told = NodeVolumes {
        room: devices.rooms.get(node).copied().unwrap_or(ROOM),
        copies: copies.collect(),
    };
    simulated.reports.volumes.insert(node.clone(), told);
}

/// Stops the test where a copy that lacks something may be opened, or two boards may write.
pub fn hold(simulated: &SimulatedCluster) {
    if !simulated.devices.last.is_empty() {
        // Managers that went on with an earlier state can't know who has everything.
        return super::assigned::hold(simulated);
    }
    for volume in simulated.view.volumes() {
        assert!(volume.copies.len() < 3, "{volume:#?}");
        let devices = &simulated.devices;
        let acknowledged = devices.acknowledged.get(&volume.id).copied().unwrap_or_default();
        for copy in volume
            .copies
            .iter()
            .filter(|copy| copy.state == CopyState::InStep)
        {
            let device = devices.copies.get(&(volume.id.clone(), copy.node.clone()));
            let writes = device.map_or(0, |device| device.writes);
            assert!(
                writes >= acknowledged,
                "{} has {writes} of {acknowledged} writes: {volume:#?}",
                copy.node
            );
        }
        let copies = devices.copies.iter().filter(|((id, _), _)| *id == volume.id);
        let writers = copies.filter(|((_, node), device)| device.acknowledges(node));
        let writers: Vec<&NodeId> = writers.map(|((_, node), _)| node).collect();
        assert!(
            writers.len() < 2,
            "{writers:?} write at the same time: {volume:#?}"
        );
        let is_open = |node: &NodeId| {
            let device = devices.copies.get(&(volume.id.clone(), node.clone()));
            device.is_some_and(|device| device.open) && !devices.failing.contains(node)
        };
        assert!(
            volume
                .writer
                .as_ref()
                .is_none_or(|node| volume.is_in_step_on(node) || !is_open(node)),
            "{volume:#?}"
        );
    }
}

/// `db: open on n1; in step n1, n2`
pub fn show(simulated: &SimulatedCluster) -> Vec<String> {
    let volumes = simulated.view.volumes().map(|volume| {
        let writer = volume
            .writer
            .as_ref()
            .map_or("closed".to_owned(), |node| format!("open on {node}"));
        let copies = volume.copies.iter().map(|copy| match copy.state {
            CopyState::InStep => format!("{} in step", copy.node),
            CopyState::Outdated => format!("{} outdated", copy.node),
        });
        let mut copies: Vec<String> = copies.collect();
        if copies.is_empty() {
            copies.push("no copy".to_owned());
        }
        format!("{}: {writer}; {}", volume.spec.name, copies.join(", "))
    });
    volumes.collect()
}
