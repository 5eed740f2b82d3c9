//! Notices: sentences for people, with the objects that they mention as values.
//!
//! The command and Docker's clients show the sentence, which has Docker's names. The page replaces each mention
//! by the owner's name for the object. No reader has to search a sentence, so paths, commands and quoted output
//! stay as they are.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The most mentions that are kept of a notice from another board.
const MAX_MENTIONS: usize = 16;
/// The longest name in such a mention, in bytes.
const MAX_NAME: usize = 255;
/// The number of items that [`Notice::first`] shows.
pub(super) const SHOWN_ITEMS: usize = 5;

/// Joins strings and notices into a [`Notice`]: `notice!["restore ", Notice::volume(name), " on ", board]`.
#[macro_export]
macro_rules! notice {
    ($($part:expr),* $(,)?) => {
        $crate::Notice::default()$(.and($part))*
    };
}

/// A sentence or phrase with its mentions.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Notice {
    /// The words, with Docker's names.
    pub text: String,
    /// The mentions, in the order of the text.
    pub mentions: Vec<Mention>,
}

/// The part of a sentence that names an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Mention {
    /// The kind of object.
    pub kind: MentionKind,
    /// The object's name; for a term, the same in plain words.
    pub name: String,
    /// The offset of the part's first byte in the sentence, as UTF-8.
    pub start: usize,
    /// The offset after the part's last byte.
    pub end: usize,
}

/// What a [`Mention`] names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum MentionKind {
    /// An app.
    App,
    /// A service or a container.
    Member,
    /// A volume.
    Volume,
    /// No object, but jargon, such as a task or a digest.
    Term,
    /// A kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}

impl Notice {
    /// A sentence with the mentions that were sent beside it.
    pub fn new(text: &str, mentions: &[Mention]) -> Self {
        Self {
            text: text.to_owned(),
            mentions: mentions.to_vec(),
        }
    }

    fn mention(kind: MentionKind, text: &str, name: &str) -> Self {
        let mention = Mention {
            kind,
            name: name.to_owned(),
            start: 0,
            end: text.len(),
        };
        Self::new(text, &[mention])
    }

    /// The name of an app.
    pub fn app(name: &str) -> Self {
        Self::mention(MentionKind::App, name, name)
    }

    /// The name of a service or a container.
    pub fn member(name: &str) -> Self {
        Self::mention(MentionKind::Member, name, name)
    }

    /// The name of a volume. The path of a folder is no mention.
    pub fn volume(name: &str) -> Self {
        if name.starts_with('/') {
            return name.into();
        }
        Self::mention(MentionKind::Volume, name, name)
    }

    /// `volume NAME` or `folder PATH`.
    pub fn data(name: &str) -> Self {
        let noun = if name.starts_with('/') { "folder" } else { "volume" };
        Self::volume(name).with_noun(noun)
    }

    /// [`Self::first`] of these volumes.
    pub fn volumes(names: &[String]) -> Self {
        Self::first(names.iter().map(|name| Self::volume(name)))
    }

    /// Jargon, with the same in plain words.
    pub fn term(jargon: &str, plain: &str) -> Self {
        Self::mention(MentionKind::Term, jargon, plain)
    }

    /// Puts words such as `the volume` before a name. They join its mention, as an owner's name needs no noun.
    #[must_use]
    pub fn with_noun(self, noun: &str) -> Self {
        let mut joined = notice![noun, " ", self];
        if let Some(first) = joined.mentions.first_mut() {
            first.start = 0;
        }
        joined
    }

    /// Appends a string or a notice.
    #[must_use]
    pub fn and(mut self, next: impl Into<Self>) -> Self {
        let next = next.into();
        let offset = self.text.len();

        // A text that was shortened has mentions beyond its end, which would fit the appended words.
        self.mentions.retain(|mention| mention.end <= offset);
        self.text.push_str(&next.text);
        self.mentions
            .extend(next.mentions.into_iter().map(|mention| Mention {
                start: mention.start.saturating_add(offset),
                end: mention.end.saturating_add(offset),
                ..mention
            }));
        self
    }

    /// The items, with a separator between them.
    pub fn join(items: impl IntoIterator<Item = Self>, separator: &str) -> Self {
        let joined = items
            .into_iter()
            .reduce(|list, item| list.and(separator).and(item));
        joined.unwrap_or_default()
    }

