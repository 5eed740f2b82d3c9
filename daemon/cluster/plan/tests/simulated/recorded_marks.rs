//! The marks of replicated volumes and included folders. Data gets its first mark at its first backup.

use super::SimulatedCluster;
use model::{DataMark, NodeId, VolumeId};
use std::collections::BTreeMap;

/// The identity of data: all copies of a replicated volume are equal, and each board has folders of its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Data {
    Replicated(VolumeId),
    Folder(NodeId, String),
}

/// The marks; none of data that is lost.
pub type RecordedMarks = BTreeMap<Data, Option<DataMark>>;

/// The data that a board finds under a name; none for a local volume, or a volume that is closed there.
pub fn data_of(simulated: &SimulatedCluster, node: &NodeId, name: &str) -> Option<Data> {
    if name.starts_with('/') {
        return Some(Data::Folder(node.clone(), name.to_owned()));
    }

    let volume = simulated.view.volumes().find(|volume| volume.spec.name == name)?;
    (volume.writer.as_ref() == Some(node)).then(|| Data::Replicated(volume.id.clone()))
}

fn expected(simulated: &SimulatedCluster, node: &NodeId, name: &str) -> Option<DataMark> {
    simulated.view.mark_record(name)?;
    bramble_plan::expected_marks(&simulated.view, node).remove(name)
}

/// True if a board's check at the mount fails.
pub fn is_unexpected(simulated: &SimulatedCluster, node: &NodeId, name: &str) -> bool {
    let found = data_of(simulated, node, name).and_then(|data| simulated.disks.recorded.get(&data));
    let (Some(found), Some(expected)) = (found, expected(simulated, node, name)) else {
        return false;
    };
    expected.compare(found.as_ref(), &[].into()).is_some()
}

/// Begins a new generation, as a backup and a restore do.
pub fn advance(simulated: &mut SimulatedCluster, node: &NodeId, name: &str) {
    let Some(data) = data_of(simulated, node, name) else {
        return;
    };
    let first = match &data {
        Data::Replicated(id) => DataMark::of_replicated(id),
        Data::Folder(node, path) => DataMark::new(&format!("{node} {path}")),
    };

    let expected = expected(simulated, node, name);
    let found = simulated.disks.recorded.entry(data).or_default();
    let known = found.iter().chain(&expected).filter(|mark| mark.id == first.id);
    *found = Some(known.max_by_key(|mark| mark.generation).unwrap_or(&first).next());
}

/// The marks in a board's inventory.
pub fn of_board(simulated: &SimulatedCluster, node: &NodeId) -> BTreeMap<String, Option<DataMark>> {
    let reported = simulated.disks.recorded.iter().filter_map(|(data, mark)| {
        let name = match data {
            Data::Replicated(id) => &simulated.view.volume(id)?.spec.name,
            Data::Folder(_, path) => path,
        };
        (data_of(simulated, node, name)? == *data).then(|| (name.clone(), mark.clone()))
    });
    reported.collect()
}
