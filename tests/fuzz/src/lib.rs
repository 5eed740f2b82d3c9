//! Properties of the daemon's parsers, for the fuzz targets and for the property tests.
//!
//! Each module has a function `check`. It takes arbitrary bytes, panics if a property does not hold, and returns true if the parser
//! accepted the input. The tests count those results, so that they notice when their inputs no longer get past the first check.

pub mod announcement;
pub mod any_case;
pub mod archive;
pub mod card;
pub mod constraint;
pub mod dns;
pub mod image_name;
pub mod mdns_answer;
pub mod move_stream;
mod sandbox;
pub mod template;

#[cfg(test)]
mod tests;
