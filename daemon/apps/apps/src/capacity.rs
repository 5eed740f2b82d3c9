//! Whether the boards have the memory for an app: by its reservations, and by the leader's forecast.

use crate::api;
use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::translate::WantedService;
use client::ApiClient;
use management::{AppFit, BoardFit};
use model::errdefs::Error;
use model::{Availability, Node, NodeState, Task, TaskSpec, first_names, size_in_words};

/// Replicas of one service that are placed in the estimate.
const MAX_REPLICAS: u64 = 100;

pub(crate) fn reserved(template: &TaskSpec) -> i64 {
    let reservations = template
        .resources
        .as_ref()
        .and_then(|resources| resources.reservations.as_ref());
    reservations
        .and_then(|reserved| reserved.memory_bytes)
        .unwrap_or(0)
}

/// A note with the boards of a new app, or a warning if the app would overfill a board.
pub(crate) fn forecast(fit: &AppFit) -> Problem {
    let guess = match fit.is_guess {
        true => " Its size is a guess until it has run.",
        false => "",
    };
    if let Some(full) = fit.boards.iter().find(|board| !board.fits) {
        let text = format!(
            "It may not fit: it needs about {} of memory on {}, which has {} left.{guess} Stop another app, let apps sleep, or add a board.",
            size_in_words(full.memory),
            full.board,
            size_in_words(full.room)
        );
        return Problem::new(Severity::Warning, None, text);
    }
    let part = |part: &BoardFit| {
        let (board, memory) = (&part.board, size_in_words(part.memory));
        match part.memory <= part.room {
            true => format!(
                "{board} (about {memory} of its {} of free memory)",
                size_in_words(part.room)
            ),
            false => format!("{board} (about {memory} of memory, in turn with other apps that sleep)"),
        }
    };
    let parts: Vec<String> = fit.boards.iter().map(part).collect();
    Problem::new(
        Severity::Note,
        None,
        format!("It fits on {}.{guess}", first_names(&parts)),
    )
}

/// A warning if a service would wait for memory.
pub(crate) async fn shortage(
    api: &ApiClient,
    app: &str,
    services: &[WantedService],
    cluster: &Cluster,
) -> Result<Option<Problem>, Error> {
    if services
        .iter()
        .all(|service| reserved(&service.spec.task_template) <= 0)
    {
        return Ok(None);
    }
    let mut tasks: Vec<Task> = api
        .get(&format!("/tasks?{}", api::filter("desired-state", "running")))
        .await?;
    tasks.retain(|task| cluster.services_of(app).all(|own| own.id != task.service_id));
    let usable = cluster.nodes.iter().filter(|node| {
        node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
    });
    let free = usable.filter_map(|node| {
        let own = tasks
            .iter()
            .filter(|task| task.node_id.as_ref() == Some(&node.id));
        let total = node.description.resources.memory_bytes?;
        Some((
            node,
            own.fold(total, |free, task| free.saturating_sub(reserved(&task.spec))),
        ))
    });
    Ok(first_misfit(services, free.collect()))
}

/// Places the largest tasks first, each on the fullest board that has room.
fn first_misfit(services: &[WantedService], mut free: Vec<(&Node, i64)>) -> Option<Problem> {
    let room = free
        .iter()
        .fold(0, |sum: i64, (_, free)| sum.saturating_add((*free).max(0)));
    let at_first = free.clone();
    let mut tasks = Vec::new();
    for service in services.iter().filter(|service| !service.spec.is_job()) {
        let replicas = service.spec.replicas().unwrap_or(1).min(MAX_REPLICAS);
        tasks.extend((0..replicas).map(|_| (reserved(&service.spec.task_template), service)));
    }
    tasks.retain(|(bytes, _)| *bytes > 0);
    tasks.sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    let total = tasks
        .iter()
        .fold(0, |sum: i64, (bytes, _)| sum.saturating_add(*bytes));
    for (bytes, WantedService { key, spec, .. }) in tasks {
        let is_allowed = |node: &Node| spec::fits(&spec.task_template, &spec.labels, node);
        let allowed = at_first.iter().filter(|(node, _)| is_allowed(node));
        // Without an allowed board, memory is not the reason why the service waits.
        let Some(most) = allowed.map(|(_, free)| (*free).max(0)).max() else {
            continue;
        };
        if most < bytes {
            let text = format!(
                "Not all services will start: {key} reserves {} MiB of memory, and no board that can run it has more than {} MiB free. \
                 Lower its reservation, free memory on a board, or add a larger board.",
                bytes >> 20,
                most >> 20
            );
            return Some(Problem::new(Severity::Warning, None, text));
        }
        let Some((_, free)) = free
            .iter_mut()
            .filter(|(node, _)| is_allowed(node))
            .filter(|(_, free)| *free >= bytes)
            .min_by_key(|(_, free)| *free)
        else {
            let text = format!(
                "Not all services will start: the app reserves {} MiB of memory, the boards have {} MiB free in all, and no board has \
                 room left for {key}. Add a board, remove a service that you don't need, or lower a reservation.",
                total >> 20,
                room >> 20
            );
            return Some(Problem::new(Severity::Warning, None, text));
        };
        *free -= bytes;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_forecast_of_an_overfull_board_is_a_warning() {
        for (room, fits, severity, expected) in [
            (
                900,
                true,
                Severity::Note,
                "It fits on home-2 (about 300 MB of its 900 MB",
            ),
            (100, true, Severity::Note, "in turn with other apps"),
            (
                100,
                false,
                Severity::Warning,
                "300 MB of memory on home-2, which has 100 MB left",
            ),
        ] {
            let boards = vec![BoardFit {
                board: "home-2".to_owned(),
                memory: 300_000_000,
                room: room * 1_000_000,
                fits,
            }];
            let problem = forecast(&AppFit {
                boards,
                is_guess: false,
            });
            assert_eq!(problem.severity, severity);
            assert!(problem.text.contains(expected), "{}", problem.text);
        }
    }

    #[test]
    fn each_task_needs_its_memory_on_one_board() {
        let services = [1280, 1536, 32, 1024].map(|mebibytes: i64| {
            let spec = json!({ "TaskTemplate": { "Resources": { "Reservations": { "MemoryBytes": mebibytes << 20 } } } });
            WantedService {
                key: String::new(),
                spec: serde_json::from_value(spec).unwrap(),
                always_pulls: false,
            }
        });
        let node = Node::default();
        let fits = |boards: &[i64]| {
            first_misfit(&services, boards.iter().map(|free| (&node, free << 20)).collect()).is_none()
        };
        assert!(fits(&[3872]) && fits(&[2400, 1600]));
        assert!(!fits(&[3790]) && !fits(&[1500, 1500, 1500]));
        let text = first_misfit(&services, vec![(&node, 1500 << 20); 9])
            .unwrap()
            .text;
        assert!(
            text.contains("reserves 1536 MiB") && text.contains("more than 1500 MiB"),
            "{text}"
        );
    }
}
