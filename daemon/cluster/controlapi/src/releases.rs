//! Managers of releases that can't read all kinds of objects.

use model::Node;
use model::errdefs::Error;
use state::{Format, View};

/// Refuses a first volume while a manager could not read it.
pub(super) fn all_read(view: &View) -> Result<(), Error> {
    match view.manager_before(Format::ReplicatedVolumes) {
        None => Ok(()),
        Some(node) => Err(Error::precondition(format!(
            "board {} is a manager and runs an older release, or has a new one on trial: replicated volumes need this release on all \
             managers. Update it (bramble update), or make it a worker (docker node demote)",
            name(node)
        ))),
    }
}

/// Refuses to make a node a manager that could not read the store.
pub(crate) fn can_read(view: &View, node: &Node) -> Result<(), Error> {
    if view.format().is_read_by(node) {
        return Ok(());
    }
    Err(Error::precondition(format!(
        "board {} runs an older release, or has a new one on trial: it can't be a manager, as it could not read the cluster's \
         volumes, port ranges or replaced keys. Update it first (bramble update)",
        name(node)
    )))
}

fn name(node: &Node) -> &str {
    match node.description.hostname.as_str() {
        "" => node.id.as_str(),
        name => name,
    }
}
