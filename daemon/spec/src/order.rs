//! The order in which services start and stop, by their label `bramble.depends_on`. The leader and the boards both follow it.
//!
//! Containers of `docker compose` have Compose's own label. Only their boards follow that: Compose orders the starts that a user asks for.

use crate::LabelOptions;
use model::{Labels, PROJECT_LABEL, STACK_LABEL, ServiceSpec, Task};
use std::collections::BTreeSet;

const COMPOSE_SERVICE: &str = "com.docker.compose.service";
/// `db:service_healthy:false,cache:service_started:false`
const COMPOSE_DEPENDS_ON: &str = "com.docker.compose.depends_on";

/// A service, as far as the order depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ordered<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its labels.
    pub labels: &'a Labels,
    /// The labels of a container that `docker compose` has made.
    compose: Option<&'a Labels>,
}

impl<'a> Ordered<'a> {
    /// The service with this spec.
    pub fn of_service(spec: &'a ServiceSpec) -> Self {
        Self {
            name: &spec.name,
            labels: &spec.labels,
            compose: None,
        }
    }

    /// The service of a task, as it was when the task was made.
    pub fn of_task(task: &'a Task) -> Self {
        let container = task.spec.container_spec.as_ref().filter(|_| task.is_standalone());
        let labels = container.and_then(|container| container.labels.as_ref());
        Self {
            name: &task.origin.service_name,
            labels: &task.origin.service_labels,
            compose: labels.filter(|labels| labels.contains_key(PROJECT_LABEL)),
        }
    }

    /// The names of its direct dependencies, as they are written.
    pub fn dependencies(self) -> Vec<String> {
        let Some(written) = self.compose_label(COMPOSE_DEPENDS_ON) else {
            return LabelOptions::checked(self.labels).depends_on;
        };
        let names = written.split(',').filter_map(|entry| entry.split(':').next());
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    fn compose_label(self, name: &str) -> Option<&'a str> {
        self.compose?.get(name).map(String::as_str)
    }

    /// The name that a dependency has if it is in this service's stack.
    pub fn in_stack(self, dependency: &str) -> Option<String> {
        Some(format!("{}_{dependency}", self.labels.get(STACK_LABEL)?))
    }

    /// Finds a dependency among services: first within this service's stack, then by its exact name. Compose's are only in their project.
    pub fn find<'b>(self, dependency: &str, all: impl Iterator<Item = Ordered<'b>> + Clone) -> Option<usize> {
        if let Some(project) = self.compose_label(PROJECT_LABEL) {
            return all.into_iter().position(|other| {
                other.compose_label(PROJECT_LABEL) == Some(project)
                    && other.compose_label(COMPOSE_SERVICE) == Some(dependency)
            });
        }

        let (stack, full) = (self.labels.get(STACK_LABEL), self.in_stack(dependency));
        let is_in_stack = |other: Ordered<'_>| {
            let is_named = other.name == dependency || Some(other.name) == full.as_deref();
            is_named && stack.is_some() && other.labels.get(STACK_LABEL) == stack
        };
        let by_name = || all.clone().position(|other| other.name == dependency);
        all.clone().position(is_in_stack).or_else(by_name)
    }
}

/// For each service, the indexes of its direct and indirect dependencies. Members of a cycle don't depend on each other.
pub fn dependency_order(all: &[Ordered<'_>]) -> Vec<BTreeSet<usize>> {
    let direct = |service: &Ordered<'_>| -> BTreeSet<usize> {
        let names = service.dependencies();
        names
            .iter()
            .filter_map(|name| service.find(name, all.iter().copied()))
            .collect()
    };
    let mut needs: Vec<BTreeSet<usize>> = all.iter().map(direct).collect();

    // Warshall's transitive closure.
    for middle in 0..needs.len() {
        let indirect = needs[middle].clone();
        for needed in needs.iter_mut().filter(|needed| needed.contains(&middle)) {
            needed.extend(&indirect);
        }
    }

    let acyclic = |dependant: usize| {
        let others = needs[dependant].iter().copied();
        others
            .filter(|other| !needs[*other].contains(&dependant))
            .collect()
    };
    (0..needs.len()).map(acyclic).collect()
}
