//! The names of the secrets that hold the cluster's logins to registries.

/// The beginning of the names of these secrets.
pub const PREFIX: &str = "bramble-registry-";

/// The name of the secret with the login to a registry, such as `ghcr.io` or `nas.lan:5000`.
pub fn secret_name(registry: &str) -> String {
    let registry = registry.to_ascii_lowercase().replace([':', '[', ']'], "_");
    format!("{PREFIX}{registry}")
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
