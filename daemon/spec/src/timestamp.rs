//! Points in time as people write them for Docker: `10m`, `2024-01-31`, `1700000000`.

use jiff::civil::DateTime;
use jiff::{Timestamp, ZonedDateTime};

/// Reads how long ago something was (`1h30m`), seconds since 1970 with or without a fraction, or a date. That may have a time,
/// and both a zone; otherwise midnight is meant, and the zone of `now`. None if it is none of them.
pub fn timestamp(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    model::duration::parse_go(text)
        .and_then(|ago| now.timestamp().checked_sub(ago).ok())
        .or_else(|| since_1970(text))
        .or_else(|| dated(text, now))
}

/// Reads seconds since 1970. They may be negative: Go's programs write their zero time, of the year 1, where they want all there is.
fn since_1970(text: &str) -> Option<Timestamp> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = seconds.strip_prefix('-').unwrap_or(seconds);
    if !fraction.bytes().chain(digits.bytes()).all(|c| c.is_ascii_digit()) {
        return None;
    }
    let nanos: String = fraction.chars().chain("000000000".chars()).take(9).collect();
    Timestamp::new(seconds.parse().ok()?, nanos.parse().ok()?).ok()
}

fn dated(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    let (date, rest) = text.split_at_checked("2024-01-31".len())?;
    let midnight = if rest.starts_with('T') { "" } else { "T00:00" };
    let text = format!("{date}{midnight}{rest}");
    let here = || {
        let local: DateTime = text.parse().ok()?;
        now.time_zone().to_timestamp(local).ok()
    };
    text.parse().ok().or_else(here)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        let now: ZonedDateTime = "2020-01-02T03:04:05+01:00[+01:00]".parse().unwrap();
        timestamp(text, &now).map(|at| at.to_string())
    }

    /// After moby's own list.
    #[test]
    fn all_forms_are_read() {
        for (text, at) in [
            ("1m", "2020-01-02T02:03:05Z"),
            ("1.5h", "2020-01-02T00:34:05Z"),
            ("1h30m", "2020-01-02T00:34:05Z"),
            ("500ms", "2020-01-02T02:04:04.5Z"),
            ("0s", "2020-01-02T02:04:05Z"),
            ("0", "1970-01-01T00:00:00Z"),
            ("1136073600", "2006-01-01T00:00:00Z"),
            ("1136073600.000000001", "2006-01-01T00:00:00.000000001Z"),
            ("1136073600.5", "2006-01-01T00:00:00.5Z"),
            ("20240131", "1970-08-23T06:15:31Z"),
            ("-62135596800.000000000", "0001-01-01T00:00:00Z"),
            ("-1.5", "1969-12-31T23:59:59.5Z"),
            ("2006-01-02T15:04:05.5+07:00", "2006-01-02T08:04:05.5Z"),
            ("2006-01-02T15:04:05Z", "2006-01-02T15:04:05Z"),
            ("2006-01-02T15:04Z", "2006-01-02T15:04:00Z"),
            ("2006-01-02+02:00", "2006-01-01T22:00:00Z"),
            ("2006-01-02Z", "2006-01-02T00:00:00Z"),
            // Where the board is.
            ("2006-01-02T15:04:05.999999999", "2006-01-02T14:04:05.999999999Z"),
            ("2006-01-02T15:04", "2006-01-02T14:04:00Z"),
            ("2006-01-02T15", "2006-01-02T14:00:00Z"),
            ("2006-01-02", "2006-01-01T23:00:00Z"),
        ] {
            assert_eq!(read(text).as_deref(), Some(at), "{text}");
        }
    }

    #[test]
    fn nothing_else_is() {
        for text in [
            "",
            "soon",
            "1d",
            "m",
            "1m1",
            "-",
            "--1",
            "-1m",
            "2 hours ago",
            "1.2.3",
            "1136073600.bar",
            " 1136073600",
            "2006-01-02T",
            "2006-01-02T15:0",
            "2006-13-02",
            "99999999999999h",
            "99999999999999999999",
            "ääääää",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
