//! Refusals of a name that a service or a standalone container has.

use crate::Refusal;
use model::Service;
use state::View;

/// The refusal of a name that `holder` has: in Swarm's words, or for a container in those of Docker's engine.
pub(crate) fn name_conflict(view: &View, holder: &Service) -> Refusal {
    let name = &holder.spec.name;
    if holder.standalone.is_none() {
        return Refusal::Exists(format!(
            "name conflicts with an existing object: service {name} already exists"
        ));
    }
    let task = view.tasks_of_service(&holder.id).next();
    let container = task.map(|task| model::container_id(&task.id));
    Refusal::Conflict(format!(
        "Conflict. The container name \"/{name}\" is already in use by container \"{}\". You have to remove (or rename) that \
         container to be able to reuse that name.",
        container.unwrap_or_default()
    ))
}
