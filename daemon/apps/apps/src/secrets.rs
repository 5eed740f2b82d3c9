//! Secret values never reach the loader, a spec or a version. The loader gets a token for each, which the translation replaces with a
//! placeholder for the runtime. Pure.

use crate::api::{members, text};
use crate::source::{Content, Source, Value};
pub use management::is_secret_name;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The text around a variable's name in its token. Neither YAML nor a shell's syntax gives it a meaning.
const TOKEN: (&str, &str) = ("__secret__", "__end__");

fn is_password(name: &str, value: &str) -> bool {
    let is_setting = ["", "true", "false", "yes", "no", "0", "1"]
        .contains(&value.to_ascii_lowercase().as_str())
        || ["./", "/run/", "/etc/"]
            .iter()
            .any(|folder| value.starts_with(folder));
    is_secret_name(name) && !is_setting
}

/// True if a text has a URL with a password. Generated passwords have slashes that nobody has escaped.
fn has_login(text: &str) -> bool {
    text.split("://").skip(1).any(|rest| {
        let login = rest
            .split(char::is_whitespace)
            .next()
            .and_then(|url| url.rsplit_once('@')?.0.split_once(':'));
        login.is_some_and(|(user, password)| {
            let is_port = password
                .split_once('/')
                .is_some_and(|(port, _)| port.parse::<u16>().is_ok());
            !user.contains('/') && !password.is_empty() && !is_port
        })
    })
}

/// True for a password, and for a value with one inside: a URL, a connection string or a command's options.
pub(crate) fn looks_secret(name: &str, value: &str) -> bool {
    let mut pairs = value
        .split([';', '&', '?', ',', ' '])
        .filter_map(|pair| pair.split_once('='));
    // Connection strings write `Pwd`; only the shell's own variable is a folder.
    is_password(name, value)
        || has_login(value)
        || pairs.any(|(name, value)| is_password(&name.to_ascii_lowercase(), value))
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

/// The variables of a loaded project's services whose values are secret, and were not given as secrets.
pub(crate) fn exposed(project: &Json) -> BTreeSet<(&str, &str)> {
    let all = members(&project["services"]).flat_map(|(_, service)| members(&service["environment"]));
    let all = all.map(|(name, value)| (name.as_str(), text(value)));
    all.filter(|(name, value)| looks_secret(name, value) && tokens_in(value).is_empty())
        .collect()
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

/// Makes the variables and files secret that were secret in the previous version.
pub(crate) fn keep_secret(source: &mut Source, previous: &Source) {
    for (name, value) in &mut source.variables {
        if let Value::Plain(text) = value
            && previous.variables.get(name).is_some_and(Value::is_secret)
        {
            *value = Value::Secret(model::Hidden::new(std::mem::take(text)));
        }
    }

    for (path, file) in &mut source.files {
        if let Content::Plain(bytes) = &mut file.content
            && previous.files.get(path).is_some_and(|old| old.is_secret())
        {
            file.content = Content::Secret(model::Hidden::new(std::mem::take(bytes)));
        }
    }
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
            ("TS_AUTHKEY", "x", true),
            ("PAPERLESS_DBPASS", "x", true),
            ("adminToken", "x", true),
            ("dbPw", "x", true),
            ("PROXY_BYPASS", "x", false),
            ("DATABASE_URL", "postgres://me:a/b@db/app", true),
            ("PROFILE", "https://social.lan:8080/@me", false),
            ("CONNECTION", "Host=db;User Id=me;PWD=x", true),
            ("HOOK", "https://push.lan/message?token=x", true),
            ("OPTIONS", "--port=80 --db-password=x", true),
            ("OPTIONS", "--port=80 --ask-password=false", false),
        ] {
            assert_eq!(looks_secret(name, value), is_secret, "{name}={value}");
        }
    }
}
