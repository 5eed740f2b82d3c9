//! From a source's entries to addresses: parses and bounds the entries, and resolves their names.

use crate::{HostPort, Listing, MAX_ENTRIES, SourceUrl, State};
use card::discovery::expand;
use card::plain;
use futures::{FutureExt as _, StreamExt as _, stream};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The most names of one source that are resolved.
const MAX_NAMES: usize = 256;
/// The number of concurrent lookups.
const LOOKUPS: usize = 16;
/// The timeout of one lookup: long enough for the resolver to ask a second time.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(7);
/// The most bad entries that are named.
const MAX_NAMED: usize = 8;
/// Characters of a bad entry that are shown.
const SHOWN: usize = 60;

/// The result of each name's lookup; none if it failed.
type Lookups = BTreeMap<String, Option<Vec<IpAddr>>>;

/// Turns the entries of one source into listings.
pub(crate) struct Addresses {
    source: String,
    /// Boards write the entries of a store, always with a port and never as a range.
    is_store: bool,
    /// The last addresses of each listed name, which stay in use while its lookup fails.
    known: BTreeMap<String, Vec<IpAddr>>,
    has_unresolved_names: bool,
}

/// The valid entries of a source, and a sentence for each other entry.
#[derive(Default)]
struct Parsed {
    valid: Vec<HostPort>,
    bad: Vec<String>,
}

impl Addresses {
    pub fn new(url: &SourceUrl) -> Self {
        Self {
            source: url.to_string(),
            is_store: url.kind.is_store(),
            known: BTreeMap::new(),
            has_unresolved_names: false,
        }
    }

    /// True if a lookup for the last listing failed.
    pub fn has_unresolved_names(&self) -> bool {
        self.has_unresolved_names
    }

    pub async fn listing(&mut self, entries: &[String]) -> Listing {
        let parsed = self.parse(entries);
        let names = parsed.valid.iter().map(|entry| &entry.host);
        let names: BTreeSet<String> = names
            .filter(|host| host.parse::<IpAddr>().is_err())
            .cloned()
            .collect();
        let names: Vec<String> = names.into_iter().take(MAX_NAMES).collect();
        let lookups: Lookups = stream::iter(names)
            .map(look_up)
            .buffer_unordered(LOOKUPS)
            .collect()
            .boxed()
            .await;
        self.combine(parsed, &lookups)
    }

    fn parse(&self, entries: &[String]) -> Parsed {
        let mut parsed = Parsed::default();
        if entries.len() > MAX_ENTRIES {
            parsed
                .bad
                .push(format!("only the first {MAX_ENTRIES} entries are used"));
        }
        for entry in entries.iter().take(MAX_ENTRIES) {
            let expanded = match self.is_store {
                true => HostPort::parse(entry.trim(), None).map(|address| vec![address]),
                false => expand(entry, MAX_ENTRIES - parsed.valid.len()),
            };
            match expanded {
                Ok(addresses) => parsed.valid.extend(addresses),
                Err(mistake) => parsed.bad.push(format!("\"{}\": {mistake}", plain(entry, SHOWN))),
            }
        }
        parsed
    }

    fn combine(&mut self, parsed: Parsed, lookups: &Lookups) -> Listing {
        let Parsed { valid, mut bad } = parsed;
        self.known.retain(|name, _| lookups.contains_key(name));
        let mut unresolved = Vec::new();
        for (name, found) in lookups {
            match found {
                Some(found) => drop(self.known.insert(name.clone(), found.clone())),
                None => unresolved.push(plain(name, SHOWN)),
            }
        }
        let mut addresses = BTreeSet::new();
        let mut has_literal = false;
        for HostPort { host, port } in valid {
            if let Ok(address) = host.parse::<IpAddr>() {
                has_literal = true;
                addresses.insert(SocketAddr::new(address, port));
            } else if lookups.contains_key(&host) {
                let found = self.known.get(&host).into_iter().flatten();
                addresses.extend(found.map(|address| SocketAddr::new(*address, port)));
            } else {
                bad.push(format!(
                    "\"{}\": a source has at most {MAX_NAMES} names",
                    plain(&host, SHOWN)
                ));
            }
        }
        // /etc/hosts resolves the board's own name to a loopback address even while the name servers are away.
        let has_answer = lookups
            .values()
            .flatten()
            .flatten()
            .any(|address| !address.is_loopback());
        let state = match unresolved.first() {
            Some(name) if !has_literal && !has_answer => State::Away(format!("can't resolve {name}")),
            _ => {
                bad.extend(
                    unresolved
                        .iter()
                        .map(|name| format!("\"{name}\": the name does not resolve")),
                );
                State::Up
            }
        };
        self.has_unresolved_names = !unresolved.is_empty();
        if addresses.len() > MAX_ENTRIES {
            bad.push(format!("only the first {MAX_ENTRIES} addresses are used"));
        }
        if bad.len() > MAX_NAMED {
            let more = bad.split_off(MAX_NAMED).len();
            bad.push(format!("and {more} more"));
        }
        Listing {
            source: self.source.clone(),
            state,
            addresses: addresses.into_iter().take(MAX_ENTRIES).collect(),
            bad_entries: bad,
        }
    }
}

