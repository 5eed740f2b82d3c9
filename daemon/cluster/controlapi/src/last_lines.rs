//! The end of the log of a rehearsal's failed task, as notes of the operation.
//!
//! Every role may read logs, as it may read operations. Notes are stored and outlive the task, so the task's secrets are removed from them.
//! No condition or alert has notes.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::REHEARSED_LABEL;
use model::{Redactor, Task, TaskId};
use state::View;

/// The lines that are kept.
pub const COUNT: usize = 10;
/// The pieces of lines that are read.
pub const MAX_PIECES: usize = 64;
/// The characters that are kept of a line.
const MAX_LINE: usize = 300;

/// A note for each of the last lines, after the name of the rehearsed service.
pub fn notes(view: &View, task: &TaskId, log: &str) -> Vec<String> {
    let Some(task) = view.task(task) else {
        return Vec::new();
    };
    let original = view
        .service(&task.service_id)
        .and_then(|copy| copy.spec.labels.get(REHEARSED_LABEL));
    lines(
        original.unwrap_or(&task.origin.service_name),
        log,
        &secrets(view, task),
    )
}

fn secrets(view: &View, task: &Task) -> Redactor {
    let mut redactor = Redactor::default();
    let container = task.spec.container_spec.iter();
    for reference in container.flat_map(|container| container.secrets.iter().flatten()) {
        let data = view
            .secret(&reference.secret_id)
            .and_then(|secret| secret.spec.data.as_ref());
        let value = data.and_then(|data| BASE64_STANDARD.decode(data.reveal()).ok());
        redactor.add(&String::from_utf8_lossy(&value.unwrap_or_default()), "(secret)");
    }
    redactor
}

fn lines(name: &str, log: &str, secrets: &Redactor) -> Vec<String> {
    let log = secrets.redact(log);
    let printable = |line: &str| -> String {
        let spaced = line
            .chars()
            .map(|letter| if letter.is_control() { ' ' } else { letter });
        spaced.take(MAX_LINE).collect()
    };
    let last = log
        .lines()
        .rev()
        .filter(|line| !line.trim().is_empty())
        .take(COUNT);
    let mut notes: Vec<String> = last.map(|line| format!("{name} | {}", printable(line))).collect();
    notes.reverse();
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_lines_are_short_printable_and_without_secrets() {
        let mut secrets = Redactor::default();
        secrets.add("hunter2\n", "(secret)");
        let log = format!(
            "{}\n{}\n\u{1b}[2Jlogin hunter2 failed\r\n\n",
            "old\n".repeat(20),
            "x".repeat(9000)
        );
        let notes = lines("db", &log, &secrets);
        assert_eq!(notes.len(), COUNT);
        assert_eq!(notes[COUNT - 2].len(), "db | ".len() + MAX_LINE);
        assert_eq!(notes[COUNT - 1], "db |  [2Jlogin (secret) failed");
    }
}
