//! Errors for a name that a service or a standalone container already has.

use model::Service;
use model::errdefs::Error;
use state::View;

/// The error for a name that `holder` has: Swarm's message, or Docker Engine's for a container.
pub(crate) fn name_conflict(view: &View, holder: &Service) -> Error {
    let name = &holder.spec.name;
    if holder.standalone.is_none() {
        return Error::exists(format!(
            "name conflicts with an existing object: service {name} already exists"
        ));
    }
    let task = view.tasks_of_service(&holder.id).next();
    let container = task.map(|task| model::container_id(&task.id));
    Error::Conflict(format!(
        "Conflict. The container name \"/{name}\" is already in use by container \"{}\". You have to remove (or rename) that \
         container to be able to reuse that name.",
        container.unwrap_or_default()
    ))
}
