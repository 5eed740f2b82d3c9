//! Paths that a backup leaves out.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;

/// Patterns of paths below a folder, such as `users/*/cache`. A `*` stands for any part of one name. A match includes all that is below it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Exclusions(BTreeSet<String>);

impl<T: Into<String>> FromIterator<T> for Exclusions {
    fn from_iter<I: IntoIterator<Item = T>>(patterns: I) -> Self {
        Self(patterns.into_iter().map(Into::into).collect())
    }
}

impl Exclusions {
    /// True if nothing is left out.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if the other exclusions have all these patterns.
    pub fn is_subset(&self, other: &Self) -> bool {
        self.0.is_subset(&other.0)
    }

    /// The patterns, sorted.
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// The same paths as seen from the parent of their folder, which has this name.
    pub fn below(&self, name: &str) -> Self {
        self.patterns()
            .map(|pattern| format!("{name}/{pattern}"))
            .collect()
    }

    /// True if a relative path, or a folder above it, is left out.
    pub fn excludes(&self, path: &Path) -> bool {
        self.patterns()
            .any(|pattern| pattern.split('/').count() <= path.iter().count() && begin_alike(pattern, path))
    }

    /// True if a folder may contain a path that is left out.
    pub fn reaches_into(&self, folder: &Path) -> bool {
        self.patterns().any(|pattern| begin_alike(pattern, folder))
    }
}

/// True if the names match as far as both the pattern and the path go.
fn begin_alike(pattern: &str, path: &Path) -> bool {
    pattern
        .split('/')
        .zip(path)
        .all(|(pattern, name)| matches(pattern, &name.to_string_lossy()))
}

fn matches(pattern: &str, name: &str) -> bool {
    let mut literals = pattern.split('*');
    let rest = literals.next().and_then(|first| name.strip_prefix(first));
    let Some(last) = literals.next_back() else {
        return rest == Some("");
    };
    rest.and_then(|rest| rest.strip_suffix(last))
        .and_then(|middle| literals.try_fold(middle, |rest, literal| Some(rest.split_once(literal)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names_from_the_top() {
        let exclusions = Exclusions::from_iter(["cache", "users/*/tmp/*", "a*b*ba"]);
        for path in ["cache", "cache/1", "users/ann/tmp/.1", "abba", "a-b-ba/1"] {
            assert!(exclusions.excludes(Path::new(path)), "{path}");
        }
        for path in [
            "",
            "caches",
            "db/cache",
            "users/ann/tmp",
            "users/a/b/tmp/1",
            "aba",
        ] {
            assert!(!exclusions.excludes(Path::new(path)), "{path}");
        }
        assert!(exclusions.reaches_into(Path::new("users/ann")));
        assert!(!exclusions.reaches_into(Path::new("users/ann/photos")));
    }
}
