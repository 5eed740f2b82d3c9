//! Gives a table of unknown content its new content, without deleting the table.
//!
//! A transaction that deletes a table and creates it again is not atomic for a packet that is in a chain at that moment. The packet
//! still meets the old rules, but finds their maps empty, and its connection is refused. If the maps stay, the old rules find the new
//! elements.

use std::fmt;

use crate::{Table, nft::write_table};

/// The script that refills a table in one transaction.
pub(crate) struct Refill<'a> {
    table: &'a Table,
    /// The sets and maps that are in force, each with nft's word for its kind.
    sets: Vec<(&'a str, &'a str)>,
    /// The chains that are in force.
    chains: Vec<&'a str>,
}

impl<'a> Refill<'a> {
    /// `listing` is the output of `nft list table`. None if a chain has to lose its hook, which the kernel would silently keep.
    pub(crate) fn new(listing: &'a str, table: &'a Table) -> Option<Self> {
        let (mut sets, mut chains) = (Vec::new(), Vec::new());
        for line in listing.lines() {
            match line.split_whitespace().take(4).collect::<Vec<_>>()[..] {
                [kind @ ("set" | "map"), name, "{"] => sets.push((kind, name)),
                ["chain", name, "{"] => chains.push(name),
                ["type", _, "hook", _] => {
                    let wanted = table.chains.get(*chains.last()?);
                    if wanted.is_some_and(|chain| chain.hook.is_none()) {
                        return None;
                    }
                }
                _ => {}
            }
        }
        Some(Self { table, sets, chains })
    }
}

impl fmt::Display for Refill<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (table, id) = (self.table, self.table.id);
        writeln!(f, "flush table {id}")?;
        for (kind, name) in &self.sets {
            // Also before a deletion: older kernels count a deleted map's jumps until the transaction ends.
            writeln!(f, "flush {kind} {id} {name}")?;
            let is_shift = || table.shifts.iter().any(|shift| shift.to_string() == *name);
            if !table.sets.contains_key(*name) && !is_shift() {
                writeln!(f, "delete {kind} {id} {name}")?;
            }
        }
        for name in self
            .chains
            .iter()
            .filter(|name| !table.chains.contains_key(**name))
        {
            writeln!(f, "delete chain {id} {name}")?;
        }
        write_table(f, table)
    }
}
