//! `--link`: names that one container alone has for another.

use crate::Error;

/// Reads `container:alias`, or `container`; also `/container:/this/alias`, as `docker inspect` shows it.
///
/// # Errors
/// 400
pub(super) fn parse(text: &str) -> Result<(&str, &str), Error> {
    let mut parts = text.split(':');
    let (name, alias) = (parts.next().unwrap_or_default(), parts.next());
    if text.is_empty() {
        return Err(Error::Invalid("empty string specified for links".to_owned()));
    }
    if name.is_empty() || parts.next().is_some() {
        return Err(Error::Invalid(format!("bad format for links: {text}")));
    }
    let alias = alias.filter(|alias| !alias.is_empty()).unwrap_or(name);
    Ok(match name.strip_prefix('/') {
        Some(name) => (name, alias.rsplit('/').next().unwrap_or(alias)),
        None => (name, alias),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_names_a_container_and_an_alias() {
        for (text, read) in [
            ("db", ("db", "db")),
            ("db:mysql", ("db", "mysql")),
            ("/db:/web/mysql", ("db", "mysql")),
        ] {
            assert_eq!(parse(text), Ok(read));
        }
        for bad in ["", ":x", "a:b:c"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
