//! The types of settings' values.

use crate::household::ChosenApps;
use crate::route::AddressList;
use crate::sign_in::{SignedOut, Tokens};
use crate::ups::UpsAddress;
use crate::{AppUpdateMode, FloatingSetting, Timestamp, TrustedWorkers, VolumeDriver};
use std::fmt;
use std::net::Ipv4Addr;
use std::num::NonZeroU16;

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
    NonZeroU16: "a port from 1 to 65535", standard;
    Ipv4Addr: "an IPv4 address such as 192.168.1.1", standard;
    AddressList: "at most 64 addresses or subnets, such as 192.168.1.5,10.8.0.0/24", address_list;
    HostName: "a host name or an IPv4 address without a port, such as vpn.example.org", host_name;
    ClusterName: "up to 63 letters, digits and inner hyphens, such as our-home", cluster_name;
    Timestamp: "a time such as 2026-12-24T03:00:00Z", standard;
    AppUpdateMode: AppUpdateMode::ALLOWED, AppUpdateMode::parse;
    ChosenApps: ChosenApps::ALLOWED, ChosenApps::from_label;
    FloatingSetting: FloatingSetting::ALLOWED, FloatingSetting::parse;
    TrustedWorkers: TrustedWorkers::ALLOWED, TrustedWorkers::parse;
    VolumeDriver: VolumeDriver::ALLOWED, VolumeDriver::parse;
    PublicUrl: "an http or https URL without a login or a query", public_url;
    Tokens: "a list as bramble token writes it", Tokens::from_label;
    SignedOut: "a list of sessions as the boards write it", SignedOut::from_label;
    TimeZoneName: "a time zone such as Europe/Berlin", time_zone;
    UpsAddress: "a UPS at a NUT server, such as ups@nas.local", ups_address;
}

fn standard<T: std::str::FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

fn ups_address(text: &str) -> Option<UpsAddress> {
    UpsAddress::parse(text).filter(|address| !address.name.is_empty())
}

fn address_list(text: &str) -> Option<AddressList> {
    standard(text).filter(|list: &AddressList| list.0.len() <= 64)
}

/// A name in the DNS in lower case, or an IPv4 address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostName(pub String);

fn host_name(text: &str) -> Option<HostName> {
    let name = text.trim_end_matches('.').to_ascii_lowercase();
    (name.contains('.') && crate::https::is_host_name(&name)).then_some(HostName(name))
}

impl fmt::Display for HostName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// A name in lower case that can stand before `.local`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterName(pub String);

fn cluster_name(text: &str) -> Option<ClusterName> {
    let is_plain = text
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let has_outer_hyphen = text.starts_with('-') || text.ends_with('-');

    let is_valid = is_plain && !has_outer_hyphen && (1..=63).contains(&text.len());
    is_valid.then(|| ClusterName(text.to_ascii_lowercase()))
}

impl fmt::Display for ClusterName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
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
