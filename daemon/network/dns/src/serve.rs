//! One server: datagrams and streams in, answers out.
//!
//! Names of the cluster are answered on the spot. Questions for other servers, or for a newer network map, wait in tasks of their own, as many
//! at a time as [`FORWARDED`]: a container that asks more gets `SERVFAIL` at once, and its neighbours lose nothing.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use model::network_map::NetworkMap;
use model::route::RouteNames;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout, timeout_at},
};

use crate::{
    forward::{Source, Transport, framed},
    lan,
    loop_guard::LoopGuard,
    message::{LARGE, Parsed, Question, parse},
    resolvers::{ADDRESS, PORT},
    sockets::Sockets,
    state::TaskNamespace,
    zone::{TaskDns, Zone},
};

/// Questions of one task that others are being asked.
const FORWARDED: usize = 128;
/// Streams of one task.
const STREAMS: usize = 32;
/// Before a stream that says nothing is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// After a socket's error, which may last.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// A server that is to end goes on until no question has come for this long.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(100);
/// The longest time by which the board's network map may come after a task that has a place in it.
const NETWORK_MAP_LAG: Duration = Duration::from_secs(4);
/// The longest time by which the map may say later than `docker start` that a container runs: the news goes by way of the leader. The name of a
/// container that is really stopped takes so long.
const START_LAG: Duration = Duration::from_secs(1);

/// A server, but for its sockets.
pub trait Server: Send + Sync + 'static {
    /// The answer, if it needs no waiting.
    fn answer_now(&self, asked: &Question, transport: Transport) -> Option<Vec<u8>>;

    /// The answer to any other question.
    fn answer_later(
        &self,
        asked: &Question,
        question: &[u8],
        transport: Transport,
    ) -> impl Future<Output = Vec<u8>> + Send;

    /// Answers a question, which may take a while.
    fn answer(
        &self,
        asked: &Question,
        question: &[u8],
        transport: Transport,
    ) -> impl Future<Output = Vec<u8>> + Send {
        async move {
            match self.answer_now(asked, transport) {
                Some(answer) => answer,
                None => self.answer_later(asked, question, transport).await,
            }
        }
    }
}

/// A task's server, but for its sockets.
pub struct TaskServer {
    /// The board's networks; none before the first network map.
    network_map: watch::Receiver<Option<Arc<NetworkMap>>>,
    /// The routes' names.
    routes: watch::Receiver<Arc<RouteNames>>,
    /// The task's own part of the answers.
    dns: watch::Receiver<Arc<TaskDns>>,
    /// The task's namespace.
    namespace: TaskNamespace,
    /// Count questions for IPv4 and IPv6 addresses, so that these take turns.
    turns: [AtomicUsize; 2],
    forwarded: Semaphore,
    on_lan: Semaphore,
    /// The task may be the board's name server, and have this server as its upstream.
    guard: LoopGuard,
    /// Until then a name that is not found may be one of a network that the board has not received yet.
    settled: Instant,
}

/// Serves until `stop` is sent to or dropped: if sent to, all who have asked get their answers. When this is over, no socket is left.
pub async fn serve(sockets: Sockets, server: Arc<impl Server>, mut stop: oneshot::Receiver<()>) {
    let Sockets { udp, tcp } = sockets;
    let udp = Arc::new(udp);
    let (mut work, streams) = (JoinSet::new(), Arc::new(Semaphore::new(STREAMS)));
    // One byte more, to tell what is too long from what just fits.
    let mut buffer = vec![0; usize::from(LARGE) + 1];
    let graceful = loop {
        tokio::select! {
            stopped = &mut stop => break stopped.is_ok(),
            Some(_) = work.join_next(), if !work.is_empty() => {}
            came = udp.recv_from(&mut buffer) => match came {
                Ok((length, asker)) => {
                    let question = buffer.get(..length).filter(|_| length <= usize::from(LARGE));
                    datagram(&server, &udp, question.unwrap_or_default(), asker, &mut work).await;
                }
                Err(error) => pause(&error).await,
            },
            came = tcp.accept() => match came {
                Ok((stream, _)) => if work.len() < FORWARDED + STREAMS && let Ok(place) = streams.clone().try_acquire_owned() {
                    let server = server.clone();
                    work.spawn(async move { streamed(&*server, stream, place).await });
                },
                Err(error) => pause(&error).await,
            },
        }
    };
    // Streams from now on go to who serves next.
    drop(tcp);
    // The kernel passes over a connected socket if another one listens at the same port: who asks from now on is answered there.
    if graceful && udp.connect((ADDRESS, PORT)).await.is_ok() {
        while let Ok(Ok((length, asker))) = timeout(DRAIN_TIMEOUT, udp.recv_from(&mut buffer)).await {
            let question = buffer.get(..length).unwrap_or_default();
            datagram(&server, &udp, question, asker, &mut work).await;
        }
        while work.join_next().await.is_some() {}
    }
    work.shutdown().await;
}

