//! The notations of values: JSON, durations, sizes, paths and URLs.

pub mod any_case;
pub mod duration;
pub mod file;
pub mod json;
pub(crate) mod list_reader;
pub mod null;
pub(crate) mod path;
pub(crate) mod size;
pub(crate) mod url;
