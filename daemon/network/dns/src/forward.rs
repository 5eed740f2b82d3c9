//! DNS forwarding: one query, several upstream servers, one deadline.
//!
//! The first server gets a one-second head start, then the next is queried too; the first answer wins. After an error response, the
//! next server is queried immediately. Every query is sent with a random ID and source port, and only a matching response from the same
//! server is accepted.

use std::{
    collections::VecDeque,
    error::Error,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use nftables::KernelError;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpSocket, UdpSocket},
    time::{Instant, sleep_until, timeout_at},
};

use crate::{
    message::{LARGE, Question, Verdict, with_id},
    resolvers,
};

/// Less than the five seconds after which clients retry.
const TIMEOUT: Duration = Duration::from_secs(4);
/// Before the next server is asked too.
const HEAD_START: Duration = Duration::from_secs(1);
/// The maximum number of upstream queries for one query.
const ATTEMPTS: usize = 4;

/// The reason why a server gave no answer.
type Failure = Box<dyn Error + Send + Sync>;

/// The transport on which a query arrived, and is forwarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Transport {
    /// As a datagram.
    Udp,
    /// In a stream, where an answer may be of any length.
    Tcp,
}

/// The network that servers are asked from.
#[derive(Debug, Clone)]
pub enum Source {
    /// The board's own network, for the board's own servers.
    Board,
    /// A task's: only from there its networks' addresses are reached.
    Task(PathBuf),
}

/// Forwards a query, and returns the response for the client: unchanged, or `SERVFAIL` if no server answers.
pub async fn ask(
    asked: &Question,
    question: &[u8],
    servers: &[SocketAddr],
    from: &Source,
    transport: Transport,
) -> Vec<u8> {
    let deadline = Instant::now() + TIMEOUT;
    let attempts = if servers.is_empty() { 0 } else { ATTEMPTS };
    let mut waiting: VecDeque<SocketAddr> = servers.iter().copied().cycle().take(attempts).collect();
    let mut under_way = FuturesUnordered::new();
    let mut helpless = None;
    let mut next = Instant::now();
    while !(waiting.is_empty() && under_way.is_empty()) {
        tokio::select! {
            biased;
            Some(outcome) = under_way.next(), if !under_way.is_empty() => match outcome {
                Some((Verdict::Final, answer)) => return answer,
                Some((Verdict::Failed, answer)) => { helpless = Some(answer); next = Instant::now(); }
                None => next = Instant::now(),
            },
            () = sleep_until(deadline) => break,
            () = sleep_until(next), if !waiting.is_empty() => if let Some(server) = waiting.pop_front() {
                under_way.push(one(asked, question, server, from, transport, deadline));
                next = Instant::now() + HEAD_START;
            },
        }
    }
    helpless.unwrap_or_else(|| asked.server_failure())
}

/// One server's response, with the client's ID; `None` if the server is unreachable or misses the deadline.
async fn one(
    asked: &Question,
    question: &[u8],
    server: SocketAddr,
    from: &Source,
    transport: Transport,
    deadline: Instant,
) -> Option<(Verdict, Vec<u8>)> {
    let number = rand::random();
    let question = with_id(question, number);
    let exchange = async {
        match transport {
            Transport::Udp => by_datagram(asked, number, &question, server, from).await,
            Transport::Tcp => by_stream(asked, number, &question, server, from).await,
        }
    };
    match timeout_at(deadline, exchange).await {
        Ok(Ok((verdict, answer))) => Some((verdict, with_id(&answer, asked.number()))),
        Ok(Err(error)) => {
            tracing::debug!(%server, %error, "asking a resolver failed");
            None
        }
        Err(_) => None,
    }
}

async fn by_datagram(
    asked: &Question,
    number: u16,
    question: &[u8],
    server: SocketAddr,
    from: &Source,
) -> Result<(Verdict, Vec<u8>), Failure> {
    let socket = from
        .open(move || {
            let any: SocketAddr = match server {
                SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
                SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
            };
            let socket = std::net::UdpSocket::bind(any)?;
            socket.set_nonblocking(true)?;
            UdpSocket::from_std(socket)
        })
        .await?;
    // The kernel then drops what others send.
    socket.connect(server).await?;
    socket.send(question).await?;
    // One extra byte, to detect an oversized response.
    let mut buffer = vec![0; usize::from(LARGE) + 1];
    loop {
        let length = socket.recv(&mut buffer).await?;
        let Some(verdict) = buffer
            .get(..length)
            .and_then(|answer| asked.verdict_on(number, answer))
        else {
            continue;
        };
        if length > usize::from(asked.limit()) {
            return Ok((verdict, asked.truncated()));
        }
        buffer.truncate(length);
        return Ok((verdict, buffer));
    }
}

async fn by_stream(
    asked: &Question,
    number: u16,
    question: &[u8],
    server: SocketAddr,
    from: &Source,
) -> Result<(Verdict, Vec<u8>), Failure> {
    let socket = from
        .open(move || match server {
            SocketAddr::V4(_) => TcpSocket::new_v4(),
            SocketAddr::V6(_) => TcpSocket::new_v6(),
        })
        .await?;
    let mut stream = socket.connect(server).await?;
    stream.write_all(&framed(question)).await?;
    let length = stream.read_u16().await?;
    let mut answer = vec![0; length.into()];
    stream.read_exact(&mut answer).await?;
    match asked.verdict_on(number, &answer) {
        Some(verdict) => Ok((verdict, answer)),
        None => Err("the response does not match the query".into()),
    }
}

/// A message with the length prefix used over TCP.
pub fn framed(message: &[u8]) -> Vec<u8> {
    // No message of ours is longer than a datagram can be, and others' came in such a frame.
    let length = u16::try_from(message.len()).unwrap_or(u16::MAX);
    [&length.to_be_bytes()[..], message].concat()
}

impl Source {
    /// Opens a socket in the board's or a task's namespace; it can then be used from any thread.
    async fn open<T: Send + 'static>(
        &self,
        open: impl FnOnce() -> std::io::Result<T> + Send + 'static,
    ) -> Result<T, KernelError> {
        match self {
            Source::Board => open().map_err(KernelError::when("opening", "a socket")),
            Source::Task(path) => {
                nftables::netns::inside(path, || open().map_err(KernelError::when("opening", "a socket")))
                    .await
            }
        }
    }

    /// The servers to ask, and the network to ask them from: those that a service chose, else the board's.
    pub async fn servers(
        chosen: &[std::net::IpAddr],
        netns: &Path,
        resolv_conf: &Path,
    ) -> (Source, Vec<SocketAddr>) {
        if chosen.is_empty() {
            return (Source::Board, resolvers::of_resolv_conf(resolv_conf).await);
        }
        (Source::Task(netns.to_owned()), resolvers::chosen(chosen))
    }
}
