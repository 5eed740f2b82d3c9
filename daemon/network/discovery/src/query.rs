//! Questions to the LAN by mDNS. Each has a service of its own: one that has run for a while answers from what it remembers.

use mdns_sd::{HostnameResolutionEvent, IfKind, IfPredicate, Receiver, ScopedIp, ServiceDaemon};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// For answers, in milliseconds. There is time for a second question: whoever has just answered another machine is silent for a second (RFC
/// 6762, section 6).
const ANSWER_TIMEOUT: u64 = 1_500;

/// An mDNS service that has remembered nothing yet. Its thread and its sockets end when this is dropped.
pub(crate) struct FreshDaemon(pub(crate) ServiceDaemon);

impl FreshDaemon {
    pub(crate) fn start(interfaces: &IfPredicate) -> Result<Self, mdns_sd::Error> {
        let fresh = Self(ServiceDaemon::new()?);
        fresh.0.disable_interface(IfKind::All)?;
        fresh.0.enable_interface(IfKind::Predicate(interfaces.clone()))?;
        Ok(fresh)
    }
}

impl Drop for FreshDaemon {
    fn drop(&mut self) {
        let _ = self.0.shutdown();
    }
}

/// All addresses that answer to a name now, each with the index of the link that it does by.
pub(crate) async fn addresses_of(
    interfaces: &IfPredicate,
    name: &str,
) -> Result<BTreeSet<(u32, IpAddr)>, mdns_sd::Error> {
    let mut found = addresses_of_each(interfaces, vec![name]).await?;
    Ok(found.pop().unwrap_or_default())
}

/// The same for several names at once, in their order.
pub(crate) async fn addresses_of_each(
    interfaces: &IfPredicate,
    names: Vec<&str>,
) -> Result<Vec<BTreeSet<(u32, IpAddr)>>, mdns_sd::Error> {
    let asker = FreshDaemon::start(interfaces)?;
    let mut queries = Vec::new();
    for name in names {
        queries.push(collect(asker.0.resolve_hostname(name, Some(ANSWER_TIMEOUT))?));
    }
    // Concurrently: mdns-sd blocks on a channel that is full.
    Ok(futures::future::join_all(queries).await)
}

async fn collect(answers: Receiver<HostnameResolutionEvent>) -> BTreeSet<(u32, IpAddr)> {
    let mut found = BTreeSet::new();
    while let Ok(event) = answers.recv_async().await {
        match event {
            HostnameResolutionEvent::AddressesFound(_, news) => found.extend(news.iter().flat_map(by_link)),
            HostnameResolutionEvent::AddressesRemoved(_, gone) => {
                for gone in gone.iter().flat_map(by_link) {
                    found.remove(&gone);
                }
            }
            HostnameResolutionEvent::SearchTimeout(_) | HostnameResolutionEvent::SearchStopped(_) => break,
            _ => {}
        }
    }
    found
}

fn by_link(address: &ScopedIp) -> impl Iterator<Item = (u32, IpAddr)> {
    let links = match address {
        ScopedIp::V4(v4) => v4.interface_ids(),
        ScopedIp::V6(v6) => std::slice::from_ref(v6.scope_id()),
        _ => &[],
    };
    let ip = address.to_ip_addr();
    links.iter().map(move |link| (link.index, ip))
}
