//! The types of settings' values.

use crate::{AppUpdateMode, FloatingSetting, Timestamp, TrustedWorkers, VolumeDriver};
use std::fmt;

/// A type whose values are stored in labels, as their `Display` writes them.
pub trait Value: fmt::Display + Sized {
    /// The values that can be written, for messages.
    const ALLOWED: &'static str;

    /// Reads a label's text.
    fn parse(text: &str) -> Option<Self>;
}

macro_rules! values {
    ($($value:ty: $allowed:expr, $parse:expr;)*) => {$(
        impl Value for $value {
            const ALLOWED: &'static str = $allowed;

            fn parse(text: &str) -> Option<Self> {
                $parse(text)
            }
        }
    )*};
}

values! {
    String: "a text", standard;
    bool: "true or false", standard;
    usize: "a whole number", standard;
    Timestamp: "a time such as 2026-12-24T03:00:00Z", standard;
    AppUpdateMode: AppUpdateMode::ALLOWED, AppUpdateMode::parse;
    FloatingSetting: FloatingSetting::ALLOWED, FloatingSetting::parse;
    TrustedWorkers: TrustedWorkers::ALLOWED, TrustedWorkers::parse;
    VolumeDriver: VolumeDriver::ALLOWED, VolumeDriver::parse;
    PublicUrl: "an http or https URL without a login or a query", public_url;
    TimeZoneName: "a time zone such as Europe/Berlin", time_zone;
}

fn standard<T: std::str::FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

/// A URL that every role may read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicUrl(pub String);

fn public_url(text: &str) -> Option<PublicUrl> {
    let is_public = text.starts_with("http") && crate::url_without_secrets(text) == text;
    is_public.then(|| PublicUrl(text.to_owned()))
}

impl fmt::Display for PublicUrl {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// A name from the time zone database, in the letter case of its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeZoneName(pub String);

fn time_zone(text: &str) -> Option<TimeZoneName> {
    Some(TimeZoneName(
        jiff::tz::TimeZone::get(text).ok()?.iana_name()?.to_owned(),
    ))
}

impl fmt::Display for TimeZoneName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}
