//! Wrong passwords by the address that they came from: after some of them it has to wait, longer each time.

use model::Backoff;
use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Wrong passwords that cost nothing.
const FREE: u32 = 5;
/// The longest wait.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// After this time without a guess, an address is as any other.
const RESET_AFTER: Duration = Duration::from_secs(15 * 60);
/// Addresses that are remembered.
const MAX_ADDRESSES: usize = 1024;

/// Wrong passwords, by address.
#[derive(Default)]
pub struct SignInThrottle(HashMap<IpAddr, (u32, Instant)>);

impl SignInThrottle {
    /// The time that an address has to wait before it may try again.
    pub fn wait(&self, from: IpAddr, now: Instant) -> Option<Duration> {
        let (wrong, last) = self.0.get(&network(from))?;
        let pause = Backoff::new(Duration::from_secs(1), MAX_DELAY).nth(wrong.checked_sub(FREE)?);
        let left = pause.saturating_sub(now.saturating_duration_since(*last));
        (!left.is_zero()).then_some(left)
    }

    /// True if an address has sent a wrong password since its last right one.
    pub fn has_failed(&self, from: IpAddr) -> bool {
        self.0.contains_key(&network(from))
    }

    /// Counts a wrong password.
    pub fn wrong(&mut self, from: IpAddr, now: Instant) {
        self.0
            .retain(|_, (_, last)| now.saturating_duration_since(*last) < RESET_AFTER);
        if self.0.len() >= MAX_ADDRESSES {
            let oldest = self.0.iter().min_by_key(|(_, (_, last))| *last);
            let oldest = oldest.map(|(address, _)| *address);
            oldest.and_then(|address| self.0.remove(&address));
        }
        let (wrong, last) = self.0.entry(network(from)).or_insert((0, now));
        *wrong = wrong.saturating_add(1);
        *last = now;
    }

    /// Forgets an address that knew the password.
    pub fn right(&mut self, from: IpAddr) {
        self.0.remove(&network(from));
    }
}

/// A computer has as many IPv6 addresses as it likes, all in one network of 64 bits.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((u128::from(address) >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_guesses_waits_longer_each_time() {
        let (mut guesses, now) = (SignInThrottle::default(), Instant::now());
        let from: IpAddr = "2001:db8::1".parse().unwrap();
        let neighbour: IpAddr = "2001:db8::2".parse().unwrap();
        let seconds = |guesses: &SignInThrottle, from| guesses.wait(from, now).map(|wait| wait.as_secs());
        for _ in 1..FREE {
            guesses.wrong(from, now);
            assert_eq!(seconds(&guesses, from), None);
        }
        for wait in [1, 2, 4, 8, 16, 32, 60, 60] {
            guesses.wrong(from, now);
            assert_eq!(seconds(&guesses, neighbour), Some(wait));
        }
        assert_eq!(seconds(&guesses, "192.0.2.1".parse().unwrap()), None);
        assert_eq!(guesses.wait(from, now + MAX_DELAY * 2), None);
        guesses.right(from);
        assert_eq!(seconds(&guesses, from), None);
    }

    #[test]
    fn no_more_addresses_are_kept_than_there_is_room_for() {
        let (mut guesses, now) = (SignInThrottle::default(), Instant::now());
        for number in 0..MAX_ADDRESSES + 10 {
            let address = IpAddr::V4(u32::try_from(number).unwrap().into());
            guesses.wrong(address, now);
        }
        assert_eq!(guesses.0.len(), MAX_ADDRESSES);
    }
}
