//! The board's host name on the LAN, so that `ssh root@kitchen.local` reaches it.
//!
//! It is announced separately from the board: boards find each other by key, and are unaffected by name conflicts. The first holder
//! keeps a name (RFC 6762, section 9); the other uses its key, as in `kitchen-4f2a1c.local`, until the first has been gone for a while.
//! mdns-sd would count up instead, and rename a second `home-1` to `home-2`, which is another board.

use crate::addresses;
use crate::query::{FreshDaemon, addresses_of};
use mdns_sd::{DaemonEvent, IfPredicate, Receiver, ServiceDaemon, ServiceInfo};
use model::Backoff;
use std::net::IpAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// Addresses are announced with a service: with this one, as Avahi does, which says no more than that a computer is there.
const SERVICE: &str = "_workstation._tcp.local.";
/// The discard port.
const PORT: u16 = 9;
/// The longest label of a name in DNS.
const MAX_LABEL: usize = 63;
/// The number of characters of a board's key that distinguish boards with the same name.
const TELLING: usize = 6;
/// The first and the longest pause after an announcement that failed.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));
/// Between two questions whether another machine still has the host name.
const ASK_INTERVAL: Duration = Duration::from_secs(300);
/// The number of consecutive unanswered queries before the name counts as free: its holder may just be restarting.
const FREE_AFTER: u32 = 2;

/// A name and addresses to announce.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Host {
    pub(crate) board: String,
    pub(crate) hostname: String,
    pub(crate) addresses: Vec<IpAddr>,
    /// After each change of the interfaces' addresses it is announced anew.
    pub(crate) readdressed: u64,
}

impl Host {
    /// Its name in DNS; none if the host name can't be one. `taken`: another one on the LAN has it.
    fn name(&self, taken: bool) -> Option<String> {
        let own = label(&self.hostname)?;
        if !taken {
            return Some(format!("{own}.local."));
        }
        let key = label(&self.board)?;
        let key = &key[key.len().saturating_sub(TELLING)..];
        let kept = own[..own.len().min(MAX_LABEL - 1 - key.len())].trim_end_matches('-');
        Some(format!("{kept}-{key}.local."))
    }
}

/// A host name's first label, if DNS takes it for a host's.
pub fn label(hostname: &str) -> Option<String> {
    let label = hostname.split('.').next()?;
    let plain = label
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let ends = label.starts_with('-') || label.ends_with('-');
    (plain && !ends && (1..=MAX_LABEL).contains(&label.len())).then(|| label.to_ascii_lowercase())
}

/// Decides by which name the wanted host is announced: its own, or the other one while a machine on the LAN has that. Ends with the sender of
/// `wanted`.
pub(crate) async fn keep(
    first: ServiceDaemon,
    interfaces: IfPredicate,
    mut wanted: watch::Receiver<Option<Host>>,
) {
    let Ok(mut events) = first.monitor() else { return };
    // Replaces the first daemon, which never announces a lost name again.
    let mut fresh: Option<FreshDaemon> = None;
    // The host name that another one has.
    let mut taken = None;
    loop {
        let daemon = fresh.as_ref().map_or(&first, |fresh| &fresh.0);
        let host = wanted.borrow_and_update().clone();
        let Some(host) = host else {
            match wanted.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        };
        let is_taken = taken.as_ref() == Some(&host.hostname);
        tokio::select! {
            changed = wanted.changed() => if changed.is_err() { return },
            () = announce(daemon, &events, &host, is_taken) => {
                tracing::warn!(name = host.hostname, "another machine on the LAN uses this board's host name");
                // Takes back what mdns-sd has announced instead.
                withdraw(daemon, &host);
                taken = Some(host.hostname);
            },
            (next, news) = regain(&interfaces, &host), if is_taken => {
                withdraw(daemon, &host);
                (fresh, events, taken) = (Some(next), news, None);
            }
        }
    }
}

/// Announces a host, again whenever that fails or the board has another address. Ends once another machine turns out to have its own name.
async fn announce(daemon: &ServiceDaemon, events: &Receiver<DaemonEvent>, host: &Host, is_taken: bool) {
    let Some(name) = host.name(is_taken) else {
        return std::future::pending().await;
    };
    let own = (!is_taken).then_some(name.as_str());
    let mut backoff = BACKOFF;
    loop {
        let announced = register(daemon, host, &name);
        match &announced {
            Ok(()) => backoff.reset(),
            Err(error) if backoff.is_reset() => {
                tracing::warn!(%error, name, "announcing the host name by mDNS failed, retrying");
            }
            Err(_) => {}
        }
        tokio::select! {
            lost = is_lost(events, own) => if lost { return },
            () = sleep(backoff.delay()), if announced.is_err() => { backoff.advance(); }
        }
    }
}

/// Waits until mdns-sd reports that another machine has the board's `own` name (true), or that the board has a new address.
async fn is_lost(events: &Receiver<DaemonEvent>, own: Option<&str>) -> bool {
    while let Ok(event) = events.recv_async().await {
        match event {
            DaemonEvent::NameChange(change) if Some(change.original.as_str()) == own => return true,
            // This one may notice it later than the one that announces the board.
            DaemonEvent::IpAdd(_) => return false,
            _ => {}
        }
    }
    // The daemon is shut down.
    std::future::pending().await
}

/// Waits until no other machine has the host name any more. Returns what can announce it.
async fn regain(interfaces: &IfPredicate, host: &Host) -> (FreshDaemon, Receiver<DaemonEvent>) {
    let Some(name) = host.name(false) else {
        return std::future::pending().await;
    };
    let mut silent = 0;
    loop {
        sleep(ASK_INTERVAL).await;
        let found = addresses_of(interfaces, &name).await;
        silent = if found.is_ok_and(|found| found.is_empty()) {
            silent + 1
        } else {
            0
        };
        if silent >= FREE_AFTER
            && let Ok(fresh) = FreshDaemon::start(interfaces)
            && let Ok(events) = fresh.0.monitor()
        {
            return (fresh, events);
        }
    }
}

fn withdraw(daemon: &ServiceDaemon, host: &Host) {
    let _ = daemon.unregister(&format!("{}.{SERVICE}", host.board));
}

fn register(daemon: &ServiceDaemon, host: &Host, name: &str) -> Result<(), mdns_sd::Error> {
    let no_texts: [(&str, &str); 0] = [];
    daemon.register(ServiceInfo::new(
        SERVICE,
        &host.board,
        name,
        &addresses::of_host(&host.addresses)[..],
        PORT,
        &no_texts[..],
    )?)
}

#[cfg(test)]
#[path = "host_tests.rs"]
mod tests;
