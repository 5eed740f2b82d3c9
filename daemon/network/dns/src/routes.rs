//! The name server for devices and the LAN. It answers the routes' names with its own address, and forwards all other queries.

use crate::forward::{Source, Transport};
use crate::loop_guard::LoopGuard;
use crate::message::Question;
use crate::resolvers;
use crate::serve::{Server, serve};
use crate::sockets::Sockets;
use model::remote::{INTERNAL_DOMAIN, is_public};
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
                guard: LoopGuard::new(),
            }),
            stopped,
        ));
        Ok(Self { _stop: stop })
    }
}

struct Answers {
    address: Ipv4Addr,
    zone: watch::Receiver<RouteZone>,
    guard: LoopGuard,
}

impl Server for Answers {
    fn answer_now(&self, asked: &Question, _: Transport) -> Option<Vec<u8>> {
        let (name, zone) = (asked.name()?, self.zone.borrow());
        if zone.names.contains(&name) {
            Some(asked.with_addresses(&[self.address]))
        } else if name == INTERNAL_DOMAIN {
            // Resolvers take the denial of a domain for that of all its names (RFC 8020).
            Some(asked.with_addresses(&[]))
        } else if asked.is_internal() && zone.upstream.is_some_and(is_public) {
            // Only a server of the LAN may know further names in that domain.
            Some(asked.not_found())
        } else {
            self.guard.answer_probe(asked)
        }
    }

    async fn answer_later(&self, asked: &Question, question: &[u8], transport: Transport) -> Vec<u8> {
        let upstream = self.zone.borrow().upstream;
        let mut servers = match upstream {
            Some(upstream) => resolvers::chosen(&[upstream.into()]),
            None => resolvers::of_resolv_conf(Path::new("/etc/resolv.conf")).await,
        };
        // A board may have this server as its own, by DHCP.
        servers.retain(|server| server.ip() != self.address);
        self.guard
            .forward(asked, question, &servers, &Source::Board, transport)
            .await
    }
}
