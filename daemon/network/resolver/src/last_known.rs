//! The addresses that names had last, for the time in which no name server answers. The failed name server may be an app of the cluster,
//! and both its alert and the pull of its image need names.
//!
//! The addresses are in a file, so they outlast a power cut, and backup jobs share them with the daemon.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};
use std::time::UNIX_EPOCH;
use tokio::task::spawn_blocking;

/// Names the file to a child process.
const VARIABLE: &str = "BRAMBLE_LAST_ADDRESSES";
const MAX_NAMES: usize = 64;
const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;
/// An older address may belong to somebody else.
const MAX_AGE: u64 = 30 * DAY;

static FILE: OnceLock<PathBuf> = OnceLock::new();

/// Makes this process keep the addresses in a file. Without a file, nothing is kept.
pub fn keep_in(file: PathBuf) {
    FILE.get_or_init(|| file);
}

/// The variable with which a child process uses the same file.
pub fn environment() -> Option<(&'static str, PathBuf)> {
    Some((VARIABLE, file()?))
}

fn file() -> Option<PathBuf> {
    FILE.get()
        .cloned()
        .or_else(|| std::env::var_os(VARIABLE).map(PathBuf::from))
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

/// The last addresses of a name.
pub(crate) async fn recall(name: String) -> Option<Vec<IpAddr>> {
    let file = file()?;
    spawn_blocking(move || Known::read(&file).get(&name, now()))
        .await
        .ok()?
}

/// Saves the addresses of a name in the background.
pub(crate) fn remember(name: String, addresses: Vec<IpAddr>) {
    static WRITER: Mutex<()> = Mutex::new(());
    let Some(file) = file() else { return };
    if name.parse::<IpAddr>().is_ok() || addresses.iter().all(IpAddr::is_loopback) {
        return;
    }
    spawn_blocking(move || {
        let _turn = WRITER.lock();
        let mut known = Known::read(&file);
        if known.put(name, addresses, now())
            && let Err(error) = atomicfile::write_json(&file, &known)
        {
            tracing::debug!(%error, "saving the addresses of a name failed");
        }
    });
}

#[derive(Default, Serialize, Deserialize)]
struct Known(BTreeMap<String, Entry>);

#[derive(Serialize, Deserialize)]
struct Entry {
    addresses: Vec<IpAddr>,
    /// In seconds since 1970.
    saved_at: u64,
}

impl Known {
    /// A damaged file counts as empty.
    fn read(file: &Path) -> Self {
        atomicfile::read_json(file).ok().flatten().unwrap_or_default()
    }

    /// An entry from the future counts: without names, a board can't set its clock.
    fn get(&self, name: &str, now: u64) -> Option<Vec<IpAddr>> {
        let entry = self.0.get(name)?;
        (now.saturating_sub(entry.saved_at) < MAX_AGE).then(|| entry.addresses.clone())
    }

    /// Returns false if the change is not worth a write to the card. Large sites answer each query with other addresses.
    fn put(&mut self, name: String, addresses: Vec<IpAddr>, now: u64) -> bool {
        if let Some(entry) = self.0.get(&name) {
            let is_valid = entry.addresses.iter().any(|old| addresses.contains(old));
            let interval = if is_valid { 7 * DAY } else { DAY };
            if now.abs_diff(entry.saved_at) < interval {
                return false;
            }
        } else if self.0.len() >= MAX_NAMES {
            let oldest = self.0.iter().min_by_key(|(_, entry)| entry.saved_at);
            let oldest = oldest.map(|(name, _)| name.clone()).unwrap_or_default();
            self.0.remove(&oldest);
        }
        self.0.insert(
            name,
            Entry {
                addresses: crate::first_few(addresses),
                saved_at: now,
            },
        );
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_addresses_are_bounded_in_writes_age_and_number() {
        let (mut known, at) = (Known::default(), |last: u8| vec![IpAddr::from([192, 0, 2, last])]);
        for (last, now, is_written) in [
            (1, 0, true),
            (2, HOUR, false),
            (1, DAY, false),
            (2, DAY, true),
            (2, 8 * DAY, true),
        ] {
            assert_eq!(
                known.put("a".to_owned(), at(last), now),
                is_written,
                "{last} at {now}"
            );
        }
        assert_eq!(known.get("a", 0), Some(at(2)));
        assert_eq!(known.get("a", 8 * DAY + MAX_AGE), None);
        for number in 0..MAX_NAMES {
            known.put(number.to_string(), at(1), 9 * DAY);
        }
        assert_eq!((known.0.len(), known.get("a", 9 * DAY)), (MAX_NAMES, None));
    }
}
