//! Chooses the board for an imported app's data.

use super::images::{platform_of, runs};
use super::old::OldProject;
use crate::check::Check;
use crate::problem::Problem;
use crate::translate::WantedService;
use client::ApiClient;
use model::errdefs::Error;
use model::{Availability, Node, NodeState, size_in_words};

/// The bytes that stay free, for the files that change during the copy.
const RESERVE: u64 = 100 << 20;

/// The free bytes of a board.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Room {
    /// The host name.
    pub board: String,
    pub(super) memory: u64,
    pub(super) card: u64,
    /// On the data disk that gets new volumes.
    pub(super) disk: Option<u64>,
}

/// The boards that could take the app, all of one architecture: the old host's if possible. `wanted`: the only board to consider.
pub fn candidates(mut nodes: Vec<Node>, check: &Check, old: &OldProject, wanted: Option<&str>) -> Vec<Node> {
    let specs = || check.wanted.services.iter().map(|service| &service.spec);
    nodes.retain(|node| {
        let mut with_data = specs().filter(|spec| spec.task_template.volumes().next().is_some());
        node.status.state == NodeState::Ready
            && node.spec.availability == Availability::Active
            && node.is_compatible()
            && !node.description.witness
            && wanted.is_none_or(|wanted| node.description.hostname == wanted)
            && with_data.all(|spec| spec::fits(&spec.task_template, &spec.labels, node))
    });
    let platforms = nodes.iter().map(|node| &node.description.platform);
    let best = platforms.max_by_key(|board| {
        old.containers
            .iter()
            .filter(|one| runs(board, &platform_of(one)))
            .count()
    });
    let best = best.map(model::Platform::normal);
    nodes.retain(|node| Some(node.description.platform.normal()) == best);
    nodes
}

/// An error for each service that would wait for ever, while the old project is down.
pub fn unplaceable(nodes: &[Node], check: &Check) -> Vec<Problem> {
    let lacking = check.wanted.services.iter().filter(|service| {
        let fits = |node: &Node| spec::fits(&service.spec.task_template, &service.spec.labels, node);
        service.spec.replicas() != Some(0) && !nodes.iter().any(fits)
    });

    let problem = |service: &WantedService| {
        let text = match service.spec.labels.get("bramble.devices") {
            Some(devices) => format!(
                "{}: no board has {devices} and meets the file's constraints. Stop the project and plug the device into a board, or \
                 take the device out of a copy of the file, and name that with --file.",
                service.key
            ),
            None => format!(
                "{}: no board meets the file's constraints. Change them in a copy of the file, and name that with --file.",
                service.key
            ),
        };
        Problem::error(None, text)
    };
    lacking.map(problem).collect()
}

/// The room of those of these boards that have reported theirs.
///
/// # Errors
/// The API's error.
pub async fn rooms(api: &ApiClient, nodes: &[Node]) -> Result<Vec<Room>, Error> {
    let usage = api.call(management::api::usage()).await?;
    let disks = api.call(management::api::disks()).await?.disks;
    let boards = usage
        .boards
        .into_iter()
        .filter(|board| nodes.iter().any(|node| node.id == board.id));
    let rooms = boards.filter_map(|board| {
        let figures = board.figures.filter(|figures| figures.disk_total > 0)?;
        Some(Room {
            disk: crate::roomiest_disk(&disks, Some(&board.name)).and_then(|disk| disk.free),
            board: board.name,
            memory: figures.memory_room,
            card: figures.disk_free,
        })
    });
    Ok(rooms.collect())
}

/// Of the boards with room for these bytes, the one with a data disk, and then with the most free memory.
///
/// # Errors
/// If no board has the room.
pub fn choose_board(rooms: &[Room], data: u64, images: u64) -> Result<String, Problem> {
    let for_data = |room: &Room| {
        room.disk
            .unwrap_or(room.card.saturating_sub(images))
            .saturating_sub(RESERVE)
    };
    let fitting = rooms
        .iter()
        .filter(|room| for_data(room) >= data && room.card >= images);
    if let Some(best) = fitting.max_by_key(|room| (room.disk.is_some(), room.memory)) {
        return Ok(best.board.clone());
    }
    let text = match rooms.iter().max_by_key(|room| for_data(room)) {
        Some(most) => format!(
            "The project does not fit: it has {} of data and {} of images, and {} has room for {} of data. Add a data disk, or leave a folder behind with --skip.",
            size_in_words(data),
            size_in_words(images),
            most.board,
            size_in_words(for_data(most))
        ),
        None => {
            "No board that could take the app has reported its free space: see bramble top, and try again."
                .to_owned()
        }
    };
    Err(Problem::error(None, text))
}
