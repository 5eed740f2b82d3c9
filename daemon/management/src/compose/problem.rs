//! What a check has to say about a source.

use model::{Mention, Notice};
use serde::{Deserialize, Serialize};
use std::fmt;

/// An error, a question, a warning or a note, with its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeProblem"))]
#[serde(rename_all = "PascalCase")]
pub struct Problem {
    /// Its weight.
    pub severity: Severity,
    /// Whole sentences.
    pub text: String,
    /// The objects that the text names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// The line of the compose file as it was typed, from 1.
    pub line: Option<usize>,
    /// The input that it is about.
    pub field: Field,
}

/// The weight of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeSeverity"))]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The app can't be deployed.
    Error,
    /// The deployment can cost data or other apps' service, so the user has to agree to it.
    Question,
    /// The deployment has a risk. A person is asked, and a script goes on.
    Caution,
    /// The app will behave differently than under Compose.
    Warning,
    /// Good to know.
    Note,
}

/// An input of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeField"))]
#[serde(rename_all = "PascalCase")]
pub enum Field {
    /// The app's name.
    Name,
    /// The compose file.
    File,
    /// The variable of this name.
    Variable(String),
    /// The file with this path.
    NamedFile(String),
    /// The folder with this path, which has no files.
    EmptyFolder(String),
}

impl Problem {
    /// True if a person has to agree to it.
    pub fn is_risk(&self) -> bool {
        matches!(self.severity, Severity::Question | Severity::Caution)
    }

    /// A problem of the compose file.
    pub fn new(severity: Severity, line: Option<usize>, text: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = text.into();
        Self {
            severity,
            text,
            mentions,
            line,
            field: Field::File,
        }
    }

    /// An error in the compose file.
    pub fn error(line: Option<usize>, text: impl Into<Notice>) -> Self {
        Self::new(Severity::Error, line, text)
    }

    /// The text with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.text, &self.mentions)
    }

    /// The same problem, about another input.
    #[must_use]
    pub fn of(self, field: Field) -> Self {
        Self { field, ..self }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(out, "line {line}: {}", self.text),
            None => out.write_str(&self.text),
        }
    }
}
