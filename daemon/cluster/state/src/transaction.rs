//! Transactions and their changes.

use crate::{Format, Key, Kind, Object, Table};
use model::{Timestamp, Version};
use serde::{Deserialize, Serialize};

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A new object; there must be none with its key or name.
    Create(Object),
    /// An object as it is to be; its `meta.version` says which version it was made from.
    Update(Object),
    /// An object goes, if it still has this version.
    Remove(Key, Version),
}

impl Change {
    /// The key of the object that it changes.
    pub fn key(&self) -> Key {
        match self {
            Self::Create(object) | Self::Update(object) => object.key(),
            Self::Remove(key, _) => key.clone(),
        }
    }
}

/// Changes that take effect together or not at all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// In this order; each object at most once.
    pub changes: Vec<Change>,
}

impl Transaction {
    /// No changes yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a new object.
    pub fn create(&mut self, object: impl Into<Object>) -> &mut Self {
        self.changes.push(Change::Create(object.into()));
        self
    }

    /// Adds a changed object.
    pub fn update(&mut self, object: impl Into<Object>) -> &mut Self {
        self.changes.push(Change::Update(object.into()));
        self
    }

    /// Adds the end of an object.
    pub fn remove(&mut self, object: impl Into<Object>) -> &mut Self {
        let object = object.into();
        self.changes
            .push(Change::Remove(object.key(), object.meta().version));
        self
    }

    /// Adds the changes that turn one table into another.
    pub fn add_difference<K: Kind>(&mut self, old: &Table<K>, new: &Table<K>, now: Timestamp) {
        // Removals come first, as they free their names.
        for old in crate::changed(old, new).filter_map(|(_, old, new)| old.filter(|_| new.is_none())) {
            self.remove(K::clone(old));
        }
        for (_, old, new) in crate::changed(old, new) {
            match (old, new) {
                (None, Some(new)) => drop(self.create(K::clone(new))),
                (Some(_), Some(new)) => {
                    let mut new = K::clone(new);
                    new.meta_mut().updated_at = now;
                    self.update(new);
                }
                (_, None) => {}
            }
        }
    }

    /// The oldest format that holds all its changes.
    pub fn format(&self) -> Format {
        let formats = self.changes.iter().map(|change| match change {
            Change::Create(object) | Change::Update(object) => object.format(),
            Change::Remove(key, _) => key.format(),
        });
        formats.max().unwrap_or_default()
    }

    /// True if there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}
