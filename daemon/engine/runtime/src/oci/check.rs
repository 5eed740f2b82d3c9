//! Task options that this board does not support: they are rejected with an explanation, never ignored.

use crate::oci::names::resolvers;
use exec::Error;
use model::Task;

/// Checks a task before anything is made for it.
///
/// # Errors
/// [`Error::Fatal`] with what can't be done.
pub fn check(task: &Task) -> Result<(), Error> {
    let refuse = |what: &str| Err(Error::Fatal(format!("{what} is not supported on this board")));
    let Some(container) = &task.spec.container_spec else {
        return refuse("a task without a container");
    };
    let privileges = container.privileges.clone().unwrap_or_default();
    if privileges.credential_spec.is_some() {
        return refuse("a Windows credential spec");
    }
    // Boards have no SELinux, so without labels is how everything runs.
    if privileges
        .selinux_context
        .is_some_and(|selinux| selinux.disable != Some(true))
    {
        return refuse("an SELinux context");
    }
    resolvers(container).map(drop)
}
