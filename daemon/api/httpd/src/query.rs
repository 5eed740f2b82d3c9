//! Strict parsing of query strings: a malformed number is an error, not a default.

use axum::extract::FromRequestParts;
use axum::http::Uri;
use axum::http::request::Parts;
use model::errdefs::Error;
use spec::{Filters, timestamp};
use std::collections::BTreeMap;
use std::convert::Infallible;

/// The query of a request.
pub fn query(uri: &Uri) -> Query {
    Query::read(uri.query())
}

/// Reads a path with its query.
///
/// # Errors
/// 400 if it is invalid.
pub fn parse_uri(path: &str) -> Result<Uri, Error> {
    let uri = path.parse::<Uri>();
    uri.map_err(|error| Error::Invalid(format!("invalid path {path:?}: {error}")))
}

/// A query string's values, by their keys.
#[derive(Clone, Debug, Default)]
pub struct Query(BTreeMap<String, Vec<String>>);

impl<S: Sync> FromRequestParts<S> for Query {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(query(&parts.uri))
    }
}

impl Query {
    /// Reads the part of a URL behind its question mark.
    pub fn read(query: Option<&str>) -> Self {
        let mut values: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (key, value) in form_urlencoded::parse(query.unwrap_or_default().as_bytes()) {
            values
                .entry(key.into_owned())
                .or_default()
                .push(value.into_owned());
        }
        Self(values)
    }

    /// All values of a key that may be given several times.
    pub fn values(&self, key: &str) -> impl Iterator<Item = &str> {
        self.0.get(key).into_iter().flatten().map(String::as_str)
    }

    /// A value; of a key given twice the first counts, as in Go. Empty counts as absent.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.values(key).next().filter(|value| !value.is_empty())
    }

    /// A value, or the empty string.
    pub fn text_or_empty(&self, key: &str) -> &str {
        self.text(key).unwrap_or_default()
    }

    /// True for anything but `0`, `false`, `no`, `none` and nothing (Docker's `BoolValue`).
    pub fn flag(&self, key: &str) -> bool {
        self.text(key).is_some_and(|value| {
            !matches!(
                value.trim().to_lowercase().as_str(),
                "0" | "no" | "false" | "none"
            )
        })
    }

    /// The filters of a list; only the keys in `known` are allowed.
    ///
    /// # Errors
    /// 400 for what is not a filter, or one that is not known.
    pub fn filters(&self, known: &[&str]) -> Result<Filters, Error> {
        Filters::read(self.text("filters"), known)
    }

    /// The filters as JSON, to pass them on to other nodes.
    pub fn raw_filters(&self) -> Result<serde_json::Map<String, serde_json::Value>, Error> {
        let text = self.text("filters").filter(|text| *text != "null");
        serde_json::from_str(text.unwrap_or("{}"))
            .map_err(|error| Error::Invalid(format!("invalid filters: {error}")))
    }

    /// An object's version.
    ///
    /// # Errors
    /// 400 if it is absent or not a number.
    pub fn version(&self) -> Result<model::Version, Error> {
        let text = self.text_or_empty("version");
        let index = text
            .parse()
            .map_err(|_| Error::Invalid(format!("invalid version '{text}': expected a number")))?;
        Ok(model::Version { index })
    }

    /// A terminal's height and width: `h` and `w`.
    ///
    /// # Errors
    /// 400 if they are not numbers.
    pub fn terminal_size(&self) -> Result<(u32, u32), Error> {
        let number = |key: &str| {
            let text = self.text_or_empty(key);
            text.parse()
                .map_err(|_| Error::Invalid(format!("invalid resize {key} '{text}': expected a number")))
        };
        Ok((number("h")?, number("w")?))
    }

    /// A point in time, in any of Docker's forms. `0` is none.
    ///
    /// # Errors
    /// 400 if it has another.
    pub fn time(&self, key: &str) -> Result<Option<model::Timestamp>, Error> {
        let Some(text) = self.text(key).filter(|text| *text != "0") else {
            return Ok(None);
        };
        let time = timestamp(text, &jiff::ZonedDateTime::now());
        time.map(Some).ok_or_else(|| {
            Error::Invalid(format!(
                "invalid {key} '{text}': expected a Unix timestamp, a time (2024-01-31T12:00:00Z) or a duration (10m)"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_and_zero_is_none() {
        let query = Query::read(Some("a=1700000000.5&b=2024-01-01T00:00:00Z&c=soon&d=0"));
        assert_eq!(
            query.time("a").unwrap().unwrap().to_string(),
            "2023-11-14T22:13:20.5Z"
        );
        assert_eq!(
            query.time("b").unwrap().unwrap().to_string(),
            "2024-01-01T00:00:00Z"
        );
        assert!(query.time("c").is_err());
        assert_eq!(query.time("d").unwrap(), None);
    }

    #[test]
    fn of_several_values_the_first_counts() {
        let query = Query::read(Some("a=&a=1&b=2&b=3"));
        assert_eq!((query.text("a"), query.text("b")), (None, Some("2")));
        assert_eq!(query.values("b").collect::<Vec<_>>(), ["2", "3"]);
        assert_eq!(query.values("c").count(), 0);
    }

    #[test]
    fn flags_are_as_dockers() {
        let query = Query::read(Some("a=1&b=false&c=&d=True&e=0"));
        assert_eq!(
            ["a", "b", "c", "d", "e", "f"].map(|key| query.flag(key)),
            [true, false, false, true, false, false]
        );
    }
}
