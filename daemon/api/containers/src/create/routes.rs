//! Routes that a new container shares with other containers.

use super::new_container::NewContainer;
use crate::{Containers, Error};
use model::ServiceSpec;
use spec::LabelOptions;

/// The labels that the replicas and the replacement of a Compose service's container have in common.
const COMPOSE_SERVICE: [&str; 2] = ["com.docker.compose.project", "com.docker.compose.service"];

impl Containers {
    /// Sharing a name is allowed, so that a container can be replaced, but between unrelated containers it is most likely a mistake.
    pub(super) async fn warn_of_shared_routes(&self, new: &mut NewContainer) -> Result<(), Error> {
        let wanted = LabelOptions::checked(&new.spec.labels).routes;
        if wanted.is_empty() {
            return Ok(());
        }
        let own = compose_service(&new.spec);
        for other in self.cluster.view().await?.services() {
            if own.is_some() && own == compose_service(&other.spec) {
                continue;
            }
            let mut routes = spec::routes_of(&other).into_iter();
            if let Some(route) = routes.find(|route| wanted.iter().any(|one| one.name == route.name)) {
                new.warnings.push(format!(
                    "container {} has the route {} too: while both run, they share its requests",
                    other.spec.name, route.name
                ));
            }
        }
        Ok(())
    }
}

fn compose_service(spec: &ServiceSpec) -> Option<(&String, &String)> {
    let labels = spec.task_template.container_spec.as_ref()?.labels.as_ref()?;
    let [project, service] = COMPOSE_SERVICE.map(|label| labels.get(label));
    project.zip(service)
}
