//! References of containers to secrets and configs.

use model::errdefs::Error;
use model::{ContainerSpec, FileTarget};
use std::collections::BTreeMap;

/// Checks that a container's references are complete, and have distinct targets.
///
/// # Errors
/// [`Error::Invalid`], in swarmkit's words.
pub(super) fn references(container: &ContainerSpec) -> Result<(), Error> {
    let secrets = container.secrets.iter().flatten();
    distinct(
        "secret",
        secrets.map(|used| {
            let complete = !used.secret_id.is_empty() && !used.secret_name.is_empty();
            (used.secret_name.as_str(), complete, used.file.as_ref())
        }),
    )?;
    let configs = container.configs.iter().flatten();
    if configs.clone().any(|used| used.runtime.is_some()) {
        return Err(Error::Unimplemented(
            "runtime configs (Windows credential specs) are not supported".to_owned(),
        ));
    }
    distinct(
        "config",
        configs.map(|used| {
            let complete = !used.config_id.is_empty() && !used.config_name.is_empty();
            (used.config_name.as_str(), complete, used.file.as_ref())
        }),
    )
}

fn distinct<'a>(
    kind: &str,
    references: impl Iterator<Item = (&'a str, bool, Option<&'a FileTarget>)>,
) -> Result<(), Error> {
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for (name, complete, target) in references {
        if !complete {
            return Err(Error::invalid(format!("malformed {kind} reference")));
        }
        let Some(target) = target else {
            return Err(Error::invalid(format!(
                "malformed {kind} reference, no target provided"
            )));
        };
        if target.name.is_empty() || target.name.contains('\0') {
            return Err(Error::invalid(format!(
                "malformed file {kind} reference, invalid target file name provided"
            )));
        }
        for (what, number) in [("UID", &target.uid), ("GID", &target.gid)] {
            if !number.is_empty() && number.parse::<u32>().is_err() {
                return Err(Error::invalid(format!(
                    "{kind} reference {name}: {what} {number} is not a number"
                )));
            }
        }
        if let Some(other) = seen.insert(&target.name, name) {
            return Err(Error::invalid(format!(
                "{kind} references '{name}' and '{other}' have a conflicting target: '{}'",
                target.name
            )));
        }
    }
    Ok(())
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
