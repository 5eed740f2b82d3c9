//! App stores and their apps. Every text of an app was written by a stranger.

mod description;
mod store;

pub use description::AppDescription;
pub use store::{
    AddedStore, Edition, KNOWN_STORES, KnownStore, OWN_STORE, STORE_SECRET_PREFIX, SkippedApp, StoreCopy,
    StoreSpec, StoreStatus,
};

use serde::{Deserialize, Serialize};

/// True of a name that a store or its app may have.
pub fn is_valid_name(name: &str, max_length: usize) -> bool {
    let is_edge = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    name.len() <= max_length
        && name.starts_with(is_edge)
        && name.ends_with(is_edge)
        && name
            .chars()
            .all(|letter| is_edge(letter) || "-_".contains(letter))
}

/// An app as lists show it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Listing {
    /// The store's name; empty for the catalog that is built in.
    pub store: String,
    /// The app's name in the store, which the installed app gets too.
    pub name: String,
    /// Its makers' name for it.
    pub title: String,
    /// What it is for, in a line.
    pub summary: String,
    /// Its group in the catalog.
    pub category: String,
    /// More words to find it by.
    pub words: String,
    /// The memory that its services reserve.
    pub memory_mb: u32,
    /// The processors that it has images for, such as `arm64`; empty if the store doesn't say.
    pub architectures: Vec<String>,
    /// The reason why this cluster can't run it, as a phrase.
    pub obstacle: Option<String>,
    /// True if it has an icon.
    pub has_icon: bool,
}

impl Listing {
    /// True for Bramble's own apps, built in or fetched.
    pub fn is_own(&self) -> bool {
        self.store.is_empty() || self.store == OWN_STORE
    }

    /// The name that users install it by: `STORE/APP`, or `APP` for Bramble's own apps.
    pub fn id(&self) -> String {
        match self.is_own() {
            true => self.name.clone(),
            false => format!("{}/{}", self.store, self.name),
        }
    }

    /// True if it has all these words, in any case.
    pub fn matches(&self, words: &str) -> bool {
        let texts = [
            &self.id(),
            &self.title,
            &self.summary,
            &self.category,
            &self.words,
        ];
        let text = texts.map(String::as_str).join(" ").to_lowercase();
        words
            .to_lowercase()
            .split_whitespace()
            .all(|word| text.contains(word))
    }
}

/// All that the installation of an app needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct CatalogEntry {
    /// Its names and its summary.
    pub listing: Listing,
    /// A longer description, as plain text.
    pub description: String,
    /// The HTTP or HTTPS address of its documentation, or nothing.
    pub docs: String,
    /// The ready app that must be installed first.
    pub needs: Option<String>,
    /// The variables of its file.
    pub questions: Vec<Question>,
    /// The first steps after the installation, with variables.
    pub steps: Vec<String>,
    /// The reason why it must not sleep, as a phrase.
    pub stays_awake: Option<String>,
    /// Its compose file.
    pub file: String,
    /// For an app of Bramble's fetched catalog, the last release whose built-in catalog is not newer.
    pub catalog_release: Option<String>,
}

/// A variable of an app's file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Question {
    /// The variable.
    pub name: String,
    /// The kind of answer.
    pub kind: AnswerKind,
    /// The question.
    pub label: String,
    /// The answer if none is given.
    pub default: Option<String>,
    /// True if it needs neither an answer nor a default.
    pub optional: bool,
    /// The exact length of a generated key, which then has only hexadecimal digits.
    pub hex_digits: Option<u8>,
}

/// The text in a value that its author has left to the reader, such as `[YOUR_IP]` or `<your-domain>`.
pub fn placeholder_in(value: &str) -> Option<&str> {
    value.match_indices(['[', '<']).find_map(|(at, open)| {
        let close = if open == "[" { ']' } else { '>' };
        let (inner, _) = value[at + 1..].split_once(close)?;

        let is_words = inner
            .chars()
            .all(|letter| letter.is_ascii_alphabetic() || "_- ".contains(letter));
        let is_shouted =
            inner.len() > 1 && inner == inner.to_ascii_uppercase() && inner.starts_with(char::is_alphabetic);
        let is_phrase = inner.trim().contains(' ') || inner.to_ascii_lowercase().starts_with("your");
        (is_words && (is_shouted || is_phrase)).then(|| &value[at..at + inner.len() + 2])
    })
}

impl Question {
    /// A question, which is optional if it has no default and its kind needs no answer.
    pub fn new(name: &str, kind: AnswerKind, label: &str, default: Option<&str>) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            label: label.to_owned(),
            default: default.map(str::to_owned),
            optional: default.is_none() && !kind.needs_answer(),
            hex_digits: None,
        }
    }

    /// True if the answer names the share or volume with the app's media. It is no kind of its own, which the previous release could not read.
    pub fn is_library(&self) -> bool {
        self.name == "LIBRARY" && self.kind == AnswerKind::Text
    }
}

/// A kind of answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum AnswerKind {
    /// The host name of a board.
    Board,
    /// The host name of a route.
    Address,
    /// A port's number.
    Port,
    /// A time zone.
    Zone,
    /// The persistent path of a USB stick with a radio.
    Stick,
    /// A user name.
    Text,
    /// `true` or `false`.
    Switch,
    /// A password that the owner signs in with; generated if none is given.
    Password,
    /// A secret that only the app's services need.
    Generated,
    /// A token that the owner gets from the makers of a service.
    Token,
    /// The floating address.
    FloatingAddress,
    /// Any line of text, or nothing. A secret if its name or value says so.
    Setting,
}

impl AnswerKind {
    /// True if only the owner can know the answer.
    pub fn needs_answer(self) -> bool {
        matches!(self, Self::Token | Self::FloatingAddress)
    }
}

/// The parameters of [`crate::api::catalog`].
#[derive(Clone, Debug, Default)]
pub struct CatalogQuery {
    /// The words that an app must have.
    pub words: String,
    /// The only store to search.
    pub store: Option<String>,
    /// The number of matches before the page.
    pub offset: usize,
    /// The most apps on the page.
    pub limit: Option<usize>,
}

/// A part of the apps that a search has found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct CatalogPage {
    /// The apps of this page, by store and name.
    pub apps: Vec<Listing>,
    /// The number of apps on all pages.
    pub total: usize,
}

/// An app's icon. An SVG may have scripts: show it only as an image, and serve it with a policy that forbids them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppIcon {
    /// `image/png`, `image/jpeg`, `image/webp` or `image/svg+xml`.
    pub media_type: String,
    /// The image in base 64.
    pub data: String,
}
