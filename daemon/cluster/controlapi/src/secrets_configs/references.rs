//! References of containers to secrets and configs.

use super::SecretOrConfig;
use model::errdefs::Error;
use model::{Config, ContainerSpec, Secret};
use state::View;

/// Checks that every referenced secret and config exists.
///
/// # Errors
/// [`Error::Invalid`] with the names of those that are not.
pub fn exist(view: &View, container: &ContainerSpec) -> Result<(), Error> {
    let secrets = container.secrets.iter().flatten();
    missing::<Secret>(
        secrets
            .filter(|used| view.secret(&used.secret_id).is_none())
            .map(|used| used.secret_name.as_str()),
    )?;
    let configs = container.configs.iter().flatten();
    missing::<Config>(
        configs
            .filter(|used| view.config(&used.config_id).is_none())
            .map(|used| used.config_name.as_str()),
    )
}

fn missing<'a, D: SecretOrConfig>(names: impl Iterator<Item = &'a str>) -> Result<(), Error> {
    let names: Vec<&str> = names.collect();
    if names.is_empty() {
        return Ok(());
    }
    let plural = if names.len() == 1 { "" } else { "s" };
    Err(Error::invalid(format!(
        "{}{plural} not found: {}",
        D::KIND,
        names.join(", ")
    )))
}
