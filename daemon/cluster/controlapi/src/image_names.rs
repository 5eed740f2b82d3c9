//! Image names that users give, and the adoption of those that boards had before: see [`model::ImageNames`].

use model::errdefs::Error;
use model::{
    ImageName, ImageNames, ImageRemoval, MAX_IMAGE_NAMES, Meta, NameChange, Node, NodeId, Reference,
    Timestamp, is_digest,
};
use state::{Format, Kind, Table, Transaction, View};
use std::sync::Arc;
use std::time::Duration;

/// The most removals in a store; the oldest are dropped.
const MAX_REMOVALS: usize = 500;
/// The longest name, in bytes: Docker allows 255 for the repository and 128 for the tag.
const MAX_NAME: usize = 384;

/// What the store takes from a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Nothing: a manager can't read image names yet.
    None,
    /// Nothing, but the node may read: it is an untrusted worker.
    Read,
    /// Its users' changes, and its unmarked records.
    Write,
}

/// What the store takes from `node`.
pub fn access(view: &View, node: &Node) -> Access {
    trusted_access(view).min(most_access(view, node))
}

/// What the store takes from trusted nodes.
pub fn trusted_access(view: &View) -> Access {
    match view.manager_before(Format::ImageNames) {
        Some(_) => Access::None,
        None => Access::Write,
    }
}

/// What the store takes from `node` once all nodes are updated.
pub fn most_access(view: &View, node: &Node) -> Access {
    match node.is_trusted_by(view.cluster().map(|cluster| &**cluster)) {
        true => Access::Write,
        false => Access::Read,
    }
}

/// The stored names.
pub fn stored(view: &View) -> ImageNames {
    if view.manager_before(Format::ImageNames).is_some() {
        return ImageNames::default();
    }
    let keys = view.cluster_keys();
    let (generation, restore) = keys.map_or((0, 0), |keys| (keys.generation, keys.restore_id.unwrap_or(0)));
    let names = view.image_names().map(|one| (one.name.clone(), (**one).clone()));
    ImageNames {
        epoch: format!("{generation}/{restore}"),
        index: view.index(),
        names: names.collect(),
        removals: view.image_removals().map(|one| (**one).clone()).collect(),
        ..ImageNames::default()
    }
}

/// The stored names, as a node is told them.
pub fn for_node(view: &View, node: &NodeId) -> ImageNames {
    let access = view.node(node).map_or(Access::None, |node| access(view, node));
    if access == Access::None {
        return ImageNames::default();
    }
    let names = stored(view);
    ImageNames {
        epoch: format!("{node}/{}", names.epoch),
        is_trusted: access == Access::Write,
        adopts: access == Access::Write,
        ..names
    }
}

/// Changes the names for a node. A change that the store does not take from the node ([`Access`]) has no effect.
///
/// # Errors
/// If a name is invalid, or the store would have too many.
pub fn change(view: &View, node: &NodeId, change: &NameChange, now: Timestamp) -> Result<Transaction, Error> {
    let mut transaction = Transaction::new();
    let Some(node) = view.node(node).filter(|node| access(view, node) == Access::Write) else {
        return Ok(transaction);
    };
    let mut edit = Edit {
        names: ImageName::table(view).clone(),
        removals: ImageRemoval::table(view).clone(),
        now,
    };
    match change {
        NameChange::Give(names) => names.iter().try_for_each(|name| edit.give(name))?,
        NameChange::Remove(names) => names.iter().for_each(|name| edit.remove(name)),
        NameChange::Adopt(names, removals) => {
            let removals = removals.iter().take(MAX_REMOVALS);
            removals.for_each(|removal| edit.adopt_removal(removal, node));
            names.iter().for_each(|name| edit.adopt(name, node));
        }
    }
    edit.drop_oldest_removals();
    transaction.add_difference::<ImageName>(ImageName::table(view), &edit.names, now);
    transaction.add_difference::<ImageRemoval>(ImageRemoval::table(view), &edit.removals, now);
    Ok(transaction)
}

/// Both tables while a change is applied.
struct Edit {
    names: Table<ImageName>,
    removals: Table<ImageRemoval>,
    now: Timestamp,
}

