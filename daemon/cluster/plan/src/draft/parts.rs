//! Splits a plan into transactions of bounded size.
//!
//! A failover may happen after any transaction, and the next leader plans from the committed state. So the order matters, and some
//! changes must be committed together:
//!
//! 1. Networks and boards, which tasks refer to, and services that go: a standalone container whose task went first would be made again.
//! 2. Service by service, the one with the least to write first, so that neither large tasks nor thousands of them keep others
//!    waiting. The service itself comes before its tasks, which are judged by its version, iteration and update status.
//! 3. A place's tasks are changed together: the successor knows how often the one before it failed, and for how long it is to wait.
//! 4. Tasks that are forgotten, last: their successors are there by then.
//!
//! In a plan that changes an operation, all changes but those of tasks go together: the operation's commit is atomic.
//! The status of a place of backups always goes with the place's secret, whose version guards that status.
//!
//! A task too large for any transaction is stored without its spec, as rejected: `docker service ps` shows why, and it is retried like
//! any failed task.

use crate::draft::SlotKey;
use model::{ContainerSpec, Labels, ServiceId, Task, TaskOrigin, TaskSpec, TaskState, TaskStatus};
use state::{Change, Key, Object, Transaction, size, size_up_to};
use std::collections::{BTreeMap, VecDeque};

/// Largest sizes of transactions, in bytes of their JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Changes are batched up to this size. With 0, only changes that belong together share a transaction.
    pub usual: usize,
    /// Changes that belong together may be as large as this.
    pub most: usize,
}

/// The next piece of a plan.
#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    /// To be committed.
    Changes(Transaction),
    /// A change that no transaction can hold, and its size in bytes. It is left out, with what belongs to it.
    TooLarge(Key, usize),
}

/// An upper bound on the JSON overhead of a transaction, in bytes.
const FRAME: usize = 64;
/// Tasks of at least this many bytes count as equally large: measuring megabytes of them in every plan would be too slow.
const LARGE: usize = 64 << 10;

/// Cuts a plan into transactions, each when it is asked for.
pub fn parts(changes: Transaction, limits: Limits) -> impl Iterator<Item = Part> {
    Parts {
        units: units(changes),
        limits,
    }
}

struct Parts {
    /// Each to be committed whole, if it can be.
    units: VecDeque<Vec<Change>>,
    limits: Limits,
}

impl Iterator for Parts {
    type Item = Part;

    fn next(&mut self) -> Option<Part> {
        let mut part = Transaction::new();
        let mut filled = FRAME;
        while let Some(unit) = self.units.pop_front() {
            // A comma follows each.
            let large = unit.iter().map(|change| size(change) + 1).sum::<usize>();
            let room = if part.is_empty() {
                self.limits.most
            } else {
                self.limits.usual
            };
            if filled + large <= room {
                filled += large;
                part.changes.extend(unit);
                continue;
            }
            if !part.is_empty() {
                self.units.push_front(unit);
                break;
            }
            let most = self.limits.most.saturating_sub(FRAME);
            let unit: Vec<Change> = unit.into_iter().map(|change| bounded(change, most)).collect();
            if let Some(change) = unit.iter().find(|change| size(change) >= most) {
                return Some(Part::TooLarge(change.key(), size(change)));
            }
            // Committing them separately is better than never committing them.
            unit.into_iter()
                .rev()
                .for_each(|change| self.units.push_front(vec![change]));
        }
        (!part.is_empty()).then_some(Part::Changes(part))
    }
}

/// The change, or for an oversized task that is not running yet, the part of it that can be stored.
fn bounded(change: Change, most: usize) -> Change {
    let size = size(&change);
    match change {
        Change::Create(Object::Task(task)) if size >= most => {
            Change::Create(rejected(*task, size, most).into())
        }
        Change::Update(Object::Task(task)) if size >= most && task.status.state <= TaskState::Assigned => {
            Change::Update(rejected(*task, size, most).into())
        }
        change => change,
    }
}

fn rejected(task: Task, size: usize, most: usize) -> Task {
    let image = task.spec.container_spec.and_then(|spec| spec.image);
    let why = format!(
        "the task's specification is too large ({} kB, the limit is {} kB): put large data into configs or volumes",
        size / 1_000,
        most / 1_000
    );
    Task {
        spec: TaskSpec {
            container_spec: Some(ContainerSpec {
                image: image.filter(|image| image.len() < 1_000),
                ..ContainerSpec::default()
            }),
            restart_policy: task.spec.restart_policy,
            force_update: task.spec.force_update,
            ..TaskSpec::default()
        },
        origin: TaskOrigin {
            service_labels: Labels::default(),
            ports: Vec::new(),
            ..task.origin
        },
        status: TaskStatus {
            state: TaskState::Rejected,
            message: "rejected".to_owned(),
            err: Some(why),
            reason: None,
            ..task.status
        },
        networks_attachments: None,
        ..task
    }
}

/// The changes of one service and its tasks.
#[derive(Default)]
struct Group {
    own: Option<Change>,
    places: BTreeMap<Option<SlotKey>, Vec<Change>>,
}

impl Group {
    /// The approximate size of the group's tasks. They are similar, and measuring each would take longer than writing them.
    fn weight(&self) -> usize {
        let mut tasks = self.places.values().flatten();
        let first = tasks.next().map_or(0, |task| size_up_to(task, LARGE));
        first.saturating_mul(1 + tasks.count())
    }
}

fn units(changes: Transaction) -> VecDeque<Vec<Change>> {
    let (mut units, mut last) = (VecDeque::new(), Vec::new());
    let mut groups: BTreeMap<ServiceId, Group> = BTreeMap::new();
    let is_operation = |change: &Change| matches!(change.key(), Key::Operation(_));
    let (has_operation, mut together) = (changes.changes.iter().any(is_operation), Vec::new());
    for change in changes.changes {
        match &change {
            _ if has_operation && !matches!(change.key(), Key::Task(_)) => together.push(change),
            _ if matches!(change.key(), Key::Secret(_) | Key::PlaceRecord(_)) => together.push(change),
            Change::Create(Object::Task(task)) | Change::Update(Object::Task(task)) => {
                let group = groups.entry(task.service_id.clone()).or_default();
                let slot_key = group.places.entry(SlotKey::of(task)).or_default();
                match change {
                    // The replacement goes first: if the changes are split, a duplicate task is better than a lost one.
                    Change::Create(_) => slot_key.insert(0, change),
                    _ => slot_key.push(change),
                }
            }
            Change::Create(Object::Service(service)) | Change::Update(Object::Service(service)) => {
                let group = groups.entry(service.id.clone()).or_default();
                group.own = Some(change);
            }
            Change::Remove(Key::Task(_), _) => last.push(vec![change]),
            _ => units.push_back(vec![change]),
        }
    }
    units.extend(Some(together).filter(|together| !together.is_empty()));
    let mut groups: Vec<Group> = groups.into_values().collect();
    groups.sort_by_cached_key(Group::weight);
    for group in groups {
        units.extend(group.own.map(|own| vec![own]));
        units.extend(group.places.into_values());
    }
    units.extend(last);
    units
}

#[cfg(test)]
#[path = "parts_tests.rs"]
mod tests;
