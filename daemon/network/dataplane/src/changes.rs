//! Changes of the network around the board, as the kernel reports them.

use futures::{FutureExt as _, StreamExt as _, stream::BoxStream};
use rtnetlink::{Handle, MulticastGroup};

use crate::{
    Error,
    kernel::{Links, neighbours},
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

/// Has the kernel ask anew who has which address: for up to ten seconds it sends to the computer that had it before.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses it.
pub async fn forget_neighbours() -> Result<(), Error> {
    neighbours::forget(&Links::open()?).await
}
