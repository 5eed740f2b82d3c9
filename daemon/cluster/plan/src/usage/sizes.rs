//! The memory that tasks, services and apps are expected to need while they are awake.

use super::{MAX_MEMORY, MIB};
use crate::Reports;
use model::usage::RunState;
use model::{Service, Task, TaskSpec};

/// The memory that is assumed for a task of which nothing is known.
pub const DEFAULT_MEMORY: u64 = 128 * MIB;

/// The memory for a new task of a service: the largest of its reservation, its [usual size](usual_memory) and its measured tasks. None if it
/// has none of these.
pub fn known_memory(reports: &Reports, service: &Service) -> Option<u64> {
    let template = &service.spec.task_template;
    let measured = reports.usage.largest(&service.id).map(|size| size.needed);
    let learned = measured.max(usual_memory(reports, service));
    learned
        .map(|bytes| bytes.min(limit(template)))
        .max(reservation(template))
}

/// A service's stored size. Until a task has run long enough to have a peak, the estimate of its label stands in.
fn usual_memory(reports: &Reports, service: &Service) -> Option<u64> {
    let has_peak = || {
        reports
            .usage
            .largest(&service.id)
            .is_some_and(|size| size.peak.is_some())
    };
    let estimate = || spec::estimated_memory(&service.spec.labels).filter(|_| !has_peak());
    service
        .usual_memory
        .or_else(estimate)
        .map(|bytes| bytes.min(MAX_MEMORY))
}

/// The memory that an app needs by the store alone; none if nothing is known of any of its services.
pub(crate) fn stored_app_memory(services: &[&Service]) -> Option<u64> {
    let reports = Reports::default();
    let is_known = |service: &&Service| {
        known_memory(&reports, service).is_some() || limit(&service.spec.task_template) < MAX_MEMORY
    };
    let lasting = || services.iter().copied().filter(|service| !service.spec.is_job());
    lasting()
        .any(|service| is_known(&service))
        .then(|| app_memory(&reports, lasting()))
}

/// [`known_memory`], or else [`DEFAULT_MEMORY`].
pub fn service_memory(reports: &Reports, service: &Service) -> u64 {
    known_memory(reports, service).unwrap_or_else(|| DEFAULT_MEMORY.min(limit(&service.spec.task_template)))
}

/// The memory for a task, and at least its reservation. The task's own figures count once it has a peak; until then it may still grow to its
/// service's usual size. `service` is none if the service has been removed.
pub fn task_memory(reports: &Reports, service: Option<&Service>, task: &Task) -> u64 {
    let expected = match reports.usage.task(task) {
        Some(usage) if usage.state == RunState::Stopped => 0,
        Some(usage) if usage.peak.is_some() => usage.memory_needed(),
        Some(usage) if usage.memory > 0 => {
            let usual = service.and_then(|service| usual_memory(reports, service));
            usage.memory.max(usual.unwrap_or(0).min(limit(&task.spec)))
        }
        _ => service.map_or(0, |service| service_memory(reports, service)),
    };
    expected.max(reservation(&task.spec).unwrap_or(0))
}

/// The memory for all replicas of these services. A global service or a job counts as one task.
pub fn app_memory<'a>(reports: &Reports, services: impl IntoIterator<Item = &'a Service>) -> u64 {
    let of_service = |service: &Service| {
        service_memory(reports, service).saturating_mul(service.spec.replicas().unwrap_or(1))
    };
    services
        .into_iter()
        .map(of_service)
        .fold(0, u64::saturating_add)
        .min(MAX_MEMORY)
}

fn reservation(spec: &TaskSpec) -> Option<u64> {
    positive(spec.resources.as_ref()?.reservations.as_ref()?.memory_bytes?)
}

fn limit(spec: &TaskSpec) -> u64 {
    let limits = spec
        .resources
        .as_ref()
        .and_then(|resources| resources.limits.as_ref());
    limits
        .and_then(|limits| positive(limits.memory_bytes?))
        .unwrap_or(MAX_MEMORY)
}

fn positive(bytes: i64) -> Option<u64> {
    (bytes > 0).then(|| bytes.unsigned_abs().min(MAX_MEMORY))
}
