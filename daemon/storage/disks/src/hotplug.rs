//! The kernel's events about block devices. They only say when to look again, so a board without disks never polls.

use nix::sys::socket::{AddressFamily, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, socket};
use std::io;
use std::os::fd::AsRawFd as _;
use std::time::Duration;
use tokio::net::UdpSocket;

/// The multicast group of the kernel's own events.
const KERNEL: u32 = 1;
/// The pause after an error, and the polling interval where the kernel gives no events.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Events(Option<UdpSocket>);

impl Events {
    pub fn listen() -> Self {
        let open = || -> io::Result<_> {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let events = socket(
                AddressFamily::Netlink,
                SockType::Datagram,
                flags,
                SockProtocol::NetlinkKObjectUEvent,
            )?;
            bind(events.as_raw_fd(), &NetlinkAddr::new(0, KERNEL))?;
            // tokio has no type for netlink, but receives from any datagram socket alike.
            UdpSocket::from_std(events.into())
        };
        let opened = open()
            .inspect_err(|error| tracing::info!(%error, "the kernel reports no new disks: polling for them"));
        Self(opened.ok())
    }

    /// Waits until a block device may have changed.
    pub async fn next(&self) {
        let mut event = [0; 2048];
        // An error says that events were dropped.
        while let Some(events) = &self.0
            && let Ok(length) = events.recv(&mut event).await
        {
            if event[..length]
                .split(|byte| *byte == 0)
                .any(|field| field == b"SUBSYSTEM=block")
            {
                return;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
