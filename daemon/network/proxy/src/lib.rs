//! The routes' proxy: passes HTTP and HTTPS on to the healthy tasks of a service, by host name.
//!
//! ```text
//!   client ── :80, :443 ── packet filter ── listener ── handler ── backends ── task in the ingress network
//!                                              ↑
//!   daemon: network map ── table ── supervisor ┴ process
//! ```
//! The proxy is a [`companion`] with one thread, and without privileges or files. It runs only while the cluster has routes, and keeps serving while the daemon is down. A proxy
//! that is replaced or no longer needed finishes its requests first. This crate must not know the store, or how certificates are issued.

mod backends;
mod body;
mod certificates;
mod confine;
mod connector;
mod handler;
mod headers;
mod linger;
mod listener;
mod log;
mod notice;
mod process;
mod progress;
mod sign_in;
mod site;
mod sleep;
mod supervisor;
mod table;
mod visitor;

pub use guestpages::Faces;
pub use process::run;
pub use supervisor::{Reports, Supervisor};
pub use table::Table;

#[cfg(test)]
mod tests;
