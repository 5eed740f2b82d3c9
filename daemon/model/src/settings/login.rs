//! The cluster's logins to registries, for services that bring none. Each is a secret with the JSON of `X-Registry-Auth`.

use super::Setting;
use crate::{Hidden, SecretSpec};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};

/// The registry of a login, as the user wrote it.
pub const REGISTRY: Setting<String> = Setting::new("bramble.registry");

/// The beginning of the names of these secrets.
pub const PREFIX: &str = "bramble-registry-";

/// The name of the secret with the login to a registry, such as `ghcr.io` or `nas.lan:5000`.
pub fn secret_name(registry: &str) -> String {
    let registry = registry.to_ascii_lowercase().replace([':', '[', ']'], "_");
    format!("{PREFIX}{registry}")
}

/// A user and password for a registry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct RegistryLogin {
    /// The user's name.
    pub user: String,
    /// The password, or a token.
    pub password: Hidden<String>,
}

impl RegistryLogin {
    /// The body of `POST /auth`.
    pub fn auth(&self, registry: &str) -> serde_json::Value {
        serde_json::json!({ "serveraddress": registry, "username": self.user, "password": self.password })
    }

    /// The secret that stores the login.
    pub fn secret(&self, registry: &str) -> SecretSpec {
        let mut secret = SecretSpec {
            name: secret_name(registry),
            data: Some(Hidden::new(
                BASE64_STANDARD.encode(self.auth(registry).to_string()),
            )),
            ..SecretSpec::default()
        };
        REGISTRY.set(&mut secret, Some(registry.to_owned()));
        secret
    }
}

/// The login in a secret, as a value of `X-Registry-Auth`.
pub fn header(secret: &SecretSpec) -> Option<Hidden<String>> {
    // Both are in base 64, but the header has the alphabet for URLs.
    let data = secret.data.as_ref()?.reveal();
    Some(Hidden::new(data.replace('+', "-").replace('/', "_")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registries_that_differ_in_their_port_have_different_secrets() {
        assert_eq!(secret_name("GHCR.io"), "bramble-registry-ghcr.io");
        assert_eq!(secret_name("nas.lan:5000"), "bramble-registry-nas.lan_5000");
    }
}
