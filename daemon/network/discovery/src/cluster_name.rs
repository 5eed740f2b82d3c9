//! The cluster's own name on the LAN, such as `home.local`, which leads to the web page of one of its managers, and the names of its routes.
//!
//! Every manager that serves the page may answer for the name. Each polls for the current holder, which keeps the name; when no board
//! answers, the next one takes over. This polling replaces the probing of mdns-sd (RFC 6762, section 8.1), which would rename to
//! `home-2.local`, a board's name.

use crate::addresses;
use crate::host::{Host, label};
use crate::query::addresses_of_each;
use mdns_sd::{IfPredicate, ServiceDaemon, ServiceInfo};
use model::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// People who browse find the page by this service.
const SERVICE: &str = "_http._tcp.local.";
/// The time from an answer to the next question. It grows while only this board answers, as no other board's loss has to be noticed then.
const ASK_INTERVAL: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(30));
/// Answers in a row after which another machine is reported as a stranger: this board may not know all others of its cluster yet.
const STRANGER_AFTER: u32 = 2;

/// The name of a cluster or of a route, as a board of the cluster wants to answer to it.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterName {
    /// Its first label: `home`.
    pub name: String,
    /// The address at which the board serves the name.
    pub page: SocketAddr,
    /// Addresses of the cluster's other managers, which may have the name.
    pub members: BTreeSet<IpAddr>,
    /// The floating address, which takes the place of the board's addresses. All managers then give the same answer.
    pub floating: Option<IpAddr>,
}

/// An announcement.
#[derive(Clone, Debug, PartialEq)]
struct Entry {
    label: String,
    port: u16,
    host: Host,
}

impl Entry {
    fn new(mut host: Host, cluster: &ClusterName) -> Option<Self> {
        host.addresses = match cluster.floating {
            Some(floating) => vec![floating],
            None => addresses::of_page(&host.addresses, cluster.page.ip()),
        };
        if host.addresses.is_empty() {
            return None;
        }
        Some(Self {
            label: label(&cluster.name)?,
            port: cluster.page.port(),
            host,
        })
    }

    fn name(&self) -> String {
        format!("{}.local.", self.label)
    }

    fn announce(&self, daemon: &ServiceDaemon) -> Result<(), mdns_sd::Error> {
        let no_texts: [(&str, &str); 0] = [];
        let (name, addresses) = (self.name(), &self.host.addresses[..]);
        let mut service = ServiceInfo::new(SERVICE, &self.label, &name, addresses, self.port, &no_texts[..])?;
        service.set_requires_probe(false);
        daemon.register(service)
    }
}

/// The decision if a board answers to the name.
#[derive(Debug, PartialEq)]
enum Decision {
    Answer,
    /// Another manager of the cluster does.
    LeaveToMember,
    /// A machine outside the cluster has the name.
    LeaveToStranger(IpAddr),
}

/// `found`: the answers, each an address and the index of its link; `answers`: this board already answers. If two boards started at the
/// same moment, the lower address wins. Addresses on links on which no other board answers don't count: the other board can't see them,
/// and would continue too.
fn decide(
    found: &BTreeSet<(u32, IpAddr)>,
    own: &BTreeSet<IpAddr>,
    members: &BTreeSet<IpAddr>,
    answers: bool,
) -> Decision {
    let (ours, others): (Vec<_>, Vec<_>) = found.iter().partition(|(_, address)| own.contains(address));
    let Some(other) = others.iter().map(|(_, address)| *address).min() else {
        return Decision::Answer;
    };
    let is_shared = |link: u32| others.iter().any(|(other, _)| *other == link);
    let seen = ours.iter().filter(|(link, _)| is_shared(*link));
    let lowest = seen.map(|(_, address)| *address).min();
    if answers && lowest.or(own.first().copied()) < Some(other) {
        return Decision::Answer;
    }
    match others.iter().any(|(_, address)| members.contains(address)) {
        true => Decision::LeaveToMember,
        false => Decision::LeaveToStranger(other),
    }
}

/// Answers for each wanted name, with this board's addresses, whenever no other machine does.
pub(crate) async fn keep(
    daemon: ServiceDaemon,
    interfaces: IfPredicate,
    mut hosts: watch::Receiver<Option<Host>>,
    mut wanted: watch::Receiver<Vec<ClusterName>>,
) {
    let mut answerers: BTreeMap<String, Answerer> = BTreeMap::new();
    let (mut next, mut interval) = (Instant::now(), ASK_INTERVAL);
    loop {
        let (host, names) = (
            hosts.borrow_and_update().clone(),
            wanted.borrow_and_update().clone(),
        );
        let wish = |name: ClusterName| {
            let entry = Entry::new(host.clone()?, &name)?;
            Some((entry.name(), (entry, name.members)))
        };
        let wishes: BTreeMap<String, _> = names.into_iter().filter_map(wish).collect();
        answerers.retain(|name, answerer| {
            answerer.follow(wishes.get(name).map(|(entry, _)| entry));
            wishes.contains_key(name)
        });
        if wishes.len() > answerers.len() {
            next = Instant::now();
        }
        let turn = async {
            if wishes.is_empty() {
                return std::future::pending().await;
            }
            tokio::time::sleep_until(next).await;
            let found = addresses_of_each(&interfaces, wishes.keys().map(String::as_str).collect()).await;
            if let Err(error) = &found {
                tracing::debug!(%error, "asking for the cluster's names by mDNS failed");
            }
            let mut found = found.into_iter().flatten();
            for (name, (entry, members)) in &wishes {
                let answerer = answerers.entry(name.clone()).or_insert_with(|| Answerer {
                    daemon: daemon.clone(),
                    announced: None,
                    strangers: 0,
                    is_alone: false,
                });
                if let Some(found) = found.next() {
                    answerer.act(entry, members, &found);
                }
            }
            if !answerers.values().all(|answerer| answerer.is_alone) {
                interval.reset();
            }
            next = Instant::now() + interval.advance();
        };
        tokio::select! {
            () = turn => continue,
            changed = hosts.changed() => if changed.is_err() { return },
            changed = wanted.changed() => if changed.is_err() { return },
        }
        interval.reset();
        next = next.min(Instant::now() + interval.delay());
    }
}

