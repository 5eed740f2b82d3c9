//! What the leader leaves undone while the boards run on a UPS's battery. Each board stops and starts its own apps, without a leader.
//!
//! | power | the leader |
//! |---|---|
//! | battery | begins no work of its own accord: no backup, rehearsal, update or move of relief |
//! | low | also keeps every operation where it is, as the apps that an operation would judge are stopped |

use crate::draft::{Draft, Reports};
use jiff::SignedDuration;
use management::{Operation, OperationSpec, Waiting};
use model::settings::UPS;
use model::{Condition, ConditionKind, Severity, Task, TaskState};

/// The time that boards get to tell a new leader about the UPS.
const REPORT_TIME: SignedDuration = SignedDuration::from_secs(30);

/// The power of a board, as far as a UPS tells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Power {
    /// Mains power, or no word of a UPS.
    #[default]
    Mains,
    /// The battery, or mains power that has only just returned.
    Battery,
    /// The board keeps its apps stopped.
    Low,
}

impl Power {
    /// The power of a board that reports these conditions.
    pub fn of(conditions: &[Condition]) -> Self {
        match conditions.iter().find(|one| one.kind == ConditionKind::OnBattery) {
            None => Self::Mains,
            Some(condition) if condition.severity == Severity::Critical => Self::Low,
            Some(_) => Self::Battery,
        }
    }
}

impl Reports {
    /// The worst power among the boards. The last word of a board that is down may be long out of date.
    pub fn power(&self) -> Power {
        let current = self.outages.iter().filter(|(node, _)| !self.is_down(node));
        current.map(|(_, power)| *power).max().unwrap_or_default()
    }

    /// True if the task's board has stopped its process for a low battery. The board still reports the task as running.
    pub fn is_stopped_for_power(&self, task: &Task) -> bool {
        let outage = task.node_id.as_ref().and_then(|node| self.outages.get(node));
        if outage != Some(&Power::Low) || task.is_standalone() {
            return false;
        }
        self.tasks.get(&task.id).is_some_and(|status| {
            let container = status.container_status.as_ref();
            status.state == TaskState::Running && container.is_some_and(|container| container.pid == 0)
        })
    }

    /// True during an outage.
    pub fn is_on_battery(&self) -> bool {
        self.power() > Power::Mains
    }
}

fn has_ups(draft: &Draft<'_>) -> bool {
    draft.cluster().is_some_and(|cluster| UPS.is_set(&cluster.spec))
}

/// True if the leader may begin long work that no user has asked for.
pub(crate) fn allows_long_work(draft: &mut Draft<'_>) -> bool {
    if !has_ups(draft) {
        return true;
    }
    if let Some(reported) = draft.deadline(draft.reports.steady_since, REPORT_TIME) {
        draft.wake(reported);
        return false;
    }
    !draft.reports.is_on_battery()
}

/// What a running operation waits for while the apps are stopped; none if it goes on.
pub(crate) fn wait(draft: &Draft<'_>, operation: &Operation) -> Option<Waiting> {
    if draft.reports.power() < Power::Low || !has_ups(draft) {
        return None;
    }
    let yields = match operation.spec {
        // An owner may want to switch boards off now.
        OperationSpec::Board(_) | OperationSpec::PrepareShutdown => return None,
        // These can give up their step at any moment, which leaves the cards quiet.
        OperationSpec::Backup(_) | OperationSpec::CheckBackups | OperationSpec::Rehearse(_) => true,
        _ => operation.status.is_queued(),
    };
    Some(Waiting {
        operation: yields.then(|| operation.id.clone()),
        message: "waiting for mains power: the UPS's battery is low".to_owned(),
    })
}
