//! Changes of the cluster's objects: nodes, services, the swarm itself.

use crate::ApiClient;
use http::Method;
use model::Version;
use model::errdefs::{Error, Reason};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Tries of a change that conflicts with somebody else's.
const TRIES: usize = 5;

/// An object's spec, with the version that a change needs.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Object<S> {
    /// Its version.
    pub version: Version,
    /// Its spec.
    pub spec: S,
}

impl ApiClient {
    /// Changes the spec of the object at a path of the Engine API, and retries if a concurrent update wins.
    ///
    /// # Errors
    /// The API's error.
    pub async fn change<S: DeserializeOwned + Serialize>(
        &self,
        path: &str,
        apply: impl Fn(&mut S),
    ) -> Result<(), Error> {
        let apply = |spec: &mut S| {
            apply(spec);
            Ok(())
        };
        self.try_change(path, apply).await.map(drop)
    }

    /// The same with a change that may be refused. Returns the new spec.
    ///
    /// # Errors
    /// The error of `apply`, or the API's.
    pub async fn try_change<S: DeserializeOwned + Serialize>(
        &self,
        path: &str,
        apply: impl Fn(&mut S) -> Result<(), Error>,
    ) -> Result<S, Error> {
        let mut tries = 0;
        loop {
            let Object { version, mut spec } = self.get::<Object<S>>(path).await?;
            apply(&mut spec)?;
            let (update, body) = (
                format!("{path}/update?version={}", version.index),
                serde_json::to_value(&spec),
            );
            tries += 1;
            match self
                .ask(Method::POST, &update, Some(body.map_err(Error::internal)?))
                .await
            {
                Err(error) if error.is(Reason::OutOfSequence) && tries < TRIES => {}
                answer => return answer.map(|_| spec),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use http::{Request, Response};
    use http_body_util::Full;
    use hyper::body::Incoming;
    use hyper::server::conn::http1;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use serde_json::{Value, json};
    use std::future::ready;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
    use tokio::net::UnixListener;

    /// Changes an object of version 7. `raced`: somebody else does so first. `broken`: no change is taken.
    async fn changed(raced: bool, broken: bool) -> anyhow::Result<()> {
        let folder = tempfile::tempdir()?;
        let socket = folder.path().join("docker.sock");
        let listener = UnixListener::bind(&socket)?;
        let version = Arc::new(AtomicU64::new(7));
        let answer = move |request: Request<Incoming>| {
            if raced && request.uri().query().is_some() {
                version.store(8, Relaxed);
            }
            let newest = version.load(Relaxed);
            let is_stale = |query: &str| query != format!("version={newest}");
            let is_refused = request
                .uri()
                .query()
                .is_some_and(|query| broken || is_stale(query));
            let body = json!({ "Version": { "Index": newest }, "Spec": {} }).to_string();
            let status = if is_refused { 500 } else { 200 };
            ready(
                Response::builder()
                    .status(status)
                    .header(
                        model::errdefs::REASON_HEADER,
                        if broken { "" } else { "out-of-sequence" },
                    )
                    .body(Full::new(Bytes::from(body))),
            )
        };
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let service = service_fn(answer.clone());
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        Ok(ApiClient::new(socket)
            .change("/nodes/n1", |_: &mut Value| {})
            .await?)
    }

    #[tokio::test]
    async fn a_change_is_made_again_from_the_newest_version() {
        for (raced, broken, is_done) in [
            (false, false, true),
            (true, false, true),
            (false, true, false),
            (true, true, false),
        ] {
            let answer = changed(raced, broken).await;
            assert_eq!(answer.is_ok(), is_done, "{raced} {broken}: {answer:?}");
        }
    }
}
