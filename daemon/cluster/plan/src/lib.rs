//! Every decision of a manager, pure.
//!
//! [`plan`] takes a view of the store and the nodes' newest reports, and runs every rule in order until none has anything left to do. It
//! returns the changes, their reasons, and the time at which it must run again. [`parts`] makes transactions of the changes.
//!
//! What a rule must remember is in the objects, so a new leader goes on where the old one stopped. A [`PlanCache`] only saves work: with it,
//! rules look at what has changed since the last plan and at what time has made due (`draft::agenda`). This crate must not know async, clocks,
//! sockets or logs.
//!
//! ```text
//! local volumes  which boards have the data of which programs
//! shares         volumes on servers, from the options of mounts and of the boards' volumes
//! operations     the next step of each; moves for volumes whose service has to leave its board; updates of apps; backups and rehearsals
//! apps           an object for each app that has a version, with its images and outcomes
//! allocator      ports for services that publish some; subnets, VXLAN numbers and addresses in networks
//! lost nodes     tasks whose board will never report again are orphaned
//! usage          the usual size of each service's tasks
//! orchestrator   as many tasks as the service wants, none without a service:
//!   restart        tasks that ended, or whose board can't keep them, give their place to another
//!   update         from the old spec to the new one, slot by slot, and back
//!   rebalance      replicas without data, and tasks of services that ask for it, go to better boards
//! volumes        boards for the copies of replicated volumes; the one that writes, where their tasks are
//! scheduler      a board for each task whose service waits for no other
//! task reaper    history beyond its limit goes
//! quorum         the boards that are to be managers
//! relief         tasks and apps leave crowded boards, and go to idle boards
//! ```
//! Each rule writes fields of its own (`draft::writers`). [`review`] and [`restores`] decide on users' requests.
//!
//! Of what nodes report, the store gets a task's first RUNNING (from which updates watch it) and its final state. The rest stays in
//! [`Reports`].
#![deny(missing_docs)]

mod allocator;
mod apps;
mod backup_age;
mod board_constraints;
mod constraint_enforcer;
mod dependencies;
mod draft;
pub mod ipam;
mod local_volumes;
mod lost_nodes;
mod mark_records;
mod new_task;
mod operations;
mod orchestrator;
mod platforms;
mod power;
mod previous_release;
mod quorum;
mod relief;
pub mod restores;
pub mod review;
mod scheduler;
mod shared_networks;
pub mod shares;
pub mod sleep;
mod slots;
mod task_reaper;
pub mod usage;
mod volumes;

pub use allocator::renumber::with_free_subnet;
pub use apps::{app_statuses, entrances};
pub use backup_age::BackupAge;
pub use dependencies::dependency_cycle;
pub use draft::{
    Cause, Limits, MAX_NEW_TASKS, NodeReport, NodeVolumes, Part, Plan, PlanCache, Reason, Reports,
    StepReport, parts,
};
pub use local_volumes::{DataWait, data_waits};
pub use mark_records::expected_marks;
pub use operations::{
    GuardOptions, Protection, RecoveryInput, RecoveryWay, RehearsalCopy, RestoringBoard, check_operation,
    complete_recovery, equal_operation, guard_change, image_update, image_updates, is_swap, is_updating,
    join_updates, place_volumes, plan_departure, prepare_recovery, protection, rehearsal_copy,
    served_services, volumes_saved_by, why_without_settings,
};
pub use orchestrator::restart::start::STOP_TIMEOUT;
pub use orchestrator::update::settings::START_LIMIT;
pub use power::Power;
pub use relief::automatic::APP_REST;
pub use relief::relief_proposal;
pub use scheduler::{app_fit, move_obstacle};

use draft::{Draft, Planner, Subject};
use model::Timestamp;
use rand::Rng;
use state::View;

/// Rounds after which a plan is cut short. Rules settle in three or four; more would be a fault in one of them, and
/// half a plan is still a valid transaction.
const MAX_ROUNDS: usize = 24;

/// Decides what the cluster is to do next, by a look at all of it.
///
/// `rng` is only for the identifiers of new tasks and for the strategy `random`. The same arguments always give the same plan.
pub fn plan(view: &View, reports: &Reports, now: Timestamp, rng: &mut impl Rng) -> Plan {
    PlanCache::default().plan(view, reports, now, rng)
}

impl PlanCache {
    /// Decides the same as [`plan`], at the cost of what has changed since this cache's last plan. That plan may have been committed in whole,
    /// in part or not at all.
    pub fn plan(&mut self, view: &View, reports: &Reports, now: Timestamp, rng: &mut dyn Rng) -> Plan {
        let mut draft = Draft::resume(std::mem::take(self), view, reports, now, rng);
        apply_rules(&mut draft);
        let (plan, cache) = draft.finish();
        *self = cache;
        plan
    }
}

fn apply_rules(draft: &mut Draft<'_>) {
    shared_networks::mark(draft);
    if draft.is_due(&Subject::Volumes) {
        draft.turn_of(Planner::Volumes);
        local_volumes::apply(draft);
        shares::apply(draft);
        mark_records::apply(draft);
        let observed = draft.edits();
        draft.turn_of(Planner::Operations);
        operations::apply(draft);
        // No task may follow an operation's commit before the store has it: a user may cancel the operation in this moment.
        if draft.edits() != observed {
            return;
        }
        draft.keep_wakes();
    }
    for _ in 0..MAX_ROUNDS {
        let before = draft.begin_round();
        apply_round(draft);
        if draft.edits() == before {
            // Local volumes and operations have yet to see what the rounds did.
            if before > 0 && draft.is_due(&Subject::Volumes) {
                draft.retry(Subject::Volumes);
            }
            relief::automatic::apply(draft);
            // The next plan goes on with a move that has begun.
            if draft.edits() == before {
                draft.settle();
            }
            return;
        }
    }
    draft.add_reason(Reason::Unsettled);
    draft.wake(draft.now);
}

fn apply_round(draft: &mut Draft<'_>) {
    if draft.is_due(&Subject::Apps) {
        draft.turn_of(Planner::Apps);
        apps::apply(draft);
    }
    draft.turn_of(Planner::Allocator);
    allocator::ports::apply(draft);
    if draft.is_due(&Subject::Networks) {
        allocator::networks::apply(draft);
        allocator::renumber::leave_lans(draft);
        allocator::renumber::widen_mesh(draft);
    }
    allocator::renumber::follow(draft);
    draft.turn_of(Planner::LostNodes);
    lost_nodes::apply(draft);
    draft.turn_of(Planner::Orchestrator);
    usage::usual::apply(draft);
    orchestrator::apply(draft);
    draft.turn_of(Planner::Allocator);
    allocator::addresses::apply(draft);
    if draft.is_due(&Subject::Volumes) {
        draft.turn_of(Planner::Volumes);
        volumes::copies::apply(draft);
    }
    draft.turn_of(Planner::Scheduler);
    scheduler::apply(draft);
    if draft.is_due(&Subject::Volumes) {
        draft.turn_of(Planner::Volumes);
        volumes::writer::apply(draft);
    }
    draft.turn_of(Planner::TaskReaper);
    task_reaper::apply(draft);
    draft.turn_of(Planner::Quorum);
    quorum::apply(draft);
}
