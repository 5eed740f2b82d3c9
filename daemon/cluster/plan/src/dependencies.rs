//! Service dependencies (`bramble.depends_on`): a service's tasks are not placed until each dependency is running or has
//! completed. Running tasks are never stopped: they must tolerate a dependency's outage.

use crate::draft::{Draft, Subject};
use crate::new_task::iteration;
use crate::operations::stops;
use crate::slots::{Slot, finished_at};

use model::{Service, ServiceId, ServiceSpec, TaskState, Timestamp};
use spec::{LabelOptions, Ordered};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A dependency of a service that is not met yet.
pub(crate) struct Unmet {
    pub(crate) why: String,
    /// The name of the service, which may run later; none if the service is missing, or waits in a cycle.
    pub(crate) awaited: Option<String>,
}

/// The unmet dependency that blocks the service's tasks.
pub(crate) fn waits_for(
    draft: &Draft<'_>,
    spec: &ServiceSpec,
    label_options: &LabelOptions,
) -> Option<Unmet> {
    met_since(draft, spec, label_options).err()
}

/// Keeps a service with dependencies due: a change of their tasks does not make it due.
pub(crate) fn watch(draft: &mut Draft<'_>, service: &Service) {
    if !draft.label_options(&service.id).depends_on.is_empty() {
        draft.retry(Subject::Service(service.id.clone()));
    }
}

/// For each dependency of the service, the time since which it has been running or completed.
///
/// # Errors
/// [`Unmet`] while it still waits.
pub(crate) fn met_since(
    draft: &Draft<'_>,
    spec: &ServiceSpec,
    label_options: &LabelOptions,
) -> Result<Timestamp, Unmet> {
    let unmet = |awaited, why| Unmet { why, awaited };
    let mut latest = Timestamp::UNIX_EPOCH;
    if label_options.depends_on.is_empty() {
        return Ok(latest);
    }
    let services = draft.services();
    let specs: Vec<&ServiceSpec> = services.iter().map(|service| &service.spec).collect();
    if let Some(dependency_cycle) = dependency_cycle(&specs, spec) {
        let names = dependency_cycle.join(" waits for ");
        return Err(unmet(None, format!("dependency cycle between services: {names}")));
    }
    for name in &label_options.depends_on {
        let named = find(&specs, spec, name);
        let service = named.and_then(|named| services.iter().find(|service| service.spec.name == named.name));
        let Some(service) = service else {
            return Err(unmet(
                None,
                format!("waits for service {name}, which does not exist"),
            ));
        };
        let name = &service.spec.name;
        let (since, why) = match service.spec.is_job() {
            true => (
                done_since(draft, service),
                format!("waits for job {name}, which has not completed"),
            ),
            false => (
                runs_since(draft, service).or_else(|| finished_at(draft, service)),
                format!("waits for service {name}, of which no task runs"),
            ),
        };
        latest = latest.max(since.ok_or_else(|| unmet(Some(name.clone()), why))?);
    }
    Ok(latest)
}

/// The dependency cycle that a service with `spec` would create, as the names from the service back to itself. Its previous spec in
/// `others` is ignored.
pub fn dependency_cycle(others: &[&ServiceSpec], spec: &ServiceSpec) -> Option<Vec<String>> {
    let mut all: Vec<&ServiceSpec> = others
        .iter()
        .copied()
        .filter(|other| other.name != spec.name)
        .collect();
    all.push(spec);
    // Depth-first search; `path` holds the unvisited dependencies of each service on the path.
    let mut seen = BTreeSet::from([spec.name.clone()]);
    let mut path = vec![(spec, LabelOptions::checked(&spec.labels).depends_on)];
    while let Some((at, left)) = path.last_mut() {
        let at = *at;
        let Some(name) = left.pop() else {
            path.pop();
            continue;
        };
        let Some(next) = find(&all, at, &name) else {
            continue;
        };
        if next.name == spec.name {
            let names = path.iter().map(|(service, _)| service.name.clone());
            return Some(names.chain([spec.name.clone()]).collect());
        }
        if seen.insert(next.name.clone()) {
            path.push((next, LabelOptions::checked(&next.labels).depends_on));
        }
    }
    None
}

