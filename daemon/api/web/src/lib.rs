//! The web page of a cluster: its boards, services and containers.
//!
//! ```text
//!  browser ──→ routes ──→ access (password, session) ──→ cluster (asks the Engine API) ──→ boards, rows ──→ html
//! ```
//! Every board serves it. It asks the Engine API in this process, with the role of the user who has signed in. `boards` and `rows` are pure:
//! they turn the API's answers into what the page shows. This crate must not know more than any other client of the Engine API.
//!
//! `daemon/docs/guide/access.md#passwords` describes passwords and sessions.

mod access;
mod actions;
mod addresses;
mod assets;
mod boards;
mod cluster;
mod conditions;
mod credentials;
mod guard;
mod guesses;
mod history;
mod html;
mod image;
mod logs;
mod object;
mod operations;
mod order;
pub mod password;
mod port_80;
mod recreate;
mod refusal;
mod removal;
mod routes;
mod rows;
mod sessions;
mod shell;
mod stack;
mod start;
mod tasks;
mod update;

pub use access::Settings;
pub use credentials::Credentials;
pub use port_80::port_80;
pub use routes::router;
