//! References of containers to secrets and configs.

use super::SecretOrConfig;
use model::errdefs::Error;
use model::{Config, ContainerSpec, FileTarget, Secret};
use state::View;
use std::collections::BTreeMap;

/// Checks that a container's references are complete, and have distinct targets.
///
/// # Errors
/// [`Error::Invalid`], in swarmkit's words.
pub fn references(container: &ContainerSpec) -> Result<(), Error> {
    let secrets = container.secrets.iter().flatten();
    distinct::<Secret>(secrets.map(|used| {
        let complete = !used.secret_id.is_empty() && !used.secret_name.is_empty();
        (used.secret_name.as_str(), complete, used.file.as_ref())
    }))?;
    let configs = container.configs.iter().flatten();
    if configs.clone().any(|used| used.runtime.is_some()) {
        return Err(Error::Unimplemented(
            "runtime configs (Windows credential specs) are not supported".to_owned(),
        ));
    }
    distinct::<Config>(configs.map(|used| {
        let complete = !used.config_id.is_empty() && !used.config_name.is_empty();
        (used.config_name.as_str(), complete, used.file.as_ref())
    }))
}

fn distinct<'a, D: SecretOrConfig>(
    references: impl Iterator<Item = (&'a str, bool, Option<&'a FileTarget>)>,
) -> Result<(), Error> {
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for (name, complete, target) in references {
        if !complete {
            return Err(Error::invalid(format!("malformed {} reference", D::KIND)));
        }
        let Some(target) = target else {
            return Err(Error::invalid(format!(
                "malformed {} reference, no target provided",
                D::KIND
            )));
        };
        if target.name.is_empty() || target.name.contains('\0') {
            return Err(Error::invalid(format!(
                "malformed file {} reference, invalid target file name provided",
                D::KIND
            )));
        }
        for (what, number) in [("UID", &target.uid), ("GID", &target.gid)] {
            if !number.is_empty() && number.parse::<u32>().is_err() {
                return Err(Error::invalid(format!(
                    "{} reference {name}: {what} {number} is not a number",
                    D::KIND
                )));
            }
        }
        if let Some(other) = seen.insert(&target.name, name) {
            return Err(Error::invalid(format!(
                "{} references '{name}' and '{other}' have a conflicting target: '{}'",
                D::KIND,
                target.name
            )));
        }
    }
    Ok(())
}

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

#[cfg(test)]
mod tests {
    use super::*;
    use model::SecretReference;

    #[test]
    fn references_are_complete_and_apart() {
        let reference = |name: &str, target: Option<&str>| SecretReference {
            secret_id: name.into(),
            secret_name: name.to_owned(),
            file: target.map(|name| FileTarget {
                name: name.to_owned(),
                ..FileTarget::default()
            }),
        };
        let check = |all: Vec<SecretReference>| {
            references(&ContainerSpec {
                secrets: Some(all),
                ..ContainerSpec::default()
            })
        };
        assert!(check(vec![reference("a", Some("x")), reference("b", Some("y"))]).is_ok());
        assert!(check(vec![reference("a", Some("x")), reference("b", Some("x"))]).is_err());
        assert!(check(vec![reference("a", None)]).is_err());
        assert!(check(vec![reference("", Some("x"))]).is_err());
    }
}
