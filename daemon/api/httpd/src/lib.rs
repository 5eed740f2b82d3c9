//! HTTP as the docker command speaks it: connections, bodies, query strings, errors, and connections that become streams.
//!
//! It serves the Engine API and the web page. This crate must not know routes, or what a role may do.

pub mod body;
pub mod form;
mod gate;
pub mod hijack;
mod http_error;
pub mod json_lines;
mod json_list;
mod query;
mod refusal;
mod server;
mod tls;
mod unread_body;
mod websocket;

pub use gate::{Admission, Audience};
pub use http_error::HttpError;
pub use json_list::{JsonList, read_list};
pub use query::{Query, parse_uri, query};
pub use refusal::refusal_status;
pub use server::{connection, listen, listen_when_free, serve, serve_tcp};
pub use tls::{Authenticate, serve_both, serve_tls};