async fn look_up(name: String) -> (String, Option<Vec<IpAddr>>) {
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, resolver::current_addresses(&name).boxed()).await;
    let mut found = found
        .unwrap_or_else(|elapsed| Err(elapsed.to_string()))
        .unwrap_or_else(|error| {
            tracing::debug!(name, error, "can't resolve an entry of a discovery source");
            Vec::new()
        });
    // Name servers that block a name answer with 0.0.0.0.
    found.retain(|address| !address.is_unspecified() && !address.is_multicast());
    found.truncate(MAX_ENTRIES);
    (name, (!found.is_empty()).then_some(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(url: &str) -> Addresses {
        Addresses::new(&url.parse().unwrap())
    }

    /// `names`: the addresses of each name, separated by spaces; none if its lookup fails.
    fn listing(
        addresses: &mut Addresses,
        entries: &[&str],
        names: &[(&str, &str)],
    ) -> (State, String, Vec<String>) {
        let entries: Vec<String> = entries.iter().map(ToString::to_string).collect();
        let lookup = |(name, found): &(&str, &str)| {
            let found: Option<Vec<IpAddr>> = found.split(' ').map(|address| address.parse().ok()).collect();
            (name.to_string(), found)
        };
        let parsed = addresses.parse(&entries);
        let listing = addresses.combine(parsed, &names.iter().map(lookup).collect());
        let all: Vec<String> = listing.addresses.iter().map(ToString::to_string).collect();
        (listing.state, all.join(" "), listing.bad_entries)
    }

    #[test]
    fn garbage_in_a_store_is_named_and_the_rest_is_used() {
        let entries = [
            "10.0.0.2:1",
            "hello",
            "\u{1b}[2J",
            "10.0.0.[1:9]:1",
            "10.0.0.1:1\n",
            "10.0.0.2:1",
        ];
        let (state, addresses, bad) = listing(&mut of("etcd://a"), &entries, &[]);
        assert_eq!((state, addresses.as_str()), (State::Up, "10.0.0.1:1 10.0.0.2:1"));
        assert_eq!(
            (bad.len(), bad[0].as_str()),
            (3, "\"hello\": the port is missing")
        );
        assert!(!bad.concat().contains(char::is_control));
    }

    #[test]
    fn addresses_and_bad_entries_are_bounded() {
        let mut entries = vec!["10.0.0.1:[1:1000]", "10.0.0.2:[1:1000]", "10.0.0.3"];
        entries.resize(MAX_ENTRIES + 1, "?");
        let (_, addresses, bad) = listing(&mut of("file://a"), &entries, &[]);
        assert_eq!((addresses.split(' ').count(), bad.len()), (1001, MAX_NAMED + 1));
        assert!(
            bad[0].contains("first 1024 entries") && bad[1].contains("has 1000 addresses"),
            "{bad:?}"
        );
    }

    #[test]
    fn a_name_gives_all_its_addresses_and_keeps_them_while_dns_is_away() {
        let mut addresses = of("dns://boards");
        let both = "10.0.0.1:2377 [fd00::1]:2377".to_owned();
        let up = listing(&mut addresses, &["boards"], &[("boards", "fd00::1 10.0.0.1")]);
        assert_eq!(up, (State::Up, both.clone(), Vec::new()));
        let away = listing(&mut addresses, &["boards"], &[("boards", "")]);
        assert_eq!(
            away,
            (State::Away("can't resolve boards".to_owned()), both, Vec::new())
        );
        let moved = listing(&mut addresses, &["boards"], &[("boards", "10.0.0.9")]);
        assert_eq!(moved.1, "10.0.0.9:2377");
    }

    #[test]
    fn an_unresolved_name_is_a_bad_entry_unless_nothing_else_resolves() {
        let state = |other, found| listing(&mut of("a"), &["a", other], &[("a", ""), ("b", found)]);
        let (up, _, bad) = state("b", "10.0.0.2");
        assert_eq!(
            (up, bad),
            (State::Up, vec!["\"a\": the name does not resolve".to_owned()])
        );
        assert_eq!(state("10.0.0.2", "").0, State::Up);
        assert!(matches!(state("b", "127.0.1.1").0, State::Away(_)));
    }
}