    /// The first items of a list, and the number of the others.
    pub fn first(items: impl IntoIterator<Item = Self>) -> Self {
        let mut items = items.into_iter();
        let shown = Self::join(items.by_ref().take(SHOWN_ITEMS), ", ");

        match items.count() {
            0 => shown,
            more => shown.and(format!(" and {more} more")),
        }
    }

    /// The text, with each mention replaced by the name that `rename` has for it.
    ///
    /// Mentions come from other boards, so a mention that does not fit the text is ignored.
    pub fn render(&self, rename: impl Fn(&Mention) -> Option<String>) -> String {
        let mut rendered = String::new();
        let mut copied = 0;

        for mention in &self.mentions {
            let fits = self.text.get(mention.start..mention.end).is_some();
            if let Some(before) = self.text.get(copied..mention.start)
                && fits
                && let Some(name) = rename(mention)
            {
                rendered.push_str(before);
                rendered.push_str(&name);
                copied = mention.end;
            }
        }

        rendered + self.text.get(copied..).unwrap_or_default()
    }
}

impl Mention {
    /// Limits the number and the size of mentions that another board has sent.
    pub fn bounded(mut all: Vec<Self>) -> Vec<Self> {
        all.retain(|mention| mention.name.len() <= MAX_NAME && !mention.name.contains(char::is_control));
        all.truncate(MAX_MENTIONS);
        all.shrink_to_fit();
        all
    }
}

impl From<String> for Notice {
    fn from(text: String) -> Self {
        Self {
            text,
            mentions: Vec::new(),
        }
    }
}

impl From<&String> for Notice {
    fn from(text: &String) -> Self {
        text.clone().into()
    }
}

impl From<&str> for Notice {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(notice: &Notice) -> String {
        notice.render(|mention| Some(format!("<{}>", mention.name)))
    }

    #[test]
    fn only_mentions_are_replaced() {
        let notice = notice![
            "Küche: ",
            Notice::data("db").with_noun("the"),
            " has the folder db of ",
            Notice::term("3 tasks", "3 programs"),
            ", and ",
            Notice::data("/srv/db"),
            " has not",
        ];

        assert_eq!(
            notice.text,
            "Küche: the volume db has the folder db of 3 tasks, and folder /srv/db has not"
        );
        assert_eq!(
            marked(&notice),
            "Küche: <db> has the folder db of <3 programs>, and folder /srv/db has not"
        );
        assert_eq!(notice.render(|_| None), notice.text);
    }

    #[test]
    fn a_long_list_is_cut_as_a_list_of_names_is() {
        for count in 0..8 {
            let names: Vec<String> = (0..count).map(|number| format!("v{number}")).collect();
            let list = Notice::volumes(&names);

            assert_eq!(list.text, crate::first_names(&names));
            assert_eq!(list.mentions.len(), count.min(SHOWN_ITEMS));
        }
    }

    #[test]
    fn mentions_that_do_not_fit_are_ignored() {
        let at = |start, end| Mention {
            name: "x".to_owned(),
            start,
            end,
            ..Mention::default()
        };
        // Inside a letter, backwards, fitting, overlapping, and beyond the end.
        let mentions = [at(1, 2), at(4, 3), at(3, 5), at(4, 6), at(6, usize::MAX)];
        let notice = Notice::new("é db c", &mentions);

        assert_eq!(marked(&notice), "é <x> c");
        assert_eq!(marked(&notice!["a ", notice]), "a é <x> c");
    }

    #[test]
    fn a_mention_that_was_cut_off_replaces_no_later_words() {
        let shortened = Notice::new("of git", &notice!["of ", Notice::app("gitea")].mentions);

        assert_eq!(marked(&shortened.and(" failed")), "of git failed");
    }

    #[test]
    fn mentions_from_other_boards_are_bounded() {
        let long = Notice::app(&"a".repeat(MAX_NAME + 1));
        let many = Notice::join(vec![Notice::app("a"); 100], " ");

        assert_eq!(Mention::bounded(long.mentions), []);
        assert_eq!(Mention::bounded(many.mentions).len(), MAX_MENTIONS);
    }
}