struct Answerer {
    daemon: ServiceDaemon,
    announced: Option<Entry>,
    /// The number of times in a row that a stranger has answered.
    strangers: u32,
    /// True if this board has the name, and no other address answered to the last question.
    is_alone: bool,
}

impl Answerer {
    /// Updates what is announced if the address or the port has changed, and withdraws it if the name is no longer wanted.
    fn follow(&mut self, wanted: Option<&Entry>) {
        let Some(old) = &self.announced else { return };
        match wanted {
            Some(entry) if entry == old => {}
            Some(entry) => self.announce(entry),
            None => self.withdraw(),
        }
    }

    fn act(&mut self, entry: &Entry, members: &BTreeSet<IpAddr>, found: &BTreeSet<(u32, IpAddr)>) {
        let own: BTreeSet<IpAddr> = entry.host.addresses.iter().copied().collect();
        self.is_alone = self.announced.is_some() && found.iter().all(|(_, address)| own.contains(address));
        match decide(found, &own, members, self.announced.is_some()) {
            Decision::Answer => {
                self.strangers = 0;
                if self.announced.is_none() {
                    self.announce(entry);
                }
            }
            Decision::LeaveToMember => {
                self.strangers = 0;
                self.withdraw();
            }
            Decision::LeaveToStranger(address) => {
                self.strangers = self.strangers.saturating_add(1);
                if self.strangers == STRANGER_AFTER {
                    let name = format!("{}.local", entry.label);
                    tracing::warn!(
                        name,
                        %address,
                        "another machine on the LAN uses this name, so the name does not resolve to this cluster"
                    );
                }
                self.withdraw();
            }
        }
    }

    fn announce(&mut self, entry: &Entry) {
        match entry.announce(&self.daemon) {
            Ok(()) => self.announced = Some(entry.clone()),
            Err(error) => tracing::warn!(%error, "announcing the cluster's name by mDNS failed"),
        }
    }

    fn withdraw(&mut self) {
        if let Some(old) = self.announced.take() {
            let _ = self.daemon.unregister(&format!("{}.{SERVICE}", old.label));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_the_name_keeps_it() {
        let set = |last: &[u8]| -> BTreeSet<IpAddr> {
            last.iter().map(|last| IpAddr::from([10, 0, 0, *last])).collect()
        };
        let by_cable = |last: &[u8]| -> BTreeSet<(u32, IpAddr)> {
            set(last).into_iter().map(|address| (1, address)).collect()
        };
        let stranger = || Decision::LeaveToStranger([10, 0, 0, 9].into());
        // This board is at 10.0.0.2 and .3, others of the cluster are at .1 and .4.
        for (found, answers, decision) in [
            (&[][..], false, Decision::Answer),
            (&[], true, Decision::Answer),
            (&[2], true, Decision::Answer),
            (&[1], false, Decision::LeaveToMember),
            (&[4], false, Decision::LeaveToMember),
            (&[9], false, stranger()),
            // Both have begun to answer.
            (&[1, 2, 3], true, Decision::LeaveToMember),
            (&[2, 3, 4], true, Decision::Answer),
            (&[2, 3, 9], true, Decision::Answer),
        ] {
            assert_eq!(
                decide(&by_cable(found), &set(&[2, 3]), &set(&[1, 4]), answers),
                decision,
                "{found:?} {answers}"
            );
        }
        let later = decide(&by_cable(&[9, 10]), &set(&[10]), &set(&[]), true);
        assert_eq!(later, stranger());
    }

    #[test]
    fn one_of_two_boards_leaves_the_name_though_one_has_a_network_more() {
        let [cable, one, other] = [[10, 0, 0, 5], [192, 168, 1, 9], [192, 168, 1, 3]].map(IpAddr::from);
        let by_both = BTreeSet::from([(1, cable), (2, one), (2, other)]);
        let (first, second) = (BTreeSet::from([cable, one]), BTreeSet::from([other]));
        assert_eq!(decide(&by_both, &first, &second, true), Decision::LeaveToMember);
        let by_one = BTreeSet::from([(2, one), (2, other)]);
        assert_eq!(decide(&by_one, &second, &first, true), Decision::Answer);
    }
}
