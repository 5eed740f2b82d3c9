//! Apps: stacks whose compose file, variables and files the cluster keeps.
//!
//! ```text
//!  Source ──→ load (docker compose config) ──→ translate ──→ plan ──→ Check ──→ apply
//!                      ▲                           │           ▲                  │
//!                      └─── secrets, once sorted ──┘           └── Engine API ◀───┘
//! ```
//!
//! An app consists of ordinary objects: services and networks with the label of a stack, a config for each version and each mounted file,
//! and a secret for each secret value. The leader commits the objects of a version in one transaction. This crate must not know more than any other client of the Engine API.

mod api;
mod apply;
mod board_paths;
mod capacity;
mod check;
mod cluster;
mod conflicts;
mod copied_files;
mod data;
mod deployment;
mod diff;
mod disks;
mod dotenv;
mod env_files;
pub mod git;
mod image_volumes;
mod images;
pub mod import;
mod kept;
mod lift;
mod lines;
mod list;
mod load;
mod loader;
mod loader_errors;
mod names;
mod new_volumes;
mod optional;
mod paths;
mod plan;
mod problem;
mod programs;
mod progress;
pub mod ready;
mod remove;
mod restarts;
mod review;
mod secrets;
mod shared_folders;
mod sleep;
mod source;
mod status;
mod stored_project;
mod text;
mod translate;
pub mod upstream;
mod variables;
mod versions;

pub use apply::apply;
pub use check::{Check, Choices, Folder, NamedFile, check, check_with, name_in, preview};
pub use diff::Change;
pub use disks::roomiest_disk;
pub use list::{App, AppKind, Member, group, list};
pub use load::{COMPOSE_FILES, OVERRIDE_PREFIX, plain_variables};
pub use loader::Loader;
pub use management::APP_LABEL;
pub use names::suggest_name;
pub use new_volumes::create_volumes;
pub use optional::is_stopped_by_owner;
pub use plan::{Action, Kind, Step};
pub use problem::{Field, Problem, Severity};
pub use programs::{CONTAINERS_HERE, Program, programs, programs_here};
pub use progress::{Waiting, waiting, waiting_after_deployment};
pub use remove::{AppVolumes, Removal, forget, remove, start_removal, volumes_of};
pub use review::{check_service, review_service};
pub use secrets::is_secret_name;
pub use sleep::{set_sleep, sleep_refusal};
pub use source::{Content, File, MAX_SOURCE, Source, Value};
pub use status::{set_running, status};
pub use text::decode;
pub use variables::Variable;
pub use versions::{Outcome, Version, current_version, undone_version, versions};
