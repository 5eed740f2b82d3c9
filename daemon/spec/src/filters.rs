//! `?filters={"name":{"web":true}}`, or the older `{"name":["web"]}`.

use crate::timestamp::timestamp;
use jiff::ZonedDateTime;
use model::errdefs::Error;
use model::{Labels, Timestamp};
use regex::{RegexSet, RegexSetBuilder};
use std::collections::{BTreeMap, BTreeSet};

/// Most memory for the compiled patterns of one filter, in bytes: a name's need a thousandth of it.
const PATTERNS: usize = 1 << 20;

/// Filters of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filters(BTreeMap<String, BTreeSet<String>>);

#[derive(serde::Deserialize)]
#[serde(untagged)]
enum Values {
    Map(BTreeMap<String, bool>),
    List(Vec<String>),
}

impl Filters {
    /// Reads them, or none from no text; only the keys in `known` are allowed.
    ///
    /// # Errors
    /// 400 for what is not a filter, or one that is not known.
    pub fn read(text: Option<&str>, known: &[&str]) -> Result<Self, Error> {
        let filters = Self::read_any(text)?;
        match filters.0.keys().find(|key| !known.contains(&key.as_str())) {
            Some(key) => Err(Error::Invalid(format!("invalid filter '{key}'"))),
            None => Ok(filters),
        }
    }

    /// Reads them, whatever their keys are.
    ///
    /// # Errors
    /// 400 for what is not a filter.
    pub fn read_any(text: Option<&str>) -> Result<Self, Error> {
        let Some(text) = text else {
            return Ok(Self::default());
        };
        // Clients write null where they have none.
        let read: Option<BTreeMap<String, Option<Values>>> = serde_json::from_str(text)
            .map_err(|error| Error::Invalid(format!("invalid filters: {error}")))?;
        let mut filters = BTreeMap::new();
        for (key, values) in read.unwrap_or_default() {
            let values = match values {
                Some(Values::Map(map)) => map
                    .into_iter()
                    .filter(|(_, set)| *set)
                    .map(|(value, _)| value)
                    .collect(),
                Some(Values::List(list)) => list.into_iter().collect(),
                None => BTreeSet::new(),
            };
            filters.insert(key, values);
        }
        Ok(Self(filters))
    }

    /// True if there is no such filter, or one of its values fits.
    pub fn any(&self, key: &str, fits: impl Fn(&str) -> bool) -> bool {
        self.0
            .get(key)
            .is_none_or(|values| values.is_empty() || values.iter().any(|value| fits(value)))
    }

    /// True if all values (`name` or `name=value`) are among the labels.
    pub fn labels(&self, key: &str, labels: &Labels) -> bool {
        self.0.get(key).is_none_or(|values| {
            values.iter().all(|wanted| match wanted.split_once('=') {
                Some((name, value)) => labels.get(name).is_some_and(|known| known == value),
                None => labels.contains_key(wanted),
            })
        })
    }

    /// True if the filters `label` and `label!` of a prune let something with these labels go.
    pub fn prunes(&self, labels: &Labels) -> bool {
        let spared = self.values("label!").next().is_some() && self.labels("label!", labels);
        self.labels("label", labels) && !spared
    }

    /// The names that a filter is for.
    ///
    /// # Errors
    /// 400 for one that is no regular expression, or too large a one.
    pub fn names(&self, key: &str) -> Result<Names, Error> {
        let patterns: Vec<&str> = self.values(key).collect();
        if patterns.is_empty() {
            return Ok(Names(None));
        }
        let built = RegexSetBuilder::new(patterns)
            .size_limit(PATTERNS)
            .dfa_size_limit(PATTERNS)
            .build();
        built.map(|built| Names(Some(built))).map_err(|error| {
            // It draws the pattern first, and says in its last line what is wrong with it.
            let said = error.to_string();
            let why = said.lines().last().unwrap_or_default();
            let why = why.trim_start_matches("error: ");
            Error::Invalid(format!("invalid filter '{key}': {why}"))
        })
    }

    /// The one point in time that a filter gives, in any of Docker's forms; `now` is the time on this board.
    ///
    /// # Errors
    /// 400 if it has another, or if there are more.
    pub fn time(&self, key: &str, now: &ZonedDateTime) -> Result<Option<Timestamp>, Error> {
        if self.values(key).nth(1).is_some() {
            return Err(Error::Invalid(format!("more than one {key} filter specified")));
        }
        self.earliest_time(key, now)
    }

