//! Names of the LAN, such as `home-1.local`. Name servers and the LAN (mDNS) are asked at the same time, and a name server that knows the name wins.
//!
//! Answers have IPv4 addresses only, as tasks reach the LAN by IPv4.

use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    net::{IpAddr, Ipv4Addr},
    pin::pin,
    time::Duration,
};

use resolver::mdns::{self, Families};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use crate::message::Question;

/// Names that one task can have the LAN asked for at a time.
pub const AT_ONCE: usize = 8;
/// For a host to answer; with the wait for a turn, less than the five seconds that callers wait.
const TIMEOUT: Duration = Duration::from_secs(2);
/// For name servers to answer after a host of the LAN has.
const GRACE: Duration = Duration::from_millis(200);
/// The time for which the LAN is not asked for a name again. The cluster's name moves to another board within seconds.
const CACHE_TIME: Duration = Duration::from_secs(5);
const CACHE_SIZE: usize = 256;

/// The last answers of the LAN for all tasks, oldest first. Empty ones count too.
#[derive(Default)]
struct Cache(VecDeque<(Instant, String, Vec<Ipv4Addr>)>);

static CACHE: Mutex<Cache> = Mutex::new(Cache(VecDeque::new()));

impl Cache {
    fn get(&mut self, name: &str, now: Instant) -> Option<Vec<Ipv4Addr>> {
        self.0.retain(|(at, ..)| now.duration_since(*at) < CACHE_TIME);
        let found = self.0.iter().rev().find(|(_, known, _)| known == name);
        found.map(|(.., addresses)| addresses.clone())
    }

    fn put(&mut self, name: &str, addresses: Vec<Ipv4Addr>, now: Instant) {
        if self.0.len() >= CACHE_SIZE {
            self.0.pop_front();
        }
        self.0.push_back((now, name.to_owned(), addresses));
    }
}

/// Answers a question about the host `name`. `servers` has the name servers' answer; `turns` are the task's.
pub async fn answer(
    asked: &Question,
    name: &str,
    turns: &Semaphore,
    servers: impl Future<Output = Vec<u8>>,
) -> Vec<u8> {
    let (mut servers, mut lan) = (pin!(servers), pin!(addresses(name, turns)));
    let (of_servers, found) = tokio::select! {
        answer = &mut servers => match asked.is_answered_by(&answer) {
            true => return answer,
            false => (answer, lan.await),
        },
        found = &mut lan => match found.is_empty() {
            true => return servers.await,
            false => (timeout(GRACE, servers).await.unwrap_or_default(), found),
        },
    };
    match found.is_empty() || asked.is_answered_by(&of_servers) {
        true => of_servers,
        false => asked.with_addresses(&found),
    }
}

async fn addresses(name: &str, turns: &Semaphore) -> Vec<Ipv4Addr> {
    let cached = CACHE.lock().get(name, Instant::now());
    if let Some(known) = cached {
        return known;
    }
    let Ok(_turn) = timeout(TIMEOUT, turns.acquire()).await else {
        return Vec::new();
    };
    let ipv4 = |address| match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    };
    let found = mdns::addresses(name, Families::Ipv4, TIMEOUT).await;
    let found: Vec<Ipv4Addr> = found.into_iter().filter_map(ipv4).collect();
    CACHE.lock().put(name, found.clone(), Instant::now());
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_bounded_in_size_and_time() {
        let (mut cache, now) = (Cache::default(), Instant::now());
        for number in 0..=CACHE_SIZE {
            cache.put(&format!("{number}.local"), Vec::new(), now);
        }
        assert_eq!(cache.get("0.local", now), None);
        assert_eq!(cache.get("1.local", now), Some(Vec::new()));
        assert_eq!(cache.get("1.local", now + CACHE_TIME), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_name_server_that_knows_the_name_wins_unless_it_is_slow() {
        use crate::message::{Parsed, parse};
        let bytes = b"\0\x01\0\0\0\x01\0\0\0\0\0\0\x04both\x05local\0\0\x01\0\x01";
        let Parsed::Question(asked) = parse(bytes) else {
            panic!("not a question");
        };
        let (of_host, of_server) = (Ipv4Addr::new(10, 0, 0, 7), Ipv4Addr::new(192, 0, 2, 1));
        let turns = Semaphore::new(1);
        for (delay, expected) in [(GRACE / 2, of_server), (GRACE * 2, of_host)] {
            CACHE.lock().put("both.local", vec![of_host], Instant::now());
            let server = async {
                tokio::time::sleep(delay).await;
                asked.with_addresses(&[of_server])
            };
            let answered = answer(&asked, "both.local", &turns, server).await;
            assert_eq!(answered, asked.with_addresses(&[expected]));
        }
    }
}
