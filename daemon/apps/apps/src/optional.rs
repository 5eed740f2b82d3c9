//! Services that an app can do without. They get no replicas where the boards lack the memory.

use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::translate::WantedService;
use model::ServiceSpec;

fn is_on(spec: &ServiceSpec) -> bool {
    spec::is_optional(&spec.labels) && spec.replicas().is_some_and(|replicas| replicas > 0)
}

/// Keeps the optional services off that are off now.
pub(crate) fn keep_off(services: &mut [WantedService], cluster: &Cluster) -> Vec<Problem> {
    let is_off = |name: &str| {
        cluster
            .service(name)
            .is_some_and(|old| old.spec.replicas() == Some(0))
    };
    let off = services
        .iter_mut()
        .filter(|service| is_on(&service.spec) && is_off(&service.spec.name));
    off.map(|service| switch_off(service, "stays off")).collect()
}

/// Switches all optional services off, for lack of memory.
pub(crate) fn make_room(services: &mut [WantedService]) -> Vec<Problem> {
    let on = services.iter_mut().filter(|service| is_on(&service.spec));
    on.map(|service| switch_off(service, "is off, as the boards lack the memory for it"))
        .collect()
}

fn switch_off(service: &mut WantedService, state: &str) -> Problem {
    let replicas = service.spec.replicas().unwrap_or(1);
    if let Some(mode) = &mut service.spec.mode.replicated {
        mode.replicas = Some(0);
    }

    let text = format!(
        "{} {state}. The app works without it. To switch it on: docker service scale {}={replicas}",
        service.key, service.spec.name
    );
    Problem::new(Severity::Note, None, text)
}

/// True of a service without replicas that is not just an optional service without room.
pub fn is_stopped_by_owner(service: &model::ServiceSpec) -> bool {
    service.replicas() == Some(0) && !spec::is_optional(&service.labels)
}
