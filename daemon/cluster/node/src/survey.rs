//! The survey of other boards: combines mDNS with the boards that answer at the addresses of the discovery sources.
//!
//! ```text
//!  sources' listings ─┐                                  ┌─→ peers, duplicates (with those of mDNS)
//!  callers (service) ─┼─→ contacts ─→ calls (probe) ─────┼─→ coverage: whether the board may found a cluster
//!  referrals ─────────┘                                  └─→ conditions
//! ```
//! `discovery::contacts` decides which address is called when. A board with only mDNS has no contacts until another board calls it.

mod conditions;
mod introduction;
mod probe;
mod service;

pub use service::IntroductionService;

use crate::candidates::reach;
use crate::config::Config;
use crate::node::{Node, set};
use crate::status::LocalNodeState;
use appliance::conditions::Source;
use discovery::contacts::{Contacts, Found, Pace};
use discovery::coverage::{Coverage, SourceCoverage, SourceState};
use discovery::{Announcement, Discovery, DuplicateAddresses, Peer};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use sources::{Listing, SourceUrl, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

/// The heartbeat of a board without sources.
const DEFAULT_HEARTBEAT: Duration = Duration::from_secs(60);
/// The polling interval for conditions that depend on time.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// What a source lists, and who answers there.
#[derive(Clone, Debug, PartialEq)]
pub struct SourceReport {
    /// The source's state and addresses.
    pub listing: Listing,
    /// A phrase for each address at which something answers.
    pub answers: BTreeMap<SocketAddr, String>,
}

/// This board, as the survey needs it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Own {
    pub announcement: Announcement,
    /// True while the board looks for its cluster, or has no session or leader.
    pub is_seeking: bool,
}

/// The state of the survey. [`follow`] writes its results.
pub struct Survey {
    /// Random for each start of the daemon.
    instance: u64,
    /// Written by [`crate::neighbours`]; `None` until this card is known not to be a copy.
    pub(crate) own: watch::Sender<Option<Own>>,
    /// The address that is registered in stores.
    entry: watch::Sender<Option<SocketAddr>>,
    listings: watch::Receiver<Vec<Listing>>,
    mdns_peers: watch::Receiver<Arc<Vec<Peer>>>,
    mdns_duplicates: watch::Receiver<DuplicateAddresses>,
    contacts: Mutex<Contacts>,
    /// Signals that a caller has changed `contacts`.
    called: Notify,
    pub(crate) peers: watch::Sender<Arc<Vec<Peer>>>,
    pub(crate) duplicates: watch::Sender<DuplicateAddresses>,
    /// Written after `peers`, so a reader that takes it first never misses the board that closed a gap.
    pub(crate) coverage: watch::Sender<Coverage>,
}

impl Survey {
    /// The survey, and the task that reads the card's sources until `shutdown`; no task if mDNS is the only source.
    pub fn new(
        config: &Config,
        mdns: &Discovery,
        shutdown: CancellationToken,
    ) -> (Self, Option<BoxFuture<'static, ()>>) {
        let entry = watch::Sender::new(None);
        let (listings, task) = sources::supervise(&config.discovery, entry.subscribe(), shutdown);
        let sources = sources_of(config, &listings.borrow());
        let task = (!sources.is_empty()).then_some(task);
        let survey = Self {
            instance: rand::random(),
            own: watch::Sender::new(None),
            entry,
            listings,
            mdns_peers: mdns.peers(),
            mdns_duplicates: mdns.duplicates(),
            contacts: Mutex::default(),
            called: Notify::new(),
            peers: watch::Sender::default(),
            duplicates: watch::Sender::default(),
            coverage: watch::Sender::new(Coverage {
                sources,
                ..Coverage::default()
            }),
        };
        (survey, task)
    }

