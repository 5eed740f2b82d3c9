//! What the leader issues, orders and removes, and when.

use super::{edit_certificate, edit_settings, install, orders, wanted};
use crate::releases;
use model::Timestamp;
use model::errdefs::Error;
use model::https::{Certificate, Challenge, KeyedCertificate, Source};
use pki::clock::is_set;
use state::{Format, Transaction, View};
use std::collections::BTreeMap;
use std::time::Duration;

/// The most orders by HTTP-01 at a time. Orders by DNS-01 take turns, because Duck DNS has one TXT record for all names.
const MAX_HTTP_ORDERS: usize = 4;
/// A plan ends at so many changes, to keep its transaction small. The next plan continues.
const MAX_CHANGES: usize = 32;
/// The interval for looking at a clock that is not set.
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);

/// The leader's next steps.
#[derive(Debug, Default)]
pub struct Plan {
    /// Certificates of the local authority, removals, and the records that `orders` have begun.
    pub changes: Transaction,
    /// The orders to place once `changes` are committed.
    pub orders: Vec<Order>,
    /// True if the leader must register an account, even before an order needs one.
    pub registers: bool,
    /// The time at which something becomes due.
    pub wake_at: Option<Timestamp>,
}

/// An order to place at the ACME server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The name to certify.
    pub name: String,
    /// The kind of challenge.
    pub source: Source,
    /// The challenge that an interrupted order has left.
    pub leftover: Option<Challenge>,
}

/// Decides the next steps. `running` has the orders in progress.
///
/// # Errors
/// If the local authority can't be created, or can't sign.
pub fn plan(view: &View, running: &BTreeMap<String, Source>, now: Timestamp) -> Result<Plan, Error> {
    let (mut plan, wanted) = (Plan::default(), wanted::all(view));
    if wanted.is_empty() && super::settings(view).is_none() {
        return Ok(plan);
    }
    if pause(view, now).is_some() {
        plan.wake_at = now.checked_add(CLOCK_INTERVAL).ok().filter(|_| !is_set(now));
        return Ok(plan);
    }
    plan.registers = super::settings(view)
        .is_some_and(|it| it.acme.is_some() && it.account.is_none() && it.account_error.is_none());
    let mut authority = super::settings(view).and_then(|settings| settings.authority.clone());
    for (name, source) in wanted.iter().filter(|(name, _)| !running.contains_key(*name)) {
        let stored = view.certificate(name).map(|stored| &**stored);
        let at = next_attempt(view, stored, *source, now);
        if at > now {
            plan.wake_by(at);
        } else if plan.changes.changes.len() >= MAX_CHANGES {
            break;
        } else if *source == Source::Local {
            plan.sign(view, &mut authority, name, now)?;
        } else if plan.has_room(running, *source) {
            edit_certificate(view, &mut plan.changes, name, now, &|one| orders::begin(one, now));
            plan.orders.push(Order {
                name: name.clone(),
                source: *source,
                leftover: stored.and_then(|stored| stored.challenge.clone()),
            });
        }
    }
    let is_needed = |name: &str| wanted.contains_key(name) || running.contains_key(name);
    for unused in view.certificates().filter(|one| !is_needed(&one.name)) {
        match kept_until(view, unused, now).filter(|until| *until > now) {
            Some(until) => plan.wake_by(until),
            None if plan.changes.changes.len() >= MAX_CHANGES => break,
            None => drop(plan.changes.remove(Certificate::clone(unused))),
        }
    }
    Ok(plan)
}

impl Plan {
    fn wake_by(&mut self, time: Timestamp) {
        self.wake_at = Some(self.wake_at.map_or(time, |earlier| earlier.min(time)));
    }

    fn has_room(&self, running: &BTreeMap<String, Source>, source: Source) -> bool {
        let all = running
            .values()
            .chain(self.orders.iter().map(|order| &order.source));
        let limit = if source == Source::Dns01 {
            1
        } else {
            MAX_HTTP_ORDERS
        };
        all.filter(|other| **other == source).count() < limit
    }

