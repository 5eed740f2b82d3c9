//! Keeps a query from going round when the upstream server forwards it back.
//!
//! The sender's address does not reveal a loop: a router may ask from another address, or through Pi-hole. So equal queries share one
//! upstream query, and a query that comes back only waits for itself. To end that wait early, a slow query is followed by a probe for a random
//! name below the query's name. Servers forward by suffix, so the probe takes the same way. If the probe arrives here, the way is a loop.

use crate::forward::{self, Source, Transport};
use crate::message::{Parsed, Question, QuestionKey, is_failure, parse};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Once};
use std::time::Duration;
use tokio::sync::{OnceCell, broadcast};
use tokio::time::{Instant, sleep};

/// The beginning of a probe's name. A random number follows.
const PROBE_PREFIX: &str = "bramble-loop-";
/// Long enough for a second upstream server to answer.
const PROBE_DELAY: Duration = Duration::from_millis(1500);
/// A server of the LAN that knows a name below `internal` answers at once.
const INTERNAL_PROBE_DELAY: Duration = Duration::from_millis(300);
/// A failure is repeated for so long. Otherwise the router's retry would start the next round.
const FAILURE_TIME: Duration = Duration::from_secs(2);
/// With so many queries, failures are forgotten early. `serve` limits the queries that wait.
const MAX_QUERIES: usize = 512;

/// A response, and the time until which new queries get it too.
type Outcome = (Vec<u8>, Instant);
type SharedOutcome = Arc<OnceCell<Outcome>>;

/// The forwarded queries of one server.
pub struct LoopGuard {
    queries: Mutex<HashMap<(QuestionKey, Transport), SharedOutcome>>,
    /// The numbers of the probes that have arrived. Lazy, as each task has a guard and few ever probe.
    probes: LazyLock<broadcast::Sender<u64>>,
    warning: Once,
}

impl LoopGuard {
    pub fn new() -> Self {
        Self {
            queries: Mutex::default(),
            probes: LazyLock::new(|| broadcast::Sender::new(256)),
            warning: Once::new(),
        }
    }

    /// The response to a probe; none for any other query.
    pub fn answer_probe(&self, asked: &Question) -> Option<Vec<u8>> {
        let name = asked.name()?;
        let (number, _) = name.strip_prefix(PROBE_PREFIX)?.split_once('.')?;
        // The query may have been answered meanwhile.
        let _ = self.probes.send(number.parse().ok()?);
        Some(asked.not_found())
    }

    /// Forwards a query, unless an equal query is under way or has just failed.
    pub async fn forward(
        &self,
        asked: &Question,
        question: &[u8],
        servers: &[SocketAddr],
        from: &Source,
        transport: Transport,
    ) -> Vec<u8> {
        let ask = || async move {
            tokio::select! {
                response = forward::ask(asked, question, servers, from, transport) => {
                    let kept = if is_failure(&response) { FAILURE_TIME } else { Duration::ZERO };
                    (response, Instant::now() + kept)
                }
                Some(()) = self.probe(asked, servers, from) => (self.refuse(asked), Instant::now() + FAILURE_TIME),
            }
        };
        let outcome = self.outcome_of(asked, transport);
        let (response, _) = outcome.get_or_init(|| Box::pin(ask())).await;
        asked.adopt(question, response)
    }

    fn outcome_of(&self, asked: &Question, transport: Transport) -> SharedOutcome {
        let (mut queries, now) = (self.queries.lock(), Instant::now());
        let has_room = queries.len() < MAX_QUERIES;
        queries.retain(|_, outcome| match outcome.get() {
            Some((_, until)) => has_room && *until > now,
            None => Arc::strong_count(outcome) > 1,
        });
        queries.entry((asked.key(), transport)).or_default().clone()
    }

    /// Sends a probe after the delay. Returns `Some` if the probe comes back.
    async fn probe(&self, asked: &Question, servers: &[SocketAddr], from: &Source) -> Option<()> {
        sleep(if asked.is_internal() {
            INTERNAL_PROBE_DELAY
        } else {
            PROBE_DELAY
        })
        .await;
        let (number, mut arrivals) = (rand::random::<u64>(), self.probes.subscribe());
        let bytes = asked.query_below(&format!("{PROBE_PREFIX}{number}"))?;
        let Parsed::Question(probe) = parse(&bytes) else {
            return None;
        };
        let arrival = async {
            while arrivals.recv().await.ok()? != number {}
            Some(())
        };
        tokio::select! {
            biased;
            arrived = arrival => arrived,
            _ = forward::ask(&probe, &bytes, servers, from, Transport::Udp) => None,
        }
    }

    /// The response for a name that the upstream server leaves to this server.
    fn refuse(&self, asked: &Question) -> Vec<u8> {
        if asked.is_internal() {
            return asked.not_found();
        }
        self.warning.call_once(|| {
            tracing::warn!(
                name = asked.name(),
                "the upstream name server forwards a query back to the cluster: give dns_upstream, or the name server app, a server outside your home"
            );
        });
        asked.server_failure()
    }
}
