//! Makes a leader's plans, each at the cost of what has changed since the last one.

use crate::ManagerContext;
use plan::{Plan, PlanCache};
use state::View;
use std::time::Duration;
use store::MemberInfo;
use tokio::time::Instant;

/// As a safety net the cache is dropped at this interval, so that a plan looks at everything …
const REVIEW_INTERVAL: Duration = Duration::from_secs(60);
/// … or at this one for each object of a larger store, so that reviews take the same share of the time.
const REVIEW_INTERVAL_PER_OBJECT: Duration = Duration::from_millis(10);
/// With more objects than this, a plan may take long enough to delay the sessions on an async thread.
const MAX_INLINE: usize = 2_000;

/// The state that one plan leaves to the next, within one term.
#[derive(Default)]
pub(crate) struct Planner {
    /// With the time of its first plan.
    cache: Option<(PlanCache, Instant)>,
}

impl Planner {
    /// The next plan; none if the runtime is shutting down.
    pub async fn plan(
        &mut self,
        manager: &ManagerContext,
        view: View,
        managers: &[MemberInfo],
    ) -> Option<Plan> {
        manager.reported.prune(&view, managers);
        let (reports, now) = (manager.reported.reports(), manager.clock.now());
        let (index, objects, cache) = (view.index(), view.len(), self.cache.take());
        let work = move || {
            let is_fresh = |(_, since): &(PlanCache, Instant)| since.elapsed() < review_interval(objects);
            let (mut cache, since) = cache
                .filter(is_fresh)
                .unwrap_or_else(|| (PlanCache::default(), Instant::now()));
            let plan = cache.plan(&view, &reports, now, &mut rand::rng());
            (plan, Some((cache, since)))
        };
        let plan;
        (plan, self.cache) = match objects <= MAX_INLINE {
            true => work(),
            false => tokio::task::spawn_blocking(work).await.ok()?,
        };
        tracing::debug!(index, tasks_read = plan.tasks_read, "planned");
        for reason in &plan.because {
            tracing::info!(%reason, "decided");
        }
        Some(plan)
    }
}

fn review_interval(objects: usize) -> Duration {
    let objects = u32::try_from(objects).unwrap_or(u32::MAX);
    REVIEW_INTERVAL.max(REVIEW_INTERVAL_PER_OBJECT * objects)
}
