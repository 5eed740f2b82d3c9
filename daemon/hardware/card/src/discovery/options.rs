//! The options of a source: the query of its URL, with the names of classic Swarm's flags and of its `--discovery-opt`.

use crate::problem::likeliest;
use std::collections::BTreeMap;
use std::time::Duration;

/// The default of `heartbeat`.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(60);
/// The bounds of `heartbeat` and `ttl`. Consul allows no longer sessions.
const DURATIONS: std::ops::RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(24 * 3600);

/// Decoded values by name. No value is empty.
pub(super) struct Options(BTreeMap<&'static str, String>);

impl Options {
    /// Parses `name=value&…`. An unknown option is an error, because it may be a mistyped TLS option.
    pub fn parse(query: &str, known: &[&'static str]) -> Result<Self, String> {
        let mut all = BTreeMap::new();
        for option in query.split('&').filter(|option| !option.is_empty()) {
            let (given, value) = option.split_once('=').unwrap_or((option, ""));
            let Some(name) = known.iter().find(|name| name.eq_ignore_ascii_case(given)) else {
                return Err(match likeliest(given, known.iter().copied()) {
                    Some(near) => format!("unknown option, did you mean {near}?"),
                    None => format!("unknown option: this source takes {}", known.join(", ")),
                });
            };
            if value.is_empty() {
                return Err(format!("{name} needs a value"));
            }
            if all.insert(*name, decoded(value)?).is_some() {
                return Err(format!("{name} is given twice"));
            }
        }
        Ok(Self(all))
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub fn heartbeat(&self) -> Result<Duration, String> {
        self.duration("heartbeat", HEARTBEAT)
    }

    pub fn duration(&self, name: &str, default: Duration) -> Result<Duration, String> {
        let duration = self.get(name).map_or(Some(default), parse_duration);
        duration
            .filter(|duration| DURATIONS.contains(duration))
            .ok_or_else(|| format!("{name} must be a duration from 1s to 24h, such as 30s"))
    }
}

/// Parses a duration such as `10s` or `1m30s`. A bare number is seconds.
pub fn parse_duration(text: &str) -> Option<Duration> {
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => model::duration::parse(text)?.try_into().ok(),
    }
}

/// The part of a URL before its query, and the query.
pub(super) fn split(text: &str) -> (&str, &str) {
    text.split_once('?').unwrap_or((text, ""))
}

/// Decodes `%XX`. Any other `%` stands for itself.
pub(super) fn decoded(text: &str) -> Result<String, String> {
    match percent_encoding::percent_decode_str(text).decode_utf8() {
        Ok(text) if !text.contains(char::is_control) => Ok(text.into_owned()),
        _ => Err("a % escape is no printable text: write %25 for a %".to_owned()),
    }
}
