//! Replaces a store's fixed passwords, which everybody knows, with generated ones.
//!
//! Equal values become one variable, so a database and its clients still agree. A value such as `postgres` is also the name of a user and of
//! a URL's scheme, so a value is replaced only where its context says that it is a password.

use super::service::Service;
use super::{App, variables, yaml};
use management::catalog::{AnswerKind, Question};
use management::is_secret_name;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Each password takes a pass over the file.
const MAX_PASSWORDS: usize = 40;
/// Parts of names whose values come from an account elsewhere, and so can't be generated.
const FOREIGN: [&str; 14] = [
    "API_KEY", "APIKEY", "AUTHKEY", "AWS", "CAPTCHA", "CLIENT", "IMAP", "LDAP", "LICENSE", "MAIL", "PRIVATE",
    "S3", "SMTP", "VPN",
];
/// Parts of the names of tokens that the app itself checks.
const OWN_TOKENS: [&str; 4] = ["ADMIN", "GATEWAY", "JWT", "SECRET"];
/// The variables by which databases get a user's password.
const OF_DATABASES: [&str; 3] = ["POSTGRES_PASSWORD", "MARIADB_PASSWORD", "MYSQL_PASSWORD"];
/// Endings of variables whose values are names, even if they equal a password.
const OF_NAMES: [&str; 6] = ["DATABASE", "DB", "HOST", "ID", "NAME", "USER"];
/// Words in the names of variables that configure a password or key, rather than hold its value.
const OF_SETTINGS: [&str; 12] = [
    "ALGORITHM",
    "DIR",
    "ENABLED",
    "FILE",
    "HEADER",
    "ID",
    "LENGTH",
    "METHOD",
    "NAME",
    "PATH",
    "PUBLIC",
    "TYPE",
];
/// The length of a generated password, and of a generated key without a shape.
const USUAL_LENGTHS: (usize, usize) = (16, 48);
/// The keys of a service, besides its environment, in which a variable stays secret.
const COMMANDS: [&str; 3] = ["command", "entrypoint", "healthcheck"];
/// The characters between an option and its value.
const SEPARATORS: [char; 5] = [' ', '=', ':', '"', '\''];
/// From this length on, a value is no ordinary word.
const DISTINCTIVE: usize = 16;

/// A place that says that a value is a password.
struct Definition {
    service: String,
    name: String,
    value: String,
}

/// `tips`: what the store tells the owner.
pub(super) fn replace(app: &mut App, tips: &str) -> Result<(), String> {
    fill_blank_keys(app);
    let mut all: Vec<Definition> = app.services.iter().flat_map(definitions).collect();
    // The first definition names the variable. A database's own name is the least likely to change.
    all.sort_by_key(|one| (!OF_DATABASES.contains(&one.name.as_str()), one.name.clone()));
    let mut seen = BTreeSet::new();
    for first in all
        .iter()
        .filter(|one| seen.insert(&one.value))
        .take(MAX_PASSWORDS)
    {
        let names = all
            .iter()
            .filter(|one| one.value == first.value)
            .map(|one| one.name.as_str());
        replace_one(app, first, &Vec::from_iter(names), tips);
    }
    name_hidden_and_public(app);

    match all.iter().all(|one| seen.contains(&one.value)) {
        true => Ok(()),
        false => Err(format!("its file has more than {MAX_PASSWORDS} passwords")),
    }
}

/// Tells the owner of the generated values that are not shown, and of the fixed values that may be passwords.
///
/// The latter are not replaced: an installed app would get a new key with its next file, and could no longer read its data.
fn name_hidden_and_public(app: &mut App) {
    let hidden = app
        .questions
        .iter()
        .filter(|question| question.kind == AnswerKind::Generated);
    let is_read = |(_, _, value): &(&Service, &str, &str)| {
        hidden
            .clone()
            .any(|question| value.contains(&format!("${{{}}}", question.name)))
    };
    let generated: BTreeSet<&str> = app
        .environment()
        .filter(is_read)
        .map(|(_, name, _)| name)
        .collect();

    let is_public = |(_, name, value): &(&Service, &str, &str)| {
        let is_setting =
            name.split('_').any(|word| OF_SETTINGS.contains(&word)) || value.parse::<u32>().is_ok();
        let has_word = name
            .split('_')
            .any(|word| ["PASSWORD", "SECRET", "KEY"].contains(&word));
        let is_login = name.ends_with("_AUTH") && value.contains(':');
        (has_word || is_login) && !is_secret_name(name) && !is_setting && is_fixed(value)
    };
    let public: BTreeSet<&str> = app
        .environment()
        .filter(is_public)
        .map(|(_, name, _)| name)
        .collect();

    let (name, mut steps) = (&app.name, Vec::new());
    if !generated.is_empty() {
        let names = Vec::from_iter(generated).join(", ");
        steps.push(format!("Generated for this installation: {names}. If you need a value, run env with bramble app exec {name}."));
    }
    if !public.is_empty() {
        let names = Vec::from_iter(public).join(", ");
        steps.push(format!("These keep the store's values, which are public: {names}. Set your own with --env, or in the app's file."));
    }
    app.steps.append(&mut steps);
}

