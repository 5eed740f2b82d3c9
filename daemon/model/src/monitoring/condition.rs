//! Conditions: what is wrong with a board, a service, a volume or the backups, since when, and what to do.
//!
//! Boards report their own conditions with each heartbeat. The leader derives the others from the store and the nodes' reports. Conditions are
//! never stored. Code identifies a condition by its kind and subject, never by its message.

mod kind;
mod remedy;

pub use kind::ConditionKind;
pub use remedy::{Remedy, RemedyAction};

use super::notice::SHOWN_ITEMS;
use crate::{Mention, Node, NodeState, Notice, Timestamp, Unfit};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::cmp::Reverse;

/// One thing that is wrong, or that an owner should know.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Condition {
    /// What kind of problem it is.
    pub kind: ConditionKind,
    /// What has the problem.
    pub subject: Subject,
    /// How serious it is.
    pub severity: Severity,
    /// When it began, or was first noticed; absent if that is not known.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub since: Option<Timestamp>,
    /// What is wrong, without the subject's name.
    pub message: String,
    /// The objects that the message names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// What to do; empty if the message says so.
    pub advice: String,
    /// The advice as a value; absent if the cluster has no action for it.
    pub remedy: Option<Remedy>,
    /// True if the subject is a board that gets no new tasks because of it.
    pub blocks_scheduling: bool,
}

/// How serious a condition is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase", from = "String")]
pub enum Severity {
    /// Nothing is broken.
    Hint,
    /// Somebody should look at it.
    #[default]
    Warning,
    /// A board, a service or a volume is out of use.
    Critical,
}

impl Severity {
    /// As it is written in JSON and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hint => "hint",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

impl From<String> for Severity {
    /// A severity of a newer release counts as a warning.
    fn from(word: String) -> Self {
        let mut known = [Self::Hint, Self::Critical].into_iter();
        known.find(|known| known.as_str() == word).unwrap_or_default()
    }
}

/// The object that a condition is about. The default is the board that reports the condition.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Subject {
    /// The kind of object.
    pub kind: SubjectKind,
    /// Its name; empty for the backups and the cluster.
    pub name: String,
    /// The id of a node or a service; empty otherwise, and for a board that is in no cluster.
    #[serde(rename = "ID")]
    pub id: String,
}

/// The kinds of objects that have conditions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SubjectKind {
    /// A board.
    #[default]
    Board,
    /// A service.
    Service,
    /// An app.
    App,
    /// A local or replicated volume, or a folder of a board.
    Volume,
    /// The cluster's backups.
    Backups,
    /// The cluster as a whole, or a kind of object that only newer releases know.
    #[serde(other)]
    Cluster,
}

impl Subject {
    /// A subject with a name and an id.
    pub fn new(kind: SubjectKind, name: impl Into<String>, id: impl Into<String>) -> Self {
        Self {
            kind,
            name: name.into(),
            id: id.into(),
        }
    }

    /// The board of a node.
    pub fn board(node: &Node) -> Self {
        Self::new(SubjectKind::Board, &node.description.hostname, node.id.as_str())
    }

    /// The volume with this name.
    pub fn volume(name: &str) -> Self {
        Self::new(SubjectKind::Volume, name, "")
    }

    /// The cluster's backups.
    pub fn backups() -> Self {
        Self::new(SubjectKind::Backups, "", "")
    }

    /// The cluster as a whole.
    pub fn cluster() -> Self {
        Self::new(SubjectKind::Cluster, "", "")
    }

    /// True if the subject is the board that answered, whose node id is `own_id`.
    pub fn is_own_board(&self, own_id: &str) -> bool {
        self.kind == SubjectKind::Board && (self.id.is_empty() || self.id == own_id)
    }
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.kind {
            SubjectKind::Board => f.write_str(&self.name),
            SubjectKind::Service => write!(f, "service {}", self.name),
            SubjectKind::App => write!(f, "app {}", self.name),
            SubjectKind::Volume if self.name.starts_with('/') => write!(f, "folder {}", self.name),
            SubjectKind::Volume => write!(f, "volume {}", self.name),
            SubjectKind::Backups => f.write_str("backups"),
            SubjectKind::Cluster => f.write_str("cluster"),
        }
    }
}

impl Condition {
    /// A condition of this board, with the usual severity and remedy of its kind.
    pub fn new(kind: ConditionKind, message: impl Into<Notice>) -> Self {
        Self {
            kind,
            severity: kind.severity(),
            remedy: kind.remedy(),

            blocks_scheduling: kind.ailment().is_some() || kind == ConditionKind::BoardDown,
            ..Self::default()
        }
        .saying(message)
    }

