//! Relative paths, in a normal form: `.`, `data/db`, `../shared`, `~/photos`. Pure.
//!
//! The loader makes paths absolute. Its working and home directories are therefore deep inside a folder of its own, and a path below them
//! must have been relative.

/// The depth of the working directory: `../` must not lead out of it.
pub(crate) const DEPTH: usize = 12;
/// One level of the working directory.
const LEVEL: &str = "/_";

/// The loader's working directory below its folder, `up` levels higher.
fn level(root: &str, up: usize) -> String {
    format!("{root}/work{}", LEVEL.repeat(DEPTH.saturating_sub(up)))
}

pub(crate) fn working_directory(root: &str) -> String {
    level(root, 0)
}

pub(crate) fn home_directory(root: &str) -> String {
    format!("{root}/work/home")
}

/// The place of a file in the loader's folder.
pub(crate) fn place(root: &str, path: &str) -> String {
    let rest = path.trim_start_matches("../");
    match path.strip_prefix("~/") {
        Some(rest) => format!("{}/{rest}", home_directory(root)),
        None => format!("{}/{rest}", level(root, (path.len() - rest.len()) / 3)),
    }
}

/// The loader's output, with relative paths again.
pub(crate) fn as_written(root: &str, text: &str) -> String {
    let mut text = text.replace(&home_directory(root), "~");
    for up in 0..=DEPTH {
        let parents = "/..".repeat(up);
        text = text.replace(&level(root, up), parents.strip_prefix('/').unwrap_or("."));
    }
    text
}

/// The normal form of a path; none if the path is absolute.
pub(crate) fn relative(path: &str) -> Option<String> {
    let parts: Vec<&str> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    (!path.starts_with('/')).then(|| {
        if parts.is_empty() {
            ".".to_owned()
        } else {
            parts.join("/")
        }
    })
}

/// A path as compose files write it.
pub(crate) fn shown(path: &str) -> String {
    match path == "." || path.starts_with("..") || path.starts_with(['~', '/']) {
        true => path.to_owned(),
        false => format!("./{path}"),
    }
}

/// True for the normal form of a file's path that stays in the loader's folder.
pub(crate) fn is_of_file(path: &str) -> bool {
    let rest = path.trim_start_matches("../");
    let is_part = |part: &str| !["", ".", "..", "_"].contains(&part) && !part.contains(char::is_control);
    path.len() < 256 && path.len() - rest.len() < 3 * DEPTH && path != "~" && rest.split('/').all(is_part)
}

/// The rest of `path` below `folder`.
pub(crate) fn below<'a>(folder: &str, path: &'a str) -> Option<&'a str> {
    let rest = match folder {
        "." => Some(path).filter(|path| *path != "." && !path.starts_with(['~', '/'])),
        _ => path.strip_prefix(folder)?.strip_prefix('/'),
    };
    rest.filter(|rest| *rest != ".." && !rest.starts_with("../"))
}

/// True of a folder outside the project, which other apps can name too.
pub(crate) fn is_shared(path: &str) -> bool {
    matches!(path.split('/').next(), Some("" | ".." | "~"))
}

/// The absolute form of a path that begins with `..`, in a project at `place`.
pub(crate) fn located(place: &str, path: &str) -> Option<String> {
    let up = path.split('/').take_while(|part| *part == "..").count();
    let mut parts: Vec<&str> = place.split('/').collect();
    parts.truncate(parts.len().saturating_sub(up).max(1));
    parts.extend(path.split('/').skip(up));
    (up > 0).then(|| parts.join("/"))
}

/// True if a mount's source is probably a file. Compose would look at the disk.
pub(crate) fn looks_like_file(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let is_extension = |text: &str| {
        text != "d" && text.len() <= 10 && text.starts_with(|first: char| first.is_ascii_alphabetic())
    };
    let has_extension = name
        .rsplit_once('.')
        .is_some_and(|(stem, extension)| !stem.is_empty() && is_extension(extension));
    has_extension
        || [
            "Caddyfile",
            "Corefile",
            "Dockerfile",
            ".env",
            ".htaccess",
            ".htpasswd",
            "htpasswd",
            "crontab",
        ]
        .contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_come_back_from_the_loaders_folder_as_written() {
        for path in ["a/b", "../c", "../../d/e", "~/f"] {
            assert_eq!(
                relative(&as_written("/r", &place("/r", path))).as_deref(),
                Some(path)
            );
        }
        assert_eq!(as_written("/r", &working_directory("/r")), ".");
        assert_eq!(relative("/etc"), None);
    }

    #[test]
    fn only_paths_inside_a_folder_are_below_it() {
        for (folder, path, rest) in [
            ("data", "data/db", Some("db")),
            ("data", "database", None),
            ("data", "data", None),
            (".", "data", Some("data")),
            (".", "../data", None),
            (".", "~/data", None),
            ("..", "../../data", None),
        ] {
            assert_eq!(below(folder, path), rest, "{folder} {path}");
        }
    }

    #[test]
    fn files_are_told_from_folders_by_their_names() {
        assert!(
            ["nginx.conf", "a/init.sh", "Caddyfile", ".env"]
                .into_iter()
                .all(looks_like_file)
        );
        assert!(
            !["data", "conf.d", ".config", "pg-16.2", ".", ".."]
                .into_iter()
                .any(looks_like_file)
        );
    }
}
