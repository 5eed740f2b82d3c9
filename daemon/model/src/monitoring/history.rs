//! The history: events, conditions and restarts of the past, as boards keep them on their cards.

use crate::{Condition, Mention, Notice, Severity, SubjectKind, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The longest message and the longest name, in characters.
const MAX_MESSAGE: usize = 400;
const MAX_NAME: usize = 128;

/// One thing that happened.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct HistoryEntry {
    /// Random, and the same in all copies of the entry.
    #[serde(rename = "ID")]
    pub id: String,
    /// The time, by the clock of the board that made the entry.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub at: Timestamp,
    /// What sort of entry it is.
    #[serde(rename = "Type")]
    pub entry_type: EntryType,
    /// An event's action, a condition's kind, or the cause of a start.
    pub kind: String,
    /// The kind of object that it is about: `board`, `service`, `container`, `volume` and so on.
    pub object: String,
    /// That object's name; empty for the backups and the cluster.
    pub name: String,
    /// The board on which it happened.
    pub board: Option<String>,
    /// Absent for news that is no problem.
    pub severity: Option<Severity>,
    /// What happened, without the object's name.
    pub message: String,
    /// The objects that the message names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// Who has asked for it: a certificate's holder, the web page, or a board's socket.
    pub by: Option<String>,
    /// Of the end of a condition: when the condition began.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub began: Option<Timestamp>,
    /// True for an entry of the leader, which other boards copy.
    pub shared: bool,
    /// Of a start: the last log lines of the daemon before.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
}

/// The sorts of entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum EntryType {
    /// A condition began, or became more serious.
    Begin,
    /// A condition ended.
    End,
    /// A board's daemon started.
    Start,
    /// Entries were left out.
    Gap,
    /// An object changed or failed. Types of newer releases count as events.
    #[default]
    #[serde(other)]
    Event,
}

impl HistoryEntry {
    /// An event of an object.
    pub fn event(at: Timestamp, object: &str, name: &str, kind: &str, message: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = message.into();
        Self {
            at,
            kind: kind.to_owned(),
            object: object.to_owned(),
            name: name.to_owned(),
            board: (object == "board").then(|| name.to_owned()),
            message: text,
            mentions,
            ..Self::default()
        }
    }

    /// The beginning of a condition.
    pub fn begin(at: Timestamp, condition: &Condition) -> Self {
        let object = match condition.subject.kind {
            SubjectKind::Board => "board",
            SubjectKind::Service => "service",
            SubjectKind::App => "app",
            SubjectKind::Volume => "volume",
            SubjectKind::Backups => "backups",
            SubjectKind::Cluster => "cluster",
        };
        let (name, kind) = (&condition.subject.name, condition.kind.as_str());
        let entry = Self {
            entry_type: EntryType::Begin,
            severity: Some(condition.severity),
            ..Self::event(at, object, name, kind, condition.notice())
        };
        entry.tidied()
    }

    /// The entry with texts of bounded length that can't control a terminal: they quote programs and registries.
    #[must_use]
    pub fn tidied(mut self) -> Self {
        let tidy = |text: &mut String, limit| {
            let printable = |letter: char| if letter.is_control() { ' ' } else { letter };
            *text = text.chars().take(limit).map(printable).collect();
        };
        let names = [&mut self.id, &mut self.kind, &mut self.object, &mut self.name];
        for name in names.into_iter().chain(&mut self.board).chain(&mut self.by) {
            tidy(name, MAX_NAME);
        }
        // A control character beyond ASCII is longer than the space that replaces it, which would shift the mentions.
        if self
            .message
            .contains(|letter: char| letter.is_control() && !letter.is_ascii())
        {
            self.mentions.clear();
        }
        self.mentions = Mention::bounded(self.mentions);
        tidy(&mut self.message, MAX_MESSAGE);
        self.log.iter_mut().for_each(|line| tidy(line, usize::MAX));
        self
    }

    /// What a condition's beginning and end have in common.
    pub fn condition_key(&self) -> (String, String, String) {
        (self.object.clone(), self.name.clone(), self.kind.clone())
    }

    /// The object for people: `service web`, or a board's name.
    pub fn subject(&self) -> String {
        match (self.object.as_str(), self.name.as_str()) {
            ("board", name) => name.to_owned(),
            (object, "") => object.to_owned(),
            (object, name) => format!("{object} {name}"),
        }
    }

    /// The message with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.message, &self.mentions)
    }

    /// What happened, for people.
    pub fn text(&self) -> String {
        let Self { kind, message, .. } = self;
        match (self.entry_type, self.duration()) {
            (EntryType::Begin, _) => format!("{kind} began: {message}"),
            (EntryType::End, None) => format!("{kind} ended"),
            (EntryType::End, Some(duration)) => format!("{kind} ended after {duration}"),
            _ => self
                .by
                .as_ref()
                .map_or_else(|| message.clone(), |by| format!("{message}, by {by}")),
        }
    }

    /// How long the condition that this entry ends has lasted, such as `5 min`.
    pub fn duration(&self) -> Option<String> {
        Some(match self.at.duration_since(self.began?).as_secs().max(0) {
            seconds @ ..120 => format!("{seconds} s"),
            seconds @ ..7200 => format!("{} min", seconds / 60),
            seconds @ ..172_800 => format!("{} h", seconds / 3600),
            seconds => format!("{} days", seconds / 86_400),
        })
    }
}

/// The entries that a client asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryFilter {
    /// The earliest time.
    pub since: Option<Timestamp>,
    /// The latest time.
    pub until: Option<Timestamp>,
    /// A board's name.
    pub board: Option<String>,
    /// The name of a service or a standalone container.
    pub service: Option<String>,
    /// True for starts only, with their log lines.
    pub logs: bool,
    /// The number of newest entries.
    pub limit: usize,
}

impl HistoryFilter {
    /// The limit of a request that names none.
    pub const DEFAULT_LIMIT: usize = 200;
    /// The highest limit.
    pub const MAX_LIMIT: usize = 5000;
    /// The highest limit with [`Self::logs`].
    pub const MAX_LOGS: usize = 100;

    /// True if the client wants this entry.
    pub fn matches(&self, entry: &HistoryEntry) -> bool {
        let is_program = ["service", "container"].contains(&entry.object.as_str());
        self.since.is_none_or(|since| entry.at >= since)
            && self.until.is_none_or(|until| entry.at <= until)
            && (self.board.is_none() || self.board == entry.board)
            && (self.service.as_ref()).is_none_or(|name| is_program && *name == entry.name)
            && (!self.logs || entry.entry_type == EntryType::Start)
    }
}

/// The reply of [`HISTORY_ROUTE`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct HistoryPage {
    /// The entries, oldest first.
    pub entries: Vec<HistoryEntry>,
    /// True if older entries may match too.
    pub truncated: bool,
    /// The reasons why entries may be missing.
    pub warnings: Vec<String>,
}

impl HistoryPage {
    /// Sorts the entries, drops copies, and keeps the newest.
    pub fn keep_newest(&mut self, limit: usize) {
        self.entries.sort_by(|a, b| (a.at, &a.id).cmp(&(b.at, &b.id)));
        self.entries.dedup_by(|a, b| a.id == b.id);
        let surplus = self.entries.len().saturating_sub(limit);
        self.entries.drain(..surplus);
        self.truncated |= surplus > 0;
    }
}
