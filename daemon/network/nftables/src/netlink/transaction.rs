//! Sends a batch to the kernel and reads its acknowledgements.

use std::{
    io::{self, ErrorKind},
    thread,
};

use netlink_packet_netfilter::NetfilterMessage;
use nix::sys::socket::{setsockopt, sockopt::SndBufForce};
use rtnetlink::{
    packet_core::{NetlinkMessage, NetlinkPayload},
    sys::{Socket, SocketAddr, protocols::NETLINK_NETFILTER},
};

use super::Batch;
use crate::{Error, KernelError};

/// Applies a batch in the calling thread's namespace, wholly or not at all. Blocks for a moment.
///
/// # Errors
/// [`Error::Kernel`] with the kernel's words for the first message that it refused.
pub fn commit(batch: &Batch) -> Result<(), Error> {
    let socket =
        Socket::new(NETLINK_NETFILTER).map_err(KernelError::when("opening", "a netfilter socket"))?;
    let result = send(&socket, &batch.bytes).map_err(KernelError::when("changing rules of", batch.table));
    // Closing the socket blocks for about 15 ms, until the kernel has freed the removed rules, so close it in the background. Not on a
    // runtime thread, which would be spawned inside a task's namespace.
    let _ = thread::Builder::new().spawn(move || drop(socket));
    result.map_err(Error::from)
}

/// The kernel processes the batch during the send, so all replies are available without waiting.
fn send(socket: &Socket, batch: &[u8]) -> io::Result<()> {
    // A transaction is one datagram, however long.
    setsockopt(socket, SndBufForce, &batch.len())?;
    // Acknowledgements need not echo the request.
    socket.set_cap_ack(true)?;
    socket.send_to(batch, &SocketAddr::new(0, 0), 0)?;
    socket.set_non_blocking(true)?;
    let mut done = false;
    loop {
        let answer = match socket.recv_from_full() {
            Ok((answer, _)) => answer,
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) => return Err(error),
        };
        let answer = NetlinkMessage::<NetfilterMessage>::deserialize(&answer)
            .map_err(|error| io::Error::other(error.to_string()))?;
        match answer.payload {
            NetlinkPayload::Error(error) if error.code.is_some() => return Err(error.to_io()),
            NetlinkPayload::Error(_) => done = true,
            _ => {}
        }
    }
    if done {
        Ok(())
    } else {
        Err(io::Error::other("the kernel did not acknowledge the change"))
    }
}