async fn pause(error: &std::io::Error) {
    tracing::debug!(%error, "using a name server's socket failed");
    sleep(RETRY_DELAY).await;
}

async fn datagram(
    server: &Arc<impl Server>,
    udp: &Arc<UdpSocket>,
    question: &[u8],
    asker: SocketAddr,
    work: &mut JoinSet<()>,
) {
    let answer = match parse(question) {
        Parsed::Invalid => return,
        Parsed::Rejected(answer) => answer,
        Parsed::Question(asked) => match server.answer_now(&asked, Transport::Udp) {
            Some(answer) => answer,
            None if work.len() >= FORWARDED + STREAMS => asked.server_failure(),
            None => {
                let (server, udp, question) = (server.clone(), udp.clone(), question.to_vec());
                work.spawn(async move {
                    let answer = server.answer_later(&asked, &question, Transport::Udp).await;
                    let _ = udp.send_to(&answer, asker).await;
                });
                return;
            }
        },
    };
    // An asker that went away, or one whose buffer is full, asks again if it cares.
    let _ = udp.try_send_to(&answer, asker);
}

/// Serves one stream, question by question, until it is closed, silent or nonsense.
async fn streamed(server: &impl Server, mut stream: TcpStream, _place: OwnedSemaphorePermit) {
    while let Ok(Some(question)) = timeout(IDLE_TIMEOUT, next(&mut stream)).await {
        let answer = match parse(&question) {
            Parsed::Invalid => return,
            Parsed::Rejected(answer) => answer,
            Parsed::Question(asked) => server.answer(&asked, &question, Transport::Tcp).await,
        };
        let written = timeout(IDLE_TIMEOUT, stream.write_all(&framed(&answer))).await;
        if !matches!(written, Ok(Ok(()))) {
            return;
        }
    }
}

async fn next(stream: &mut TcpStream) -> Option<Vec<u8>> {
    let length = stream.read_u16().await.ok().filter(|length| *length <= LARGE)?;
    let mut question = vec![0; length.into()];
    stream.read_exact(&mut question).await.ok()?;
    Some(question)
}

impl TaskServer {
    /// A server for a task that has just come, or that a new daemon took over.
    pub fn new(
        network_map: watch::Receiver<Option<Arc<NetworkMap>>>,
        routes: watch::Receiver<Arc<RouteNames>>,
        dns: watch::Receiver<Arc<TaskDns>>,
        namespace: TaskNamespace,
    ) -> Self {
        TaskServer {
            network_map,
            routes,
            dns,
            namespace,
            turns: Default::default(),
            forwarded: Semaphore::new(FORWARDED),
            on_lan: Semaphore::new(lan::AT_ONCE),
            guard: LoopGuard::new(),
            settled: Instant::now() + NETWORK_MAP_LAG,
        }
    }

