//! A new cluster of one manager, with all that it has, when the others are lost for good.
//!
//! Transactions that others acknowledged and this manager never got are gone. Entries that it has are kept, whether or not a majority
//! ever had them: they may have been acknowledged by those that are lost. The manager gets a number that was never in
//! this quorum, so that managers of before, should they come back, can't talk it into following them.

use crate::disk::Disk;
use crate::error::OpenError;
use crate::failure;
use crate::request::Request;
use crate::seal::Seal;
use crate::snapshot;
use crate::types::{Entry, LogId, ManagerNode, Member, Vote};
use openraft::{CommittedLeaderId, EntryPayload, Membership};
use state::{Transaction, View};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// Bytes of entries that are read at once.
const BATCH_BYTES: usize = 1 << 20;

/// Makes the store in `dir`, which must not be open, that of a cluster of one manager: the one that `first` tells from the
/// newest view, together with a transaction that is committed before any other. A power cut leaves the old store or the
/// new one. Blocks.
///
/// # Errors
/// [`OpenError`]; [`OpenError::Corrupt`] also if it holds no cluster or `first` knows none.
pub fn force_new_cluster(
    dir: &Path,
    seal: Arc<dyn Seal>,
    first: impl FnOnce(&View) -> Option<(Member, Transaction)>,
) -> Result<Member, OpenError> {
    let disk = Disk::open(dir, seal, Arc::new(|| false))?;
    let (last, view) = newest(&disk)?;
    let nothing = || OpenError::Corrupt("the store contains no cluster".to_owned());
    let (last, (me, transaction)) = (last.ok_or_else(nothing)?, first(&view).ok_or_else(nothing)?);
    let voted = disk.vote()?.unwrap_or_default();
    let term = voted.leader_id.term.max(last.leader_id.term) + 1;
    let place = ManagerNode {
        node: me.node.clone(),
        address: me.address.clone(),
    };
    let quorum = Membership::new(vec![BTreeSet::from([me.id])], BTreeMap::from([(me.id, place)]));
    let entry = |after: u64, payload| Entry {
        log_id: LogId::new(CommittedLeaderId::new(term, me.id), last.index + after),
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
                // Refused when it was applied, and will be again.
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
