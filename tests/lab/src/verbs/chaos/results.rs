//! The results of the operator's commands, and of the operations in the store.
//!
//! The two differ: a fault may kill a command while its operation goes on, and the leader starts operations by itself.

use std::{collections::BTreeMap, fmt};

use serde_json::Value;

/// The results so far.
#[derive(Debug, Default)]
pub struct Results {
    /// The kind and the result of each command.
    commands: Vec<(String, String)>,
    /// The kind and the last state of each operation, by its ID. The store itself keeps only the last 50.
    operations: BTreeMap<String, (String, String)>,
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
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        for operation in listed {
            let spec = &operation["Spec"];
            let variant = spec.as_object().and_then(|spec| spec.keys().next().cloned());
            let result = (
                variant.unwrap_or_else(|| text(spec)),
                text(&operation["Status"]["State"]),
            );
            self.operations.insert(text(&operation["ID"]), result);
        }
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_counts(f, "commands", self.commands.iter())?;
        write_counts(f, "operations", self.operations.values())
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
";
        assert_eq!(results.to_string(), expected);
    }
}