/// A program can't sign sessions with an empty key.
fn fill_blank_keys(app: &mut App) {
    for (name, value) in app
        .services
        .iter_mut()
        .flat_map(|service| &mut service.environment)
    {
        let is_key = ["_AUTH_SECRET", "NEXTAUTH_SECRET", "JWT_SECRET"]
            .iter()
            .any(|part| name.contains(part));
        if is_key && is_secret_name(name) && variables::is_blank(value) {
            *value = format!("blank-{name:-<58}");
        }
    }
}

/// False for switches, paths, hashes and variables.
fn is_fixed(value: &str) -> bool {
    !variables::is_blank(value)
        && !["true", "false", "yes", "no", "none", "0", "1"].contains(&value.to_lowercase().as_str())
        && !value.starts_with(['/', '.', '-'])
        && !value.contains('$')
}

/// True of an option or a key whose value is a password.
fn announces_password(word: &str) -> bool {
    let word = word.to_lowercase();
    is_secret_name(&word) || word.ends_with("authcode")
}

fn definitions(service: &Service) -> Vec<Definition> {
    let mut line = String::new();
    yaml::edit_strings(&mut service.rest["command"].clone(), &mut |word| {
        line.extend([word.as_str(), " "])
    });
    let line = line.replace("--requirepass ", "--requirepass=");
    let options = line
        .split_whitespace()
        .filter_map(|word| word.strip_prefix("--")?.split_once('='));
    let options = options
        .filter(|(name, _)| announces_password(name))
        .map(|(name, value)| (name, value.trim_matches(['"', '\''])));
    let environment = service
        .environment
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    environment
        .filter(|(name, _)| is_secret_name(name))
        .chain(options)
        .filter(|(_, value)| is_fixed(value))
        .map(|(name, value)| Definition {
            service: service.name.clone(),
            name: variables::name_for(name),
            value: value.to_owned(),
        })
        .collect()
}

fn is_foreign(name: &str) -> bool {
    let has_any = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    !name.contains("ADMIN") && has_any(&FOREIGN) || name.ends_with("TOKEN") && !has_any(&OWN_TOKENS)
}

/// True for a password that a person may type, and false for a key.
fn is_login(name: &str) -> bool {
    ["PASS", "PW", "TOKEN", "CODE"]
        .iter()
        .any(|part| name.contains(part))
}

/// `names`: those of all definitions with the value of `first`.
fn replace_one(app: &mut App, first: &Definition, names: &[&str], tips: &str) {
    let mut variable = first.name.clone();
    if app.asks(&variable) {
        variable = variables::name_for(&format!("{}_{variable}", first.service));
    }
    while app.asks(&variable) {
        variable.push('_');
    }
    let is_key = !names.iter().any(|name| is_login(name) || is_foreign(name));
    let shape = key_shape(&first.value, &variable).filter(|_| is_key);
    let mut search = Search {
        value: &first.value,
        reference: shape
            .as_ref()
            .map_or_else(|| format!("${{{variable}}}"), |(reference, _)| reference.clone()),
        replaced: 0,
        is_unclear: false,
    };
    let (mut services, mut rest) = (app.services.clone(), app.rest.clone());
    let users = services
        .iter_mut()
        .map(|service| usize::from(search.in_service(service)))
        .sum::<usize>();
    let in_config = rest
        .get_mut("configs")
        .is_some_and(|configs| search.in_strings(configs));
    let is_shared = users > 1 || in_config;
    let is_name = app.environment().any(|(service, name, value)| {
        service.name == first.value || value == first.value && OF_NAMES.iter().any(|end| name.ends_with(end))
    });
    // A client without the variable has the password built in.
    let has_silent_client = !is_shared && OF_DATABASES.contains(&first.name.as_str());
    // An access key is the name of a user, which the server may know by another variable.
    let is_user = is_name && first.name.ends_with("ACCESS_KEY") && !first.name.contains("SECRET");
    if services.len() > 1 && (search.is_unclear && !is_name || has_silent_client || is_user) {
        return app.steps.push(format!(
            "{} keeps the store's value, which is public: the file doesn't show all places that need it.",
            first.name
        ));
    }
    (app.services, app.rest) = (services, rest);
    if !is_shared && names.iter().all(|name| is_foreign(name)) {
        return app.ask_setting(&variable);
    }
    let is_told = !is_key && occurrences(tips, &first.value).next().is_some();
    let of_admin = names.iter().find(|name| name.contains("ADMIN"));
    let is_shown = !is_key && (!is_shared || of_admin.is_some() || is_told && !is_name);
    let kind = if is_shown {
        AnswerKind::Password
    } else {
        AnswerKind::Generated
    };
    let label = match *of_admin.unwrap_or(&first.name.as_str()) {
        "PASSWORD" | "PASS" => "Password".to_owned(),
        name => format!("Password ({name})"),
    };
    if is_shown && is_told {
        app.steps.push(format!(
            "The store's password \"{}\" does not work here. Use the password of this installation.",
            first.value
        ));
    }

    // A program may require the length of the store's value.
    let usual = if is_shown {
        USUAL_LENGTHS.0
    } else {
        USUAL_LENGTHS.1
    };
    let longer = u8::try_from(first.value.len())
        .ok()
        .filter(|length| usize::from(*length) > usual.max(31));
    app.questions.push(Question {
        hex_digits: shape.map(|(_, digits)| digits).or(longer),
        ..Question::new(&variable, kind, &label, None)
    });
}