    /// Publishes the peers of mDNS and of `contacts`.
    fn publish_peers(&self, contacts: &Contacts, now: Instant) {
        let (mdns, called) = (self.mdns_peers.borrow().clone(), contacts.peers());
        let previous = self.peers.borrow().clone();
        let peers = match called.is_empty() {
            true => mdns,
            false => Arc::new(discovery::combine(&mdns, &called, &previous, now)),
        };
        set(&self.peers, peers);
        let mut duplicates = self.mdns_duplicates.borrow().clone();
        let copies = called
            .iter()
            .filter(|one| matches!(one.found, Found::Duplicate(_)));
        duplicates.extend(copies.map(|copy| copy.address.ip()));
        set(&self.duplicates, duplicates);
    }

    /// The coverage after new listings or answers.
    fn next_coverage(&self, listings: &[Listing], contacts: &Contacts, now: Instant) -> Coverage {
        let untried: BTreeSet<SocketAddr> = contacts.untried().collect();
        let mut sources = self.coverage.borrow().sources.clone();
        for (source, listing) in sources.iter_mut().zip(listings) {
            source.state = match &listing.state {
                State::Unread => SourceState::Unread,
                State::Up => source.state.up(now),
                State::Away(why) => source.state.away(why, now),
            };
            let addresses = || listing.addresses.iter().copied();
            source.has_untried = addresses().any(|address| untried.contains(&address));
            if source.store_heartbeat.is_some() {
                let is_silent = |address: &SocketAddr| contacts.silent_for(*address, now).is_some();
                source.unanswered = addresses().filter(is_silent).collect();
            }
        }
        let mdns = self.mdns_peers.borrow().clone();
        let is_announced = |address| mdns.iter().flat_map(reach).any(|announced| announced == address);
        let mut called = contacts.peers().into_iter();
        let earlier = called.find(|one| *one.found == Found::EarlierOutsider && !is_announced(one.address));
        Coverage {
            sources,
            has_untried: !untried.is_empty(),
            earlier_outsider: earlier.map(|one| one.address),
        }
    }
}

/// The card's sources but mDNS, all unread.
fn sources_of(config: &Config, listings: &[Listing]) -> Vec<SourceCoverage> {
    let mut urls = config.discovery.iter().filter(|url| !url.is_mdns());
    let source = |listing: &Listing| SourceCoverage {
        name: listing.source.clone(),
        state: SourceState::Unread,
        store_heartbeat: urls
            .next()
            .filter(|url| url.kind.is_store())
            .map(|url| url.heartbeat),
        has_untried: false,
        unanswered: Vec::new(),
    };
    listings.iter().map(source).collect()
}

/// Calls the contacts and publishes the results, until shutdown.
pub(crate) async fn follow(node: &Node, shutdown: &CancellationToken) {
    let survey = &node.survey;
    let (mut owns, mut new_listings) = (survey.own.subscribe(), survey.listings.clone());
    let (mut mdns_peers, mut mdns_duplicates) = (survey.mdns_peers.clone(), survey.mdns_duplicates.clone());
    let (mut address, mut reached) = (node.own.address.clone(), node.own.reached.clone());
    let (mut own, mut listings) = (None::<Own>, Vec::new());
    owns.mark_changed();
    new_listings.mark_changed();
    let mut calls = FuturesUnordered::new();
    loop {
        let entry = *address.borrow_and_update();
        set(
            &survey.entry,
            Some(entry).filter(|entry| !entry.ip().is_unspecified()),
        );
        let now = Instant::now();
        let mut wake_at = (!listings.is_empty()).then(|| now + CHECK_INTERVAL);
        if let Some(own) = &own {
            let (due, next) = survey.contacts.lock().start_calls(pace(&node.config, own), now);
            for call in due {
                calls.push(Box::pin(probe::probe(node, own.announcement.clone(), call)));
            }
            wake_at = wake_at.into_iter().chain(next).min();
        }
        publish(node, &listings, now);
        tokio::select! {
            () = shutdown.cancelled() => return,
            Some(probed) = calls.next() => {
                let mut contacts = survey.contacts.lock();
                if own.as_ref().is_some_and(|own| own.is_seeking) {
                    contacts.note_referrals(probed.address, &probed.referrals);
                }
                contacts.record(probed.address, probed.found, Instant::now());
            }
            Ok(()) = owns.changed() => {
                let before = std::mem::replace(&mut own, owns.borrow_and_update().clone());
                if before.as_ref().map(|own| &own.announcement) != own.as_ref().map(|own| &own.announcement) {
                    survey.contacts.lock().notify_peers();
                }
            }
            Ok(()) = new_listings.changed() => {
                listings = new_listings.borrow_and_update().clone();
                let listed = listings.iter().flat_map(|listing| listing.addresses.iter().copied());
                survey.contacts.lock().list(&listed.collect());
            }
            Ok(()) = reached.changed() => {
                calls.clear();
                survey.contacts.lock().start_over();
            }
            Ok(()) = address.changed() => {}
            Ok(()) = mdns_peers.changed() => {}
            Ok(()) = mdns_duplicates.changed() => {}
            () = survey.called.notified() => {}
            () = sleep_until(wake_at.unwrap_or(now)), if wake_at.is_some() => {}
        }
    }
}

