//! Request headers that several routes read.

use crate::backend::RegistryAuth;
use axum::http::{HeaderMap, header};

/// The host that the command `bramble` names. Other boards, and this one itself, name none.
const HOST: &str = "bramble";

/// True of a request with these headers if a program of Bramble's sent it, of any release.
pub fn is_own_client(headers: &HeaderMap) -> bool {
    headers.get(header::HOST).is_none_or(|host| host == HOST)
}

/// The credentials in a request, for the registry.
pub fn registry_auth(headers: &HeaderMap) -> Option<RegistryAuth> {
    let value = headers.get("x-registry-auth")?.to_str().ok()?;
    Some(value.to_owned())
        .filter(|text| !text.is_empty())
        .map(RegistryAuth::new)
}
