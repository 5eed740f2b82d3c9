//! The cluster's logins to registries, for services whose requests bring none. Each is a secret with the JSON of `X-Registry-Auth`.

use model::Hidden;
use model::registry_login::secret_name;
use state::View;

/// The login to a registry as a value of `X-Registry-Auth`.
pub(crate) fn stored(view: &View, registry: &str) -> Option<Hidden<String>> {
    let name = secret_name(registry);
    let secret = view.secrets().find(|secret| secret.spec.name == name)?;
    // Both are in base 64, but the header has the alphabet for URLs.
    let data = secret.spec.data.as_ref()?.reveal();
    Some(Hidden::new(data.replace('+', "-").replace('/', "_")))
}