    /// Looks at the task's names by a network map.
    fn with_zone<T>(&self, network_map: Option<Arc<NetworkMap>>, look: impl FnOnce(&Zone<'_>) -> T) -> T {
        let dns = self.dns.borrow().clone();
        look(&Zone {
            network_map: &network_map.unwrap_or_default(),
            dns: &dns,
        })
    }

    /// The same by the newest map.
    fn with_newest_zone<T>(&self, look: impl FnOnce(&Zone<'_>) -> T) -> T {
        let network_map = self.network_map.borrow().clone();
        self.with_zone(network_map, look)
    }

    /// The zone's answer; none if the name is not the cluster's.
    fn answer_by(&self, zone: &Zone<'_>, asked: &Question, transport: Transport) -> Option<Vec<u8>> {
        let limit = match transport {
            Transport::Udp => asked.limit(),
            Transport::Tcp => u16::MAX,
        };
        // Each kind by itself, for callers ask AAAA beside A: with two tasks the same one would always be the first.
        let [ipv4, ipv6] = &self.turns;
        let turns = if asked.is_for_ipv6() { ipv6 } else { ipv4 };
        let Some(answer) = asked.answer(zone, turns.load(Ordering::Relaxed), limit) else {
            return self.answer_for_route(zone, asked);
        };
        turns.fetch_add(usize::from(asked.is_for_addresses()), Ordering::Relaxed);
        Some(answer)
    }

    /// The answer for a route's name. Records such as MX and TXT are left to the domain's own servers.
    fn answer_for_route(&self, zone: &Zone<'_>, asked: &Question) -> Option<Vec<u8>> {
        let routes = self.routes.borrow().clone();
        let is_route = asked.may_yield_addresses() && routes.names.contains(&asked.name()?);
        // A task on the LAN can't reach its own board there, and that board may hold the floating address.
        let floating = routes.floating.filter(|_| zone.dns.on_lan.is_none());
        let address = floating.unwrap_or(self.namespace.gateway);
        // A network that the map still lacks may have the name as an alias.
        (is_route && zone.is_whole() && !zone.is_closed()).then(|| asked.with_addresses(&[address]))
    }

    /// Waits a while for a map that has all of the task's networks, and in which the container runs that is asked for.
    async fn wait_for_map(&self, asked: &Question) {
        let until = match self.with_newest_zone(|zone| zone.is_whole()) {
            true => Instant::now() + START_LAG,
            false => self.settled,
        };
        let is_enough = |zone: &Zone<'_>| zone.is_whole() && !asked.is_for_stopped_container(zone);
        let mut network_map = self.network_map.clone();
        let enough = network_map.wait_for(|network_map| self.with_zone(network_map.clone(), is_enough));
        // Without it, the answer is that of the map that is there.
        let _ = timeout_at(until, enough).await;
    }
}

impl Server for TaskServer {
    /// The answer, if the question is about a name of the cluster and no newer map is worth waiting for.
    fn answer_now(&self, asked: &Question, transport: Transport) -> Option<Vec<u8>> {
        self.with_newest_zone(|zone| match asked.is_for_stopped_container(zone) {
            true => None,
            false => self
                .answer_by(zone, asked, transport)
                .or_else(|| self.guard.answer_probe(asked)),
        })
    }

    /// The answer of a newer map if the board is about to get one, else that of other servers.
    async fn answer_later(&self, asked: &Question, question: &[u8], transport: Transport) -> Vec<u8> {
        let Ok(_place) = self.forwarded.try_acquire() else {
            return asked.server_failure();
        };
        self.wait_for_map(asked).await;
        if let Some(answer) = self.with_newest_zone(|zone| self.answer_by(zone, asked, transport)) {
            return answer;
        }
        let resolvers = self.dns.borrow().resolvers.clone();
        // The board's own servers would carry out what its packet filter keeps in. Those that the service chose are asked from the
        // task's network, and so reached only if they are in it.
        let is_closed = self.with_newest_zone(|zone| zone.is_closed());
        if resolvers.is_empty() && is_closed {
            return asked.server_failure();
        }
        let (from, servers) =
            Source::servers(&resolvers, &self.namespace.path, &self.namespace.resolv_conf).await;
        let forwarded = self.guard.forward(asked, question, &servers, &from, transport);
        match asked.lan_host().filter(|_| !is_closed) {
            Some(name) => Box::pin(lan::answer(asked, &name, &self.on_lan, forwarded)).await,
            None => forwarded.await,
        }
    }
}
