//! Resolves host names: of registries, of servers that have volumes or backups, of managers, and `.local` names for containers.
//!
//! `/etc/hosts` and `/etc/resolv.conf` are read for each name, because DHCP changes them when a board comes into another network. This
//! crate must not know who asks.

pub mod last_known;
pub mod mdns;

use futures::FutureExt as _;
use futures::future::{Either, select, select_ok};
use hickory_proto::rr::{RData, RecordType};
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{GOOGLE, LookupIpStrategy, ResolverConfig};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The timeout for an mDNS answer.
const MDNS: Duration = Duration::from_secs(3);
/// For the IPv6 addresses of a name once its IPv4 addresses are known.
const IPV6_GRACE: Duration = Duration::from_millis(300);
/// The wait for name servers before a name's last addresses are used. Callers allow ten seconds for the lookup and the connection.
const PATIENCE: Duration = Duration::from_secs(4);

/// As [`current_addresses`], but with the [last known](last_known) addresses if the name servers fail. A name that they deny has none.
///
/// # Errors
/// Explains why there are none.
pub async fn addresses(name: &str) -> Result<Vec<IpAddr>, String> {
    let plain = name.trim_end_matches('.').to_lowercase();
    if plain.ends_with(".local") {
        return current_addresses(name).boxed().await;
    }
    // In a task of its own, so that a late answer is remembered too.
    let mut lookup = tokio::spawn(resolve_and_remember(name.to_owned(), plain.clone()).boxed());
    let early = tokio::time::timeout(PATIENCE, &mut lookup).await.ok();
    let is_answered = match &early {
        Some(Ok(Ok(_))) => true,
        Some(Ok(Err(error))) => error.is_no_records_found(),
        _ => false,
    };
    if !is_answered && let Some(known) = last_known::recall(plain).await {
        tracing::info!(name, "no name server answers: using the name's last addresses");
        return Ok(known);
    }
    let joined = match early {
        Some(joined) => joined,
        None => lookup.await,
    };
    let found = joined.map_err(|error| error.to_string())?;
    found.map_err(|error| error.to_string())
}

async fn resolve_and_remember(name: String, plain: String) -> Result<Vec<IpAddr>, NetError> {
    let found = by_name_servers(&name).boxed().await?;
    last_known::remember(plain, found.clone());
    Ok(found)
}

/// All addresses of a name. `nas.local` is asked for on the LAN (mDNS), and name servers are asked as well.
///
/// # Errors
/// Explains why there are none.
pub async fn current_addresses(name: &str) -> Result<Vec<IpAddr>, String> {
    let plain = name.trim_end_matches('.').to_lowercase();
    if !plain.ends_with(".local") {
        // Boxed: the resolver's type is so deep that callers would exceed the compiler's recursion limit.
        return by_name_servers(name)
            .boxed()
            .await
            .map_err(|error| error.to_string());
    }
    let usable = |mut found: Vec<IpAddr>| {
        // systemd-resolved asks the LAN as well, and passes on link-local addresses without their interface.
        found.retain(|address| address.is_loopback() || mdns::is_usable(address));
        (!found.is_empty()).then_some(found).ok_or(())
    };
    let on_lan = mdns::addresses(&plain, mdns::Families::Both, MDNS).map(usable);
    let of_servers = by_name_servers(name).map(|found| usable(found.unwrap_or_default()));
    let found = select_ok([on_lan.boxed(), of_servers.boxed()]).await;
    let unknown =
        |()| format!("can't resolve {plain}: no answer by mDNS on the LAN, and none from the name servers");
    found.map(|(found, _)| found).map_err(unknown)
}

/// A name that `/etc/hosts` has for IPv4 does not wait for a name server that is away, and some routers never answer for IPv6.
async fn by_name_servers(name: &str) -> Result<Vec<IpAddr>, NetError> {
    let ask = |family| of_family(name, family).boxed();
    let (ipv6, ipv4) = match select(ask(LookupIpStrategy::Ipv6Only), ask(LookupIpStrategy::Ipv4Only)).await {
        Either::Left((ipv6, ipv4)) => (ipv6, ipv4.await),
        Either::Right((Err(error), ipv6)) => (ipv6.await, Err(error)),
        Either::Right((ipv4, ipv6)) => {
            let ipv6 = tokio::time::timeout(IPV6_GRACE, ipv6).await;
            (ipv6.unwrap_or(Ok(Vec::new())), ipv4)
        }
    };
    match (ipv6, ipv4) {
        (Err(_), Err(error)) => Err(error),
        (ipv6, ipv4) => Ok([ipv6, ipv4].into_iter().flatten().flatten().collect()),
    }
}

/// The names of a zone's name servers; empty if the name is no zone, or there is no answer.
pub async fn name_servers(zone: &str) -> Vec<String> {
    let Ok(resolver) = of_system(LookupIpStrategy::default()) else {
        return Vec::new();
    };
    let found = resolver.lookup(format!("{zone}."), RecordType::NS).boxed().await;
    let records = found.iter().flat_map(|found| found.answers());
    let servers = records.filter_map(|record| match &record.data {
        RData::NS(server) => Some(server.0.to_ascii()),
        _ => None,
    });
    servers.collect()
}

fn of_system(family: LookupIpStrategy) -> Result<TokioResolver, NetError> {
    let mut builder = TokioResolver::builder_tokio().unwrap_or_else(|error| {
        tracing::debug!(%error, "no name servers in /etc/resolv.conf");
        TokioResolver::builder_with_config(
            ResolverConfig::udp_and_tcp(&GOOGLE),
            TokioRuntimeProvider::default(),
        )
    });
    builder.options_mut().ip_strategy = family;
    builder.build()
}

async fn of_family(name: &str, family: LookupIpStrategy) -> Result<Vec<IpAddr>, NetError> {
    let found = of_system(family)?.lookup_ip(name).await?;
    Ok(found.iter().collect())
}

/// The first three addresses of each family. hyper divides its connect timeout among all addresses of a family, and large registries have eight.
pub fn first_few(mut all: Vec<IpAddr>) -> Vec<IpAddr> {
    let mut counts = [0; 2];
    all.retain(|address| {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        *count <= 3
    });
    all
}

/// Finds the addresses of registries for [`reqwest`].
pub struct Lookup;

impl Resolve for Lookup {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let found = first_few(addresses(name.as_str()).await?);
            let all: Addrs = Box::new(found.into_iter().map(|address| SocketAddr::new(address, 0)));
            Ok(all)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_addresses_do_not_shorten_the_connect_timeout_of_each() {
        let ipv6 = IpAddr::from([0xfd00, 0, 0, 0, 0, 0, 0, 1]);
        let all: Vec<IpAddr> = (1..=8).map(|last| IpAddr::from([10, 0, 0, last])).collect();
        let few = first_few([&all[..], &[ipv6]].concat());
        assert_eq!(few, [all[0], all[1], all[2], ipv6]);
    }

    #[tokio::test]
    async fn the_boards_own_hosts_file_counts() {
        let found = addresses("localhost").await.unwrap();
        assert!(
            found.iter().all(IpAddr::is_loopback) && !found.is_empty(),
            "{found:?}"
        );
    }
}
