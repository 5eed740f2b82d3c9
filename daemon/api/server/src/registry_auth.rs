//! Credentials for registries, as the docker command sends them along.

use crate::backend::RegistryAuth;
use axum::http::HeaderMap;

/// The credentials in a request, for the registry.
pub fn registry_auth(headers: &HeaderMap) -> Option<RegistryAuth> {
    let value = headers.get("x-registry-auth")?.to_str().ok()?;
    Some(value.to_owned())
        .filter(|text| !text.is_empty())
        .map(RegistryAuth::new)
}
