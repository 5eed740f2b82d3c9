//! Settings of an update, with their defaults.

use crate::draft::Draft;
use crate::draft::time::{SKEW, after, nanos};
use jiff::SignedDuration;
use model::{FailureAction, Service, Timestamp, UpdateOrder, UpdateState};

/// The time that a new task may take until it runs, or it counts as failed. The wait for the task before it to stop doesn't
/// count. Swarm has no such limit, and its updates can hang for ever; ten minutes are enough for a large image, a slow line
/// and an SD card.
pub const START_LIMIT: SignedDuration = SignedDuration::from_mins(10);

/// The time for which a new task is watched, where the spec says nothing.
const DEFAULT_MONITOR: SignedDuration = SignedDuration::from_secs(5);

/// An update's settings, with defaults filled in.
pub(crate) struct Settings {
    pub(super) parallelism: usize,
    pub(super) delay: SignedDuration,
    pub(super) monitor: SignedDuration,
    pub(super) ratio: f64,
    pub(super) action: FailureAction,
    pub(super) order: UpdateOrder,
    pub(super) start_limit: SignedDuration,
    /// The start of this run of the update. One that is over begins again, with the same spec, when a board that could not
    /// take part can.
    pub(super) began: Timestamp,
}

/// The time that a service's new task may take until it runs. By default, its health check's start period comes on top of the pull: a
/// migration that is cut off leaves data that neither image can read.
pub(crate) fn start_limit(draft: &Draft<'_>, service: &Service) -> SignedDuration {
    let options = draft.label_options(&service.id);
    let container = service.spec.task_template.container_spec.as_ref();
    let start_period = container.and_then(|container| container.healthcheck.as_ref()?.start_period);
    let usual = START_LIMIT.saturating_add(nanos(start_period, SignedDuration::ZERO));
    options.start_limit.unwrap_or(usual)
}

fn began(draft: &Draft<'_>, service: &Service) -> Timestamp {
    let going = service
        .update_status
        .as_ref()
        .filter(|status| matches!(status.state, UpdateState::Updating | UpdateState::RollbackStarted));
    let Some(status) = going else {
        return draft.now;
    };
    // A time in the future was noted by a clock that was ahead then, and tells nothing.
    let known = status.started_at.filter(|at| *at <= after(draft.now, SKEW));
    known.unwrap_or(Timestamp::UNIX_EPOCH)
}

impl Settings {
    pub(super) fn of(draft: &Draft<'_>, service: &Service) -> Self {
        let back = matches!(
            service.update_status.as_ref().map(|status| status.state),
            Some(UpdateState::RollbackStarted | UpdateState::RollbackPaused | UpdateState::RollbackCompleted)
        );
        let config = if back {
            &service.spec.rollback_config
        } else {
            &service.spec.update_config
        };
        let config = config.clone().unwrap_or(model::UpdateConfig {
            parallelism: 1,
            ..Default::default()
        });
        let delay = nanos(config.delay, SignedDuration::ZERO);
        let mut monitor = nanos(config.monitor.filter(|monitor| *monitor != 0), DEFAULT_MONITOR);
        if delay >= monitor {
            monitor = delay + SignedDuration::from_secs(1);
        }
        Self {
            parallelism: if config.parallelism == 0 {
                usize::MAX
            } else {
                config.parallelism as usize
            },
            delay,
            monitor,
            ratio: config.max_failure_ratio.0,
            action: config.failure_action.unwrap_or_default(),
            order: config.order.unwrap_or_default(),
            start_limit: start_limit(draft, service),
            began: began(draft, service),
        }
    }
}
