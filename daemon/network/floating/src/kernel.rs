//! The floating address on an interface. It has a lifetime, so the kernel removes it if the daemon hangs or dies.

use crate::{Link, Mac};
use model::FLOATING_LABEL;
use rtnetlink::packet_route::address::{AddressAttribute, CacheInfo};
use rtnetlink::packet_route::neighbour::{NeighbourFlags, NeighbourState};
use rtnetlink::{AddressMessageBuilder, Handle};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The address brings no subnet, so the kernel never chooses it as the source of the board's own connections.
const PREFIX: u8 = 32;

/// The addresses of one interface.
pub(crate) struct Interface {
    handle: Handle,
    index: u32,
}

impl Interface {
    pub fn open(link: &Link) -> io::Result<Self> {
        let (connection, handle, _) = rtnetlink::new_connection()?;
        // Ends with the handle.
        tokio::spawn(connection);
        let index = u32::try_from(link.hardware.ifindex()).map_err(io::Error::other)?;
        Ok(Self { handle, index })
    }

    /// Adds the address, or renews its lifetime.
    pub async fn add(&self, address: Ipv4Addr, lifetime: Duration) -> io::Result<()> {
        let seconds = u32::try_from(lifetime.as_secs()).map_err(io::Error::other)?;
        let mut times = CacheInfo::default();
        (times.ifa_valid, times.ifa_preferred) = (seconds, seconds);
        let mut request = self
            .handle
            .address()
            .add(self.index, address.into(), PREFIX)
            .replace();
        let attributes = [
            AddressAttribute::Label(FLOATING_LABEL.to_owned()),
            AddressAttribute::CacheInfo(times),
        ];
        request.message_mut().attributes.extend(attributes);
        request.execute().await.map_err(io::Error::other)
    }

    /// Makes the interface's hardware accept frames to another MAC address too. That is harmless on a board that does not hold the address.
    pub async fn accept(&self, mac: Mac) -> io::Result<()> {
        let request = self.handle.neighbours().add_bridge(self.index, &mac.0);
        let request = request
            .state(NeighbourState::Permanent)
            .flags(NeighbourFlags::Own);
        request.replace().execute().await.map_err(io::Error::other)
    }

    /// Removes the address. A failure is harmless: the address is absent, or expires.
    pub async fn remove(&self, address: Ipv4Addr) {
        let message = AddressMessageBuilder::<Ipv4Addr>::new().index(self.index);
        let mut message = message.address(address, PREFIX).build();
        message
            .attributes
            .push(AddressAttribute::Label(FLOATING_LABEL.to_owned()));
        let _ = self.handle.address().del(message).execute().await;
    }
}
