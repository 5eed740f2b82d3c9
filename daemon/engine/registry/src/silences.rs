//! Timeouts for callers that can do without a registry. A registry that accepts connections is slow, and gets time. One that does not
//! is unreachable: it is waited for once, then polled in the background.

use super::config::Place;
use super::{Head, Registry};
use crate::Reference;
use exec::Error;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use reqwest::Url;
use std::collections::BTreeMap;
use std::future::ready;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// How long to wait for a response before a separate connection probes the registry.
const PROBE_DELAY: Duration = Duration::from_millis(300);
/// A faster failure is cheap, and is not remembered.
const SLOW_FAILURE: Duration = Duration::from_secs(1);
/// The interval between short attempts for interactive requests while a registry is known to be unreachable.
const TRIAL_INTERVAL: Duration = Duration::from_secs(10);
/// The timeout of an anonymous request.
const PUBLIC_TIMEOUT: Duration = Duration::from_secs(4);
/// The polling interval for an unreachable registry.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// The maximum number of polls; after that, the next caller checks.
const MAX_CHECKS: usize = 240;
/// The maximum number of registries tracked.
const MAX_REGISTRIES: usize = 16;

/// The time that a caller has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wait {
    /// A task that has an image already.
    Short,
    /// A user who wants the latest image.
    Long,
}

impl Wait {
    /// The limits for a TCP connection, and for the whole answer.
    fn limits(self) -> (Duration, Duration) {
        match self {
            Self::Short => (Duration::from_millis(1500), Duration::from_secs(3)),
            Self::Long => (Duration::from_secs(3), Duration::from_secs(20)),
        }
    }
}

struct Silence {
    /// The longest wait that timed out.
    waited: Wait,
    next_trial: Instant,
}

/// Places that did not answer, by their URLs.
#[derive(Default)]
pub(super) struct UnresponsiveRegistries(Mutex<BTreeMap<String, Silence>>);

impl UnresponsiveRegistries {
    /// The wait that a caller is granted; none if the place is not asked.
    fn grant(&self, url: &str, wanted: Wait, now: Instant) -> Option<Wait> {
        let mut all = self.0.lock();
        let Some(silence) = all.get_mut(url).filter(|silence| silence.waited >= wanted) else {
            return Some(wanted);
        };
        // The registry may be back since the last check.
        (wanted == Wait::Long && now >= silence.next_trial).then(|| {
            silence.next_trial = now + TRIAL_INTERVAL;
            Wait::Short
        })
    }

    /// Records a timeout; true if polling has to start.
    fn insert(&self, url: &str, waited: Wait, now: Instant) -> bool {
        let mut all = self.0.lock();
        if let Some(known) = all.get_mut(url) {
            known.waited = known.waited.max(waited);
            return false;
        }
        let silence = Silence {
            waited,
            next_trial: now,
        };
        all.len() < MAX_REGISTRIES && all.insert(url.to_owned(), silence).is_none()
    }

    fn contains(&self, url: &str) -> bool {
        self.0.lock().contains_key(url)
    }

    fn remove(&self, url: &str) {
        self.0.lock().remove(url);
    }
}

impl Registry {
    /// The same as [`Self::head`], for a task that has an image of this name already: without an answer it ends soon, and at once while
    /// the registry is known not to answer.
    ///
    /// # Errors
    /// As for [`Self::manifest`].
    pub async fn head_soon(&self, reference: &Reference) -> Result<Head, Error> {
        self.head_within(reference, Wait::Short).await
    }

    /// The same as [`Self::head`], for an interactive user: waits for a slow registry, but not for an unreachable one.
    ///
    /// # Errors
    /// As for [`Self::manifest`].
    pub async fn head_patiently(&self, reference: &Reference) -> Result<Head, Error> {
        self.head_within(reference, Wait::Long).await
    }

    async fn head_within(&self, reference: &Reference, wanted: Wait) -> Result<Head, Error> {
        self.prepare().await;
        let ask = |place| self.head_at_within(place, reference, wanted);
        self.at_any_place(reference, ask).await
    }

    async fn head_at_within(&self, place: Place, reference: &Reference, wanted: Wait) -> Result<Head, Error> {
        let silent = || Error::Temporary(format!("registry: {} does not answer", place.registry()));
        let begin = Instant::now();
        let wait = self
            .silences
            .grant(&place.url, wanted, begin)
            .ok_or_else(silent)?;
        let (connect, whole) = wait.limits();
        let sent = tokio::select! {
            sent = timeout(whole, self.send_head(&place, reference)) => sent.unwrap_or_else(|_| Err(silent())),
            Err(_) | Ok(false) = timeout(connect, self.is_in_reach(&place).boxed()) => Err(silent()),
        };
        match &sent {
            Err(Error::Temporary(error)) => {
                if begin.elapsed() >= SLOW_FAILURE && self.silences.insert(&place.url, wait, Instant::now()) {
                    tracing::info!(
                        registry = place.registry(),
                        error,
                        "a registry is unreachable: resolving its image names to the boards' images until it is back"
                    );
                    tokio::spawn(self.with(None).watch(place.clone(), reference.clone()));
                }
            }
            _ => self.silences.remove(&place.url),
        }
        let head = timeout_at(begin + whole, self.head_of(&place, reference, sent?)).await;
        head.unwrap_or_else(|_| Err(silent()))
    }

