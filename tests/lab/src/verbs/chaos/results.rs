//! The results of the operator's commands, and of the operations in the store.
//!
//! The two differ: a fault may kill a command while its operation goes on, and the leader starts operations by itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use anyhow::{Result, ensure};
use serde_json::Value;

/// The results so far.
#[derive(Debug, Default)]
pub struct Results {
    /// The kind and the result of each command.
    commands: Vec<(String, String)>,
    /// Each operation as it was last seen, by its ID. The store itself keeps only the last 50.
    operations: BTreeMap<String, Value>,
    /// The IDs of the operations from before the faults.
    exempt: BTreeSet<String>,
    /// The turns of the commands whose operations were open when a fault began.
    met_fault: BTreeSet<usize>,
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn state(operation: &Value) -> &str {
    text(&operation["Status"]["State"])
}

fn kind_and_state(operation: &Value) -> (String, String) {
    let spec = &operation["Spec"];
    let variant = spec.as_object().and_then(|spec| spec.keys().next().cloned());
    (
        variant.unwrap_or_else(|| text(spec).to_owned()),
        state(operation).to_owned(),
    )
}

impl Results {
    /// Notes a command's exit code, which is negative after a signal.
    pub fn note_command(&mut self, kind: String, code: i32) {
        let result = match code {
            0 => "succeeded",
            ..0 | 129.. => "killed",
            _ => "failed",
        };
        self.commands.push((kind, result.to_owned()));
    }

    /// Notes the answer to `GET /bramble/operations`.
    pub fn note_operations(&mut self, listed: &[Value]) {
        for operation in listed {
            self.operations
                .insert(text(&operation["ID"]).to_owned(), operation.clone());
        }
    }

    /// Leaves the operations so far out of the verdict.
    pub fn exempt_known(&mut self) {
        self.exempt = self.operations.keys().cloned().collect();
    }

    /// Notes that the operation of a command meets a fault.
    pub fn note_fault(&mut self, turn: usize) {
        self.met_fault.insert(turn);
    }

    /// The operations that the leader has accepted from the operator. A drain's moves are not among them: they end with the drain.
    fn accepted(&self) -> impl Iterator<Item = &Value> {
        self.operations.values().filter(|one| {
            one["IsAutomatic"] != true && one["Parent"].is_null() && !self.exempt.contains(text(&one["ID"]))
        })
    }

    fn not_done(&self) -> impl Iterator<Item = &Value> {
        self.accepted().filter(|one| state(one) != "done")
    }

    /// Checks that no accepted operation is open.
    pub fn check_ended(&self) -> Result<()> {
        for operation in self.not_done() {
            ensure!(
                matches!(state(operation), "incomplete" | "failed" | "cancelled"),
                "still open: {operation}"
            );
        }
        Ok(())
    }

    /// Checks that most accepted operations met a fault, that nine in ten are done, and that the others say why not.
    pub fn check_endings(&self) -> Result<()> {
        for operation in self.not_done() {
            let status = &operation["Status"];
            ensure!(
                !text(&status["Error"]).is_empty() && status["ErrorKind"].is_string(),
                "an operation lacks its error or the error's kind: {operation}"
            );
        }
        let (all, bad, met) = (
            self.accepted().count(),
            self.not_done().count(),
            self.met_fault.len(),
        );
        ensure!(
            bad * 10 <= all,
            "{bad} of {all} accepted operations did not end well"
        );
        ensure!(
            met * 2 > all,
            "only {met} of {all} accepted operations met a fault"
        );
        Ok(())
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_counts(f, "commands", self.commands.iter())?;
        let operations: Vec<_> = self.operations.values().map(kind_and_state).collect();
        write_counts(f, "operations", operations.iter())?;
        let (all, met) = (self.accepted().count(), self.met_fault.len());
        let done = all - self.not_done().count();
        writeln!(
            f,
            "of {all} accepted operations, {met} met a fault, and {done} ended well"
        )?;
        for operation in self.not_done() {
            let (title, status) = (text(&operation["Title"]), &operation["Status"]);
            let (kind, error) = (text(&status["ErrorKind"]), text(&status["Error"]));
            writeln!(f, "  {title}: {} ({kind}): {error}", state(operation))?;
        }
        Ok(())
    }
}

fn write_counts<'a>(
    f: &mut fmt::Formatter<'_>,
    heading: &str,
    results: impl Iterator<Item = &'a (String, String)>,
) -> fmt::Result {
    let mut counts: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
    for (kind, result) in results {
        *counts.entry(kind).or_default().entry(result).or_default() += 1;
    }
    writeln!(f, "{heading}")?;
    counts.iter().try_for_each(|(kind, results)| {
        let results: Vec<_> = results
            .iter()
            .map(|(result, count)| format!("{count} {result}"))
            .collect();
        writeln!(f, "  {kind:<14} {}", results.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_operation_counts_once_by_its_last_state_whatever_became_of_its_command() {
        let operation = |id, spec, state| json!({ "ID": id, "Spec": spec, "Status": { "State": state } });
        let mut results = Results::default();
        results.note_command("Backup".to_owned(), -1);
        results.note_command("Backup".to_owned(), 1);
        results.note_operations(&[operation("a", json!({ "Backup": {} }), "running")]);
        results.note_operations(&[
            operation("a", json!({ "Backup": {} }), "done"),
            operation("b", json!({ "Backup": {} }), "failed"),
            operation("c", json!("CheckBackups"), "done"),
        ]);
        let expected = "\
commands
  Backup         1 failed, 1 killed
operations
  Backup         1 done, 1 failed
  CheckBackups   1 done
of 3 accepted operations, 0 met a fault, and 2 ended well
";
        assert!(results.to_string().starts_with(expected), "{results}");
    }

    #[test]
    fn nine_in_ten_must_end_well_and_the_rest_say_why() {
        for (failed, kind, met, passes) in [
            (1, Some("step"), 6, true),
            (2, Some("step"), 6, false),
            (1, None, 6, false),
            (0, None, 5, false),
        ] {
            let mut results = Results::default();
            for number in 0..10 {
                let status = match number < failed {
                    true => json!({ "State": "failed", "Error": "why", "ErrorKind": kind }),
                    false => json!({ "State": "done" }),
                };
                results.note_operations(&[json!({ "ID": format!("o{number}"), "Status": status })]);
            }
            (0..met).for_each(|turn| results.note_fault(turn));
            assert_eq!(results.check_endings().is_ok(), passes, "{results}");
        }
    }
}
