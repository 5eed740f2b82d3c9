//! Changes of the network around the board, as the kernel reports them.

use futures::{FutureExt as _, StreamExt as _, stream::BoxStream};
use netstate::{desired::address_of_bridge_link, overlay::endpoint_of_link};
use rtnetlink::{
    Handle, MulticastGroup,
    packet_core::NetlinkPayload,
    packet_route::{RouteNetlinkMessage, address::AddressAttribute},
};

use crate::{
    Error,
    kernel::{Link, Links, neighbours},
};

/// Groups of the kernel's messages that are listened for.
const GROUPS: [MulticastGroup; 4] = [
    MulticastGroup::Link,
    MulticastGroup::Ipv4Ifaddr,
    MulticastGroup::Ipv6Ifaddr,
    MulticastGroup::Ipv4Route,
];

/// The kernel's word that something has changed; what it is must be looked up.
pub struct Changes {
    messages: BoxStream<'static, ()>,
    /// The connection ends with it.
    _handle: Handle,
}

impl Changes {
    /// Begins to listen. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// [`Error::Kernel`] if there are no more sockets to be had.
    pub fn follow() -> Result<Self, Error> {
        let (connection, handle, messages) = rtnetlink::new_multicast_connection(&GROUPS)
            .map_err(Error::kernel("opening", "a netlink socket"))?;
        tokio::spawn(connection);
        let messages = messages.filter(|(message, _)| {
            std::future::ready(!is_of_task(&message.payload) && !is_renewal(&message.payload))
        });
        Ok(Self {
            messages: messages.map(drop).boxed(),
            _handle: handle,
        })
    }

    /// Waits for the next change, and takes along those that were reported by then: many messages make one change. False if the
    /// kernel reports none any more.
    pub async fn next(&mut self) -> bool {
        if self.messages.next().await.is_none() {
            return false;
        }
        while let Some(Some(())) = self.messages.next().now_or_never() {}
        true
    }
}

/// True for a message about a task's port. Those come with every task, and looking up the board's addresses lists all links.
fn is_of_task(payload: &NetlinkPayload<RouteNetlinkMessage>) -> bool {
    let NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewLink(link) | RouteNetlinkMessage::DelLink(link)) =
        payload
    else {
        return false;
    };
    let name = Link::from(link).name;
    address_of_bridge_link(&name).is_some() || endpoint_of_link(&name).is_some()
}

/// True for a message that adds the floating address, which its holder does every second.
fn is_renewal(payload: &NetlinkPayload<RouteNetlinkMessage>) -> bool {
    let NetlinkPayload::InnerMessage(RouteNetlinkMessage::NewAddress(address)) = payload else {
        return false;
    };
    let mut attributes = address.attributes.iter();
    attributes.any(
        |attribute| matches!(attribute, AddressAttribute::Label(label) if label == model::FLOATING_LABEL),
    )
}

/// Has the kernel ask anew who has which address: for up to ten seconds it sends to the computer that had it before.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses it.
pub async fn forget_neighbours() -> Result<(), Error> {
    neighbours::forget(&Links::open()?).await
}

#[cfg(test)]
mod tests {
    use netstate::{desired::bridge_link_name, overlay::endpoint_link_name};
    use rtnetlink::LinkUnspec;

    use super::*;

    #[test]
    fn the_ports_of_tasks_are_no_news() {
        let address = [10, 0, 1, 7].into();
        for (name, is_task) in [
            (bridge_link_name(address), true),
            (endpoint_link_name(0x1001, address), true),
            ("eth0".to_owned(), false),
            ("bond0".to_owned(), false),
        ] {
            let link = RouteNetlinkMessage::NewLink(LinkUnspec::new_with_name(&name).build());
            assert_eq!(is_of_task(&NetlinkPayload::InnerMessage(link)), is_task, "{name}");
        }
    }
}
