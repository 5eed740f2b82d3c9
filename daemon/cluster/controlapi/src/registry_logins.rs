//! The cluster's logins to registries, for services whose requests bring none. Each is a secret with the JSON of `X-Registry-Auth`.

use model::Hidden;
use state::View;

/// The beginning of the names of these secrets.
pub const PREFIX: &str = "bramble-registry-";

/// The name of the secret with the login to a registry, such as `ghcr.io` or `nas.lan:5000`.
pub fn secret_name(registry: &str) -> String {
    let registry = registry.to_ascii_lowercase().replace([':', '[', ']'], "_");
    format!("{PREFIX}{registry}")
}

/// The login to a registry as a value of `X-Registry-Auth`.
pub(crate) fn stored(view: &View, registry: &str) -> Option<Hidden<String>> {
    let name = secret_name(registry);
    let secret = view.secrets().find(|secret| secret.spec.name == name)?;
    // Both are in base 64, but the header has the alphabet for URLs.
    let data = secret.spec.data.as_ref()?.reveal();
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
