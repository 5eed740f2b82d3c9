//! Whether an app's new volumes get a data disk with room.

use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::translate::WantedService;
use client::ApiClient;
use model::{Availability, DataDisk, DiskState, Node, NodeState, first_names, size_in_words};

/// A data disk with fewer free bytes has no room for another app.
const MIN_FREE: u64 = 2_000_000_000;

/// A warning if a new volume may go to a card although a board has a data disk, or to a disk that is nearly full.
pub(crate) async fn shortage(
    api: &ApiClient,
    services: &[WantedService],
    cluster: &Cluster,
) -> Option<Problem> {
    let creates_volume = |service: &&WantedService| {
        !service.spec.is_global()
            && service
                .spec
                .task_template
                .volumes()
                .any(|name| !cluster.volumes.contains(name))
    };
    let creators: Vec<&WantedService> = services.iter().filter(creates_volume).collect();
    let is_allowed = |node: &&Node| {
        let fits =
            |service: &&WantedService| spec::fits(&service.spec.task_template, &service.spec.labels, node);
        node.status.state == NodeState::Ready
            && node.spec.availability == Availability::Active
            && creators.iter().any(fits)
    };
    let boards: Vec<&str> = cluster
        .nodes
        .iter()
        .filter(is_allowed)
        .map(|node| node.description.hostname.as_str())
        .collect();
    if boards.is_empty() {
        return None;
    }
    // The plan is valid without this advice.
    let list = api.call(management::api::disks()).await.ok()?;
    advice(&boards, &list.disks).map(|text| Problem::new(Severity::Warning, None, text))
}

/// The data disk without backups that has the most free bytes, of one board or of all.
pub fn roomiest_disk<'d>(disks: &'d [DataDisk], board: Option<&str>) -> Option<&'d DataDisk> {
    let usable = disks.iter().filter(|disk| {
        disk.state == DiskState::InUse && !disk.has_backups && board.is_none_or(|board| disk.board == board)
    });
    usable.max_by_key(|disk| disk.free)
}

/// `boards`: those that may get a new volume.
fn advice(boards: &[&str], disks: &[DataDisk]) -> Option<String> {
    let free = |disk: &DataDisk| disk.free.unwrap_or_default();
    let best = roomiest_disk(disks, None)?;
    let has_room =
        |board: &&str| roomiest_disk(disks, Some(board)).is_some_and(|disk| free(disk) >= MIN_FREE);
    let others: Vec<String> = boards
        .iter()
        .filter(|board| !has_room(board))
        .map(|board| (*board).to_owned())
        .collect();
    let (board, room) = (&best.board, size_in_words(free(best)));
    match free(best) >= MIN_FREE {
        _ if others.is_empty() => None,
        true => Some(format!(
            "New volumes may go to the card or a full disk of {}, although {board} has a data disk with {room} free. For large data, \
             choose {board}, or move the app there later.",
            first_names(&others)
        )),
        false => Some(format!(
            "No data disk has more than {room} free, and new volumes may soon be full. Add a disk, or delete files."
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_card_is_only_questioned_if_a_board_has_a_disk() {
        let disks = |free: u64| -> Vec<DataDisk> {
            serde_json::from_value(json!([{ "Board": "b", "State": "in-use", "Free": free }])).unwrap()
        };
        assert_eq!(advice(&["a", "b"], &[]), None);
        assert_eq!(advice(&["b"], &disks(500_000_000_000)), None);
        let text = advice(&["a", "b"], &disks(500_000_000_000)).unwrap();
        assert!(
            text.contains("of a, although b has a data disk with 500 GB free"),
            "{text}"
        );
        assert!(
            advice(&["b"], &disks(70_000_000))
                .unwrap()
                .contains("more than 70 MB free")
        );
    }
}
