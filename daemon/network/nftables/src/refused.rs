//! Optional rules that the kernel has refused, as it lacks a module for them. They are left out from then on: a board with many tasks would
//! load each table twice. A daemon that starts tries them again.

use parking_lot::Mutex;
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use crate::Family;

/// Rules, in nft's language.
pub type Rules = BTreeSet<Cow<'static, str>>;

/// By family: each has modules of its own.
static REFUSED: Mutex<BTreeMap<Family, Rules>> = Mutex::new(BTreeMap::new());

/// The refused rules of a family.
pub fn known(family: Family) -> Rules {
    let refused = REFUSED.lock();
    refused.get(&family).cloned().unwrap_or_default()
}

/// Notes refused rules of a family, and logs those that are new.
pub fn note(family: Family, rules: &Rules) {
    let mut refused = REFUSED.lock();
    let known = refused.entry(family).or_default();
    let news: Vec<Cow<'static, str>> = rules.difference(known).cloned().collect();
    if !news.is_empty() {
        tracing::warn!(rules = ?news, ?family, "the kernel lacks a module for some packet filter rules: skipping them");
        known.extend(news);
    }
}
