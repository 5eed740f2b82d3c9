//! Claims decide which operations may run together. No other rule looks at other operations for that.
//!
//! Claims are not stored: [`needs`] derives them from an operation's spec and status, so the operations of an earlier release have claims too.
//!
//! | claim | taken | on a conflict |
//! |---|---|---|
//! | a lock | by [`check`], before an operation or one of its phases begins | a request is refused; a rule asks again later |
//! | a turn | by [`admit`], before and after each decision | the operation with the lower priority is queued |
//!
//! A request can't wait for a lock, as it was checked against the very state that the lock's holder changes. An operation gets all turns of
//! a phase at once, and has none while it is queued, so operations can't deadlock.

mod needs;

pub(super) use needs::locks_of_spec;

use crate::draft::Draft;
use management::{Operation, Phase, Waiting};
use model::{NodeId, OperationId, Timestamp};
use std::cmp::Reverse;

/// What operations compete for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    /// A volume's name and place.
    Volume(String),
    /// A volume's files. Backups share them; a restore, or the last copy of a move, needs them alone.
    Files(String),
    App(String),
    /// A board has the memory for one backup job at a time.
    BackupSlot(NodeId),
    /// One pull at a time spares a registry's limit, and a registry that hangs delays only its own images.
    Registry(String),
    /// One app is disrupted at a time, so that a database that restarts is not held against the new image of its client.
    Disruption,
    /// A rehearsal counts on the room that it has found.
    Rehearsal,
    /// The scheduled backups of the two places take turns.
    Schedule,
    /// The cluster's objects, which are not worth saving while the cluster is restored.
    Store,
    /// The boards themselves: only one at a time restarts or leaves, which keeps the quorum.
    System,
    /// Shared by all operations.
    Cluster,
}

/// A resource that an operation needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    resource: Resource,
    is_exclusive: bool,
}

impl Resource {
    pub fn exclusive(self) -> Claim {
        Claim {
            resource: self,
            is_exclusive: true,
        }
    }

    pub fn shared(self) -> Claim {
        Claim {
            resource: self,
            is_exclusive: false,
        }
    }
}

impl Claim {
    fn conflicts_with(&self, others: &[Self]) -> bool {
        others
            .iter()
            .any(|other| other.resource == self.resource && (self.is_exclusive || other.is_exclusive))
    }
}

/// An operation takes its turns from operations of a lower priority, which repeat their step afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// Backups, checks and rehearsals.
    Background,
    /// The backup before an update that a user waits for.
    Interactive,
    /// Work that keeps an app down.
    Urgent,
}

/// The operation that is in the way of a claim.
pub(super) struct Conflict {
    resource: Resource,
    id: OperationId,
    pub title: String,
}

impl Conflict {
    fn new(claim: &Claim, other: &Operation) -> Self {
        Self {
            resource: claim.resource.clone(),
            id: other.id.clone(),
            title: other.title.clone(),
        }
    }

    /// The reason why an operation can't begin.
    pub fn refusal(self) -> String {
        let Self { resource, id, title } = self;
        match resource {
            Resource::Volume(name) => format!(
                "volume {name} is in use by the operation \"{title}\": wait for it (bramble operation follow {id}), or cancel it"
            ),
            Resource::Registry(_) => format!("\"{title}\" comes first"),
            _ => format!("\"{title}\" is under way: see bramble operation follow {id}"),
        }
    }

    /// The status of an operation that is queued.
    pub fn waiting(self, draft: &Draft<'_>) -> Waiting {
        let reason = match &self.resource {
            Resource::BackupSlot(node) => {
                format!(": {} runs one backup job at a time", draft.node_name(node))
            }
            Resource::Volume(name) | Resource::Files(name) => format!(", which needs volume {name}"),
            _ => String::new(),
        };
        Waiting {
            message: format!("waiting for \"{}\"{reason}", self.title),
            operation: Some(self.id),
        }
    }
}

/// The ID that an operation has in common with its parts.
fn family(operation: &Operation) -> &OperationId {
    operation.parent.as_ref().unwrap_or(&operation.id)
}

/// The first conflict that `find` reports for the operations outside the asking one's family.
fn first_conflict(
    draft: &Draft<'_>,
    asking: Option<&Operation>,
    find: impl Fn(&Operation) -> Option<Conflict>,
) -> Result<(), Conflict> {
    draft
        .operations()
        .filter(|other| other.is_active() && Some(family(other)) != asking.map(family))
        .find_map(|other| find(other))
        .map_or(Ok(()), Err)
}

/// Checks that these locks are free. `asking`: none for an operation that has yet to be created.
pub(super) fn check(draft: &Draft<'_>, asking: Option<&Operation>, wanted: &[Claim]) -> Result<(), Conflict> {
    first_conflict(draft, asking, |other| {
        let held = needs::locks(draft, other);
        let claim = wanted.iter().find(|claim| claim.conflicts_with(&held))?;
        Some(Conflict::new(claim, other))
    })
}

/// Checks that no operation has locked one of these volumes.
pub(super) fn check_volumes(draft: &Draft<'_>, names: &[String]) -> Result<(), Conflict> {
    check(draft, None, &needs::volume_locks(names))
}

/// Checks that no unfinished import has locked one of these volumes. Only requests are checked: an import may stay
/// unfinished for ever, so no rule waits for it, and the restore of a cluster brings its volumes back.
pub(super) fn check_imports(draft: &Draft<'_>, names: &[String]) -> Result<(), String> {
    for name in names {
        if let Some(import) = draft.stored_view().import_of_volume(name) {
            return Err(import.refusal(name));
        }
    }
    Ok(())
}

/// True if the operation has the turns that it needs.
fn is_admitted(operation: &Operation) -> bool {
    let status = &operation.status;
    !status.is_queued() && (status.phase != Phase::Pending || status.parts.is_some())
}

/// The order of queued operations, the greatest first. A part has its parent's place, as others may be waiting for that parent.
fn rank(draft: &Draft<'_>, operation: &Operation) -> (Priority, Reverse<(Timestamp, OperationId)>) {
    let whole = draft
        .operation(family(operation))
        .map_or(operation, AsRef::as_ref);
    (
        needs::priority(operation),
        Reverse((whole.meta.created_at, whole.id.clone())),
    )
}

/// Decides whether an operation gets, or keeps, the turns that its status needs.
pub(super) fn admit(draft: &Draft<'_>, operation: &Operation) -> Result<(), Conflict> {
    let wanted = needs::turns(draft, operation);
    if wanted.is_empty() {
        return Ok(());
    }
    let before = draft
        .operation(&operation.id)
        .filter(|before| is_admitted(before));
    let had = before
        .map(|before| needs::turns(draft, before))
        .unwrap_or_default();
    let priority = needs::priority(operation);
    first_conflict(draft, Some(operation), |other| {
        let goes_first = |claim: &&Claim| match (had.contains(claim), is_admitted(other)) {
            (true, true) => needs::priority(other) > priority,
            (true, false) => false,
            (false, true) => needs::priority(other) >= priority,
            (false, false) => other.status.is_queued() && rank(draft, other) > rank(draft, operation),
        };
        let theirs = needs::turns(draft, other);
        let mut contested = wanted.iter().filter(|claim| claim.conflicts_with(&theirs));
        Some(Conflict::new(contested.find(goes_first)?, other))
    })
}
