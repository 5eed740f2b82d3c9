//! The mDNS responder, and the task that restarts it when its cache overflows.
//!
//! mdns-sd caches whatever anybody on the LAN announces. Its own limit is too high for a board, and it has no way to flush.

use crate::cluster_name::{self, ClusterName};
use crate::host::{self, Host};
use crate::mdns::{DuplicateAddresses, Scope, set};
use crate::peers::{MAX_ADDRESSES, Peer, Peers};
use crate::query::FreshDaemon;
use crate::{Announcement, addresses};
use mdns_sd::{
    DaemonEvent, IfKind, IfPredicate, Receiver, ResolvedService, ScopedIp, ServiceDaemon, ServiceEvent,
    ServiceInfo,
};
use model::Backoff;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

/// The service that boards announce.
const SERVICE: &str = "_bramble._tcp.local.";
/// Seconds between two looks of mdns-sd at the addresses of its interfaces: until then it neither sends nor receives at a new one.
const LOOK: u32 = 1;
/// The same while the board's addresses don't change. Each look lists the links of all containers.
const IDLE_LOOK: u32 = 60;
/// For so long after a change, more changes are expected.
const SETTLE_TIME: Duration = Duration::from_secs(5);
/// Cached records. A board has up to ten.
const MAX_RECORDS: i64 = 4096;
/// Timers of mdns-sd: it adds two whenever a cached record is announced again.
const MAX_TIMERS: i64 = 1 << 18;
/// Between two checks of these limits.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The same while the cache does not grow. The packet filter bounds what can arrive meanwhile.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// After a failure to start, which may last as long as the board runs.
const START_BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// After a failure to announce.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Between two warnings of restarts.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// For the announcements to be withdrawn.
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(500);

/// What this board announces.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Announced {
    pub announcement: Announcement,
    pub addresses: Vec<IpAddr>,
    pub listen: IpAddr,
}

/// A running mdns-sd that browses for boards.
struct Responder {
    daemon: FreshDaemon,
    interface_events: Receiver<DaemonEvent>,
    /// `None` with [`Scope::Names`].
    board_events: Option<Receiver<ServiceEvent>>,
}

impl Responder {
    fn start(interfaces: &IfPredicate, scope: Scope) -> Result<Self, mdns_sd::Error> {
        let daemon = FreshDaemon::start(interfaces)?;
        daemon.0.set_ip_check_interval(LOOK)?;
        Ok(Self {
            interface_events: daemon.0.monitor()?,
            board_events: match scope {
                Scope::Names => None,
                Scope::NamesAndBoards => Some(daemon.0.browse(SERVICE)?),
            },
            daemon,
        })
    }

    /// Waits until an interface gains or loses an address.
    async fn readdressed(&self) {
        while let Ok(event) = self.interface_events.recv_async().await {
            if matches!(event, DaemonEvent::IpAdd(_) | DaemonEvent::IpDel(_)) {
                return;
            }
        }
        std::future::pending().await
    }

    /// Has mdns-sd look at the interfaces often only after the board's addresses have changed. Never returns.
    async fn follow_addresses(&self, mut addresses: watch::Receiver<Vec<IpAddr>>) {
        // Both calls fail only if mdns-sd has ended.
        loop {
            while let Ok(Ok(())) = timeout(SETTLE_TIME, addresses.changed()).await {}
            let _ = self.daemon.0.set_ip_check_interval(IDLE_LOOK);

            if addresses.changed().await.is_err() {
                return std::future::pending().await;
            }
            let _ = self.daemon.0.set_ip_check_interval(LOOK);
        }
    }

    /// Waits until the cache exceeds its limits.
    async fn overflowed(&self) {
        let (mut records, mut has_grown) = (0, true);
        loop {
            sleep(if has_grown {
                CHECK_INTERVAL
            } else {
                IDLE_CHECK_INTERVAL
            })
            .await;
            let Ok(asked) = self.daemon.0.get_metrics() else {
                continue;
            };
            let metrics = asked.recv_async().await.unwrap_or_default();
            let cached = metrics.iter().filter(|(name, _)| name.starts_with("cached-"));
            let before = std::mem::replace(&mut records, cached.map(|(_, count)| count).sum::<i64>());
            has_grown = records > before;
            if records > MAX_RECORDS || metrics.get("timer").is_some_and(|timers| *timers > MAX_TIMERS) {
                return;
            }
        }
    }
}

