//! Errors of containerd and the OCI runtimes, as users get them.

use model::errdefs::{self, Reason};
use tonic::{Code, Status};

/// What runc, crun and containerd's shim say of a process that has just ended. These errors have no code.
const ENDED: [&str; 5] = [
    "is not running",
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

/// Rewords crun's message about a process that did not start. Clients search runc's words: the docker command takes its exit code from them.
pub(crate) fn in_runcs_words(message: &str) -> String {
    let reword = |before: &str, after: &str, cause: &str| {
        let (context, rest) = message.split_once(before)?;
        let (program, _) = rest.split_once(after)?;
        Some(format!("{context}exec: \"{program}\": {cause}"))
    };
    let refused = || {
        let (context, _) = message.split_once("open executable: ")?;
        Some(format!("{context}exec: permission denied"))
    };
    let missing = match message.contains("executable file `/") {
        true => "no such file or directory",
        false => "executable file not found in $PATH",
    };
    let reworded = reword("executable file `", "` not found", missing)
        .or_else(|| {
            reword(
                "the path `",
                "` exists but it is not executable",
                "permission denied",
            )
        })
        .or_else(|| reword("the path `", "` is not a regular file", "permission denied"))
        .or_else(refused);
    // C's texts for error numbers begin with a capital, and Go's don't.
    reworded.unwrap_or_else(|| {
        let causes = [
            "No such file",
            "Permission denied",
            "Is a directory",
            "Not a directory",
        ];
        let lower = |message: String, cause: &&str| message.replace(cause, &cause.to_lowercase());
        causes.iter().fold(message.to_owned(), lower)
    })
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
            (
                "OCI runtime pause failed: the container `c1` is not running: unknown",
                true,
            ),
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

    /// Messages of crun 1.8 and 1.21.
    #[test]
    fn cruns_messages_are_reworded() {
        for (crun, runc) in [
            (
                "executable file `x` not found in $PATH: No such file or directory: unknown",
                "exec: \"x\": executable file not found in $PATH",
            ),
            (
                "executable file `/x` not found: No such file or directory",
                "exec: \"/x\": no such file or directory",
            ),
            (
                "open executable: Operation not permitted",
                "exec: permission denied",
            ),
            (
                "the path `/x` exists but it is not executable: Operation not permitted",
                "exec: \"/x\": permission denied",
            ),
            (
                "the path `/etc` is not a regular file: Operation not permitted",
                "exec: \"/etc\": permission denied",
            ),
            (
                "chdir `/x`: No such file or directory",
                "chdir `/x`: no such file or directory",
            ),
        ] {
            assert_eq!(
                in_runcs_words(&format!("failed: {crun}")),
                format!("failed: {runc}")
            );
            assert_eq!(in_runcs_words(runc), runc);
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
