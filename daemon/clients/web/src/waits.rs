//! What a task waits for, in an owner's words. Pure.

use model::errdefs::Reason;
use model::{Download, Task, Timestamp};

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

            "DesiredState": "running",
            "BrambleOrigin": { "NotBefore": "1970-01-01T00:00:20Z" },
            "Status": { "Err": error, "BrambleReason": reason },
        }))
        .unwrap()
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
    fn a_backoff_names_the_next_try() {
        let waiting = task("backing off after 3 failures in a row", Some("backoff"));

        let at = |second| next_try(&[&waiting], Timestamp::from_second(second).unwrap());
        assert_eq!((at(0).as_deref(), at(20)), (Some("Next try in 20 s."), None));
    }
}
