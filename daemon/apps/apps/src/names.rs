//! Names of apps and of their objects. Pure.

use ring::digest::{SHA256, digest};

/// The longest name of an app: names of services and secrets begin with it, and have 63 characters.
const MAX_APP_NAME: usize = 40;
const MAX_OBJECT_NAME: usize = 63;

/// The text with a dash for each run of other characters than letters, digits and `_`.
pub(crate) fn slug(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("-")
}

/// A valid name for an app that resembles this text; empty if there is none.
pub fn suggest_name(text: &str) -> String {
    let name: String = slug(text).to_lowercase().chars().take(MAX_APP_NAME).collect();
    name.trim_matches(['-', '_']).to_owned()
}

/// The reason why an app can't have this name.
pub(crate) fn refusal(name: &str) -> Option<String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
    let is_valid =
        name.len() <= MAX_APP_NAME && name.bytes().all(is_allowed) && name.trim_matches(['-', '_']) == name;
    let example = Some(suggest_name(name)).filter(|example| !example.is_empty());
    match name {
        "" => Some("The app needs a name of the letters a to z, digits, - and _.".to_owned()),
        _ if is_valid => None,
        _ => Some(format!(
            "An app's name has up to {MAX_APP_NAME} lower-case letters, digits, - and _. Try {}.",
            example.as_deref().unwrap_or("my-app")
        )),
    }
}

/// Eight hexadecimal digits that stand for these bytes.
pub(crate) fn short_hash(bytes: &[u8]) -> String {
    digest(&SHA256, bytes)
        .as_ref()
        .iter()
        .take(4)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

/// The name of a config or secret: `shop.nginx-conf-1a2b3c4d`.
pub(crate) fn object(app: &str, about: &str, suffix: &str) -> String {
    let about = slug(about);
    let room = MAX_OBJECT_NAME.saturating_sub(app.len() + suffix.len() + 2);
    format!("{app}.{}-{suffix}", &about[about.len().saturating_sub(room)..])
}

/// The volume for a relative folder. Its name depends on nothing but the path, or an edit of another line could part a service from its data.
pub(crate) fn folder_volume(app: &str, path: &str) -> String {
    let is_plain = |part: &str| !part.is_empty() && slug(part) == part;
    match slug(path) {
        _ if path.split('/').all(is_plain) => format!("{app}_{}", path.replace('/', ".")),
        words if words.is_empty() => format!("{app}_files-{}", short_hash(path.as_bytes())),
        words => format!("{app}_{words}-{}", short_hash(path.as_bytes())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_gets_a_suggestion() {
        assert_eq!(refusal("my_photos-2"), None);
        assert!(refusal("My Photos!").unwrap().ends_with("Try my-photos."));
        assert!(refusal("照片").unwrap().ends_with("Try my-app."));
    }

    /// These names are on users' cards.
    #[test]
    fn different_folders_get_different_volumes() {
        let names = ["db/data", "db-data", "db.data", "../db/data", "."].map(|path| folder_volume("a", path));
        assert_eq!(names[..2], ["a_db.data", "a_db-data"]);
        assert_eq!(names[4], "a_files-cdb4ee2a");
        assert_eq!(std::collections::BTreeSet::from(names).len(), 5);
    }
}
