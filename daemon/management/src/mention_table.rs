//! The mentions of an object that has several sentences.

use model::{Mention, Notice};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The objects that an object's sentences name, by sentence. The sentences themselves stay plain strings, as earlier
/// releases read them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MentionTable(BTreeMap<String, Vec<Mention>>);

impl MentionTable {
    /// True if no sentence has a mention.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Keeps a notice's mentions, and returns its sentence.
    pub fn record(&mut self, notice: Notice) -> String {
        if !notice.mentions.is_empty() {
            self.0.insert(notice.text.clone(), notice.mentions);
        }
        notice.text
    }

    /// [`Self::record`] for several notices.
    pub fn record_all(&mut self, notices: impl IntoIterator<Item = Notice>) -> Vec<String> {
        notices.into_iter().map(|notice| self.record(notice)).collect()
    }

    /// A sentence with its mentions.
    pub fn notice(&self, text: &str) -> Notice {
        Notice::new(text, self.0.get(text).map_or(&[], Vec::as_slice))
    }

    /// Several sentences as one, with a separator between them.
    pub fn join(&self, texts: &[String], separator: &str) -> Notice {
        Notice::join(texts.iter().map(|text| self.notice(text)), separator)
    }
}