/// The state that outlives a responder.
pub(crate) struct Supervisor {
    pub interfaces: IfPredicate,
    /// The board's addresses.
    pub addresses: watch::Receiver<Vec<IpAddr>>,
    /// This board's key.
    pub me: String,
    pub scope: Scope,
    pub announced: watch::Receiver<Option<Announced>>,
    pub cluster_name: watch::Receiver<Vec<ClusterName>>,
    pub table: Peers,
    pub peers: watch::Sender<Arc<Vec<Peer>>>,
    pub duplicates: watch::Sender<DuplicateAddresses>,
}

impl Supervisor {
    /// Runs until the sender of `stop` is dropped.
    pub async fn run(mut self, mut stop: oneshot::Receiver<()>) {
        let mut last_warning: Option<Instant> = None;
        let responder = loop {
            let responder = tokio::select! {
                _ = &mut stop => return,
                responder = start_with_retries(&self.interfaces, self.scope) => responder,
            };

            let is_first = last_warning.is_none();
            tokio::select! {
                biased;
                _ = &mut stop => break responder,
                () = Box::pin(self.serve(&responder, is_first)) => {}
            }

            if last_warning.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
                last_warning = Some(Instant::now());
                tracing::warn!("too many mDNS records are announced on the LAN, flushing the cache");
            }
            // Without interfaces it sends no goodbyes, so this board stays in others' caches.
            let _ = responder.daemon.0.disable_interface(IfKind::All);
            self.table.doubt_all(Instant::now());
        };

        if let Ok(done) = responder.daemon.0.shutdown() {
            let _ = timeout(GOODBYE_TIMEOUT, done.recv_async()).await;
        }
    }

    /// Announces and browses until the cache or the table of boards is full.
    async fn serve(&mut self, responder: &Responder, is_first: bool) {
        let (daemon, interfaces) = (&responder.daemon.0, self.interfaces.clone());
        let (host, hosts) = watch::channel(None);
        let (announced, name) = (self.announced.clone(), self.cluster_name.clone());
        tokio::select! {
            () = responder.overflowed() => {}
            () = responder.follow_addresses(self.addresses.clone()) => {}
            () = announce(responder, announced, &host, is_first) => {}
            () = host::keep(daemon.clone(), interfaces.clone(), hosts.clone()) => {}
            () = cluster_name::keep(daemon.clone(), interfaces.clone(), hosts.clone(), name) => {}
            () = self.browse(responder) => {}
        }
    }

    /// Follows other boards' announcements until the table is full.
    async fn browse(&mut self, responder: &Responder) {
        let Some(board_events) = &responder.board_events else {
            return std::future::pending().await;
        };
        while !self.table.is_full() {
            let is_news = tokio::select! {
                Ok(event) = board_events.recv_async() => self.apply(event),
                () = sleep(CHECK_INTERVAL), if self.table.has_unconfirmed() => false,
                else => return,
            };
            if self.table.expire(Instant::now()) || is_news {
                self.peers.send_replace(Arc::new(self.table.list()));
            }
        }
    }

    /// Takes an event; true if the table of boards has changed.
    fn apply(&mut self, event: ServiceEvent) -> bool {
        let service = match event {
            ServiceEvent::ServiceResolved(service) => service,
            ServiceEvent::ServiceRemoved(_, name) => return self.table.remove(&name),
            _ => return false,
        };
        let Some(peer) = read(&service) else { return false };
        if peer.announcement.board != self.me {
            return self.table.insert(&service.fullname, peer);
        }
        self.duplicates.send_if_modified(|known| {
            let is_news = peer.addresses.iter().any(|address| !known.contains(address));
            // A board has few addresses: a host that announces more is not a board.
            if known.len() > MAX_ADDRESSES {
                known.clear();
            }
            known.extend(peer.addresses.iter().take(MAX_ADDRESSES));
            is_news
        });
        false
    }
}

