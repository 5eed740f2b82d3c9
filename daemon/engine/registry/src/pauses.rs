//! Registries that are busy: the backoff before a retry, and the pauses that they ask for by `Retry-After`.

use super::errors::delay;
use crate::Credentials;
use exec::Error;
use parking_lot::Mutex;
use reqwest::StatusCode;
use std::time::Duration;
use tokio::time::Instant;

/// Longest time that a registry is left alone without asking it anew, whatever it said.
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// Most pauses that are remembered.
const MAX_PAUSES: usize = 64;

/// The pauses before the retries of a request.
const BACKOFF: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(1)];
/// Longest `Retry-After` that a retry waits for.
const MAX_BACKOFF: Duration = Duration::from_secs(3);

/// True of a registry, or of its reverse proxy, that may answer otherwise a moment later.
pub(super) fn is_busy(status: StatusCode) -> bool {
    matches!(status.as_u16(), 429 | 502..=504)
}

/// The pause before a request is sent again that was `retried` so many times; none if its answer stands.
pub(super) fn backoff(status: StatusCode, retry_after: Option<&str>, retried: usize) -> Option<Duration> {
    let own = *BACKOFF.get(retried).filter(|_| is_busy(status))?;
    let pause = retry_after.and_then(delay).map_or(own, |asked| asked.max(own));
    (pause <= MAX_BACKOFF).then_some(pause)
}

/// Pauses that registries asked for, each by its server and user.
#[derive(Default)]
pub(super) struct Pauses(Mutex<Vec<Pause>>);

struct Pause {
    server: String,
    credentials: Option<Credentials>,
    until: Instant,
    error: Error,
}

/// Scheme, host and port of a URL.
fn server(url: &str) -> String {
    url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/")
}

impl Pauses {
    /// The error that a registry answered with when it asked this user for a pause, until that is over.
    pub fn error(&self, url: &str, credentials: Option<&Credentials>) -> Option<Error> {
        let mut all = self.0.lock();
        all.retain(|pause| pause.until > Instant::now());
        let server = server(url);
        let found = all
            .iter()
            .find(|pause| pause.server == server && pause.credentials.as_ref() == credentials);
        found.map(|pause| pause.error.clone())
    }

    /// Begins a pause, as the header `Retry-After` says.
    pub fn begin(&self, url: &str, credentials: Option<&Credentials>, retry_after: &str, error: &Error) {
        let Some(delay) = delay(retry_after) else { return };
        let mut all = self.0.lock();
        if all.len() < MAX_PAUSES {
            all.push(Pause {
                server: server(url),
                credentials: credentials.cloned(),
                until: Instant::now() + delay.min(MAX_PAUSE),
                error: error.clone(),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_registry_is_left_alone_as_long_as_it_asked_for() {
        let pauses = Pauses::default();
        let (error, user) = (Error::Temporary("later".to_owned()), Credentials::default());
        pauses.begin("https://a/v2/x", None, "10", &error);
        pauses.begin("https://b/v2/x", None, "soon", &error);
        assert_eq!(pauses.error("https://a/v2/y", None), Some(error.clone()));
        assert_eq!(pauses.error("https://a/v2/y", Some(&user)), None);
        assert_eq!(pauses.error("https://b/v2/x", None), None);
        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!(pauses.error("https://a/v2/y", None), None);
    }
}
