//! The scheme and the certificates by which a registry is asked. As with Docker, an insecure registry is asked by TLS without verification,
//! and by plain HTTP if it has no TLS.

use super::Registry;
use super::config::Place;
use super::response::is_web_page;
use super::trust::Trust;
use exec::Error;
use futures::FutureExt as _;
use parking_lot::Mutex;
use reqwest::{Client, Response, StatusCode};
use std::pin::pin;
use std::time::Duration;
use tokio::time::timeout;

/// For TLS alone, before plain HTTP is tried beside it: some servers and firewalls leave a handshake unanswered.
const TLS_HEAD_START: Duration = Duration::from_secs(2);

/// The way to a place.
#[derive(Clone, Debug)]
pub(super) struct Endpoint {
    /// The beginning of its URLs.
    pub base: String,
    pub trust: Trust,
}

/// The endpoints that one pull or push has found.
#[derive(Default)]
pub(super) struct Endpoints(Mutex<Vec<(Place, Endpoint)>>);

impl Endpoints {
    fn get(&self, place: &Place) -> Option<Endpoint> {
        let all = self.0.lock();
        let found = all.iter().find(|(known, _)| known == place);
        found.map(|(_, endpoint)| endpoint.clone())
    }

    /// Has the endpoint of a URL detected again: plain HTTP may have been chosen only because the registry was down.
    pub fn forget(&self, url: &str) {
        self.0
            .lock()
            .retain(|(_, endpoint)| !url.starts_with(&endpoint.base));
    }
}

impl Registry {
    /// The way to a place.
    ///
    /// # Errors
    /// If no HTTP client can be made.
    pub(super) async fn endpoint(&self, place: &Place) -> Result<Endpoint, Error> {
        if let Some(known) = self.endpoints.get(place) {
            return Ok(known);
        }
        let found = self.detect(place).boxed().await?;
        let mut all = self.endpoints.0.lock();
        all.retain(|(known, _)| known != place);
        all.push((place.clone(), found.clone()));
        Ok(found)
    }

    async fn detect(&self, place: &Place) -> Result<Endpoint, Error> {
        let (registry, mut base) = (place.registry(), place.url.clone());
        if !self.config.is_insecure(registry).await {
            let trust = Trust::of(&self.config, registry);
            return Ok(Endpoint { base, trust });
        }
        let trust = Trust::Unverified;
        if !place.has_scheme && !speaks_tls(&self.authorizer.client(&trust).await?, registry).await {
            base = format!("http://{registry}");
        }
        Ok(Endpoint { base, trust })
    }
}

async fn speaks_tls(http: &Client, registry: &str) -> bool {
    let ping = |scheme: &str| http.get(format!("{scheme}://{registry}/v2/")).send();
    let mut tls = pin!(ping("https"));
    let plain = async { ping("http").await.is_ok_and(|answer| is_registry(&answer)) };
    match timeout(TLS_HEAD_START, &mut tls).await {
        Ok(Err(_)) => false,
        // A NAS may have its own page at port 443, and the registry at port 80.
        Ok(Ok(answer)) => is_registry(&answer) || !plain.await,
        Err(_) => tokio::select! {
            answer = &mut tls => answer.is_ok(),
            true = plain => false,
        },
    }
}

/// True of a registry's answer to `GET /v2/`.
fn is_registry(answer: &Response) -> bool {
    answer.headers().contains_key("docker-distribution-api-version")
        || answer.status() == StatusCode::UNAUTHORIZED
        || (answer.status().is_success() && !is_web_page(answer))
}