/// The services that depend on this service, directly or not. A service in a cycle has none, so that no stop waits for itself.
pub(crate) fn dependants(draft: &Draft<'_>, service: &Service) -> Vec<Arc<Service>> {
    let services = draft.services();
    let specs: Vec<&ServiceSpec> = services.iter().map(|service| &service.spec).collect();
    let mut candidates: Vec<&Arc<Service>> = services.iter().collect();
    let (mut found, mut unvisited) = (Vec::new(), vec![&service.spec.name]);
    while let Some(name) = unvisited.pop() {
        let needs = |other: &mut &Arc<Service>| {
            let options = draft.label_options(&other.id);
            let mut needed = options
                .depends_on
                .iter()
                .filter_map(|one| find(&specs, &other.spec, one));
            needed.any(|needed| needed.name == *name)
        };
        for other in candidates.extract_if(.., needs) {
            if other.id == service.id {
                return Vec::new();
            }
            unvisited.push(&other.spec.name);
            found.push(other.clone());
        }
    }
    found
}

/// For each of an app's members, its direct and indirect dependencies within the app. Members of a cycle don't depend on each other.
pub(crate) fn within_app(members: &[&Service]) -> Vec<Vec<ServiceId>> {
    let all: Vec<Ordered<'_>> = members
        .iter()
        .map(|member| Ordered::of_service(&member.spec))
        .collect();
    let ids = |needed: BTreeSet<usize>| needed.into_iter().map(|at| members[at].id.clone()).collect();
    spec::dependency_order(&all).into_iter().map(ids).collect()
}

fn find<'a>(all: &[&'a ServiceSpec], of: &ServiceSpec, name: &str) -> Option<&'a ServiceSpec> {
    let at = Ordered::of_service(of).find(name, all.iter().map(|other| Ordered::of_service(other)))?;
    Some(all[at])
}

fn runs_since(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    let running = draft.tasks_of(&service.id).filter(|task| {
        task.is_wanted()
            && task.status.state == TaskState::Running
            && !draft.is_stopped(task)
            && !stops::is_about_to_stop(draft, task)
    });
    running.map(|task| task.status.timestamp).min()
}

/// The end of a job's last iteration, if that is done.
pub(crate) fn done_since(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    let tasks = draft.tasks_of(&service.id);
    let complete = tasks.filter(|task| task.status.state == TaskState::Complete);
    let last = complete.map(|task| task.status.timestamp).max();
    is_done(draft, service).then(|| last.unwrap_or_default())
}

/// True if the job's last iteration is done.
fn is_done(draft: &Draft<'_>, service: &Service) -> bool {
    let current = iteration(service);
    let places = draft.slots(&service.id);
    let ours = places
        .values()
        .filter(|slot| slot.0.iter().any(|task| task.job_iteration == current));
    let complete = |slot: &Slot| {
        let done = |task: &TaskState| *task == TaskState::Complete;
        slot.0
            .iter()
            .any(|task| task.job_iteration == current && done(&task.status.state))
    };
    match service.spec.mode.replicated_job {
        Some(job) => {
            let total = job.total_completions.or(job.max_concurrent).unwrap_or(1);
            ours.filter(|slot| complete(slot)).count() as u64 >= total
        }
        None => {
            let mut ours = ours.peekable();
            ours.peek().is_some() && ours.all(complete)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(name: &str, stack: Option<&str>, needs: &str) -> ServiceSpec {
        let mut spec = ServiceSpec {
            name: name.to_owned(),
            ..ServiceSpec::default()
        };
        spec.labels
            .insert("bramble.depends_on".to_owned(), needs.to_owned());
        if let Some(stack) = stack {
            spec.labels
                .insert(model::STACK_LABEL.to_owned(), stack.to_owned());
        }
        spec
    }

    #[test]
    fn a_circle_is_found_and_told() {
        let all = [spec("b", None, "x,c"), spec("c", None, "a"), spec("x", None, "b")];
        let all: Vec<&ServiceSpec> = all.iter().collect();
        let cycle = dependency_cycle(&all, &spec("a", None, "b"));
        assert_eq!(cycle.unwrap(), ["a", "b", "c", "a"]);
        assert_eq!(
            dependency_cycle(&all, &spec("d", None, "b,x")),
            None,
            "the circle of others"
        );
        assert_eq!(
            dependency_cycle(&all, &spec("c", None, "")),
            None,
            "its former spec does not count"
        );
    }

    #[test]
    fn in_a_stack_a_name_means_the_stacks_own() {
        let all = [
            spec("db", None, ""),
            spec("home_db", Some("home"), ""),
            spec("other_db", Some("other"), ""),
        ];
        let all: Vec<&ServiceSpec> = all.iter().collect();
        let found = |of: &ServiceSpec, name: &str| find(&all, of, name).map(|found| found.name.clone());
        let web = spec("home_web", Some("home"), "db");
        assert_eq!(found(&web, "db").as_deref(), Some("home_db"));
        assert_eq!(found(&web, "other_db").as_deref(), Some("other_db"));
        assert_eq!(found(&spec("web", None, "db"), "db").as_deref(), Some("db"));
        assert_eq!(found(&web, "cache"), None);
    }
}
