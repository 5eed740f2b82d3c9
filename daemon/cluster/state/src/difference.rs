//! Differences between two moments of a persistent map.

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// The entries in which two maps differ, by key: each with its old and its new value. Parts that the maps share are skipped, so two moments of
/// one map take as long to compare as their difference is large.
pub fn changed<'a, K: Ord, V: PartialEq>(
    old: &'a OrdMap<K, V>,
    new: &'a OrdMap<K, V>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    old.diff(new).map(|item| match item {
        DiffItem::Add(key, new) => (key, None, Some(new)),
        DiffItem::Update { old, new } => (new.0, Some(old.1), Some(new.1)),
        DiffItem::Remove(key, old) => (key, Some(old), None),
    })
}
