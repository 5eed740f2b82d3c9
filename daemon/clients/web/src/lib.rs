//! The web page of a cluster: its apps, boards, storage, backups, activity and settings.
//!
//! ```text
//!  browser ──→ routes ──→ access (password, session) ──┬─→ page ──→ cluster, lookups (ask the Engine API) ──→ view ──→ html
//!                                                      └─→ actions (change the cluster)
//! ```
//! Every board serves it. It asks the Engine API in this process, with the role of the user who has signed in. `html` is pure: it renders one
//! place from a `View`. This crate must not know more than any other client of the Engine API; only `household` is given the board's routing.
//!
//! `daemon/docs/guide/page.md` describes the places, and `daemon/docs/guide/access.md#passwords` passwords and sessions.

mod access;
mod actions;
mod addresses;
mod app;
mod app_settings;
mod assets;
mod boards;
mod cluster;
mod conditions;
mod consent;
mod downloads;
mod files;
mod first_steps;
mod form;
mod guard;
mod headline;
mod household;
mod html;
mod icons;
mod image;
mod lookups;
mod manual;
mod names;
mod operations;
mod order;
mod page;
mod pending;
mod place;
mod port_80;
mod port_notes;
mod recreate;
mod refusal;
mod removal;
mod routes;
mod rows;
mod sessions;
mod shell;
mod start;
mod tasks;
mod update;
mod view;
mod waits;
mod whereabouts;

pub use access::Settings;
pub use household::{HouseholdSources, follow_faces};
pub use routes::{Routers, routers};
