//! Errors of containerd and runc, as users get them.

use model::errdefs::{self, Reason};
use tonic::{Code, Status};

/// What runc and containerd's shim say of a process that has just ended. These errors have no code.
const ENDED: [&str; 4] = [
    "container not running",
    "a stopped container",
    "a stopped state",
    "a deleted process",
];

/// Converts containerd's error for a process that may have ended.
pub(crate) fn not_running(id: &str) -> impl Fn(Status) -> errdefs::Error + '_ {
    move |status| {
        let has_ended = matches!(status.code(), Code::NotFound | Code::FailedPrecondition)
            || ENDED.iter().any(|words| status.message().contains(words));
        match has_ended {
            true => errdefs::Error::Conflict(format!("container {id} is not running")),
            false => errdefs::Error::Internal(status.message().to_owned()),
        }
    }
}

/// Classifies runc's message about a process that did not start. runc reports nothing but this text.
pub(crate) fn start_failure(message: &str) -> Option<Reason> {
    let says = |parts: [&str; 2]| parts.iter().any(|part| message.contains(part));
    if says(["executable file not found", "no such file"]) {
        Some(Reason::ProgramNotFound)
    } else {
        says(["permission denied", "is a directory"]).then_some(Reason::ProgramNotExecutable)
    }
}

/// The exit code that a shell gives when a program does not start for this reason.
pub(crate) fn shell_exit_code(reason: Option<Reason>) -> Option<i64> {
    match reason? {
        Reason::ProgramNotFound => Some(127),
        Reason::ProgramNotExecutable => Some(126),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_has_just_ended_is_a_conflict() {
        for (message, has_ended) in [
            ("OCI runtime pause failed: container not running: unknown", true),
            ("cannot pause a stopped container: unknown", true),
            ("cannot exec in a stopped state: unknown", true),
            ("OCI runtime pause failed: unable to freeze: unknown", false),
        ] {
            let error = not_running("c1")(Status::unknown(message));
            assert_eq!(
                matches!(error, errdefs::Error::Conflict(_)),
                has_ended,
                "{message}"
            );
        }
    }

    #[test]
    fn runcs_message_decides_the_exit_code() {
        for (message, code) in [
            ("exec: \"nosuch\": executable file not found in $PATH", Some(127)),
            ("exec: \"/x\": stat /x: no such file or directory", Some(127)),
            ("exec: \"/etc/hosts\": permission denied", Some(126)),
            ("exec: \"/etc\": is a directory", Some(126)),
            ("container abc: not found", None),
        ] {
            assert_eq!(shell_exit_code(start_failure(message)), code, "{message}");
        }
    }
}
