//! The cluster as a board knows it without a quorum, and the diagnosis that the command and the page show.

use crate::https::RouteStatus;
use serde::{Deserialize, Serialize};

/// The managers that are missing, and the apps in a manager's own store. Other managers may have newer changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LastKnown {
    /// The host names of the managers that do not answer. A worker may only know their addresses.
    pub missing: Vec<String>,
    /// The same of the managers that answer.
    pub answering: Vec<String>,
    /// How many of them the quorum needs.
    pub needed: usize,
    /// The apps, by name.
    pub apps: Vec<KnownApp>,
}

impl LastKnown {
    /// Sorts the managers, each with its name and with true if it answers.
    pub fn of_managers(managers: impl IntoIterator<Item = (String, bool)>) -> Self {
        let mut known = Self::default();
        for (name, answers) in managers {
            let list = if answers {
                &mut known.answering
            } else {
                &mut known.missing
            };
            list.push(name);
        }
        known.missing.sort();
        known.answering.sort();

        let majority = (known.missing.len() + known.answering.len()) / 2 + 1;
        known.needed = majority.saturating_sub(known.answering.len());
        known
    }

    /// The missing managers as a phrase: `a, b and c`.
    pub fn missing_names(&self) -> String {
        match self.missing.split_last() {
            Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
            _ => self.missing.concat(),
        }
    }

    /// Says why nothing can be changed, and what to try first.
    pub fn diagnosis(&self) -> String {
        let (verb, which) = match (self.missing.len(), self.needed) {
            (1, _) => ("does", "it".to_owned()),
            (_, 1) => ("do", "one of them".to_owned()),
            (_, needed) => ("do", format!("{needed} of them")),
        };
        let boards = self.missing_names();
        format!("{boards} {verb} not answer. Switch {which} on: until then, nothing can be changed.")
    }
}

impl KnownApp {
    /// True if it ran, and only on boards that are missing.
    pub fn is_offline(&self, missing: &[String]) -> bool {
        !self.boards.is_empty() && self.boards.iter().all(|board| missing.contains(board))
    }
}

/// An app, with the ways to open it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct KnownApp {
    /// Its name.
    pub name: String,
    /// The host names of the boards that its tasks were on.
    pub boards: Vec<String>,
    /// Its routes.
    pub routes: Vec<RouteStatus>,
    /// The TCP ports that every board publishes for it, each with the container's port.
    pub ports: Vec<(u16, u16)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_diagnosis_names_the_boards_and_how_many_are_needed() {
        for (missing, start) in [
            ("a", "a does not answer. Switch it on"),
            ("b a", "a and b do not answer. Switch one of them on"),
            ("a b c d", "a, b, c and d do not answer. Switch 2 of them on"),
        ] {
            let missing = missing.split(' ').map(|name| (name.to_owned(), false));
            let said = LastKnown::of_managers(missing.chain([("me".to_owned(), true)])).diagnosis();
            assert!(said.starts_with(start), "{said}");
        }
    }
}