    /// The condition with another message.
    #[must_use]
    pub fn saying(self, message: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = message.into();
        Self {
            message: text,
            mentions,
            ..self
        }
    }

    /// The condition with another subject.
    #[must_use]
    pub fn about(self, subject: Subject) -> Self {
        Self { subject, ..self }
    }

    /// The condition with advice.
    #[must_use]
    pub fn advise(self, advice: impl Into<String>) -> Self {
        let advice = advice.into();
        Self { advice, ..self }
    }

    /// The condition with another remedy than the usual one of its kind.
    #[must_use]
    pub fn offer(self, action: RemedyAction, target: &str) -> Self {
        let target = target.to_owned();
        Self {
            remedy: Some(Remedy { action, target }),
            ..self
        }
    }

    /// The condition as a hint without a remedy, for a state that ends by itself.
    #[must_use]
    pub fn passing(self) -> Self {
        Self {
            severity: Severity::Hint,
            remedy: None,
            ..self
        }
    }

    /// The condition with the time at which it began.
    #[must_use]
    pub fn since(self, since: impl Into<Option<Timestamp>>) -> Self {
        let since = since.into();
        Self { since, ..self }
    }

    /// The condition with another severity than the usual one of its kind.
    #[must_use]
    pub fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// True of a warning or worse. All is well only while no condition is a warning.
    pub fn is_warning(&self) -> bool {
        self.severity >= Severity::Warning
    }

    /// The message with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.message, &self.mentions)
    }

    /// Message and advice.
    pub fn text(&self) -> String {
        match self.advice.as_str() {
            "" => self.message.clone(),
            advice => format!("{}; {advice}", self.message.trim_end_matches('.')),
        }
    }

    /// One line for a terminal of the board whose node id is `own_id`. The line does not name that board.
    pub fn line(&self, own_id: &str) -> String {
        let mut line = self.text();
        if !self.subject.is_own_board(own_id) {
            line = format!("{}: {line}", self.subject);
        }
        if let Some(since) = self.since {
            line += &format!(" (since {})", since.strftime("%Y-%m-%d %H:%M UTC"));
        }
        // Messages quote programs and registries, which must not control the terminal.
        line.replace(char::is_control, " ")
    }

    /// Sorts a list: the most serious first, then by subject and kind.
    pub fn sort(all: &mut [Self]) {
        all.sort_by(|a, b| {
            (Reverse(a.severity), &a.subject, a.kind).cmp(&(Reverse(b.severity), &b.subject, b.kind))
        });
    }
}

impl Unfit {
    /// The verdict of a board with these conditions; none if the board may get new tasks.
    pub fn of(conditions: &[Condition]) -> Option<Self> {
        let blocking = conditions.iter();
        let mut blocking: Vec<_> = blocking
            .filter_map(|condition| Some((condition.kind.ailment()?, condition.message.as_str())))
            .collect();
        blocking.sort_by_key(|(ailment, _)| *ailment);
        let messages: Vec<&str> = blocking.iter().map(|(_, message)| *message).collect();
        Some(Self {
            ailment: blocking.first()?.0,
            text: format!("{}; no new tasks", messages.join(", ")),
        })
    }
}

impl Node {
    /// Shows the node's warnings: their kinds in the one column of `docker node ls` that takes any text, and the first in its status.
    pub fn show_conditions(&mut self, all: &[Condition]) {
        let is_shown = |condition: &&Condition| {
            let subject = &condition.subject;
            subject.kind == SubjectKind::Board
                && subject.id == self.id.as_str()
                && condition.is_warning()
                // It has a column of its own.
                && condition.kind != ConditionKind::BoardDown
        };
        let shown: Vec<&Condition> = all.iter().filter(is_shown).collect();
        let Some(first) = shown.first() else { return };
        if self.status.message.is_none() || self.status.state == NodeState::Down {
            self.status.message = Some(first.text());
        }
        let version = self.description.engine.engine_version.get_or_insert_default();
        for condition in shown {
            let mark = format!(" ({})", condition.kind.as_str());
            if !version.contains(&mark) {
                version.push_str(&mark);
            }
        }
    }
}

/// The first names of a list and the number of the others, for a message.
pub fn first_names(all: &[String]) -> String {
    let shown = all[..all.len().min(SHOWN_ITEMS)].join(", ");
    match all.len().saturating_sub(SHOWN_ITEMS) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests;
