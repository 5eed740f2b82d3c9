//! Variables of a stack file that have no value. Pure.

use super::folders;
use std::collections::BTreeSet;

/// A warning with their names. The docker command puts nothing in their places, even in that of a password, and does not say so. Compose would
/// read their values from a file `.env`, which is not here.
pub(super) fn warning(file: &str) -> Option<String> {
    let lines = file.lines().filter(|line| !line.trim_start().starts_with('#'));
    let names: BTreeSet<&str> = lines.flat_map(without_value).collect();
    let names: Vec<&str> = names.into_iter().collect();
    (!names.is_empty()).then(|| {
        format!(
            "These variables have no value here: {}. Write their values into the file.",
            names.join(", ")
        )
    })
}

/// The names in a line: of `$TAG` and `${TAG}`, but not of `${TAG:-1}`, which has a value. `$$` is a dollar sign.
fn without_value(line: &str) -> Vec<&str> {
    let (mut names, mut parts) = (Vec::new(), line.split('$').skip(1));
    while let Some(part) = parts.next() {
        if part.is_empty() {
            parts.next();
            continue;
        }
        let text = part.strip_prefix('{').unwrap_or(part);
        let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let (name, rest) = text.split_at(end.unwrap_or(text.len()));
        let has_value = rest.trim_start_matches(':').starts_with(['-', '?']);
        if !has_value && name.starts_with(|letter: char| !letter.is_ascii_digit()) {
            names.push(name);
        }
    }
    names
}

/// The file with a marker for each empty variable at the beginning of a path. Without it, `${DATA}/etc` could not be told from `/etc`.
pub(super) fn mark_empty_folders(file: &str) -> String {
    let mut parts = file.split('$');
    let mut marked = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let begins_word = marked.ends_with(|letter: char| letter.is_whitespace() || "\"'[,".contains(letter));
        match empty_folder(part).filter(|_| begins_word) {
            Some((name, rest)) => marked.extend([folders::empty_variable(name).as_str(), rest]),
            None => marked.extend(["$", part]),
        }
    }
    marked
}

/// The name and the rest of `DATA/etc`, `{DATA}/etc` and `{DATA:-}/etc`.
fn empty_folder(text: &str) -> Option<(&str, &str)> {
    let (name, rest) = match text.strip_prefix('{') {
        Some(text) => text.split_once('}')?,
        None => text.split_at(text.find('/')?),
    };
    let name = name.trim_end_matches([':', '-']);
    let is_name = !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (is_name && rest.starts_with('/')).then_some((name, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_empty_variables_at_the_beginning_of_a_path_are_marked() {
        let marked = format!("- {}/etc:/x", folders::empty_variable("DATA"));
        for file in ["- $DATA/etc:/x", "- ${DATA}/etc:/x", "- ${DATA:-}/etc:/x"] {
            assert_eq!(mark_empty_folders(file), marked);
        }
        for file in [
            "- ${DATA:-/srv}/etc:/x",
            "a: $$HOME/x",
            "a: my${X}/y",
            "a: $X\nb: /c",
            "$",
        ] {
            assert_eq!(mark_empty_folders(file), file);
        }
    }

    #[test]
    fn variables_without_a_value_are_named_once() {
        let file = "image: db:${TAG:-17}\n# $OLD\nenvironment:\n  PASSWORD: ${DB_PASSWORD}\n  SAYS: $$5 and $$$WORD\n  \
                    AGAIN: \"$DB_PASSWORD\"\n  MUST: ${MUST:?}\n";
        assert_eq!(
            warning(file).unwrap(),
            "These variables have no value here: DB_PASSWORD, WORD. Write their values into the file."
        );
        for file in ["", "image: nginx", "command: echo $$HOME $$", "a: $1 $"] {
            assert_eq!(warning(file), None, "{file}");
        }
    }
}
