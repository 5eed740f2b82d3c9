//! Parsers for texts inside specs and requests: each becomes a value that other crates read.
//!
//! | module | example | parsed into |
//! |---|---|---|
//! | `constraint` | `node.labels.ssd==true` | [`Constraint`] |
//! | `schedule` | `0 3 * * *` | [`Schedule`] |
//! | `label_options` | the label `bramble.devices=/dev/ttyUSB0` | [`LabelOptions`] |
//! | `host_options` | that label, or `docker run --ipc shareable` | [`HostOptions`] |
//! | `data_mounts` | a mount of `db-{{.Task.Slot}}` | [`DataMount`] |
//! | `volume_option` | `data:/data:ro` | [a mount](volume_option()) |
//! | `size` | `64m` | [bytes] |
//! | `replicated_volume` | `size=4g copies=2` | [`model::ReplicatedVolumeSpec`] |
//! | `filters` | `{"name":{"web":true}}` | [`Filters`] |
//! | `timestamp` | `10m`, `2024-01-31` | [a point in time](timestamp()) |
//! | `image_change` | `CMD ["top"]` | [`ImageChanges`] |
//! | [`template`] | `{{.Service.Name}}-{{.Task.Slot}}` | text, filled in for one task |
//!
//! `placement` and `dirty` compare tasks with such values: whether a board [`fits`] a task, and whether a task is still what its service
//! wants ([`is_dirty`]). `references` collects the images and volumes that specs name ([`ServiceReferences`]).
//! [`validate`] checks a whole spec, for the leader and for clients that plan ahead of it.
//! `confinement` says which volumes the role `deploy` does not get ([`ReservedVolume`]).
//!
//! Pure: results depend on the arguments alone. This crate must not know clocks or the cluster.
#![deny(missing_docs)]

mod backup_scope;
mod confinement;
mod constraint;
mod data_mounts;
mod data_safety;
mod dirty;
mod filters;
mod hints;
mod host_options;
mod image_change;
mod image_volumes;
mod label_options;
pub mod network_options;
mod order;
pub mod owner_settings;
mod placement;
mod port_exposure;
mod references;
mod replicated_volume;
mod schedule;
mod size;
pub mod template;
mod timestamp;
pub mod validate;
mod volume_option;

pub use backup_scope::{BackupChoice, EXCLUDE_LABEL, INCLUDE_LABEL};
pub use confinement::{
    CONFINED, OWN_TUNNEL, ReservedVolume, capability_name, is_confined, is_own_tunnel, is_privileged,
};
pub use constraint::{Constraint, ConstraintError};
pub use data_mounts::{DataMount, data_mount, data_mounts, folder};
pub use data_safety::{
    DataPlaces, OtherData, SHARED_VOLUMES_LABEL, WRITERS_ADVICE, abandoned_data, data_places, data_sources,
    new_writers, other_data, several_writers, shared_volumes,
};
pub use dirty::{is_dirty, touches_tasks};
pub use filters::{Filters, Names};
pub use hints::{AWAKE_LABEL, MEMORY_LABEL, OPTIONAL_LABEL, estimated_memory, is_optional};
pub use host_options::{HostOptions, NamespaceMode};
pub use image_change::ImageChanges;
pub use image_volumes::{MAX_IMAGE_VOLUMES, keeps_image_volumes, missing_image_volumes, named_image_volumes};
pub use label_options::{
    Device, LabelOptionError, LabelOptions, ROUTE_LABEL, RouteName, SIGN_IN_LABEL, ServicePage, SleepLabel,
    Strategy, TUNNEL_LABEL, UpdateBackup, UpdatePolicy, UpdateWindow, is_on_every_board, is_tunnel,
    needs_ingress, routes_of,
};
pub use order::{Ordered, dependency_order};
pub use placement::{constraints, fits};
pub use port_exposure::{PortExposure, close_ports, port_name};
pub use references::ServiceReferences;
pub use replicated_volume::{changed_volume, grown_volume, has_local_options, replicated_volume};
pub use schedule::{Schedule, ScheduleError};
pub use size::bytes;
pub use timestamp::timestamp;
pub use volume_option::volume_option;
