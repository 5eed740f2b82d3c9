//! A board's part in the election: feeds it with packets, leases and the board's state, and carries out its decisions.

use crate::arp::Arp;
use crate::claim::{self, Key, Rank};
use crate::dhcp::{self, Lease, Outcome};
use crate::election::{Action, Election};
use crate::kernel::Interface;
use crate::links::choose;
use crate::{Link, Mac, Problem, own_mac};
use model::{FloatingHolder, FloatingSetting, Hidden};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The address's lifetime in the kernel, and the time between its renewals.
const LIFETIME: Duration = Duration::from_secs(4);
const RENEW_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping daemon waits for a successor.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(700);
/// The lifetime that a stopping daemon leaves to the address if there is no successor: published ports answer during a restart.
const RESTART_LIFETIME: Duration = Duration::from_secs(15);
/// After a failure of the kernel or of DHCP.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// [`check`] sends so many probes, this far apart. A phone in power saving answers late.
const PROBES: usize = 4;
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
const EVERYBODY: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::BROADCAST), claim::PORT);

/// What stays the same while a board takes part.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster's setting.
    pub setting: FloatingSetting,
    /// Authenticates the members' claims.
    pub secret: Hidden<String>,
    /// The cluster's id, from which its DHCP client's identity follows.
    pub cluster_id: String,
    /// The host name of that client.
    pub dhcp_name: String,
    /// The address that was leased last.
    pub leased: Option<Ipv4Addr>,
    /// This node's id.
    pub node: String,
    /// This board's name.
    pub hostname: String,
}

impl Config {
    /// The cluster's MAC address, also that of its DHCP client.
    pub fn mac(&self) -> Mac {
        dhcp::mac_of(&self.cluster_id)
    }
}

/// The board's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Board {
    /// Its links.
    pub links: Vec<Link>,
    /// The address by which other boards know it.
    pub advertised: IpAddr,
    /// False until it serves the published ports.
    pub ready: bool,
    /// A board that is not healthy holds the address only while no healthy one can.
    pub healthy: bool,
    /// True of a manager.
    pub manager: bool,
}

/// The floating address as this board sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The address, once it is known.
    pub address: Option<Ipv4Addr>,
    /// The board that answers there.
    pub holder: Option<FloatingHolder>,
    /// What is wrong.
    pub problem: Option<Problem>,
}

/// The reason why a board stops taking part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The daemon stops, and hands the address over.
    Shutdown,
    /// The setting or the membership has changed, and the board releases the address.
    Changed,
}

type Stopping<'a> = Pin<&'a mut (dyn Future<Output = Stop> + Send)>;
type Report<'a> = &'a (dyn Fn(Status) + Send + Sync);
type Exchange = Pin<Box<dyn Future<Output = Outcome> + Send>>;

/// Checks that the address is in a subnet of this board, and that no machine there uses it. Takes a second.
///
/// # Errors
/// The reason why the address is unsuitable.
pub async fn check(address: Ipv4Addr) -> Result<(), Problem> {
    let links = crate::links();
    let link = choose(&links, FloatingSetting::Fixed(address), address.into())?;
    let failed = |error: io::Error| Problem::Kernel(error.to_string());
    let arp = Arp::open(link).map_err(failed)?;
    for _ in 0..PROBES {
        arp.probe(address).map_err(failed)?;
        let answer = async {
            loop {
                if let Some((mac, _)) = arp.receive().await.filter(|(_, sender)| *sender == address) {
                    return mac;
                }
            }
        };
        if let Ok(mac) = timeout(PROBE_INTERVAL, answer).await {
            return Err(Problem::InUse(address, mac));
        }
    }
    Ok(())
}

/// Takes part in the election until `stop`. Calls `report` often, also without a change.
pub async fn run(
    config: &Config,
    mut board: watch::Receiver<Board>,
    report: Report<'_>,
    mut stop: Stopping<'_>,
) {
    let mut address = config.setting.fixed().or(config.leased);
    loop {
        let chosen = chosen_link(config, &board.borrow_and_update());
        let problem = match chosen.map(|link| Participant::open(config, link, address)) {
            Ok(Ok(mut participant)) => {
                let ended = participant.serve(&mut board, report, stop.as_mut()).await;
                participant.release().await;
                address = participant.election.address().or(address);
                match ended {
                    Ok(Some(_)) => return,
                    Ok(None) => continue,
                    Err(error) => Problem::Kernel(error.to_string()),
                }
            }
            Ok(Err(error)) => Problem::Kernel(error.to_string()),
            Err(problem) => problem,
        };
        let (holder, problem) = (None, Some(problem));
        report(Status {
            address,
            holder,
            problem,
        });
        tokio::select! {
            _ = &mut stop => return,
            Ok(()) = board.changed() => {}
            () = sleep(RETRY_DELAY) => {}
        }
    }
}

fn chosen_link(config: &Config, board: &Board) -> Result<Link, Problem> {
    choose(&board.links, config.setting, board.advertised).cloned()
}

