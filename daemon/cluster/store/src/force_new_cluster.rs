//! Forces a new single-manager cluster from this manager's store, when the other managers are permanently lost.
//!
//! Transactions that never reached this manager are lost. All of its entries are kept, committed or not: the lost managers may have
//! acknowledged them. The manager gets a Raft ID that this quorum never used, so that former managers can't make it their follower if
//! they return.

use crate::disk::Disk;
use crate::error::OpenError;
use crate::failure;
use crate::request::Request;
use crate::seal::Seal;
use crate::snapshot;
use crate::types::log_id;
use crate::types::{Entry, LogId, Member, Vote, no_vote};
use openraft::{EntryPayload, Membership};
use state::{Transaction, View};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Bytes of entries that are read at once.
const BATCH_BYTES: usize = 1 << 20;

/// Turns the closed store in `dir` into that of a single-manager cluster. `first` derives the manager and the first transaction to
/// commit from the latest view. Atomic across power cuts. Blocks.
///
/// # Errors
/// [`OpenError`]; [`OpenError::Corrupt`] also if it holds no cluster or `first` knows none.
pub fn force_new_cluster(
    dir: &Path,
    seal: Arc<dyn Seal>,
    first: impl FnOnce(&View) -> Option<(Member, Transaction)>,
) -> Result<Member, OpenError> {
    let disk = Disk::open(dir, seal, Arc::new(|_| false))?;
    let (last, view) = newest(&disk)?;
    let nothing = || OpenError::Corrupt("the store contains no cluster".to_owned());
    let (last, (me, transaction)) = (last.ok_or_else(nothing)?, first(&view).ok_or_else(nothing)?);
    let voted = disk.vote()?.unwrap_or_else(no_vote);
    let term = voted.leader_id.term.max(last.leader_id.term) + 1;
    let place = me.place();
    let quorum = Membership::from(BTreeMap::from([(me.id, place)]));
    let entry = |after: u64, payload| Entry {
        log_id: log_id(term, me.id, last.index + after),
        payload,
    };
    let request = Request::new(transaction).map_err(|error| OpenError::Raft(error.to_string()))?;
    let entries = [
        entry(1, EntryPayload::Membership(quorum)),
        entry(2, EntryPayload::Normal(request)),
    ];
    disk.append_voting(&entries, &Vote::new(term, me.id))?;
    Ok(me)
}

/// The last entry, and what the view is after it.
fn newest(disk: &Disk) -> failure::Result<(Option<LogId>, View)> {
    let (mut last, mut view) = (disk.purged()?, View::default());
    if let Some((meta, data)) = disk.snapshot()? {
        view = snapshot::read(data.reader(), &view)?;
        last = last.max(meta.last_log_id);
    }
    loop {
        let entries = disk.some_entries(view.index() + 1.., BATCH_BYTES)?;
        if entries.is_empty() {
            return Ok((last, view));
        }
        for entry in entries {
            let index = entry.log_id.index;
            if let EntryPayload::Normal(request) = &entry.payload
                // An entry that was rejected when first applied is rejected again.
                && let Ok(next) = view.apply(index, request.transaction())
            {
                view = next;
            }
            if view.index() != index {
                view = view.advanced(index);
            }
            last = last.max(Some(entry.log_id));
        }
    }
}
