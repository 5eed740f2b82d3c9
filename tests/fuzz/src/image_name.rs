//! Image names.

use model::{DEFAULT_REGISTRY, Reference};
use regex::Regex;
use reqwest::Url;
use std::sync::LazyLock;

/// The grammar of Docker's references, for the digests that Bramble knows: name, tag and digest.
static GRAMMAR: LazyLock<Regex> = LazyLock::new(|| {
    let label = "[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?";
    let registry = format!(r"(?:localhost|{label}(?:\.{label})+)(?::[0-9]+)?|{label}:[0-9]+");
    let component = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
    // Docker takes a first component with a dot for a registry.
    let first = "[a-z0-9]+(?:(?:_|__|-+)[a-z0-9]+)*";
    let name = format!("(?:{registry}|{first})(?:/{component})+|{component}");
    let tag = "[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,127}";
    Regex::new(&format!("^({name})(?::({tag}))?(?:@(sha256:[0-9a-f]{{64}}))?$")).expect("a valid pattern")
});

/// Checks the text of an image name. Bramble accepts some names that Docker refuses, such as `a..b`.
pub fn check(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let ours = Reference::parse(&text);
    if let Some(parts) = GRAMMAR.captures(&text).filter(|parts| parts[1].len() <= 240) {
        let name = ours.as_ref().expect("Docker accepts this name");
        let part = |number| parts.get(number).map(|part| part.as_str());
        assert_eq!((name.tag.as_deref(), name.digest.as_deref()), (part(2), part(3)));
        if name.registry != DEFAULT_REGISTRY {
            assert_eq!(format!("{}/{}", name.registry, name.repository), parts[1]);
        }
    }
    let Ok(name) = ours else {
        return false;
    };
    let full = name.to_string();
    assert!(full.len() < 1024 && !full.contains(|c: char| c.is_control() || c.is_whitespace()));
    for form in [full.clone(), name.familiar()] {
        assert_eq!(
            Reference::parse(&form).map(|again| again.to_string()).as_ref(),
            Ok(&full)
        );
    }
    let path = format!("/v2/{}/manifests/{}", name.repository, name.version());
    if let Ok(url) = Url::parse(&format!("https://{}{path}", name.registry)) {
        assert_eq!((url.username(), url.path()), ("", path.as_str()));
    }
    true
}