/// The state of the DHCP client.
struct Leasing {
    client: dhcp::Client,
    exchange: Option<Exchange>,
    due: Instant,
    /// A new lease whose address has not passed the probes yet.
    unproven: Option<Lease>,
    /// The end of the last lease that this board got.
    expires: Instant,
    failure: Option<String>,
}

/// A board that takes part on one link.
struct Participant<'a> {
    config: &'a Config,
    link: Link,
    key: Key,
    claims: UdpSocket,
    arp: Arp,
    interface: Interface,
    election: Election,
    leasing: Option<Leasing>,
    /// The address in the kernel, and the time of its next renewal.
    added: Option<(Ipv4Addr, Instant)>,
    /// The address that an earlier daemon may have left in the kernel.
    leftover: Option<Ipv4Addr>,
    /// When another board last claimed the address.
    contested: Option<Instant>,
}

impl<'a> Participant<'a> {
    fn open(config: &'a Config, link: Link, address: Option<Ipv4Addr>) -> io::Result<Self> {
        let (now, address) = (Instant::now(), address.filter(|address| link.fits(*address)));
        let leasing = (config.setting == FloatingSetting::Dhcp).then(|| Leasing {
            client: dhcp::Client {
                link: link.clone(),
                mac: config.mac(),
                hostname: config.dhcp_name.clone(),
            },
            exchange: None,
            due: now,
            unproven: None,
            expires: now,
            failure: None,
        });
        Ok(Self {
            config,
            key: Key::new(config.secret.reveal(), config.setting),
            claims: claim::broadcast_socket(&link, claim::PORT, false)?,
            arp: Arp::open(&link)?,
            interface: Interface::open(&link)?,
            election: Election::new(config.node.clone(), config.hostname.clone(), address, now),
            leasing,
            added: None,
            leftover: address,
            contested: None,
            link,
        })
    }

    /// Takes part until `stop`; `None` if the board needs another link.
    async fn serve(
        &mut self,
        board: &mut watch::Receiver<Board>,
        report: Report<'_>,
        mut stop: Stopping<'_>,
    ) -> io::Result<Option<Stop>> {
        loop {
            let state = board.borrow_and_update().clone();
            if chosen_link(self.config, &state).as_ref() != Ok(&self.link) {
                return Ok(None);
            }
            let rank = Rank {
                healthy: state.healthy,
                wired: self.link.wired,
                manager: state.manager,
            };
            self.election
                .set_rank(state.ready.then_some(rank), Instant::now());
            self.act().await?;
            report(self.status());
            let stopped = tokio::select! {
                biased;
                stopped = &mut stop => stopped,
                Ok(()) = board.changed() => {
                    continue;
                }
                () = self.listen(&state.links) => continue,
            };
            if stopped == Stop::Shutdown {
                // The board must not go on after `stop`, whatever fails.
                let _ = self.hand_over(&state.links).await;
            }
            return Ok(Some(stopped));
        }
    }

    /// Waits for the next packet, lease or deadline, and passes it on to the election. Cancel safe.
    async fn listen(&mut self, links: &[Link]) {
        let mut datagram = [0; claim::MAX_SIZE];
        let exchange = self
            .leasing
            .as_mut()
            .and_then(|leasing| leasing.exchange.as_mut());
        let leased = async {
            match exchange {
                Some(exchange) => exchange.await,
                None => std::future::pending().await,
            }
        };
        // Packets come first: after a stall, they show that the holder was not silent.
        tokio::select! {
            biased;
            received = self.claims.recv_from(&mut datagram) => {
                if let Ok((length, from)) = received {
                    self.hear(&datagram[..length], from);
                }
            }
            sender = self.arp.receive() => {
                // A board's kernel also answers on its other interfaces to the same LAN.
                if let Some((mac, address)) = sender.filter(|(mac, _)| links.iter().all(|link| link.mac() != *mac)) {
                    self.election.hear_arp(mac, address, Instant::now());
                }
            }
            outcome = leased => self.take_lease(outcome),
            () = sleep_until(self.election.wake_at()) => {}
        }
    }

    fn hear(&mut self, datagram: &[u8], from: SocketAddr) {
        let Some(claim) = self
            .key
            .open(datagram)
            .filter(|claim| claim.node != self.config.node)
        else {
            return;
        };
        let now = Instant::now();
        self.contested = Some(now);
        if let Some(reply) = self.election.hear(claim, now) {
            self.send(&reply, from);
        }
    }

