//! Roles, keys, passwords, and values that must stay secret.

pub mod access;
pub mod hidden;
pub mod imager_password;
pub(crate) mod key_rotation;
pub mod password;
pub(crate) mod redact;
pub mod trust;
