//! Why a task failed, in an owner's words, and where to mend it. Pure.
//!
//! Most errors of tasks have no [`Reason`], so their messages are recognized. This only chooses words: an unknown message is shown as it is.

use crate::refusal::readable;
use crate::rows::short_image;
use model::errdefs::Reason;
use model::{Task, Timestamp};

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
}

/// The cause of a task's failure or wait; none if it has no error, or only waits out a backoff.
pub(crate) fn cause(task: &Task) -> Option<(String, Remedy)> {
    let error = task.status.err.as_deref();
    let error = error.filter(|error| !error.is_empty() && !error.starts_with("backing off"))?;
    let container = task.spec.container_spec.as_ref();
    let image = short_image(
        container
            .and_then(|spec| spec.image.as_deref())
            .unwrap_or_default(),
    );
    let after = |mark: &str| error.split_once(mark).map(|(_, rest)| rest);
    let is_missing = error.contains("No such image") || error.contains("manifest unknown");
    Some(match task.status.reason {
        Some(Reason::UnsupportedPlatform) => (readable(error.to_owned(), task.status.reason), Remedy::Image),
        Some(Reason::MissingBindSource) => {
            let folder = after("does not exist: ").unwrap_or(error);
            (
                format!("Folder not found on the board: {folder}."),
                Remedy::Settings,
            )
        }
        Some(Reason::ProgramNotFound) => (
            format!("Program not found in the image: {error}."),
            Remedy::Settings,
        ),
        _ if is_missing => (format!("Image not found: {image}."), Remedy::Image),
        _ if error.contains("pull access denied") => (
            format!("Image not found: {image}. If it is private, log in to its registry."),
            Remedy::Login,
        ),
        _ if error.contains("out of memory") => ("The program ran out of memory.".to_owned(), Remedy::Boards),
        _ => match (
            after("unhealthy container"),
            after("non-zero exit ("),
            after("no suitable node"),
        ) {
            (Some(output), ..) => (
                format!("The health check fails{}.", output.trim_end()),
                Remedy::Log,
            ),
            (_, Some(rest), _) => {
                let code = rest.split(')').next().unwrap_or(rest);
                (format!("The program exited with code {code}."), Remedy::Log)
            }
            (.., Some(why)) => (format!("No board can run it{why}."), Remedy::Boards),
            _ => (readable(error.to_owned(), None), Remedy::Log),
        },
    })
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
            "Status": { "Err": error, "BrambleReason": reason },
        }))
        .unwrap()
    }

    #[test]
    fn the_cause_comes_first() {
        for (error, reason, said, remedy) in [
            (
                "No such image: x (neither)",
                None,
                "Image not found: ngnix:1.10.",
                Remedy::Image,
            ),
            (
                "task: non-zero exit (3)",
                None,
                "The program exited with code 3.",
                Remedy::Log,
            ),
            (
                "task: non-zero exit (137): out of memory",
                None,
                "The program ran out of memory.",
                Remedy::Boards,
            ),
            (
                "task: non-zero exit (143): unhealthy container: 500",
                None,
                "The health check fails: 500.",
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
                None,
                "No board can run it (too hot).",
                Remedy::Boards,
            ),
            ("something new", None, "something new", Remedy::Log),
        ] {
            assert_eq!(cause(&task(error, reason)), Some((said.to_owned(), remedy)));
        }
    }

    #[test]
    fn a_backoff_is_no_cause() {
        let waiting = task("backing off after 3 failures in a row", None);
        assert_eq!(cause(&waiting), None);
        let at = |second| next_try(&[&waiting], Timestamp::from_second(second).unwrap());
        assert_eq!((at(0).as_deref(), at(20)), (Some("Next try in 20 s."), None));
    }
}
