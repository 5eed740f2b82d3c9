//! Records at DNS providers: the TXT records of DNS-01 challenges, and the home's address.

mod cloudflare;
mod duckdns;
pub(crate) mod propagation;
mod rfc2136;
mod wire;

use crate::Error;
use crate::web::Web;
use model::https::{DnsProvider, DnsSettings};
use std::net::Ipv4Addr;

/// The records' lifetime in caches, in seconds: the least that Cloudflare allows.
const TTL: u32 = 60;

/// A TXT record. Its name and value need no escaping in a URL.
pub(crate) struct Txt {
    pub name: String,
    pub value: String,
}

impl Txt {
    pub fn of_challenge(name: &str, value: &str) -> Self {
        Self {
            name: format!("_acme-challenge.{}", name.trim_start_matches("*.")),
            value: value.to_owned(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Add,
    Remove,
}

/// Adds or removes a record at the provider.
pub(crate) async fn change(
    web: &Web,
    settings: &DnsSettings,
    change: Change,
    record: &Txt,
) -> Result<(), Error> {
    let secret = secret(settings)?;
    let changed = match settings.provider {
        DnsProvider::Rfc2136 => rfc2136::change(settings, secret, change, record).await,
        DnsProvider::Cloudflare => cloudflare::change(web, settings, secret, change, record).await,
        DnsProvider::DuckDns => duckdns::change(web, settings, secret, change, record).await,
    };
    changed.map_err(|error| without_secret(&error, secret))
}

/// Makes an address the only IPv4 address of a name.
pub(crate) async fn set_address(
    web: &Web,
    settings: &DnsSettings,
    name: &str,
    address: Ipv4Addr,
) -> Result<(), Error> {
    let secret = secret(settings)?;
    let changed = match settings.provider {
        DnsProvider::Rfc2136 => rfc2136::set_address(settings, secret, name, address).await,
        DnsProvider::Cloudflare => cloudflare::set_address(web, settings, secret, name, address).await,
        DnsProvider::DuckDns => duckdns::update(web, settings, secret, &[("ip", &address.to_string())]).await,
    };
    changed.map_err(|error| without_secret(&error, secret))
}

fn secret(settings: &DnsSettings) -> Result<&str, Error> {
    let secret = settings.secret.as_ref().map(|secret| secret.reveal().as_str());
    secret.ok_or_else(|| Error::new("the DNS provider's secret is missing"))
}

/// Every role sees the message, and a provider may quote the request.
fn without_secret(error: &Error, secret: &str) -> Error {
    Error::new(error.message.replace(secret, "(secret)"))
}

/// A name and the domains above it, without the top-level domain.
fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    let all = std::iter::successors(Some(name), |name| Some(name.split_once('.')?.1));
    all.filter(|name| name.contains('.'))
}

#[cfg(test)]
mod tests;
