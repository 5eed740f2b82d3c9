//! The data that the cluster expects in included folders, anonymous volumes and replicated volumes.
//!
//! As for named volumes, the expectation follows a board's reports while those show the same data, its future,
//! or a change that was requested. A board holds the programs itself: a mismatch here only tells the owner.

use crate::apps::scope;
use crate::draft::Draft;
use crate::local_volumes::inventory;
use model::{
    DataMark, Expectation, ExpectedMarks, LocalCopy, MarkRecord, Meta, NodeId, ReplicatedVolume,
    VolumeInventory, is_anonymous_name,
};
use state::{Format, View};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

type Boards = BTreeMap<NodeId, Expectation>;

/// The marks that a board has to find before it mounts or saves its data.
pub fn expected_marks(view: &View, node: &NodeId) -> ExpectedMarks {
    let recorded = view.mark_records().filter_map(|record| {
        let expected = match view.volumes().find(|volume| volume.spec.name == record.name) {
            Some(volume) => record.boards.values().find(|_| volume.is_in_step_on(node)),
            None => record.boards.get(node),
        };
        Some((record.name.clone(), expected?.mark.clone()))
    });
    let named = view.local_volumes().filter_map(|volume| {
        let mark = volume.copy_on(node)?.mark.clone()?;
        Some((volume.name.clone(), mark))
    });
    recorded.chain(named).collect()
}

/// Brings all records up to date with the boards' inventories.
pub(crate) fn apply(draft: &mut Draft<'_>) {
    if draft.manager_before(Format::Facts).is_some() {
        return;
    }

    for record in updated_records(draft) {
        draft.set_mark_record(record);
    }
}

fn updated_records(draft: &Draft<'_>) -> Vec<MarkRecord> {
    let inventories = draft.nodes().filter_map(|node| inventory(draft, node));
    let reported = inventories.flat_map(|inventory| inventory.marks.keys());
    let names: BTreeSet<&String> = reported
        .chain(draft.mark_records().map(|one| &one.name))
        .collect();
    let included = LazyCell::new(|| scope::included(draft));

    let update = |name: &String| {
        let new = || MarkRecord {
            name: name.clone(),
            meta: Meta::new(draft.now),
            boards: Boards::new(),
        };
        let old = draft.mark_record(name).map_or_else(new, |old| (**old).clone());
        let boards = match draft.volume_named(name) {
            Some(volume) => of_replicated(draft, volume, &old),
            None => of_local(draft, &old, &|| {
                is_anonymous_name(name) || included.contains(name)
            }),
        };
        MarkRecord { boards, ..old }
    };
    names.into_iter().map(update).collect()
}

fn of_replicated(draft: &Draft<'_>, volume: &ReplicatedVolume, record: &MarkRecord) -> Boards {
    // The owner has chosen a copy that lacks the last writes. A volume that is being filled will lose its name,
    // which its board would take for a loss.
    if volume.accepted || model::is_being_filled(&volume.spec.name) {
        return Boards::new();
    }

    let id = DataMark::of_replicated(&volume.id).id;
    let mut boards = record.boards.clone();
    boards.retain(|_, expected| expected.mark.id == id);

    let writer = volume.writer.as_ref().and_then(|node| draft.node(node));
    let Some((writer, inventory)) = writer.and_then(|node| Some((node, inventory(draft, node)?))) else {
        return boards;
    };
    let reported = inventory.marks.get(&record.name).and_then(Option::as_ref);
    if reported.is_some_and(|mark| mark.is_set() && mark.id != id) {
        return boards;
    }

    let expected = follow(boards.values().next(), inventory, &record.name);
    Boards::from_iter(expected.map(|expected| (writer.id.clone(), expected)))
}

/// A folder stays checked while no app includes it: `docker compose down` must not end the check.
fn of_local(draft: &Draft<'_>, record: &MarkRecord, may_begin: &dyn Fn() -> bool) -> Boards {
    let (name, tracked) = (&record.name, draft.local_volume(&record.name));
    let is_checked = |node: &NodeId| match tracked.and_then(|volume| volume.copy_on(node)) {
        // The copy of an anonymous volume that a task names has a mark of its own.
        copy if is_anonymous_name(name) => copy.is_none(),
        copy => copy.is_some_and(|copy: &LocalCopy| copy.has_data() && copy.mark.is_none()),
    };

    let nodes = draft.nodes().filter(|node| is_checked(&node.id));
    let boards = nodes.filter_map(|node| {
        let old = record.boards.get(&node.id);
        let new = match inventory(draft, node) {
            Some(inventory) => follow(old, inventory, name).filter(|_| old.is_some() || may_begin()),
            None => old.cloned(),
        };
        Some((node.id.clone(), new?))
    });
    boards.collect()
}

/// The expectation after a board's report.
fn follow(old: Option<&Expectation>, inventory: &VolumeInventory, name: &str) -> Option<Expectation> {
    let Some(retired) = &inventory.retired_marks else {
        // A board that has returned to the previous release replaces data without a word about its mark. An
        // incomplete inventory may stand for a disk that hangs.
        return old.filter(|_| !inventory.is_complete).cloned();
    };
    let Some(found) = inventory.marks.get(name) else {
        return old.cloned();
    };

    if let Some(old) = old
        && let Some(mismatch) = old.mark.compare(found.as_ref(), retired)
    {
        return Some(Expectation {
            mark: old.mark.clone(),
            mismatch: Some(mismatch),
        });
    }
    let mark = found
        .clone()
        .filter(|mark| mark.is_set() && !retired.contains(&mark.id))?;
    Some(Expectation { mark, mismatch: None })
}
