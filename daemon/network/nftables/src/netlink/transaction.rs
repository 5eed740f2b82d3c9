//! A batch on its way to the kernel and back.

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
    // The kernel lets go of a socket only when it has cleared away what was taken out: some 15 ms in which nobody need wait. Not a
    // thread of the runtime's, which would be born into a task's namespace.
    let _ = thread::Builder::new().spawn(move || drop(socket));
    result.map_err(Error::from)
}

/// The kernel works on the batch while it is sent. All answers are there afterwards, so none is ever waited for.
fn send(socket: &Socket, batch: &[u8]) -> io::Result<()> {
    // A transaction is one datagram, however long.
    setsockopt(socket, SndBufForce, &batch.len())?;
    // An answer need not bring back what it answers to.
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
