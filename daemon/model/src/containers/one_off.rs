//! One-off containers, which run one command with the settings of a service or of another container (`bramble app run`).
//!
//! A request to `POST /containers/create` asks for such a container by [`SOURCE_LABEL`] in place of an image.

use crate::Service;

/// The label with the name of the service or container whose settings are used.
pub const SOURCE_LABEL: &str = "com.bramble.one-off.of";
/// The label with [`READ_ONLY`] or [`SHARED`]. Without it, the container has its source's data for itself.
pub const DATA_LABEL: &str = "com.bramble.one-off.data";
/// All volumes and folders are mounted read-only.
pub const READ_ONLY: &str = "read-only";
/// The container may write to the data while its source does.
pub const SHARED: &str = "shared";

/// The source of a one-off container that has the data for itself; none for any other container or service.
pub fn exclusive_source(container: &Service) -> Option<&str> {
    let labels = &container.spec.labels;
    let is_exclusive = container.standalone.is_some() && !labels.contains_key(DATA_LABEL);
    labels
        .get(SOURCE_LABEL)
        .map(String::as_str)
        .filter(|_| is_exclusive)
}
