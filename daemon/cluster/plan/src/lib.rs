//! Every decision of a manager, pure.
//!
//! [`plan`] takes a view of the store and the nodes' newest reports, and runs every rule in order until none has anything left to do. It
//! returns the changes, their reasons, and the time at which it must run again. [`parts`] makes transactions of the changes.
//!
//! Nothing is kept between two calls: what a rule must remember is in the objects, so a new leader goes on where the old one stopped. This
//! crate must not know async, clocks, sockets or logs.
//!
//! ```text
//! local volumes  which boards have the data of which programs
//! operations     the next step of each; moves for volumes whose service has to leave its board
//! allocator      ports for services that publish some; subnets, VXLAN numbers and addresses in networks
//! lost nodes     tasks whose board will never report again are orphaned
//! orchestrator   as many tasks as the service wants, none without a service:
//!   restart        tasks that ended, or whose board can't keep them, give their place to another
//!   update         from the old spec to the new one, slot by slot, and back
//!   rebalance      tasks of services that ask for it go to better boards
//! volumes        boards for the copies of replicated volumes; the one that writes, where their tasks are
//! scheduler      a board for each task whose service waits for no other
//! task reaper    history beyond its limit goes
//! quorum         the boards that are to be managers
//! ```
//! Each rule writes fields of its own (`draft::writers`).
//!
//! Of what nodes report, the store gets a task's first RUNNING (from which updates watch it) and its final state. The rest stays in
//! [`Reports`].
#![deny(missing_docs)]

mod allocator;
mod constraint_enforcer;
mod dependencies;
mod draft;
pub mod ipam;
mod local_volumes;
mod lost_nodes;
mod new_task;
mod operations;
mod orchestrator;
mod platforms;
mod quorum;
mod scheduler;
mod slots;
mod task_reaper;
mod volumes;

pub use allocator::renumber::with_free_subnet;
pub use dependencies::dependency_cycle;
pub use draft::{
    Cause, Limits, MAX_NEW_TASKS, NodeReport, NodeVolumes, Part, Plan, Reason, Reports, StepReport, parts,
    with_unstored,
};
pub use local_volumes::{DataWait, after_fire, data_waits, saved_volumes};
pub use operations::{check_operation, volumes_saved_by};
pub use orchestrator::restart::start::STOP_TIMEOUT;
pub use orchestrator::update::settings::START_LIMIT;
pub use scheduler::move_obstacle;

use draft::{Draft, Planner};
use model::Timestamp;
use rand::Rng;
use state::View;

/// Rounds after which a plan is cut short. Rules settle in three or four; more would be a fault in one of them, and
/// half a plan is still a valid transaction.
const MAX_ROUNDS: usize = 24;

/// Decides what the cluster is to do next.
///
/// `rng` is only for the identifiers of new tasks and for the strategy `random`. The same arguments always give the same plan.
pub fn plan(view: &View, reports: &Reports, now: Timestamp, rng: &mut impl Rng) -> Plan {
    let mut draft = Draft::new(view, reports, now, rng);
    draft.turn_of(Planner::Volumes);
    local_volumes::apply(&mut draft);
    let observed = draft.edits();
    draft.turn_of(Planner::Operations);
    operations::apply(&mut draft);
    // No task may follow an operation's commit before the store has it: a user may cancel the operation in this moment.
    if draft.edits() != observed {
        return draft.finish();
    }
    let wake_at = draft.wake_at();
    for _ in 0..MAX_ROUNDS {
        let before = draft.begin_round(wake_at);
        draft.turn_of(Planner::Allocator);
        allocator::ports::apply(&mut draft);
        allocator::networks::apply(&mut draft);
        allocator::renumber::apply(&mut draft);
        draft.turn_of(Planner::LostNodes);
        lost_nodes::apply(&mut draft);
        draft.turn_of(Planner::Orchestrator);
        orchestrator::apply(&mut draft);
        draft.turn_of(Planner::Allocator);
        allocator::addresses::apply(&mut draft);
        draft.turn_of(Planner::Volumes);
        volumes::copies::apply(&mut draft);
        draft.turn_of(Planner::Scheduler);
        scheduler::apply(&mut draft);
        draft.turn_of(Planner::Volumes);
        volumes::writer::apply(&mut draft);
        draft.turn_of(Planner::TaskReaper);
        task_reaper::apply(&mut draft);
        draft.turn_of(Planner::Quorum);
        quorum::apply(&mut draft);
        if draft.edits() == before {
            return draft.finish();
        }
    }
    draft.add_reason(Reason::Unsettled);
    draft.wake(now);
    draft.finish()
}