    /// Carries out what is due. The kernel has the address before it is announced.
    async fn act(&mut self) -> io::Result<()> {
        let now = Instant::now();
        let actions = self.election.tick(now);
        let wanted = self.election.address().filter(|_| self.election.holds());
        if self.added.is_some_and(|(added, _)| Some(added) != wanted) {
            self.release().await;
        }
        if let Some(address) = wanted
            && self.added.is_none_or(|(_, due)| now >= due)
        {
            if self.added.is_none() {
                self.take_own_mac(address).await;
            }
            self.interface.add(address, LIFETIME).await?;
            // A late frame of the last holder may have drawn the cluster's MAC address back to that board's port.
            if own_mac::fits(&self.link) {
                let _ = self.arp.remind_switch(address);
            }
            self.leftover = None;
            if self.added.replace((address, now + RENEW_INTERVAL)).is_none() {
                tracing::info!(%address, link = self.link.name, "this board holds the floating address");
            }
        }
        if self.election.holder(now).is_some()
            && let Some(leftover) = self.leftover.take()
        {
            self.interface.remove(leftover).await;
            own_mac::stop_rewriting().await;
        }
        for action in &actions {
            self.send(action, EVERYBODY);
        }
        self.start_lease(now);
        Ok(())
    }

    /// Answers with the cluster's MAC address if the link and the kernel allow that, and otherwise with the board's.
    async fn take_own_mac(&mut self, address: Ipv4Addr) {
        if !own_mac::fits(&self.link) {
            return;
        }
        let (mac, interface, link) = (self.config.mac(), &self.interface, &self.link);
        let taken = async {
            interface.accept(mac).await?;
            own_mac::rewrite(link, address, mac)
                .await
                .map_err(io::Error::other)
        };
        if let Err(error) = taken.await {
            tracing::warn!(%error, "giving the floating address its own MAC address failed, so it has the board's");
        }
    }

    /// A packet that can't be sent is like one that is lost.
    fn send(&self, action: &Action, to: SocketAddr) {
        let sent = match action {
            Action::Broadcast(claim) | Action::Reply(claim) => {
                self.claims.try_send_to(&self.key.seal(claim), to)
            }
            Action::Probe(address) => self.arp.probe(*address),
            Action::Announce(address) => self.arp.announce(*address),
        };
        if let Err(error) = sent {
            tracing::debug!(%error, "sending a packet for the floating address failed");
        }
    }

    /// The holder renews the lease. So does a board that finds the address in use: the server may have given it away.
    fn start_lease(&mut self, now: Instant) {
        let Some(leasing) = &mut self.leasing else { return };
        let (holds, in_use) = (self.election.holds(), self.election.conflict(now).is_some());
        if holds {
            leasing.unproven = None;
        }
        if !holds && !in_use {
            (leasing.exchange, leasing.failure) = (None, None);
        } else if leasing.exchange.is_none() && (now >= leasing.due || leasing.unproven.is_some()) {
            let address = self.election.address();
            let declined = leasing
                .unproven
                .take()
                .filter(|lease| Some(lease.address) == address);
            leasing.exchange = Some(Box::pin(leasing.client.clone().lease(address, declined)));
        }
    }

    /// The address stays in use while no server answers: after a power cut, the boards may start before the router.
    fn take_lease(&mut self, outcome: Outcome) {
        let Some(leasing) = &mut self.leasing else { return };
        let now = Instant::now();
        (leasing.exchange, leasing.due) = (None, now + RETRY_DELAY);
        match outcome {
            Outcome::Leased(lease) => {
                (leasing.due, leasing.expires) = (now + lease.duration / 2, now + lease.duration);
                leasing.unproven = Some(lease).filter(|lease| Some(lease.address) != self.election.address());
                leasing.failure = None;
                self.election.set_address(Some(lease.address), now);
            }
            Outcome::Refused => {
                leasing.expires = now;
                self.election.set_address(None, now);
            }
            Outcome::Failed(reason) => leasing.failure = (now >= leasing.expires).then_some(reason),
        }
    }

    fn status(&self) -> Status {
        let (now, address) = (Instant::now(), self.election.address());
        let holder = self.election.holder(now).filter(|claim| claim.address.is_some());
        let conflict = address.zip(self.election.conflict(now));
        let no_lease = || self.leasing.as_ref()?.failure.clone().map(Problem::NoLease);
        Status {
            address,
            holder: holder.map(|claim| FloatingHolder {
                id: claim.node.clone(),
                hostname: claim.hostname.clone(),
                // A holder without a rank is being replaced, and names should not flap for that moment.
                manager: claim.rank.is_none_or(|rank| rank.manager),
            }),
            problem: conflict
                .map(|(address, mac)| Problem::InUse(address, mac))
                .or_else(no_lease),
        }
    }

    /// Keeps the address until another board has it. If none wants it, the address stays for the next daemon.
    async fn hand_over(&mut self, links: &[Link]) -> io::Result<()> {
        let began = Instant::now();
        self.election.set_rank(None, began);
        while self.added.is_some() && began.elapsed() < HANDOVER_TIMEOUT {
            self.listen(links).await;
            self.act().await?;
        }
        if self.contested.is_none_or(|contested| contested < began)
            && let Some((address, _)) = self.added.take()
        {
            self.interface.add(address, RESTART_LIFETIME).await?;
        }
        Ok(())
    }

    async fn release(&mut self) {
        if let Some((address, _)) = self.added.take() {
            self.interface.remove(address).await;
            own_mac::stop_rewriting().await;
            tracing::info!(%address, "this board has released the floating address");
        }
    }
}
