//! Why a task failed, in an owner's words, and where to mend that. The command and the page both show this diagnosis.
//!
//! The task's [`Reason`] decides. An error without a reason, as from a board of an earlier release, is shown as it is.

use model::errdefs::{Reason, without_grpc_prefixes};
use model::{Condition, ConditionKind, Notice, Task, notice};

/// The cause of a task's failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnosis {
    /// The cause, for people.
    pub notice: Notice,
    /// The next step.
    pub remedy: TaskRemedy,
}

/// The next step after a task's failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskRemedy {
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
    /// Look at the shares.
    Share,
}

impl TaskRemedy {
    /// The condition whose part of the manual explains this step.
    pub fn condition(self) -> ConditionKind {
        match self {
            Self::Storage => ConditionKind::WaitsForData,
            Self::Share => ConditionKind::ShareUnavailable,
            Self::Image | Self::Login | Self::Log | Self::Settings | Self::Boards => {
                ConditionKind::TasksFailing
            }
        }
    }
}

impl Diagnosis {
    /// None if the task has no error, or only waits: for its image, a backoff or another service.
    ///
    /// With the cluster's `conditions`, a wait for data is told without the commands that the task's error advises.
    pub fn of(task: &Task, conditions: &[Condition]) -> Option<Self> {
        let status = &task.status;
        let error = status.err.as_deref().filter(|error| !error.is_empty())?;

        let container = task.spec.container_spec.as_ref();
        let image = short_image(
            container
                .and_then(|spec| spec.image.as_deref())
                .unwrap_or_default(),
        );
        let code = status
            .container_status
            .as_ref()
            .map_or(0, |container| container.exit_code);

        // These errors have Docker's fixed words, and then their details.
        let details = |words: &str| error.split_once(words).map_or("", |(_, rest)| rest.trim_end());

        let (notice, remedy) = match status.reason {
            Some(Reason::Backoff | Reason::Pulling | Reason::WaitsForService) => return None,
            Some(Reason::ImageNotFound) => (notice!["Image not found: ", image, "."], TaskRemedy::Image),
            Some(Reason::PullDenied) => (
                notice![
                    "Image not found: ",
                    image,
                    ". If it is private, log in to its registry."
                ],
                TaskRemedy::Login,
            ),
            Some(Reason::UnsupportedPlatform) => (readable(error, status.reason).into(), TaskRemedy::Image),
            Some(Reason::MissingBindSource) => (
                notice![
                    "Folder not found on the board: ",
                    details("does not exist: "),
                    "."
                ],
                TaskRemedy::Settings,
            ),
            Some(Reason::ProgramNotFound) => (
                notice!["Program not found in the image: ", error, "."],
                TaskRemedy::Settings,
            ),
            Some(Reason::NonZeroExit) => (
                format!("The program exited with code {code}.").into(),
                TaskRemedy::Log,
            ),
            Some(Reason::OutOfMemory) => ("The program ran out of memory.".into(), TaskRemedy::Boards),
            Some(Reason::Unhealthy) => (
                notice!["The health check fails", details("unhealthy container"), "."],
                TaskRemedy::Log,
            ),
            Some(Reason::NoSuitableNode) => (
                notice!["No board can run it", details("no suitable node"), "."],
                TaskRemedy::Boards,
            ),
            Some(Reason::WaitsForData) => (data_wait(task, error, conditions), TaskRemedy::Storage),
            Some(Reason::WaitsForShare) => (readable(error, None).into(), TaskRemedy::Share),
            _ => (readable(error, None).into(), TaskRemedy::Log),
        };
        Some(Self { notice, remedy })
    }
}

fn data_wait(task: &Task, error: &str, conditions: &[Condition]) -> Notice {
    let is_own = |one: &&Condition| {
        one.kind == ConditionKind::WaitsForData && one.subject.id == task.service_id.as_str()
    };

    match conditions.iter().find(is_own) {
        Some(condition) => notice!["The program can't start, as ", condition.notice(), "."],
        None => notice!["It waits: ", error, "."],
    }
}

/// An error's message without gRPC's prefixes and a registry's error code, and with advice if the reason calls for
/// some.
pub fn readable(message: impl Into<String>, reason: Option<Reason>) -> String {
    let text = without_grpc_prefixes(message.into());
    let text = text.trim_end_matches(": manifest unknown: manifest unknown");

    if reason == Some(Reason::UnsupportedPlatform) {
        format!(
            "{text}. The image is not made for the boards' processors: a Raspberry Pi needs one for arm64."
        )
    } else {
        text.to_owned()
    }
}

/// An image name without its digest and without the default registry.
pub fn short_image(image: &str) -> String {
    let name = image.split('@').next().unwrap_or(image);
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    name.strip_prefix("library/").unwrap_or(name).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn task(error: &str, reason: Option<&str>) -> Task {
        serde_json::from_value(json!({
            "Spec": { "ContainerSpec": { "Image": "ngnix:1.10" } },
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
                TaskRemedy::Image,
            ),
            (
                "task: non-zero exit (3)",
                Some("non-zero-exit"),
                "The program exited with code 3.",
                TaskRemedy::Log,
            ),
            (
                "task: non-zero exit (137): out of memory",
                Some("out-of-memory"),
                "The program ran out of memory.",
                TaskRemedy::Boards,
            ),
            (
                "task: non-zero exit (143): unhealthy container: No such image",
                Some("unhealthy"),
                "The health check fails: No such image.",
                TaskRemedy::Log,
            ),
            (
                "path does not exist: /srv",
                Some("missing-bind-source"),
                "Folder not found on the board: /srv.",
                TaskRemedy::Settings,
            ),
            (
                "no suitable node (too hot)",
                Some("no-suitable-node"),
                "No board can run it (too hot).",
                TaskRemedy::Boards,
            ),
            (
                "volume a is on b, which is down",
                Some("waits-for-data"),
                "It waits: volume a is on b, which is down.",
                TaskRemedy::Storage,
            ),
            ("something new", None, "something new", TaskRemedy::Log),
        ] {
            let notice = said.into();
            assert_eq!(
                Diagnosis::of(&task(error, reason), &[]),
                Some(Diagnosis { notice, remedy })
            );
        }
    }

    #[test]
    fn a_wait_is_no_failure() {
        for reason in ["backoff", "pulling", "waits-for-service"] {
            assert_eq!(
                Diagnosis::of(&task("not yet", Some(reason)), &[]),
                None,
                "{reason}"
            );
        }
    }

    #[test]
    fn codes_for_programmers_are_removed() {
        for (text, shown) in [
            (
                "rpc error: code = InvalidArgument desc = port '80' is taken",
                "port '80' is taken",
            ),
            ("rpc error: code = A", "rpc error: code = A"),
            (
                "manifest for nginx:9 not found: manifest unknown: manifest unknown",
                "manifest for nginx:9 not found",
            ),
        ] {
            assert_eq!(readable(text, None), shown);
        }
    }
}
