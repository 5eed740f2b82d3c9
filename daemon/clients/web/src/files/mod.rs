//! Work on a volume's files that takes more than one call of the API. `html::files` and `actions::files` are its users.

pub(crate) mod coverage;
pub(crate) mod media;
pub(crate) mod routes;
pub(crate) mod selection;
pub(crate) mod zip;

#[cfg(test)]
mod tests;
