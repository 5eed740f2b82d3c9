//! Wrong passwords and tokens on their way to the history. Pure.

use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which an address's guesses are counted together.
const WINDOW: Duration = Duration::from_secs(3600);
/// The most counts of each kind of secret, and the most messages that wait for a daemon.
const CAPACITY: usize = 32;

struct Count {
    from: IpAddr,
    secret: &'static str,
    since: Instant,
    guesses: u32,
}

/// Reports an address's first guess, its tenth, its hundredth and so on.
#[derive(Default)]
pub struct Guesses {
    counts: Vec<Count>,
    messages: Vec<String>,
}

impl Guesses {
    /// Counts a guess at a `secret`: "password" or "token". Returns true if that has added a message.
    pub fn note(&mut self, from: IpAddr, secret: &'static str, route: &str, now: Instant) -> bool {
        self.counts
            .retain(|count| now.saturating_duration_since(count.since) < WINDOW);
        let is_full = self.counts.iter().filter(|count| count.secret == secret).count() >= CAPACITY;
        let message = match self
            .counts
            .iter_mut()
            .find(|count| count.from == from && count.secret == secret)
        {
            Some(Count { guesses, .. }) => {
                *guesses = guesses.saturating_add(1);
                if 10_u32.pow(guesses.ilog10()) != *guesses {
                    return false;
                }
                format!("{from} gave {guesses} wrong {secret}s within an hour, the last at {route}")
            }
            None if is_full => return false,
            None => {
                self.counts.push(Count {
                    from,
                    secret,
                    since: now,
                    guesses: 1,
                });
                format!("{from} gave a wrong {secret} at {route}")
            }
        };
        self.messages.truncate(CAPACITY - 1);
        self.messages.push(message);
        true
    }

    pub fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.messages)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_guesses_causes_few_messages() {
        let (mut guesses, now) = (Guesses::default(), Instant::now());
        let mut note =
            |last: u8, at| guesses.note(IpAddr::from([203, 0, 113, last]), "password", "a.local", at);
        assert_eq!((0..500).filter(|_| note(0, now)).count(), 3);
        assert_eq!((1..200).filter(|last| note(*last, now)).count(), CAPACITY - 1);
        assert!(note(200, now + WINDOW));
        assert_eq!(guesses.take().len(), CAPACITY);
    }
}