/// The text that replaces a key, and the number of digits of its variable. Ciphers need the exact length; hexadecimal digits are also valid
/// as text and as base 64, where `A` leaves no stray bits before the padding.
fn key_shape(value: &str, variable: &str) -> Option<(String, u8)> {
    let padded = value.trim_start_matches("base64:");
    let digits = padded.trim_end_matches('=');
    let (prefix, padding) = (value.strip_suffix(padded)?, padded.strip_prefix(digits)?);
    let last = if padding.is_empty() { "" } else { "A" };
    let length = u8::try_from(digits.len().checked_sub(last.len())?).ok()?;
    (length >= 32).then(|| (format!("{prefix}${{{variable}}}{last}{padding}"), length))
}

fn is_of_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_-".contains(letter)
}

/// The positions of a value as a whole word, or after MySQL's `-p`.
fn occurrences<'a>(text: &'a str, value: &'a str) -> impl Iterator<Item = usize> + 'a {
    text.match_indices(value).map(|(at, _)| at).filter(move |&at| {
        let before = &text[..at];
        let starts = !before.ends_with(is_of_word) || before == "-p" || before.ends_with(" -p");
        starts && !before.ends_with("${") && !text[at + value.len()..].starts_with(is_of_word)
    })
}

/// The replacement of one value.
struct Search<'a> {
    value: &'a str,
    reference: String,
    replaced: usize,
    /// True if the value also occurs where it may or may not be a password.
    is_unclear: bool,
}

impl Search<'_> {
    /// Returns true if the service had the password.
    fn in_service(&mut self, service: &mut Service) -> bool {
        let before = self.replaced;
        for (name, value) in &mut service.environment {
            // Another password may contain this one.
            if !is_secret_name(name) || value == self.value {
                *value = self.in_text(name, value);
            }
        }
        for key in COMMANDS {
            self.in_strings(&mut service.rest[key]);
        }
        self.replaced > before
    }

    /// Returns true if a string had the password.
    fn in_strings(&mut self, value: &mut Json) -> bool {
        let (before, mut previous) = (self.replaced, String::new());
        yaml::edit_strings(value, &mut |text| {
            let replaced = self.in_text(&previous, text);
            previous = std::mem::replace(text, replaced);
        });
        self.replaced > before
    }

    /// `previous`: the variable's name, or the command's word before this one.
    fn in_text(&mut self, previous: &str, text: &str) -> String {
        let (mut result, mut copied, mut searched) = (String::new(), 0, 0);
        for at in occurrences(text, self.value) {
            let (before, after) = (&text[searched..at], &text[at + self.value.len()..]);
            let word = match at {
                0 => previous,
                _ => before
                    .trim_end_matches(SEPARATORS)
                    .rsplit(|letter| !is_of_word(letter))
                    .next()
                    .unwrap_or_default(),
            };
            let is_in_url = before.ends_with(':') && after.starts_with('@');
            let is_announced = is_secret_name(word)
                || announces_password(word)
                || ["-a", "-p", "auth", "BY"].contains(&word);
            let is_after_user =
                previous.ends_with("_AUTH") && before.ends_with(['/', ':']) && after.is_empty();
            if is_in_url || is_announced || is_after_user || self.value.len() >= DISTINCTIVE {
                result.extend([&text[copied..at], &self.reference]);
                copied = at + self.value.len();
                self.replaced += 1;
            } else if !after.starts_with("://") {
                self.is_unclear = true;
            }
            searched = at;
        }
        result + &text[copied..]
    }
}
