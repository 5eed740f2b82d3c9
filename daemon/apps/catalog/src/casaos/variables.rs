//! The variables that CasaOS sets, and those that it leaves to the owner.

use super::{App, yaml};
use management::catalog::{AnswerKind, Question, placeholder_in};

/// The questions that Bramble's own apps have too.
pub(super) const USUAL: [&str; 4] = ["ADDRESS", "PORT", "TZ", "BOARD"];
/// Variables that Compose gets from Bramble.
const BUILT_IN: [&str; 3] = ["COMPOSE_PROJECT_NAME", "HOME", "PWD"];
/// More questions would make a form that nobody reads.
const MAX_QUESTIONS: usize = 24;
const MAX_NAME: usize = 80;
/// The longest `${…}` that is recognised.
const MAX_REFERENCE: usize = 500;

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// A variable of the file for this name in a service's environment.
pub(super) fn name_for(name: &str) -> String {
    let mut name = name.replace(|letter| !is_of_name(letter), "_").to_uppercase();
    name.truncate(MAX_NAME);
    let is_taken =
        USUAL.contains(&name.as_str()) || BUILT_IN.contains(&name.as_str()) || name.starts_with("COMPOSE_");
    match is_taken || !name.starts_with(char::is_alphabetic) {
        true => format!("APP_{name}"),
        false => name,
    }
}

/// The name, the modifier such as `:-80`, and the length of the reference that follows a dollar sign. None for nested references.
fn reference(text: &str) -> Option<(&str, &str, usize)> {
    let name_length = |text: &str| text.find(|letter| !is_of_name(letter)).unwrap_or(text.len());
    let (inner, braces) = match text.strip_prefix('{') {
        Some(rest) => (
            &rest[..rest.bytes().take(MAX_REFERENCE).position(|byte| byte == b'}')?],
            2,
        ),
        None => (&text[..name_length(text)], 0),
    };
    let (name, modifier) = inner.split_at(name_length(inner));
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit()) && !modifier.contains('$');
    is_valid.then_some((name, modifier, inner.len() + braces))
}

/// Replaces each reference for whose name and modifier `value` has a text. `$$` is a dollar sign.
fn substitute(mut text: &str, value: &mut dyn FnMut(&str, &str) -> Option<String>) -> String {
    let mut result = String::new();
    while let Some((before, after)) = text.split_once('$') {
        let known =
            reference(after).and_then(|(name, modifier, length)| Some((value(name, modifier)?, length)));
        let (replacement, length) = known.unwrap_or_else(|| {
            let length = usize::from(after.starts_with('$'));
            ("$".repeat(1 + length), length)
        });
        result.extend([before, &replacement]);
        text = &after[length..];
    }
    result + text
}

/// Fills in CasaOS's variables, and the defaults of others: a default may be a fixed password, or the page's port.
pub(super) fn resolve(text: &str, app: &str) -> String {
    substitute(text, &mut |name, modifier| {
        let default = modifier.trim_start_matches(':').strip_prefix('-');
        let value = match name {
            "AppID" => app,
            "PUID" | "PGID" => "1000",
            "TZ" => "${TZ}",
            "DefaultUserName" => "admin",
            "DefaultPassword" => "casaos",
            "WEBUI_PORT" => default.unwrap_or("8080"),
            _ => default?,
        };
        Some(value.to_owned())
    })
}

/// Asks for the time zone, for variables without a value, and for the blanks and placeholders in the services' environments.
pub(super) fn ask(app: &mut App) {
    let mut unset = Vec::new();
    yaml::edit_strings(&mut app.to_json(), &mut |text| {
        substitute(text, &mut |name, _| {
            if !USUAL.contains(&name) && !BUILT_IN.contains(&name) && !app.asks(name) {
                unset.push(name.to_owned());
            }
            None
        });
    });
    unset.sort();
    unset.dedup();
    unset
        .iter()
        .take(MAX_QUESTIONS)
        .for_each(|name| app.ask_setting(name));
    let mut services = std::mem::take(&mut app.services);
    let taken = app.questions.clone();
    for (name, value) in services.iter_mut().flat_map(|service| &mut service.environment) {
        let variable = name_for(name);
        let is_free = taken.iter().all(|question| question.name != variable);
        if name == "TZ" {
            // Many files have their author's zone.
            *value = "${TZ}".to_owned();
        } else if is_blank(value) && is_free && app.questions.len() < MAX_QUESTIONS {
            *value = format!("${{{variable}}}");
            app.ask_setting(&variable);
        } else if let Some(placeholder) = placeholder_in(value).filter(|_| !value.contains('$')) {
            let question = Question::new(
                &variable,
                AnswerKind::Setting,
                &format!("{name} (replace {placeholder})"),
                Some(value),
            );
            if !app.asks(&variable) && app.questions.len() < MAX_QUESTIONS {
                app.questions.push(question.clone());
            }
            if app.questions.contains(&question) {
                *value = format!("${{{variable}}}");
            }
        }
    }
    app.services = services;
}

/// In a list, `NAME=""` gives a program two quotes, which no author means.
pub(super) fn is_blank(value: &str) -> bool {
    ["", "\"\"", "''"].contains(&value)
}