    fn sign(
        &mut self,
        view: &View,
        authority: &mut Option<KeyedCertificate>,
        name: &str,
        now: Timestamp,
    ) -> Result<(), Error> {
        let authority = match authority {
            Some(authority) => authority,
            None => {
                let cluster = view.cluster().and_then(|cluster| cluster.spec.name.as_deref());
                let new =
                    pki::routes::authority(cluster.unwrap_or_default(), now).map_err(Error::internal)?;
                edit_settings(view, &mut self.changes, now, &|it| {
                    it.authority = Some(new.clone())
                });
                authority.insert(new)
            }
        };
        let issued = pki::routes::sign(authority, name, now).map_err(Error::internal)?;
        edit_certificate(view, &mut self.changes, name, now, &|one| install(one, &issued));
        Ok(())
    }
}

/// The reason why nothing is issued at present, with advice.
pub(super) fn pause(view: &View, now: Timestamp) -> Option<String> {
    if !is_set(now) {
        let text = "the leader's clock is not set, so no certificate is issued or renewed: set the clock, or give the boards \
                    access to a time server";
        return Some(text.to_owned());
    }
    let is_read = releases::all_read(view, Format::Certificates, "certificates of routes");
    is_read.err().map(|error| error.to_string())
}

/// The time at which `numerator` sixths of a certificate's lifetime have passed since `start`.
fn after_sixths(issued: &KeyedCertificate, start: Timestamp, numerator: i32) -> Timestamp {
    let share = issued.not_after.duration_since(issued.not_before) / 6 * numerator;
    start.checked_add(share).unwrap_or(issued.not_after)
}

/// True if the renewal is overdue.
pub(super) fn is_expiring(issued: &KeyedCertificate, now: Timestamp) -> bool {
    now >= after_sixths(issued, issued.not_before, 5)
}

/// True from a day after a certificate's arrival until its regular renewal. Neither a confused server nor a wrong clock may exhaust the
/// server's limits.
pub(super) fn may_renew_early(issued: &KeyedCertificate, now: Timestamp) -> bool {
    now.duration_since(issued.obtained_at).as_hours() >= 24
        && now < after_sixths(issued, issued.not_before, 4)
}

/// The time from which a name needs a new certificate.
pub(super) fn due_at(view: &View, stored: Option<&Certificate>, source: Source, now: Timestamp) -> Timestamp {
    let Some(issued) = stored.and_then(|stored| stored.issued.as_ref().filter(|_| !stored.must_renew)) else {
        return now;
    };
    let acme = wanted::acme(view).filter(|_| source != Source::Local);
    let is_from_future = source == Source::Local && issued.not_before > now;
    if is_from_future || issued.directory.as_ref() != acme.map(|acme| &acme.directory) {
        return now;
    }
    let due = after_sixths(issued, issued.not_before, 4);
    // By a clock that is far ahead, every new certificate is due on arrival. Ordering again at once would exhaust the server's limits.
    match (due..=now).contains(&issued.obtained_at) {
        true => {
            after_sixths(issued, issued.obtained_at, 2).max(orders::after_first_delay(issued.obtained_at))
        }
        false => due,
    }
}

fn next_attempt(view: &View, stored: Option<&Certificate>, source: Source, now: Timestamp) -> Timestamp {
    let backoff = stored.and_then(|stored| orders::backoff_end(stored, now));
    let due = due_at(view, stored, source, now);
    backoff.map_or(due, |end| end.max(due))
}

/// ACME servers limit duplicates and failures, so their certificates and the backoff outlast a route that is removed and created again.
fn kept_until(view: &View, unused: &Certificate, now: Timestamp) -> Option<Timestamp> {
    let is_current = |directory: &String| wanted::acme(view).is_none_or(|acme| acme.directory == *directory);
    match &unused.issued {
        Some(issued) => issued
            .directory
            .as_ref()
            .is_some_and(is_current)
            .then_some(issued.not_after),
        None => orders::backoff_end(unused, now),
    }
}
