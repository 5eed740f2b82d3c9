//! A question to the kernel about its tables.

use std::io;

use netlink_packet_netfilter::{
    NetfilterHeader, NetfilterMessage,
    nftables::{NfTablesMessage, TableAttribute, TableMessage},
};
use nix::libc;
use rtnetlink::{
    packet_core::{NetlinkMessage, NetlinkPayload},
    sys::{Socket, SocketAddr, protocols::NETLINK_NETFILTER},
};

use super::batch::{numbered, protocol_family};
use crate::{Error, KernelError, TableId};

/// True if there is a table, whatever is in it, in the calling thread's namespace. Blocks for a moment.
///
/// # Errors
/// [`Error::Kernel`] with the kernel's words.
pub fn has_table(table: TableId) -> Result<bool, Error> {
    ask(table).map_err(|error| KernelError::when("looking for", table)(error).into())
}

fn ask(table: TableId) -> io::Result<bool> {
    let attributes = vec![TableAttribute::Name(table.name.to_owned())];
    let header = NetfilterHeader::new(protocol_family(table.family), 0, 0);
    let question = numbered(0, header, NfTablesMessage::GetTable(TableMessage { attributes }));
    let mut bytes = vec![0; question.buffer_len()];
    question.serialize(&mut bytes);
    let socket = Socket::new(NETLINK_NETFILTER)?;
    // The kernel answers while it is asked.
    socket.send_to(&bytes, &SocketAddr::new(0, 0), 0)?;
    socket.set_non_blocking(true)?;
    let (answer, _) = socket.recv_from_full()?;
    let answer = NetlinkMessage::<NetfilterMessage>::deserialize(&answer)
        .map_err(|error| io::Error::other(error.to_string()))?;
    match answer.payload {
        NetlinkPayload::Error(error) if error.raw_code() == -libc::ENOENT => Ok(false),
        NetlinkPayload::Error(error) => Err(error.to_io()),
        _ => Ok(true),
    }
}