    /// The earliest time of a filter that may be repeated.
    ///
    /// # Errors
    /// [`Error::Invalid`] for a value that is no time.
    pub fn earliest_time(&self, key: &str, now: &ZonedDateTime) -> Result<Option<Timestamp>, Error> {
        let read = |text| {
            timestamp(text, now).ok_or_else(|| Error::Invalid(format!("invalid filter '{key}={text}'")))
        };
        let times: Vec<Timestamp> = self.values(key).map(read).collect::<Result<_, _>>()?;
        Ok(times.into_iter().min())
    }

    /// The values of a filter.
    pub fn values(&self, key: &str) -> impl Iterator<Item = &str> {
        self.0.get(key).into_iter().flatten().map(String::as_str)
    }
}

/// Names that are looked for: whole ones, parts, or regular expressions. Docker tries whole names first; a name that an object
/// can have is an expression that fits itself.
pub struct Names(Option<RegexSet>);

impl Names {
    /// True if all names will do, or this one.
    pub fn fit(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|patterns| patterns.is_match(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Filters, Error> {
        Filters::read(Some(text), &["name", "label"])
    }

    #[test]
    fn both_forms_are_read() {
        let map = read(r#"{"name":{"web":true,"db":false}}"#).unwrap();
        assert_eq!(map, read(r#"{"name":["web"]}"#).unwrap());
        assert!(map.any("name", |value| value == "web"));
        assert!(!map.any("name", |value| value == "db"));
        for none in ["null", r#"{"name":null}"#] {
            assert!(read(none).unwrap().any("name", |_| false), "{none}");
        }
    }

    #[test]
    fn unknown_and_broken_filters_are_refused() {
        assert_eq!(
            read(r#"{"nam":{"web":true}}"#).unwrap_err().to_string(),
            "invalid filter 'nam'"
        );
        for text in ["[", "3", r#"{"name":3}"#, r#"{"name":{"web":3}}"#] {
            assert!(matches!(read(text), Err(Error::Invalid(_))), "{text}");
        }
    }

    #[test]
    fn names_fit_wholly_in_part_or_as_an_expression() {
        let fits = |filter: &str, name: &str| read(filter).unwrap().names("name").unwrap().fit(name);
        for (filter, fit) in [
            ("{}", true),
            (r#"{"name":[]}"#, true),
            (r#"{"name":["my.data_1"]}"#, true),
            (r#"{"name":["data"]}"#, true),
            (r#"{"name":["x","^my\\.d.*1$"]}"#, true),
            (r#"{"name":["^data"]}"#, false),
            (r#"{"name":["DATA"]}"#, false),
        ] {
            assert_eq!(fits(filter, "my.data_1"), fit, "{filter}");
        }
    }

    #[test]
    fn patterns_have_bounds() {
        let refused = |pattern: &str| {
            let filter = serde_json::json!({ "name": [pattern] }).to_string();
            read(&filter).unwrap().names("name").err().unwrap().to_string()
        };
        assert_eq!(refused("["), "invalid filter 'name': unclosed character class");
        let large = refused("(a{1000}){1000}");
        assert!(
            large.starts_with("invalid filter 'name': ") && large.contains("size limit"),
            "{large}"
        );
        assert!(refused(&"(".repeat(10_000)).starts_with("invalid filter 'name': "));
    }

    #[test]
    fn a_filter_gives_one_time() {
        let time = |filter: &str| {
            read(filter)
                .unwrap()
                .time("name", &"2020-01-02T03:04:05+01:00[+01:00]".parse().unwrap())
                .map_err(|error| error.to_string())
        };
        assert_eq!(time("{}"), Ok(None));
        assert_eq!(time(r#"{"name":["0"]}"#), Ok(Some(Timestamp::UNIX_EPOCH)));
        assert_eq!(time(r#"{"name":["x"]}"#).unwrap_err(), "invalid filter 'name=x'");
        assert!(
            time(r#"{"name":["1","2"]}"#)
                .unwrap_err()
                .contains("more than one")
        );
    }

    #[test]
    fn labels_fit_by_name_or_value() {
        let labels = [("a".to_owned(), "1".to_owned())].into();
        assert!(read(r#"{"label":["a"]}"#).unwrap().labels("label", &labels));
        assert!(read(r#"{"label":["a=1"]}"#).unwrap().labels("label", &labels));
        assert!(!read(r#"{"label":["a=2"]}"#).unwrap().labels("label", &labels));
    }
}
