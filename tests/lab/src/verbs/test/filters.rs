//! The filters of `.config/nextest.toml`, and the names in a filter.

use anyhow::{Context, Result, ensure};
use lab::repository;
use toml::{Table, Value};

use super::inventory::{TestFn, read};

pub const FILE: &str = ".config/nextest.toml";

/// The filters of nextest's settings.
pub struct Filters {
    /// Selects the first tier's stories.
    pub first_tier: String,
    /// The filters of all profiles and overrides.
    pub all: Vec<String>,
    /// The tests that the default profile leaves out.
    hidden: Vec<Term>,
}

impl Filters {
    pub fn read() -> Result<Self> {
        Self::parse(&read(&repository().join(FILE))?).with_context(|| format!("in {FILE}"))
    }

    pub fn parse(settings: &str) -> Result<Self> {
        let settings: Table = settings.parse()?;
        let profiles = settings
            .get("profile")
            .and_then(Value::as_table)
            .context("no profiles")?;
        let text = |table: &Value, key| Some(table.get(key)?.as_str()?.to_owned());
        let filter_of = |name: &str| {
            profiles
                .get(name)
                .and_then(|profile| text(profile, "default-filter"))
        };

        // With any other form, `hides` would overlook tests that no piece runs.
        let default = filter_of("default").unwrap_or_default();
        ensure!(
            default.starts_with("not (") && filter_of("e2e").is_none(),
            "the profile `default` must have a default-filter `not (A | B)`, and `e2e` must have none"
        );

        let mut all = Vec::new();
        for profile in profiles.values() {
            let overrides = profile.get("overrides").and_then(Value::as_array);
            all.extend(text(profile, "default-filter"));
            all.extend(
                overrides
                    .into_iter()
                    .flatten()
                    .filter_map(|entry| text(entry, "filter")),
            );
        }

        Ok(Filters {
            first_tier: filter_of("first-tier").context("the profile `first-tier` has no default-filter")?,
            all,
            hidden: terms(&default),
        })
    }

    /// True if the pieces that call nextest leave this test out.
    pub fn hides(&self, test: &TestFn) -> bool {
        self.hidden.iter().any(|term| term.matches(test))
    }
}

/// A name in a filter, such as `test(=short_chaos)`.
pub struct Term {
    pub predicate: &'static str,
    pub pattern: String,
}

/// The names in a filter, whichever operators join them.
pub fn terms(filter: &str) -> Vec<Term> {
    let mut terms = Vec::new();
    for predicate in ["test", "binary", "package"] {
        for rest in filter.split(&format!("{predicate}(")).skip(1) {
            let pattern = rest.split(')').next().unwrap_or_default().to_owned();
            terms.push(Term { predicate, pattern });
        }
    }
    terms
}

impl Term {
    /// Knows `TEXT`, `=NAME` and `#PREFIX*`. A regular expression matches nothing, so `verify` rejects it:
    /// its alternatives could hide an outdated name.
    pub fn matches(&self, test: &TestFn) -> bool {
        let name = match self.predicate {
            "binary" => &test.target.name,
            "package" => &test.target.package,
            _ => &test.name,
        };

        if let Some(prefix) = self
            .pattern
            .strip_prefix('#')
            .and_then(|glob| glob.strip_suffix('*'))
        {
            name.starts_with(prefix)
        } else if self.predicate == "test" && !self.pattern.starts_with('=') {
            name.contains(&self.pattern)
        } else {
            name == self.pattern.trim_start_matches('=')
        }
    }
}
