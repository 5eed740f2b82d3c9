//! Asks the LAN's router for its outer address, by UPnP. Nothing is changed at the router.

use igd_next::aio::tokio::search_gateway;
use igd_next::{GetExternalIpError, RequestError, SearchOptions};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(4);

/// The router's outer IPv4 address: none if no router tells, and `0.0.0.0` if the router has none that it can use.
pub async fn router_address() -> Option<Ipv4Addr> {
    let router = timeout(TIMEOUT, search_gateway(SearchOptions::default()))
        .await
        .ok()?
        .ok()?;
    match timeout(TIMEOUT, router.get_external_ip()).await.ok()? {
        Ok(IpAddr::V4(address)) => Some(address),
        // miniupnpd answers with an empty element in place of a private address.
        Err(GetExternalIpError::RequestError(RequestError::InvalidResponse(text)))
            if text.contains("NewExternalIPAddress") =>
        {
            Some(Ipv4Addr::UNSPECIFIED)
        }
        _ => None,
    }
}
