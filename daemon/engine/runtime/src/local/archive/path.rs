//! Paths of a container as Docker reads them: a slash or a dot at their end means something.

/// The path from the root, without `.` and `..` on the way. What it says at its end stays: `/app/.` is the content of `/app`.
pub(super) fn absolute(path: &str) -> String {
    let parts = model::path_parts(path);
    let clean = format!("/{}", parts.join("/"));
    let slash = if parts.is_empty() { "" } else { "/" };
    if base(path) == "." {
        format!("{clean}{slash}.")
    } else if path.ends_with('/') {
        format!("{clean}{slash}")
    } else {
        clean
    }
}

/// The last part, which may be `.`; a slash for the root.
pub(super) fn base(path: &str) -> &str {
    let path = path.trim_end_matches('/');
    match path.rsplit('/').next() {
        None | Some("") => "/",
        Some(last) => last,
    }
}

/// True if only a folder can be meant, also if a link leads to it.
pub(super) fn means_folder(path: &str) -> bool {
    path.ends_with('/') || path.ends_with("/.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trailing_slash_or_dot_stays() {
        for (path, whole, last) in [
            ("app", "/app", "app"),
            ("/app/.", "/app/.", "."),
            ("/app/./", "/app/.", "."),
            ("/app//x/../", "/app/", "app"),
            ("../../etc/hosts", "/etc/hosts", "hosts"),
            ("/", "/", "/"),
            ("/.", "/.", "."),
            (".", "/.", "."),
            ("..", "/", "/"),
        ] {
            assert_eq!(absolute(path), whole, "{path}");
            assert_eq!(base(&absolute(path)), last, "{path}");
        }
        assert!(means_folder("/") && means_folder("/a/.") && !means_folder("/a."));
    }
}
