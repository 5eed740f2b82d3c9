//! The devices' contacts, and the checkup of the home's line.

use crate::Backend;
use containers::Cluster as _;
use model::LineCheckup;
use model::https::AcmeSettings;
use model::remote::{self, Contacts};
use model::settings::PUBLIC_ADDRESS_URL;
use server::peers::{Target, calls};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

/// The stored contacts will do if the holder does not answer in this time.
const HOLDER_TIMEOUT: Duration = Duration::from_secs(2);

impl Backend {
    /// The contacts that the holder of the floating address reports to this manager.
    pub(super) async fn contacts_of_holder(&self) -> Option<Contacts> {
        let holder = self.node.floating.status().holder?;
        let holder = self
            .node
            .store()?
            .view()
            .node(&holder.id.as_str().into())?
            .clone();
        if self.is_me(&holder) {
            return node::gateway::contacts(&self.node).await;
        }
        let peers = self.peers();
        let report = timeout(
            HOLDER_TIMEOUT,
            peers.call(Target::Node(&holder), calls::board_report()),
        )
        .await;
        report.ok()?.ok()?.device_contacts
    }

    /// Asks the internet and the router for the home's address, and the DNS for those of `name`.
    pub(super) async fn try_line(&self, name: Option<String>) -> LineCheckup {
        let url = PUBLIC_ADDRESS_URL.get(&self.node.membership.borrow().settings);
        let url = url.map_or_else(|| remote::PUBLIC_ADDRESS_URL.to_owned(), |url| url.0);
        let seen = async {
            acme::Client::new(&AcmeSettings::default())
                .await?
                .public_address(&url)
                .await
        };
        let named = async { resolver::addresses(&name?).await.ok() };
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
