//! Classifies the paths of requests. Pure.

use percent_encoding::percent_decode;

/// A path with more layers of percent-encoding is not examined.
const MAX_DECODINGS: usize = 8;

/// True for a path at or below one of the others.
pub fn is_below(path: &str, others: &[String]) -> bool {
    let mut rests = others
        .iter()
        .filter_map(|other| path.strip_prefix(other.as_str()));
    rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// True if a program could decode and normalize a segment into `..`.
pub fn may_lead_up(path: &str) -> bool {
    let mut path = path.as_bytes().to_vec();
    for _ in 0..MAX_DECODINGS {
        let decoded: Vec<u8> = percent_decode(&path).collect();
        if decoded == path {
            return path.split(|byte| b"/\\".contains(byte)).any(is_parent);
        }
        path = decoded;
    }
    true
}

/// Parsers drop white space and control characters, and cut a segment at its parameters, a query, a fragment or a NUL.
fn is_parent(segment: &[u8]) -> bool {
    let name = segment.iter().take_while(|byte| !b";?#".contains(byte));
    segment.starts_with(b"..\0")
        || name
            .filter(|byte| !byte.is_ascii_control() && **byte != b' ')
            .eq(b"..")
}

/// True for the usual places of a web app's manifest. A folder with a dot could be a script, which would run.
pub fn is_manifest(path: &str) -> bool {
    let folder = path
        .strip_suffix("manifest.json")
        .filter(|folder| folder.ends_with('/'));
    folder
        .or_else(|| path.strip_suffix(".webmanifest"))
        .is_some_and(|rest| {
            rest.matches('/').count() <= 3
                && rest
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"/-_".contains(&byte))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_open(path: &str) -> bool {
        is_below(path, &["/api".to_owned()]) && !may_lead_up(path)
    }

    #[test]
    fn ordinary_file_names_are_open() {
        for rest in [
            "",
            "/",
            "/Wait...%20what.mp3",
            "/Inc..pdf",
            "/100%25%20juice.jpg",
            "/https%3A%2F%2Fexample.org",
            "/...",
        ] {
            assert!(is_open(&format!("/api{rest}")), "{rest}");
        }
    }

    #[test]
    fn no_spelling_leads_out_of_an_open_path() {
        assert!(!is_open("/") && !is_open("/apis") && !is_open("//api"));
        for up in [
            "..", "%2E%2e", ".%252e", ".%09.", "..;", "a%2f..", "a%5c..", "..%00a", "..%3f", "..%20",
        ] {
            assert!(!is_open(&format!("/api/{up}/admin")), "{up}");
        }
    }

    #[test]
    fn a_manifest_has_a_plain_path() {
        assert!(is_manifest("/manifest.json") && is_manifest("/assets/site.webmanifest"));
        for path in [
            "/reset.php/manifest.json",
            "/admin;.webmanifest",
            "/admin%3f/manifest.json",
            "/a/b/c/manifest.json",
        ] {
            assert!(!is_manifest(path), "{path}");
        }
    }
}
