//! Sets a variable of a ready app for which the catalog has no question. The change counts as the owner's edit, so upgrades keep it.

use crate::source::{Source, Value};
use crate::text::indent;
use crate::variables;

/// Gives a variable in the services' environments a value. False if no service has that variable on a line of its own.
pub fn set_in_environment(source: &mut Source, name: &str, value: &str) -> bool {
    let lines: Vec<&str> = source.file.lines().collect();
    let is_entry = |at: usize| {
        let depth = indent(lines[at]);
        let parent = lines[..at]
            .iter()
            .rev()
            .find(|line| !line.trim().is_empty() && indent(line) < depth);
        lines[at]
            .trim_start()
            .strip_prefix(name)
            .is_some_and(|rest| rest.starts_with(':'))
            && parent.is_some_and(|line| line.trim_start().starts_with("environment:"))
            && lines.get(at + 1).is_none_or(|next| indent(next) <= depth)
    };
    if !variables::is_name(name) || !(0..lines.len()).any(is_entry) {
        return false;
    }

    // Compose can't refer to a name such as `discovery.type`.
    let variable = name.replace(['.', '-'], "_");
    let line = |(at, line): (usize, &&str)| {
        if is_entry(at) {
            format!("{}{name}: ${{{variable}}}\n", &line[..indent(line)])
        } else {
            format!("{line}\n")
        }
    };
    let edited: String = lines.iter().enumerate().map(line).collect();

    let original = std::mem::replace(&mut source.file, edited);
    if let Some(base) = source
        .base
        .as_mut()
        .filter(|base| base.is_fresh && original != source.file)
    {
        base.file.get_or_insert(original);
    }
    source
        .variables
        .insert(variable, Value::guess(name, value.to_owned()));
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upstream::{Edits, merge};
    use std::collections::BTreeMap;

    #[test]
    fn any_variable_of_an_environment_can_be_set_and_outlasts_an_upgrade() {
        let app = crate::ready::find("paperless-ngx").unwrap();
        let new = || app.fill(&BTreeMap::new(), None).unwrap().source;
        let mut source = new();

        assert!(
            !set_in_environment(&mut source, "image", "x")
                && !set_in_environment(&mut source, "PAPERLESS", "x")
        );
        assert!(set_in_environment(&mut source, "PAPERLESS_OCR_LANGUAGE", "deu"));

        let upgraded = merge(&source, new(), Edits::Merge).unwrap().source;
        assert!(
            upgraded
                .file
                .contains("      PAPERLESS_OCR_LANGUAGE: ${PAPERLESS_OCR_LANGUAGE}\n")
        );
        assert_eq!(
            upgraded.variables["PAPERLESS_OCR_LANGUAGE"],
            Value::Plain("deu".to_owned())
        );
    }
}
