//! The checkup of the home's line.

use crate::Adapter;
use model::LineCheckup;
use model::https::AcmeSettings;
use model::remote;
use model::settings::PUBLIC_ADDRESS_URL;
use std::net::IpAddr;

impl Adapter {
    /// Asks the internet and the router for the home's address, and the DNS for those of `name`.
    pub(crate) async fn try_line(&self, name: Option<String>) -> LineCheckup {
        let url = PUBLIC_ADDRESS_URL.get(&self.backend.node.membership.borrow().settings);
        let url = url.map_or_else(|| remote::PUBLIC_ADDRESS_URL.to_owned(), |url| url.0);
        let seen = async {
            acme::Client::new(&AcmeSettings::default())
                .await?
                .public_address(&url)
                .await
        };
        let named = async { resolver::current_addresses(&name?).await.ok() };
        let (seen, router_address, named) = tokio::join!(seen, discovery::router_address(), named);
        let by_ipv4 = |address| match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        };
        LineCheckup {
            public_address: seen.as_ref().ok().copied(),
            error: seen.err().map(|error| error.message),
            router_address,
            name_addresses: named.into_iter().flatten().filter_map(by_ipv4).collect(),
        }
    }
}
