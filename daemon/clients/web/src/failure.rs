//! Why a task failed, in an owner's words, and where to mend it. Pure.
//!
//! An error without a [`Reason`], as from a board of an earlier release, is shown as it is.

use crate::refusal::readable;
use crate::rows::short_image;
use model::errdefs::Reason;
use model::{Condition, ConditionKind, Download, Notice, Task, Timestamp, notice};

/// The next step after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// Correct the image's name.
    Image,
    /// The same, or log in to the image's registry.
    Login,
    /// Read the program's output.
    Log,
    /// Correct the service's settings.
    Settings,
    /// Look at the boards.
    Boards,
    /// Look at the volumes.
    Storage,
}

/// The cause of a task's failure; none if it has no error, or only waits: for its image, a backoff or another service.
pub(crate) fn cause(task: &Task, conditions: &[Condition]) -> Option<(Notice, Remedy)> {
    let error = task.status.err.as_deref().filter(|error| !error.is_empty())?;
    let container = task.spec.container_spec.as_ref();
    let image = short_image(
        container
            .and_then(|spec| spec.image.as_deref())
            .unwrap_or_default(),
    );
    // The details after Docker's own words.
    let after = |words: &str| error.split_once(words).map_or("", |(_, rest)| rest.trim_end());
    let code = task
        .status
        .container_status
        .as_ref()
        .map_or(0, |status| status.exit_code);

    let (text, remedy) = match task.status.reason {
        Some(Reason::Backoff | Reason::Pulling | Reason::WaitsForService) => return None,
        Some(Reason::ImageNotFound) => (format!("Image not found: {image}."), Remedy::Image),
        Some(Reason::PullDenied) => (
            format!("Image not found: {image}. If it is private, log in to its registry."),
            Remedy::Login,
        ),
        Some(Reason::UnsupportedPlatform) => (readable(error.to_owned(), task.status.reason), Remedy::Image),
        Some(Reason::MissingBindSource) => (
            format!("Folder not found on the board: {}.", after("does not exist: ")),
            Remedy::Settings,
        ),
        Some(Reason::ProgramNotFound) => (
            format!("Program not found in the image: {error}."),
            Remedy::Settings,
        ),
        Some(Reason::NonZeroExit) => (format!("The program exited with code {code}."), Remedy::Log),
        Some(Reason::OutOfMemory) => ("The program ran out of memory.".to_owned(), Remedy::Boards),
        Some(Reason::Unhealthy) => (
            format!("The health check fails{}.", after("unhealthy container")),
            Remedy::Log,
        ),
        Some(Reason::NoSuitableNode) => (
            format!("No board can run it{}.", after("no suitable node")),
            Remedy::Boards,
        ),
        Some(Reason::WaitsForData) => return Some((data_wait(task, error, conditions), Remedy::Storage)),
        _ => (readable(error.to_owned(), None), Remedy::Log),
    };
    Some((text.into(), remedy))
}

/// The data that a task waits for. The task's error also advises commands, for which the service's condition has a button.
fn data_wait(task: &Task, error: &str, conditions: &[Condition]) -> Notice {
    let is_own = |one: &&Condition| {
        one.kind == ConditionKind::WaitsForData && one.subject.id == task.service_id.as_str()
    };

    match conditions.iter().find(is_own) {
        Some(condition) => notice!["The program can't start, as ", condition.notice(), "."],
        None => notice!["It waits: ", error, "."],
    }
}

/// The sentence for a task that waits for another service, as it should.
pub(crate) fn wait(task: &Task) -> Option<String> {
    let waits = task.is_wanted() && task.status.reason == Some(Reason::WaitsForService);
    task.status
        .err
        .as_ref()
        .filter(|_| waits)
        .map(|error| format!("It {error}."))
}

/// The progress of a task's preparation, such as `Downloading: 17 of 209 MB.`, with a download's numbers.
pub(crate) fn preparation(task: &Task) -> Option<(String, Option<Download>)> {
    if !task.is_wanted() || task.status.reason != Some(Reason::Pulling) {
        return None;
    }

    // A task that waits for a volume has no numbers, nor has a task on a board of the previous release.
    let note = match task.status.download {
        Some(download) => format!("Downloading: {download}."),
        None => format!("Starting: {}.", task.status.err.as_deref()?),
    };
    Some((note, task.status.download))
}

/// When the next of these tasks starts, if it waits out a backoff.
pub(crate) fn next_try(tasks: &[&Task], now: Timestamp) -> Option<String> {
    let waiting = tasks.iter().filter(|task| task.is_wanted());
    let next = waiting
        .filter_map(|task| task.origin.not_before)
        .filter(|at| *at > now)
        .min()?;
    Some(match next.as_second() - now.as_second() {
        seconds @ ..120 => format!("Next try in {} s.", seconds.max(1)),
        seconds => format!("Next try in {} min.", seconds / 60),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn task(error: &str, reason: Option<&str>) -> Task {
        serde_json::from_value(json!({
            "Spec": { "ContainerSpec": { "Image": "ngnix:1.10" } },
            "DesiredState": "running",
            "BrambleOrigin": { "NotBefore": "1970-01-01T00:00:20Z" },
            "Status": { "Err": error, "BrambleReason": reason, "ContainerStatus": { "ExitCode": 3 } },
        }))
        .unwrap()
    }

    #[test]
    fn the_cause_comes_first() {
        for (error, reason, said, remedy) in [
            (
                "No such image: x (neither)",
                Some("image-not-found"),
                "Image not found: ngnix:1.10.",
                Remedy::Image,
            ),
            (
                "task: non-zero exit (3)",
                Some("non-zero-exit"),
                "The program exited with code 3.",
                Remedy::Log,
            ),
            (
                "task: non-zero exit (137): out of memory",
                Some("out-of-memory"),
                "The program ran out of memory.",
                Remedy::Boards,
            ),
            (
                "task: non-zero exit (143): unhealthy container: No such image",
                Some("unhealthy"),
                "The health check fails: No such image.",
                Remedy::Log,
            ),
            (
                "path does not exist: /srv",
                Some("missing-bind-source"),
                "Folder not found on the board: /srv.",
                Remedy::Settings,
            ),
            (
                "no suitable node (too hot)",
                Some("no-suitable-node"),
                "No board can run it (too hot).",
                Remedy::Boards,
            ),
            (
                "volume a is on b, which is down",
                Some("waits-for-data"),
                "It waits: volume a is on b, which is down.",
                Remedy::Storage,
            ),
            ("something new", None, "something new", Remedy::Log),
        ] {
            assert_eq!(cause(&task(error, reason), &[]), Some((said.into(), remedy)));
        }
    }

    #[test]
    fn only_a_task_with_numbers_is_downloading() {
        let mut preparing = task("volume db opens in 5 of 10 s", Some("pulling"));
        let note = "Starting: volume db opens in 5 of 10 s.";
        assert_eq!(preparation(&preparing), Some((note.to_owned(), None)));

        let download = Some(Download {
            current: 17_000_000,
            total: 209_000_000,
        });
        preparing.status.download = download;
        let note = "Downloading: 17 of 209 MB.";
        assert_eq!(preparation(&preparing), Some((note.to_owned(), download)));
    }

    #[test]
    fn a_backoff_is_no_cause() {
        let waiting = task("backing off after 3 failures in a row", Some("backoff"));
        assert_eq!(cause(&waiting, &[]), None);
        let at = |second| next_try(&[&waiting], Timestamp::from_second(second).unwrap());
        assert_eq!((at(0).as_deref(), at(20)), (Some("Next try in 20 s."), None));
    }
}
