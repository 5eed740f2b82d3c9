//! The conditions of a discovery source. Pure.

use discovery::contacts::Contacts;
use discovery::coverage::{SourceCoverage, SourceState};
use model::{Condition, ConditionKind, Severity, first_names};
use sources::Listing;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long a source may be away from a member, or an entry silent, before that is reported: servers and boards restart.
const GRACE: Duration = Duration::from_secs(10);

/// The board that has the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    /// It looks for its cluster, and depends on the source.
    Newcomer,
    /// It is in a cluster.
    Member,
    /// It looks for no cluster, so all other boards are strangers.
    Idle,
}

/// Silent addresses of a list, file or name are normal: only a store's entries promise a running board.
pub(super) fn of_source(
    source: &SourceCoverage,
    listing: &Listing,
    contacts: &Contacts,
    audience: Audience,
    now: Instant,
) -> Vec<Condition> {
    let (name, mut all) = (&source.name, Vec::new());
    let about_entries = |message: String| Condition::new(ConditionKind::DiscoveryEntries, message);
    if let SourceState::Away { since, why } = &source.state
        && (audience == Audience::Newcomer || now - *since >= GRACE)
    {
        let message = format!("the discovery source {name} is unavailable: {why}");
        all.push(Condition::new(ConditionKind::DiscoveryDown, message).advise(match audience {
            Audience::Member => "the cluster keeps running, but new boards can't find it by this source until that is repaired",
            _ => "repair the source, or correct discovery in the board's settings",
        }));
    }
    if !listing.bad_entries.is_empty() {
        let entries = listing.bad_entries.join("; ");
        let message = format!("the discovery source {name} has entries that are skipped: {entries}");
        all.push(about_entries(message).advise("correct or remove them"));
    }
    if audience == Audience::Idle {
        return all;
    }
    let stranger = |address: &SocketAddr| {
        let found = contacts.found_at(*address).filter(|found| found.is_stranger())?;
        Some(format!("{address} ({found})"))
    };
    let strangers: Vec<String> = listing.addresses.iter().filter_map(stranger).collect();
    if !strangers.is_empty() {
        let message = format!(
            "the discovery source {name} lists strangers: {}",
            first_names(&strangers)
        );
        let advice = "remove them from the source, or correct cluster and join-key on their cards";
        all.push(
            about_entries(message)
                .advise(advice)
                .with_severity(Severity::Hint),
        );
    }
    let is_overdue = |address: &&SocketAddr| {
        contacts
            .silent_for(**address, now)
            .is_some_and(|time| time >= GRACE)
    };
    let silent: Vec<String> = source
        .unanswered
        .iter()
        .filter(is_overdue)
        .map(ToString::to_string)
        .collect();
    if !silent.is_empty() {
        let message = format!(
            "entries of the discovery source {name} don't answer: {}",
            first_names(&silent)
        );
        let condition = about_entries(message)
            .advise("if those boards are on, allow that TCP port in the firewalls between the boards");
        all.push(match audience {
            Audience::Newcomer => condition,
            _ => condition.with_severity(Severity::Hint),
        });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use discovery::contacts::Found;
    use sources::State;

    fn at(last: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, last], 2377))
    }

    /// A source that lists a silent address, a printer and this board.
    fn fixture(state: SourceState, now: Instant) -> (SourceCoverage, Listing, Contacts) {
        let listing = Listing {
            source: "zk://nas".into(),
            state: State::Up,
            addresses: (1..=3).map(at).collect(),
            bad_entries: Vec::new(),
        };
        let mut contacts = Contacts::default();
        contacts.list(&listing.addresses.iter().copied().collect());
        for (last, found) in [(1, Found::Silent), (2, Found::NoBoard), (3, Found::Itself)] {
            contacts.record(at(last), found, now);
        }
        let source = SourceCoverage {
            name: listing.source.clone(),
            state,
            store_heartbeat: None,
            has_untried: false,
            unanswered: Vec::new(),
        };
        (source, listing, contacts)
    }

    #[test]
    fn a_member_reports_an_outage_after_a_grace_period() {
        let now = Instant::now();
        let (source, listing, contacts) = fixture(SourceState::Unread.away("refused", now), now);
        let is_down = |audience, now| {
            let all = of_source(&source, &listing, &contacts, audience, now);
            all.iter().any(|one| one.kind == ConditionKind::DiscoveryDown)
        };
        assert!(is_down(Audience::Newcomer, now));
        assert!(!is_down(Audience::Member, now) && is_down(Audience::Member, now + GRACE));
    }

    #[test]
    fn strangers_are_named_and_silent_addresses_only_in_a_store() {
        let now = Instant::now();
        let (mut source, listing, contacts) = fixture(SourceState::Unread.up(now), now);
        let all = of_source(&source, &listing, &contacts, Audience::Newcomer, now + GRACE);
        assert!(all.len() == 1 && !all[0].is_warning(), "{all:?}");
        assert!(
            all[0].message.ends_with(": 10.0.0.2:2377 (not a board)"),
            "{all:?}"
        );
        source.unanswered = vec![at(1)];
        assert_eq!(
            of_source(&source, &listing, &contacts, Audience::Newcomer, now),
            all
        );
        let all = of_source(&source, &listing, &contacts, Audience::Newcomer, now + GRACE);
        assert!(
            all[1].is_warning() && all[1].message.ends_with(": 10.0.0.1:2377"),
            "{all:?}"
        );
        assert_eq!(
            of_source(&source, &listing, &contacts, Audience::Idle, now + GRACE),
            []
        );
    }
}
