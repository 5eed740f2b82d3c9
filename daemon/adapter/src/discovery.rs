//! The node's discovery sources, in the API's form.

use model::{DiscoveryEntry, DiscoverySource};
use node::survey::SourceReport;
use sources::State;
use std::net::SocketAddr;

pub(crate) fn convert(report: SourceReport) -> DiscoverySource {
    let (listing, answers) = (report.listing, report.answers);
    let (state, error) = match listing.state {
        State::Unread => ("unread", None),
        State::Up => ("up", None),
        State::Away(reason) => ("unavailable", Some(reason)),
    };
    let entry = |address: SocketAddr| DiscoveryEntry {
        address,
        answer: answers.get(&address).cloned(),
    };
    DiscoverySource {
        source: listing.source,
        state: state.to_owned(),
        error,
        entries: listing.addresses.into_iter().map(entry).collect(),
        bad_entries: listing.bad_entries,
    }
}