    /// True once any address of a place, or of its proxy, accepts or refuses a connection.
    async fn is_in_reach(&self, place: &Place) -> bool {
        sleep(PROBE_DELAY).await;
        let Ok(url) = Url::parse(&place.url) else {
            return false;
        };
        let server = self.config.proxy.route(&url).unwrap_or(&url);
        let may_be_plain = !place.has_scheme && server.port().is_none() && !self.config.insecure.is_empty();
        let ports = [server.port_or_known_default(), may_be_plain.then_some(80)];
        let host = server.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let addresses = match host.parse::<IpAddr>() {
            Ok(address) => vec![address],
            Err(_) => resolver::addresses(host).await.unwrap_or_default(),
        };
        let probes = FuturesUnordered::new();
        for address in resolver::first_few(addresses) {
            for port in ports.into_iter().flatten() {
                probes.push(answers(address, port));
            }
        }
        probes.any(ready).await
    }

    /// True if the registry serves an image to this user, but not anonymously. It has just responded, so the check waits for it even if
    /// it was unreachable before: a wrong result would give other users the image.
    pub async fn is_private(&self, reference: &Reference) -> bool {
        if !self.has_credentials() {
            return false;
        }
        let answer = timeout(PUBLIC_TIMEOUT, self.with(None).head(reference)).await;
        answer.is_ok_and(|answer| is_refused(&answer))
    }

    /// Returns when a place answers again, whatever it says.
    async fn watch(self, place: Place, reference: Reference) {
        for _ in 0..MAX_CHECKS {
            sleep(CHECK_INTERVAL).await;
            if !self.silences.contains(&place.url) {
                return;
            }
            if !matches!(self.send_head(&place, &reference).await, Err(Error::Temporary(_))) {
                break;
            }
        }
        self.silences.remove(&place.url);
    }
}

async fn answers(address: IpAddr, port: u16) -> bool {
    let refusal = TcpStream::connect((address, port)).await.err();
    refusal.is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused)
}

/// True if a registry has responded and denied the image. An unreachable registry says nothing about access.
fn is_refused(answer: &Result<Head, Error>) -> bool {
    matches!(
        answer,
        Err(Error::Fatal(_) | Error::Because(..) | Error::NotFound(_))
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{fake, ok};
    use crate::{Config, Credentials};
    use tokio::net::TcpListener;

    #[tokio::test(start_paused = true)]
    async fn a_registry_that_is_silent_is_waited_for_once() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let name = format!("{}/a:1", listener.local_addr().unwrap());
        let reference = Reference::parse(&name).unwrap();
        let registry = Registry::new(Config::default());
        let begin = Instant::now();
        let asked = registry.head_soon(&reference).await;
        assert!(matches!(asked, Err(Error::Temporary(_))), "{asked:?}");
        let waited = begin.elapsed();
        assert!(waited > Duration::ZERO && waited <= Wait::Short.limits().1 + Duration::from_millis(10));
        // Other users as well.
        for registry in [registry.with(None), registry] {
            assert!(registry.head_soon(&reference).await.is_err());
        }
        assert_eq!(begin.elapsed(), waited);
    }

    #[test]
    fn a_person_waits_long_once_and_then_tries_briefly_now_and_then() {
        let (silences, now) = (UnresponsiveRegistries::default(), Instant::now());
        assert!(silences.insert("r", Wait::Short, now));
        assert_eq!(silences.grant("r", Wait::Short, now), None);
        // Too slow for a task says nothing of a longer wait.
        assert_eq!(silences.grant("r", Wait::Long, now), Some(Wait::Long));
        assert!(!silences.insert("r", Wait::Long, now));
        assert_eq!(silences.grant("r", Wait::Long, now), Some(Wait::Short));
        assert!(!silences.insert("r", Wait::Short, now));
        assert_eq!(silences.grant("r", Wait::Long, now), None);
        assert_eq!(
            silences.grant("r", Wait::Long, now + TRIAL_INTERVAL),
            Some(Wait::Short)
        );
        assert_eq!(silences.grant("other", Wait::Short, now), Some(Wait::Short));
    }

    #[tokio::test]
    async fn a_registry_that_answers_again_is_asked_again() {
        let host = fake(|_, _| ok("{}")).await;
        let reference = Reference::parse(&format!("{host}/a:1")).unwrap();
        let (registry, place) = (Registry::new(Config::default()), Place::of(&host));
        assert!(registry.silences.insert(&place.url, Wait::Long, Instant::now()));
        assert!(registry.head_soon(&reference).await.is_err());
        let watching = tokio::spawn(registry.clone().watch(place, reference.clone()));
        tokio::task::yield_now().await;
        tokio::time::pause();
        tokio::time::advance(CHECK_INTERVAL).await;
        tokio::time::resume();
        watching.await.unwrap();
        assert!(registry.head_soon(&reference).await.is_ok());
    }

    #[test]
    fn an_image_is_private_only_if_its_registry_says_so() {
        let said = || "denied".to_owned();
        assert!(is_refused(&Err(Error::Fatal(said()))));
        assert!(is_refused(&Err(Error::NotFound(said()))));
        // While a cluster is offline its boards have the image from each other.
        assert!(!is_refused(&Err(Error::Temporary(said()))));
    }

    #[tokio::test]
    async fn a_private_image_is_recognized_though_its_registry_was_silent() {
        let denied = "HTTP/1.1 401 No\r\nconnection: close\r\ncontent-length: 0\r\nwww-authenticate: Basic realm=\"x\"\r\n\r\n";
        let host = fake(move |request, _| match request.contains("authorization: ") {
            true => ok("{}"),
            false => denied.to_owned(),
        })
        .await;
        let reference = Reference::parse(&format!("{host}/a:1")).unwrap();
        let registry = Registry::new(Config::default());
        assert!(
            registry
                .silences
                .insert(&Place::of(&host).url, Wait::Long, Instant::now())
        );
        let credentials = Credentials {
            basic: Some(("a".to_owned(), "b".to_owned())),
            identity: None,
            registry: None,
        };
        assert!(registry.with(Some(credentials)).is_private(&reference).await);
        assert!(!registry.is_private(&reference).await);
    }
}
