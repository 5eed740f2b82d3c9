//! Files of a board's copies after it hears from a manager, which may have gone on with an earlier state.
//!
//! Files are known by the newest write that was made before that, however they came to the board.

use super::SimulatedCluster;
use super::devices::Device;
use model::*;
use state::{Transaction, View};

/// Managers go on with volumes as they were once, by force or from a backup. From here on, no board may lose the last of what was written.
pub fn restore(simulated: &mut SimulatedCluster, earlier: &View) {
    let devices = &mut simulated.devices;
    for ((volume, _), device) in &mut devices.copies {
        device.before = device.writes;
        let last = devices.last.entry(volume.clone()).or_default();
        *last = device.writes.max(*last);
    }
    let mut transaction = Transaction::new();
    for volume in earlier.volumes() {
        let meta = simulated
            .view
            .volume(&volume.id)
            .expect("it is there still")
            .meta
            .clone();
        let volume = ReplicatedVolume {
            meta,
            ..(**volume).clone()
        };
        transaction.update(volume.fork());
    }
    simulated.commit(&transaction);
    simulated.new_leader();
}

/// Stops the test where no board has the last write before managers went on with an earlier state.
pub fn hold(simulated: &SimulatedCluster) {
    let devices = &simulated.devices;
    // Nobody misses what was never written.
    for (volume, last) in devices.last.iter().filter(|(_, last)| **last > 0) {
        let copies = devices.copies.iter().chain(&devices.left);
        let mut newest = copies
            .filter(|((id, _), _)| id == volume)
            .map(|(_, device)| device.before);
        let is_kept = devices
            .kept
            .iter()
            .any(|(id, before)| id == volume && before == last);
        assert!(
            is_kept || newest.any(|before| before == *last),
            "write {last} is gone: {:#?}",
            simulated.view.volume(volume)
        );
    }
}

/// True if both copies were written after managers went on with an earlier state, and neither lets go of what it has: then they don't connect.
pub(super) fn have_diverged(one: (&Device, &NodeId), other: (&Device, &NodeId)) -> bool {
    let is_new = |device: &Device| device.writes > device.before;
    let takes_all = |(device, node): (&Device, &NodeId)| {
        let volume = &device.told;
        let mut others = volume.copies.iter().filter(|copy| copy.node != *node);
        volume.forked.is_some()
            && !volume.is_in_step_on(node)
            && others.any(|copy| copy.state == CopyState::InStep)
    };
    let ((a, _), (b, _)) = (one, other);
    let has_both = a.writes > 0 && b.writes > 0;
    has_both && a.before != b.before && (is_new(a) || is_new(b)) && !takes_all(one) && !takes_all(other)
}

/// Boards that have files of copies which managers don't know.
pub fn left(simulated: &SimulatedCluster) -> Vec<NodeId> {
    let left = simulated.devices.left.keys();
    left.map(|(_, node)| node.clone()).collect()
}

/// A board gets the list of its copies.
pub fn tell(simulated: &mut SimulatedCluster, node: &NodeId) {
    let (view, devices) = (&simulated.view, &mut simulated.devices);
    let is_wanted = |id: &VolumeId| {
        view.volume(id)
            .is_some_and(|volume| volume.copy_on(node).is_some())
    };
    let left: Vec<_> = devices
        .copies
        .keys()
        .filter(|(id, on)| on == node && !is_wanted(id))
        .cloned()
        .collect();
    for key in left {
        let mut device = devices.copies.remove(&key).expect("it is there");
        device.close();
        let volume = view.volume(&key.0).expect("nobody removes it");
        let is_whole = volume.copies.iter().any(|copy| copy.state == CopyState::InStep);
        if !is_whole || !GoneVolume::elsewhere(volume).is_dispensable(Some(device.assigned.0)) {
            devices.left.insert(key, device);
        }
    }
    for volume in view.volumes().filter(|volume| volume.copy_on(node).is_some()) {
        let key = (volume.id.clone(), node.clone());
        let peer = volume.copies.iter().find(|copy| copy.node != *node);
        let other = peer.and_then(|peer| devices.copies.get(&(volume.id.clone(), peer.node.clone())));
        let other_writes = other.map(|other| other.writes);
        let own = volume.copy_on(node).expect("it has one");
        let back = devices.left.remove(&key);
        // A copy that had everything is not replaced by an empty one before the managers know that its files are gone.
        let files = match own.state == CopyState::Outdated || volume.is_new {
            true => own.incarnation,
            false => u64::MAX,
        };
        let device = devices.copies.entry(key.clone()).or_insert_with(|| {
            back.unwrap_or_else(|| Device {
                files,
                ..Device::default()
            })
        });
        // Other managers have to know that the other copy is outdated.
        device.alone &= device.told.forked == volume.forked;
        device.told = (**volume).clone();
        let want = VolumeAssignment {
            generation: volume.generation,
            forked: volume.forked,
            earlier_forks: volume.earlier_forks.clone(),
            writer: volume.writer.as_ref() == Some(node),
            state: own.state,
            peer: peer.map(|peer| VolumePeer {
                node: peer.node.clone(),
                address: ([0, 0, 0, 0], 0).into(),
                state: peer.state,
                incarnation: peer.incarnation,
            }),
            ..VolumeAssignment::default()
        };
        let in_step = device.connected && other_writes == Some(device.writes);
        let state = |device: &Device| want.files_state(Some(device.assigned), in_step, device.open);
        if state(device) == CopyFilesState::Overruled {
            devices.kept.insert((volume.id.clone(), device.before));
            *device = Device {
                told: (**volume).clone(),
                files: own.incarnation,
                ..Device::default()
            };
        } else if own.state == CopyState::Outdated && device.files != own.incarnation {
            // They have what they had, until another board sends all.
            device.close();
            (device.files, device.writes) = (own.incarnation, 0);
        }
        if device.has_files(node) && state(device) == CopyFilesState::Assigned {
            device.assigned = (volume.generation, own.state == CopyState::InStep);
        }
    }
}
