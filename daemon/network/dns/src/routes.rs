//! The name server for devices and the LAN. It answers the routes' names with its own address, and forwards all other queries.

use crate::forward::{self, Source, Transport};
use crate::message::Question;
use crate::resolvers;
use crate::serve::{Server, serve};
use crate::sockets::Sockets;
use socket2::{Domain, Socket, Type};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::Path;
use std::sync::Arc;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::{oneshot, watch};

/// What a [`RouteServer`] knows.
#[derive(Clone, Debug, Default)]
pub struct RouteZone {
    /// The names that it answers itself, in lower case.
    pub names: BTreeSet<String>,
    /// The server for other names; else the board's own are asked.
    pub upstream: Option<Ipv4Addr>,
}

/// A running server, which ends when this is dropped.
pub struct RouteServer {
    _stop: oneshot::Sender<()>,
}

impl RouteServer {
    /// Listens by UDP and TCP, even if the board gets the address only later.
    ///
    /// # Errors
    /// If the port is in use.
    pub fn start(address: SocketAddrV4, zone: watch::Receiver<RouteZone>) -> io::Result<Self> {
        let bind = |kind| {
            let socket = Socket::new(Domain::IPV4, kind, None)?;
            socket.set_freebind_v4(true)?;
            socket.set_reuse_address(kind == Type::STREAM)?;
            socket.set_nonblocking(true)?;
            socket.bind(&address.into()).map(|()| socket)
        };
        let tcp = bind(Type::STREAM)?;
        tcp.listen(32)?;
        let sockets = Sockets {
            udp: UdpSocket::from_std(bind(Type::DGRAM)?.into())?,
            tcp: TcpListener::from_std(tcp.into())?,
        };
        let (stop, stopped) = oneshot::channel();
        tokio::spawn(serve(
            sockets,
            Arc::new(Answers {
                address: *address.ip(),
                zone,
            }),
            stopped,
        ));
        Ok(Self { _stop: stop })
    }
}

struct Answers {
    address: Ipv4Addr,
    zone: watch::Receiver<RouteZone>,
}

impl Server for Answers {
    fn answer_now(&self, asked: &Question, _: Transport) -> Option<Vec<u8>> {
        let is_own = self.zone.borrow().names.contains(&asked.name()?);
        is_own.then(|| asked.with_addresses(&[self.address]))
    }

    async fn answer_later(&self, asked: &Question, question: &[u8], transport: Transport) -> Vec<u8> {
        let upstream = self.zone.borrow().upstream;
        let mut servers = match upstream {
            Some(upstream) => resolvers::chosen(&[upstream.into()]),
            None => resolvers::of_resolv_conf(Path::new("/etc/resolv.conf")).await,
        };
        // A board may have this server as its own, by DHCP.
        servers.retain(|server| server.ip() != self.address);
        forward::ask(asked, question, &servers, &Source::Board, transport).await
    }
}
