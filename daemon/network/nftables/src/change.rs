//! The way from one state of a table to the next by what differs, in one transaction like the whole.
//!
//! Two reasons: with hundreds of services a board would load all their rules for each task of any; and a chain that is made
//! anew begins its turns at the first task again.

use std::collections::BTreeMap;

use crate::{Chain, Data, Set, Table, TableId, Values};

/// The steps that bring a table to its next state. The fields are in the order in which they are done: nobody jumps to a chain any
/// more once elements and rules are gone, and it is there before somebody does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change<'a> {
    /// The table.
    pub table: TableId,
    /// Elements that sets and maps lose.
    pub removed_elements: Vec<Elements<'a>>,
    /// Chains that lose all their rules.
    pub emptied_chains: Vec<&'a str>,
    /// Chains that get rules, and are made if they are not there.
    pub filled_chains: Vec<(&'a str, &'a Chain)>,
    /// Elements that sets and maps get.
    pub added_elements: Vec<Elements<'a>>,
    /// Chains that are no more.
    pub removed_chains: Vec<&'a str>,
}

/// Elements of one set or map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Elements<'a> {
    /// The name of the set or map.
    pub set: &'a str,
    /// The elements, at least one.
    pub list: Vec<(&'a Values, &'a Data)>,
}

impl<'a> Change<'a> {
    /// The change from one state of a table to another; none if the whole has to be replaced.
    pub fn between(before: &'a Table, after: &'a Table) -> Option<Self> {
        let same_sets = || {
            let types = |(name, set): (&&'static str, &Set)| (*name, set.key, set.data);
            before.sets.iter().map(types).eq(after.sets.iter().map(types))
        };
        if before.id != after.id || !same_sets() || before.shifts != after.shifts {
            return None;
        }
        let mut change = Change {
            table: after.id,
            removed_elements: Vec::new(),
            emptied_chains: Vec::new(),
            filled_chains: Vec::new(),
            added_elements: Vec::new(),
            removed_chains: Vec::new(),
        };
        for ((name, old), new) in before.sets.iter().zip(after.sets.values()) {
            change.removed_elements.extend(Elements::only_in(name, old, new));
            change.added_elements.extend(Elements::only_in(name, new, old));
        }
        for (name, old) in &before.chains {
            match after.chains.get(name) {
                Some(new) if new == old => {}
                // A chain keeps its hook for life.
                Some(new) if new.hook != old.hook => return None,
                Some(_) => change.emptied_chains.push(name),
                None => {
                    change.emptied_chains.push(name);
                    change.removed_chains.push(name);
                }
            }
        }
        let filled = after.chains.iter();
        let filled = filled.filter(|(name, chain)| before.chains.get(*name) != Some(*chain));
        change.filled_chains = filled.map(|(name, chain)| (&**name, chain)).collect();
        Some(change)
    }

    /// True if there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.removed_elements.is_empty()
            && self.emptied_chains.is_empty()
            && self.filled_chains.is_empty()
            && self.added_elements.is_empty()
            && self.removed_chains.is_empty()
    }
}

impl<'a> Elements<'a> {
    /// The elements that one state of a set has and the other has not; none if there are none.
    fn only_in(name: &'a str, set: &'a Set, other: &'a Set) -> Option<Self> {
        let list = missing(&set.elements, &other.elements);
        (!list.is_empty()).then_some(Elements { set: name, list })
    }
}

/// The elements of one that the other has not. Both are sorted, so each is looked at once: there may be thousands.
fn missing<'a>(
    one: &'a BTreeMap<Values, Data>,
    other: &'a BTreeMap<Values, Data>,
) -> Vec<(&'a Values, &'a Data)> {
    let mut others = other.iter().peekable();
    let is_missing = |element: &(&'a Values, &'a Data)| {
        while others.next_if(|other| other < element).is_some() {}
        others.next_if(|other| other == element).is_none()
    };
    one.iter().filter(is_missing).collect()
}

#[cfg(test)]
mod tests;
