//! The loader's messages, with their lines and in plainer words. Pure.

use crate::load::MAIN_FILE;
use crate::problem::Problem;
use crate::{lines, secrets};

/// The longest message that is passed on, in characters.
const MAX_MESSAGE: usize = 400;

/// The text between two others.
fn between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

/// The variables that the loader has found without a value.
pub(crate) fn unset_variables(errors: &str) -> impl Iterator<Item = &str> {
    errors.lines().filter_map(|line| {
        between(line, "The \\\"", "\\\" variable is not set")
            .or_else(|| between(line, "required variable ", " is missing"))
    })
}

/// The path of the file that the loader has not found.
pub(crate) fn missing_file(errors: &str) -> Option<&str> {
    let (before, _) = errors.rsplit_once(": no such file or directory")?;
    Some(
        before
            .rsplit_once("stat ")
            .or_else(|| before.rsplit_once("open "))?
            .1,
    )
}

/// The loader's error, without its warnings.
pub(crate) fn message(errors: &str) -> String {
    let lines = errors
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with("time="));
    let mut message = lines.collect::<Vec<_>>().join(" ");
    for noise in [
        &format!("validating ./{MAIN_FILE}: "),
        &format!("./{MAIN_FILE}: "),
        ": invalid compose project",
        "decoding failed due to the following error(s): ",
    ] {
        message = message.replace(noise, "");
    }
    // The rest quotes a line of an environment file, which may have a password.
    for end in ["unterminated quoted value", " in variable name"] {
        if let Some(at) = message.find(end) {
            message.truncate(at + end.len());
        }
    }
    secrets::without_tokens(&message)
        .chars()
        .take(MAX_MESSAGE)
        .collect()
}

/// Explains the error of a run on this compose file.
pub(crate) fn explain(errors: &str, file: &str) -> Problem {
    let message = message(errors);
    if let Some(rest) = message.strip_prefix("yaml: ") {
        return syntax(rest.trim_start_matches("unmarshal errors: "), file);
    }
    let start = ["services", "volumes", "networks", "secrets", "configs"]
        .iter()
        .filter_map(|top| {
            message
                .find(&format!("{top}."))
                .or_else(|| message.find(&format!("{top}[")))
        });
    let path = start
        .min()
        .and_then(|at| message[at..].split([' ', ':', '\'']).next());
    let mut path: Vec<&str> = path
        .unwrap_or_default()
        .split(['.', '[', ']'])
        .filter(|key| !key.is_empty())
        .collect();
    if let Some(service) = between(&message, "service \"", "\"") {
        path = vec!["services", service];
    }
    if let Some(key) = between(&message, "Additional property ", " is not allowed") {
        let text = match path.is_empty() {
            true => {
                format!("{key} is not a top-level key of compose files. Services belong under services:.")
            }
            false => format!(
                "Compose has no key {key} in {}. Check its spelling and indentation.",
                path.join(".")
            ),
        };
        path.push(key);
        return Problem::error(lines::of_key(file, &path, ""), text);
    }
    if message.contains("Top-level object must be a mapping") || message.contains("empty compose file") {
        return Problem::error(
            None,
            "This is not a compose file, which has a line services: and the services below it.",
        );
    }
    if let Some(service) = between(&message, "services.", " conflicts with imported resource") {
        let text =
            format!("{service} is defined here and in an included file. Move its keys into that file.");
        return Problem::error(lines::of_key(file, &["services", service], ""), text);
    }
    if message.starts_with("line ") {
        return Problem::error(None, format!("An environment file is invalid at {message}."));
    }
    let last_word = message
        .rsplit([' ', '"'])
        .find(|word| !word.is_empty())
        .unwrap_or_default();
    let needle = between(&message, "invalid spec: ", ": ").unwrap_or(last_word);
    let line = lines::of_key(file, &path, if needle.len() > 2 { needle } else { "" });
    Problem::error(line, format!("{}.", message.trim_end_matches('.')))
}

/// Explains an error of YAML. Its line may be that of the surrounding block.
fn syntax(message: &str, file: &str) -> Problem {
    let numbered = message
        .strip_prefix("line ")
        .and_then(|rest| rest.split_once(": "));
    let (line, what) = numbered.map_or((None, message), |(line, what)| (line.parse().ok(), what));
    let is_tabbed = |(_, line): &(usize, &str)| line.trim_start_matches(' ').starts_with('\t');
    if let Some((line, _)) = lines::numbered(file)
        .find(is_tabbed)
        .filter(|_| what.contains("character") || what.contains("expected"))
    {
        return Problem::error(
            Some(line),
            "This line is indented with a tab, and others with spaces. Use spaces only.",
        );
    }
    if let Some(line) = lines::misaligned(file)
        .filter(|_| what.starts_with("did not find expected key") || what.contains("'-' indicator"))
    {
        return Problem::error(
            Some(line),
            "The indentation of this line matches none of the lines above it.",
        );
    }
    let anchor =
        between(what, "unknown anchor '", "'").and_then(|name| lines::with(file, &format!("*{name}")));
    Problem::error(anchor.or(line), format!("This is not valid YAML: {what}."))
}