impl Edit {
    fn give(&mut self, new: &ImageName) -> Result<(), Error> {
        if !is_valid(new) {
            return Err(Error::Invalid(format!(
                "invalid image name: a name needs a repository and a tag, with at most {MAX_NAME} characters in all"
            )));
        }
        let old = self.names.get(&new.name).cloned();
        let given_at = self.after(&new.name);
        match old {
            None if self.names.len() >= MAX_IMAGE_NAMES => {
                return Err(Error::Conflict(format!(
                    "the cluster has {MAX_IMAGE_NAMES} image names, which is its limit: remove some with docker rmi or docker image prune --all"
                )));
            }
            Some(old) if old.is_adopted => self.note_removal(&new.name, "", given_at),
            Some(old) if (&old.image, &old.digest) == (&new.image, &new.digest) => return Ok(()),
            _ => {}
        }
        self.put(new, given_at, false);
        Ok(())
    }

    fn remove(&mut self, name: &str) {
        let at = self.after(name);
        if self.names.remove(name).is_some_and(|old| old.is_adopted) {
            self.note_removal(name, "", at);
        }
    }

    /// Applies protocol 1's rule once: the newest record wins. A node that joins later never takes a name from the cluster, and earlier
    /// removals don't concern it.
    fn adopt(&mut self, offered: &ImageName, node: &Node) {
        let has_place = match self.names.get(&offered.name) {
            Some(old) => old.is_adopted && old.given_at < offered.given_at && was_member(node, &old.meta),
            None => self.names.len() < MAX_IMAGE_NAMES,
        };
        let is_removed = self.removals.values().any(|removal| {
            was_member(node, &removal.meta) && removal.covers(&offered.name, &offered.image, offered.given_at)
        });
        if has_place && !is_removed && is_valid(offered) {
            self.put(offered, offered.given_at, true);
        }
    }

    /// Every board noted a removal by its own clock. The earliest time counts, so that a name that was given again stays.
    fn adopt_removal(&mut self, removal: &ImageRemoval, node: &Node) {
        let ImageRemoval { name, id, at, .. } = removal;
        let known = self.removals.get(&key(name, id));
        if known.is_some_and(|known| known.at <= *at) || name.len() > MAX_NAME || !is_digest(id) {
            return;
        }
        self.note_removal(name, id, *at);
        let is_covered = |old: &&Arc<ImageName>| {
            old.is_adopted
                && was_member(node, &old.meta)
                && removal.covers(&old.name, &old.image, old.given_at)
        };
        for old in self.names.clone().values().filter(is_covered) {
            self.names.remove(&old.name);
        }
    }

    /// A time after the last move of a name, whatever the clock says.
    fn after(&self, name: &str) -> Timestamp {
        let last = self.names.get(name).map(|old| old.given_at);
        let next = last.and_then(|last| last.checked_add(Duration::from_millis(1)).ok());
        next.map_or(self.now, |next| next.max(self.now))
    }

    fn put(&mut self, new: &ImageName, given_at: Timestamp, is_adopted: bool) {
        let meta = self.names.get(&new.name).map(|old| old.meta.clone());
        let stored = ImageName {
            meta: meta.unwrap_or_else(|| Meta::new(self.now)),
            given_at,
            is_adopted,
            ..new.clone()
        };
        self.names.insert(new.name.clone(), Arc::new(stored));
    }

    fn note_removal(&mut self, name: &str, id: &str, at: Timestamp) {
        let key = key(name, id);
        let version = self.removals.get(&key).map(|old| old.meta.version);
        let removal = ImageRemoval {
            key: key.clone(),
            meta: Meta {
                version: version.unwrap_or_default(),
                ..Meta::new(self.now)
            },
            name: name.to_owned(),
            id: id.to_owned(),
            at,
        };
        self.removals.insert(key, Arc::new(removal));
    }

    fn drop_oldest_removals(&mut self) {
        let mut all: Vec<_> = self.removals.values().cloned().collect();
        all.sort_by_key(|removal| std::cmp::Reverse(removal.at));
        for removal in all.iter().skip(MAX_REMOVALS) {
            self.removals.remove(&removal.key);
        }
    }
}

fn key(name: &str, id: &str) -> String {
    format!("{name} {id}")
}

/// True if the node had joined when an object was created.
fn was_member(node: &Node, object: &Meta) -> bool {
    node.meta.created_at <= object.created_at
}

fn is_valid(new: &ImageName) -> bool {
    let is_tag = |name: Reference| name.digest.is_none() && name.familiar() == new.name;
    new.name.len() <= MAX_NAME
        && Reference::parse(&new.name).is_ok_and(is_tag)
        && is_digest(&new.image)
        && is_digest(&new.digest)
}

#[cfg(test)]
mod tests;