async fn start_with_retries(interfaces: &IfPredicate, scope: Scope) -> Responder {
    let mut backoff = START_BACKOFF;
    loop {
        match Responder::start(interfaces, scope) {
            Ok(responder) => return responder,
            Err(error) if backoff.is_reset() => {
                tracing::warn!(%error, "starting mDNS failed, retrying; stop any program that does not share UDP port 5353");
            }
            Err(_) => {}
        }
        sleep(backoff.advance()).await;
    }
}

/// Announces the board after each change, and passes its host name on to `host`. Ends with the sender of `wanted`.
async fn announce(
    responder: &Responder,
    mut wanted: watch::Receiver<Option<Announced>>,
    host: &watch::Sender<Option<Host>>,
    probe: bool,
) {
    // An address is announced only on interfaces that are known to be near it, so each change of theirs needs a new announcement.
    let mut readdressed = 0;
    let mut serial = Serial::default();
    loop {
        let announced = wanted.borrow_and_update().clone();
        let mut has_failed = false;
        if let Some(announced) = announced {
            let serial = serial.of(&announced.announcement);
            if responder.board_events.is_some()
                && let Err(error) = register(&responder.daemon.0, &announced, serial, probe)
            {
                tracing::warn!(%error, "announcing this board by mDNS failed, retrying");
                has_failed = true;
            }
            let wanted = Host {
                board: announced.announcement.board,
                hostname: announced.announcement.hostname,
                addresses: announced.addresses,
                readdressed,
            };
            set(host, Some(wanted));
        }
        tokio::select! {
            changed = wanted.changed() => if changed.is_err() { return },
            () = responder.readdressed() => readdressed += 1,
            () = sleep(RETRY_DELAY), if has_failed => {}
        }
    }
}

/// Numbers the changes of an announcement, so that its TXT record differs from all recent records.
///
/// mdns-sd does not report a record that is still in its cache. It also sends a known record without a probe, takes the echo
/// for a conflict with the next change, and renames the service. Either way, other boards would keep an outdated role.
#[derive(Default)]
struct Serial {
    last: Announcement,
    /// Wraps early, because mdns-sd remembers every record that it has probed.
    number: u8,
}

impl Serial {
    fn of(&mut self, announcement: &Announcement) -> u8 {
        if self.last != *announcement {
            self.last = announcement.clone();
            self.number = self.number.wrapping_add(1);
        }
        self.number
    }
}

/// `probe`: false after a restart. The name is this board's already, and a flood may force the next restart before a probe ends.
fn register(
    daemon: &ServiceDaemon,
    announced: &Announced,
    serial: u8,
    probe: bool,
) -> Result<(), mdns_sd::Error> {
    let Announcement { board, port, .. } = &announced.announcement;
    // Not its host name, which another one on the LAN may have.
    let host = format!("{board}.local.");
    let mut texts: Vec<(String, String)> = announced.announcement.texts().into_iter().collect();
    texts.push(("serial".to_owned(), serial.to_string()));
    let addresses = addresses::of_board(&announced.addresses, announced.listen);
    let mut service = ServiceInfo::new(SERVICE, board, &host, &addresses[..], *port, &texts[..])?;
    service.set_requires_probe(probe);
    daemon.register(service)
}

fn read(service: &ResolvedService) -> Option<Peer> {
    let text = |key: &str| {
        service
            .txt_properties
            .get_property_val_str(key)
            .map(str::to_owned)
    };
    Some(Peer {
        announcement: Announcement::read(service.port, text)?,
        addresses: service.addresses.iter().map(ScopedIp::to_ip_addr).collect(),
        since: Instant::now(),
    })
}

#[cfg(test)]
#[path = "responder_tests.rs"]
mod tests;
