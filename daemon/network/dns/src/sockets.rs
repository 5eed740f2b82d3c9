//! The sockets and the rules of one task's server, made inside its namespace.

use std::{
    io::{self, ErrorKind},
    net::{SocketAddrV4, TcpListener as StdListener, UdpSocket as StdSocket},
    os::fd::{AsRawFd, OwnedFd},
    path::Path,
};

use model::TaskId;
use nftables::KernelError;
use nix::sys::socket::{
    AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, bind as bind_to, listen, setsockopt, socket,
    sockopt::{ReuseAddr, ReusePort},
};
use tokio::net::{TcpListener, UdpSocket};

use crate::{redirect, resolvers::ADDRESS};

/// The sockets of a task's server.
pub struct Sockets {
    /// For datagrams.
    pub udp: UdpSocket,
    /// For streams.
    pub tcp: TcpListener,
}

impl Sockets {
    /// Opens them anew. The rules of an earlier server are replaced.
    ///
    /// # Errors
    /// Those of [`nftables`]; then nobody answers in that namespace.
    pub async fn open(task: &TaskId, netns: &Path) -> Result<Self, nftables::Error> {
        let port = redirect::usual_port(task);
        let (udp, tcp) = nftables::netns::inside(netns, move || {
            bind(port)
                .or_else(|error| match error.kind() {
                    // A program of the container's has that very port: any other will do.
                    ErrorKind::AddrInUse => bind(0),
                    _ => Err(error),
                })
                .map_err(KernelError::when("listening on", ADDRESS))
        })
        .await?;
        let sockets = || -> io::Result<(u16, u16, Sockets)> {
            let (at_udp, at_tcp) = (udp.local_addr()?.port(), tcp.local_addr()?.port());
            let (udp, tcp) = (udp.try_into()?, tcp.try_into()?);
            Ok((at_udp, at_tcp, Sockets { udp, tcp }))
        };
        let (at_udp, at_tcp, sockets) = sockets().map_err(KernelError::when("listening on", ADDRESS))?;
        nftables::apply(Some(netns), None, &redirect::table(at_udp, at_tcp)).await?;
        Ok(sockets)
    }
}

fn bind(port: u16) -> io::Result<(StdSocket, StdListener)> {
    let tcp = bound(SockType::Stream, port)?;
    listen(&tcp, Backlog::MAXCONN)?;
    Ok((bound(SockType::Datagram, port)?.into(), tcp.into()))
}

/// The names process of another version may listen at the same port until this one answers.
fn bound(kind: SockType, port: u16) -> io::Result<OwnedFd> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket(AddressFamily::Inet, kind, flags, None)?;
    // Streams that ended a moment ago still have the port.
    setsockopt(&socket, ReuseAddr, &(kind == SockType::Stream))?;
    setsockopt(&socket, ReusePort, &true)?;
    bind_to(
        socket.as_raw_fd(),
        &SockaddrIn::from(SocketAddrV4::new(ADDRESS, port)),
    )?;
    Ok(socket)
}
