//! The loader's messages, with their lines and in plainer words. Compose 2 and 5 word them differently. Pure.

use crate::load::MAIN_FILE;
use crate::problem::Problem;
use crate::source::Source;
use crate::{env_files, lines, secrets};

/// The longest message that is passed on, in characters.
const MAX_MESSAGE: usize = 400;
/// Parts of the messages about environment files. The rest quotes a line, which may have a password.
const OF_ENV_FILES: [&str; 5] = [
    "unterminated quoted value",
    " in variable name",
    "key cannot contain a space",
    "Invalid template",
    "failed to parse env_file",
];
const UNKNOWN_FORMAT: &str = "unsupported env_file format";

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

/// True if the loader has refused a key or a value, which a later release may know.
pub(crate) fn is_unknown(errors: &str) -> bool {
    errors
        .lines()
        .any(|line| line.starts_with("validating ") || line.contains(UNKNOWN_FORMAT))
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
        &format!("failed to parse ./{MAIN_FILE}: "),
        &format!("./{MAIN_FILE}: "),
        ": invalid compose project",
        "decoding failed due to the following error(s): ",
        "error decoding ",
        "failed to read ./given.env: ",
    ] {
        message = message.replace(noise, "");
    }
    message = message.replace("must be a array", "must be a list");
    for end in OF_ENV_FILES {
        if let Some(at) = message.find(end) {
            message.truncate(at + end.len());
        }
    }
    secrets::without_tokens(&message)
        .chars()
        .take(MAX_MESSAGE)
        .collect()
}

/// Explains the error of a run on this source.
pub(crate) fn explain(errors: &str, source: &Source) -> Problem {
    let (message, file) = (message(errors), source.file.as_str());
    if let Some((line, what)) = yaml_error(&message) {
        return syntax(line, what, file);
    }
    if let Some((path, rest)) = message
        .strip_prefix("failed to parse ./")
        .and_then(|rest| rest.split_once(": "))
        && let Some((line, what)) = yaml_error(rest)
    {
        let other = source.files.get(path).and_then(|file| file.text());
        return Problem::error(
            None,
            format!("{path}, {}", syntax(line, what, other.unwrap_or_default())),
        );
    }
    if OF_ENV_FILES.iter().any(|part| message.contains(part)) {
        let vague = || Problem::error(None, format!("An environment file is invalid: {message}."));
        return env_files::first_mistake(source).unwrap_or_else(vague);
    }
    if message.contains(UNKNOWN_FORMAT) {
        let text = "This release of Docker Compose does not know that format of an env_file. Remove format, and put the file's values in single quotes.";
        return Problem::error(lines::with(file, "format:"), text);
    }
    invalid_project(&message, file)
}

/// Explains an error in a file that is valid YAML.
fn invalid_project(message: &str, file: &str) -> Problem {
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
    if let Some(service) = between(message, "service \"", "\"") {
        path = vec!["services", service];
    }
    let unknown = between(message, "Additional property ", " is not allowed");
    if let Some(key) = unknown.or_else(|| between(message, "additional properties '", "'")) {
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
    if message.contains("-level object must be a mapping") || message.contains("empty compose file") {
        return Problem::error(
            None,
            "This is not a compose file, which has a line services: and the services below it.",
        );
    }
    if let Some(service) = between(message, "services.", " conflicts with imported resource") {
        let text =
            format!("{service} is defined here and in an included file. Move its keys into that file.");
        return Problem::error(lines::of_key(file, &["services", service], ""), text);
    }
    if !path.is_empty()
        && let Some(text) = invalid_value(message)
    {
        return Problem::error(
            lines::of_key(file, &path, ""),
            format!("{} {text}.", path.join(".")),
        );
    }
    // The last word of this message is a type, and no text of the file.
    if message.contains(" must be a") && !path.is_empty() {
        return Problem::error(lines::of_key(file, &path, ""), format!("{message}."));
    }
    let last_word = message
        .rsplit([' ', '"'])
        .find(|word| !word.is_empty())
        .unwrap_or_default();
    let needle = between(message, "invalid spec: ", ": ").unwrap_or(last_word);
    let line = lines::of_key(file, &path, if needle.len() > 2 { needle } else { "" });
    Problem::error(line, format!("{}.", message.trim_end_matches('.')))
}

/// The predicate for a key whose value Compose's schema refuses.
fn invalid_value(message: &str) -> Option<String> {
    if let Some((_, list)) = message.split_once(" must be one of ") {
        let list = list
            .trim_start_matches("the following: ")
            .replace(['"', '\''], "");
        return Some(format!("must be one of {list}"));
    }
    if let Some(choices) = between(message, "does not match pattern '^(", ")$'") {
        return Some(format!("must be one of {}", choices.replace('|', ", ")));
    }
    if message.ends_with(" must be unique") || message.ends_with(" are equal") {
        return Some("has the same item twice".to_owned());
    }
    let required = message
        .strip_suffix(" is required")
        .filter(|start| start.matches(' ').count() == 1);
    let key = between(message, "missing property '", "'").or_else(|| required?.rsplit(' ').next())?;
    Some(format!("needs the key {key}"))
}

/// The line and the text of an error of YAML.
fn yaml_error(message: &str) -> Option<(Option<usize>, &str)> {
    if let Some(rest) = message.strip_prefix("go-yaml load error") {
        let (place, what) = rest.split_once(": ")?;
        // In `L2.C3-L4.C4`, a block goes wrong at its end, but an open quote or bracket at its start.
        let end = between(place, "-L", ".").filter(|_| place.contains("parsing a block"));
        let line = end.or_else(|| between(place, " at L", "."));
        return Some((line.and_then(|line| line.parse().ok()), what));
    }
    let rest = message
        .strip_prefix("yaml: ")?
        .trim_start_matches("unmarshal errors: ");
    let (mut line, mut what) = (None, rest.trim_start_matches("construct errors: "));
    // Compose 5 names the document's line first.
    while let Some((number, after)) = what.strip_prefix("line ").and_then(|rest| rest.split_once(": ")) {
        (line, what) = (number.parse().ok(), after);
    }
    Some((line, what))
}

/// Explains an error of YAML. Its line may be that of the surrounding block.
fn syntax(line: Option<usize>, what: &str, file: &str) -> Problem {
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