fn pace(config: &Config, own: &Own) -> Pace {
    let urls = config.discovery.iter().filter(|url| !url.is_mdns());
    match own.is_seeking {
        true => Pace::Seeking,
        false => Pace::Settled(urls.map(|url| url.heartbeat).min().unwrap_or(DEFAULT_HEARTBEAT)),
    }
}

/// Publishes peers, coverage and conditions.
fn publish(node: &Node, listings: &[Listing], now: Instant) {
    let (survey, state) = (&node.survey, *node.state.borrow());
    let contacts = survey.contacts.lock();
    survey.publish_peers(&contacts, now);
    let coverage = survey.next_coverage(listings, &contacts, now);
    if !listings.is_empty() {
        let audience = match state {
            LocalNodeState::Pending => conditions::Audience::Newcomer,
            LocalNodeState::Active | LocalNodeState::Locked => conditions::Audience::Member,
            LocalNodeState::Inactive | LocalNodeState::Standalone => conditions::Audience::Idle,
        };
        let sources = coverage.sources.iter().zip(listings);
        let found = sources
            .flat_map(|(source, listing)| conditions::of_source(source, listing, &contacts, audience, now));
        node.conditions.set(Source::Discovery, found);
    }
    set(&survey.coverage, coverage);
}

impl Node {
    /// What each discovery source sees; mDNS first, if it is one.
    pub fn discovery(&self) -> Vec<SourceReport> {
        let survey = &self.survey;
        let mut reports = Vec::new();
        if self.config.discovery.iter().any(SourceUrl::is_mdns) {
            reports.push(mdns_report(&survey.mdns_peers.borrow()));
        }
        let listings = survey.listings.borrow().clone();
        let contacts = survey.contacts.lock();
        let answer = |address: &SocketAddr| {
            let found = contacts
                .found_at(*address)
                .filter(|found| **found != Found::Silent)?;
            Some((*address, found.to_string()))
        };
        reports.extend(listings.into_iter().map(|listing| SourceReport {
            answers: listing.addresses.iter().filter_map(answer).collect(),
            listing,
        }));
        reports
    }
}

fn mdns_report(peers: &[Peer]) -> SourceReport {
    let mut answers = BTreeMap::new();
    for peer in peers {
        let answer = Found::Board(peer.announcement.clone()).to_string();
        answers.extend(reach(peer).map(|address| (address, answer.clone())));
    }
    let listing = Listing {
        source: SourceUrl::mdns().to_string(),
        state: State::Up,
        addresses: answers.keys().copied().collect(),
        bad_entries: Vec::new(),
    };
    SourceReport { listing, answers }
}
