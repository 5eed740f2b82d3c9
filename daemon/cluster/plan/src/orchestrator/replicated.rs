//! A number of replicas: the lowest free slots are filled, and boards with most copies lose theirs first.

use super::remove_slot;
use crate::Reason;
use crate::draft::Draft;
use crate::new_task::{StartConditions, create};
use crate::slots::{Slot, SlotKey};
use model::{NodeId, Service};
use std::collections::BTreeMap;

pub(crate) fn apply(draft: &mut Draft<'_>, service: &Service, replicas: u64) {
    let have = draft.taken_slots(&service.id);
    if have > replicas {
        let name = service.spec.name.clone();
        draft.add_reason(Reason::ScaledDown {
            service: name,
            by: have - replicas,
            to: replicas,
        });
        let all = draft.slots(&service.id);
        let taken: Vec<_> = all.iter().filter(|(_, slot)| slot.is_taken()).collect();
        for (_, slot) in last_first(&taken).into_iter().take((have - replicas) as usize) {
            remove_slot(draft, slot);
        }
    } else if have < replicas {
        let all = draft.slots(&service.id);
        let places = (1..).map(SlotKey::Slot).map(|slot_key| {
            let slot = all.get(&slot_key);
            (slot_key, slot)
        });
        let free = places.filter(|(_, slot)| !slot.is_some_and(Slot::is_taken));
        fill(draft, service, replicas - have, replicas, free);
    }
    // After the filling: a slot that is used again keeps its history.
    for slot in draft
        .due_slots(&service.id)
        .values()
        .filter(|slot| !slot.is_taken())
    {
        remove_slot(draft, slot);
    }
}

/// Creates the tasks that are missing, in the first of the free slots.
pub(super) fn fill<'a>(
    draft: &mut Draft<'_>,
    service: &Service,
    missing: u64,
    wanted: u64,
    free: impl Iterator<Item = (SlotKey, Option<&'a Slot>)>,
) {
    let mut made = 0;
    for (slot_key, slot) in free {
        if made == missing || !draft.may_create(&service.id) {
            break;
        }
        create(draft, service, &slot_key, slot, StartConditions::default());
        made += 1;
    }
    if made > 0 {
        draft.add_reason(Reason::ScaledUp {
            service: service.spec.name.clone(),
            by: made,
            to: wanted,
        });
    }
}

/// Places in the order in which they go: those that don't run, then each board's second copies and up, then the
/// highest numbers.
fn last_first<'a>(taken: &[(&'a SlotKey, &'a Slot)]) -> Vec<(&'a SlotKey, &'a Slot)> {
    let mut copies: BTreeMap<Option<NodeId>, u64> = BTreeMap::new();
    let mut ranked: Vec<_> = taken
        .iter()
        .map(|(slot_key, slot)| {
            let running = slot.is_running();
            let node = slot.wanted().last().and_then(|task| task.node_id.clone());
            let copy = copies.entry(node.filter(|_| running)).or_default();
            *copy += 1;
            ((!running, *copy, *slot_key), (*slot_key, *slot))
        })
        .collect();
    ranked.sort_by(|a, b| b.0.cmp(&a.0));
    ranked.into_iter().map(|(_, slot)| slot).collect()
}
