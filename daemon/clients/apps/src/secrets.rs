//! Secret values never reach the loader, a spec or a version. The loader gets a token for each, which the translation replaces with a
//! placeholder for the runtime. Pure.

use crate::api::{members, text};
use crate::names;
use crate::source::{Content, Source, Value};
use model::Hidden;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The text around a variable's name in its token. Neither YAML nor a shell's syntax gives it a meaning.
const TOKEN: (&str, &str) = ("__secret__", "__end__");
/// Last words of names whose values are secret.
const SECRET_WORDS: [&str; 14] = [
    "APIKEY",
    "CREDENTIALS",
    "KEY",
    "PASS",
    "PASSPHRASE",
    "PASSWD",
    "PASSWORD",
    "PEPPER",
    "PW",
    "PWD",
    "SALT",
    "SECRET",
    "SECRETKEY",
    "TOKEN",
];

/// True if a variable's name says that its value is secret.
pub fn is_secret_name(variable: &str) -> bool {
    let name = variable.to_ascii_uppercase();
    let last = name.rsplit(['_', '.', '-']).next().unwrap_or_default();
    let is_secret = SECRET_WORDS.contains(&last)
        || last.ends_with("PASSWORD")
        || last.ends_with("SECRET")
        || name.ends_with("KEY_BASE");
    is_secret && name != "PWD" && !name.contains("PUBLIC")
}

/// True for a password, and for a URL with one.
pub(crate) fn looks_secret(name: &str, value: &str) -> bool {
    let authority = value
        .split_once("://")
        .and_then(|(_, rest)| rest.split('/').next());
    let login = authority.and_then(|authority| authority.rsplit_once('@')?.0.split_once(':'));
    let is_setting = ["", "true", "false", "yes", "no", "0", "1"]
        .contains(&value.to_ascii_lowercase().as_str())
        || ["./", "/run/", "/etc/"]
            .iter()
            .any(|folder| value.starts_with(folder));
    is_secret_name(name) && !is_setting || login.is_some_and(|(_, password)| !password.is_empty())
}

pub(crate) fn token(variable: &str) -> String {
    [TOKEN.0, variable, TOKEN.1].concat()
}

/// Maps the text between tokens with `plain`, and the variables of tokens with `secret`.
pub(crate) fn replace_tokens(
    mut text: &str,
    plain: &dyn Fn(&str) -> String,
    secret: &mut dyn FnMut(&str) -> String,
) -> String {
    let mut replaced = String::new();
    while let Some((before, rest)) = text.split_once(TOKEN.0)
        && let Some((variable, after)) = rest.split_once(TOKEN.1)
    {
        replaced.extend([plain(before), secret(variable)]);
        text = after;
    }
    replaced + &plain(text)
}

/// The variables whose tokens are in a text.
pub(crate) fn tokens_in(text: &str) -> BTreeSet<String> {
    let mut variables = BTreeSet::new();
    replace_tokens(text, &|_| String::new(), &mut |variable| {
        variables.insert(variable.to_owned());
        String::new()
    });
    variables
}

/// A message with variables in place of their tokens.
pub(crate) fn without_tokens(text: &str) -> String {
    replace_tokens(text, &str::to_owned, &mut |variable| format!("${{{variable}}}"))
}

/// The beginning of the names of variables that were lifted from an environment file.
pub(crate) fn lifted_prefix(path: &str) -> String {
    format!(
        "FILE_{}__",
        names::slug(path).replace('-', "_").to_ascii_uppercase()
    )
}

/// The variables of a loaded project's services whose values are secret, and were not given as secrets.
pub(crate) fn exposed(project: &Json) -> BTreeSet<(&str, &str)> {
    let all = members(&project["services"]).flat_map(|(_, service)| members(&service["environment"]));
    let all = all.map(|(name, value)| (name.as_str(), text(value)));
    all.filter(|(name, value)| looks_secret(name, value) && tokens_in(value).is_empty())
        .collect()
}

/// Moves secret values out of environment files: `PASSWORD=abc` in `db.env` becomes `PASSWORD=${FILE_DB_ENV__PASSWORD}`, with a secret variable
/// of that name. Files that containers read stay as they are.
pub(crate) fn lift(source: &mut Source, project: &Json, mounted: &BTreeSet<String>) {
    let exposed = exposed(project);
    for (path, file) in source
        .files
        .iter_mut()
        .filter(|(path, _)| !mounted.contains(*path))
    {
        let Some(old) = file.text() else { continue };
        let mut new = String::new();
        for line in old.split_inclusive('\n') {
            let assigned = line.trim().trim_start_matches("export ").split_once('=');
            let found = assigned.and_then(|(name, written)| {
                let is_it =
                    |(known, value): &&(&str, &str)| *known == name.trim_end() && written.contains(*value);
                exposed.iter().filter(is_it).max_by_key(|(_, value)| value.len())
            });
            match found {
                Some((name, value)) => {
                    let variable = lifted_prefix(path) + &names::slug(name).replace('-', "_");
                    new.push_str(&format!("{name}=${{{variable}}}\n"));
                    source
                        .variables
                        .insert(variable, Value::Secret(Hidden::new((*value).to_owned())));
                }
                None => new.push_str(line),
            }
        }
        file.content = Content::Plain(new.into_bytes());
    }
}

/// Adds the secrets of the previous version that a source leaves out: a form can't show them, so it can't send them back.
/// `is_complete`: the source has come with all its variables, so only secrets that its files name are added.
pub(crate) fn inherit(source: &mut Source, previous: &Source, is_complete: bool) {
    for (name, value) in previous.variables.iter().filter(|(_, value)| value.is_secret()) {
        let mut texts = source.files.values().filter_map(|file| file.text());
        if !is_complete
            || source.file.contains(name.as_str())
            || texts.any(|text| text.contains(name.as_str()))
        {
            source
                .variables
                .entry(name.clone())
                .or_insert_with(|| value.clone());
        }
    }
    for (path, file) in previous.files.iter().filter(|(_, file)| file.is_secret()) {
        source.files.entry(path.clone()).or_insert_with(|| file.clone());
    }
}

/// The names of the cluster's secrets that a source refers to.
pub(crate) fn kept(source: &Source) -> impl Iterator<Item = &str> {
    let variables = source.variables.values().filter_map(|value| match value {
        Value::Kept(name) => Some(name.as_str()),
        _ => None,
    });
    variables.chain(source.files.values().filter_map(|file| match &file.content {
        Content::Kept(name) => Some(name.as_str()),
        _ => None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_told_from_settings() {
        for (name, value, is_secret) in [
            ("DB_PASSWORD", "x", true),
            ("PGPASSWORD", "x", true),
            ("GITEA__database__PASSWD", "x", true),
            ("SECRET_KEY_BASE", "x", true),
            ("DATABASE_URL", "postgres://me:x@db/app", true),
            ("DATABASE_URL", "postgres://me@db:5432/app", false),
            ("DB_PASSWORD_FILE", "x", false),
            ("ALLOW_EMPTY_PASSWORD", "yes", false),
            ("SSH_PUBLIC_KEY", "x", false),
            ("TLS_KEY", "./key.pem", false),
            ("MONKEY", "x", false),
        ] {
            assert_eq!(looks_secret(name, value), is_secret, "{name}={value}");
        }
    }
}
