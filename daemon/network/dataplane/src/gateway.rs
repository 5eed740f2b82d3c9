//! Applies [`netstate::gateway`] to the kernel, and runs its name servers.

use crate::Error;
use crate::kernel::{Links, wireguard};
use dns::{RouteServer, RouteZone};
use model::Timestamp;
use model::remote::{Contacts, NAME_SERVER_PORT};
use model::route::Routing;
use netstate::gateway::{self, LINK, TABLE};
use nftables::Table;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{Ipv4Addr, SocketAddrV4};
use tokio::sync::watch;

/// The VPN and the name servers of this board. It has neither until [`Self::serve`].
#[derive(Default)]
pub struct Gateway {
    /// The packet filter in force.
    table: Option<Table>,
    zone: watch::Sender<RouteZone>,
    servers: BTreeMap<Ipv4Addr, RouteServer>,
    /// False until what an earlier daemon may have left is removed.
    is_removed: bool,
}

impl Gateway {
    /// Serves what the routing asks for at the floating address, and repairs what another program has removed.
    ///
    /// # Errors
    /// The step that the kernel refused.
    pub async fn serve(
        &mut self,
        routing: &Routing,
        floating: Ipv4Addr,
        page_port: Option<u16>,
    ) -> Result<(), Error> {
        let Some(wanted) = &routing.gateway else {
            return self.remove().await;
        };
        self.is_removed = false;
        let links = Links::open()?;
        if wanted.vpn.is_none() {
            links.remove(LINK).await?;
        }
        // Before the link: a device must never be there without the rules that confine it.
        let table = gateway::table(wanted, floating, page_port);
        let is_in_force = nftables::has_table(TABLE).await?;
        let before = self.table.take().filter(|_| is_in_force);
        nftables::apply(None, before.as_ref(), &table).await?;
        self.table = Some(table);
        let names = routing
            .routes
            .iter()
            .map(|route| &route.name)
            .chain([&wanted.page_name]);
        self.zone.send_replace(RouteZone {
            names: names.cloned().collect(),
            upstream: wanted.upstream.filter(|upstream| *upstream != floating),
        });
        let linked = match &wanted.vpn {
            Some(vpn) => wireguard::ensure_vpn(&links, vpn).await,
            None => Ok(()),
        };
        linked.and(self.listen(&gateway::name_servers(wanted, floating)))
    }

    fn listen(&mut self, addresses: &[Ipv4Addr]) -> Result<(), Error> {
        self.servers.retain(|address, _| addresses.contains(address));
        for address in addresses {
            if let Entry::Vacant(entry) = self.servers.entry(*address) {
                let socket = SocketAddrV4::new(*address, NAME_SERVER_PORT);
                let server = RouteServer::start(socket, self.zone.subscribe());
                entry.insert(server.map_err(Error::kernel("serving DNS at", socket))?);
            }
        }
        Ok(())
    }

    /// Removes the link, the rules and the name servers.
    ///
    /// # Errors
    /// The step that the kernel refused.
    pub async fn remove(&mut self) -> Result<(), Error> {
        if !self.is_removed {
            *self = Self::default();
            Links::open()?.remove(LINK).await?;
            if nftables::has_table(TABLE).await? {
                nftables::remove(None, &[TABLE]).await?;
            }
            self.is_removed = true;
        }
        Ok(())
    }

    /// The devices' last handshakes with this board; none unless it serves the VPN.
    pub async fn contacts() -> Option<Contacts> {
        let link = Links::open().ok()?.find(LINK).await.ok()??;
        let (handshakes, now) = (
            wireguard::handshakes(&link).await.ok()?,
            Timestamp::now().as_second(),
        );
        let age = |(key, time): (_, i64)| Some((key, u32::try_from(now.saturating_sub(time)).ok()?));
        Some(handshakes.into_iter().filter_map(age).collect())
    }
}
