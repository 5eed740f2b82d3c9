//! Uploads to a registry (distribution-spec, "Pushing"): each blob in one stream, then the manifests that name them.

use super::authorizer::{Request, is_same_origin};
use super::clients::Patience;
use super::config::Place;
use super::endpoints::Endpoint;
use super::errors::Access;
use super::response::{check, header};
use super::{ACCEPT, Registry, locations, manifest_path};
use crate::Reference;
use crate::digest::text_of;
use bytes::Bytes;
use exec::Error;
use futures::{Stream, StreamExt as _};
use reqwest::header::{ACCEPT as ACCEPT_HEADER, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, LOCATION};
use reqwest::{Body, Method, Response, StatusCode, Url};
use ring::digest::{Context, SHA256};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

/// The timeout for a registry to accept more data.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for the response after a blob's last byte: the registry verifies the blob, and may move it.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);
/// The timeout for cancelling an upload. Otherwise the registry expires it after some days.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// Says that a request has no body.
const NO_BODY: (HeaderName, &str) = (CONTENT_LENGTH, "0");

impl Registry {
    /// The size of a blob in a repository, 0 if that is not told; none if the repository has no such blob.
    ///
    /// # Errors
    /// If the registry can't be asked.
    pub async fn blob_size(&self, to: &Reference, digest: &str) -> Result<Option<u64>, Error> {
        let repository = self.repository_url(to).await?;
        let url = format!("{repository}/blobs/{digest}");
        let found = self.look(&url, to, (ACCEPT_HEADER, "*/*")).await?;
        let size = |found| header(&found, CONTENT_LENGTH.as_str())?.parse().ok();
        Ok(found.map(|found| size(found).unwrap_or(0)))
    }

    /// True if a repository has a manifest.
    ///
    /// # Errors
    /// If the registry can't be asked.
    pub async fn has_manifest(&self, to: &Reference, digest: &str) -> Result<bool, Error> {
        let url = self.target(to).await?.base + &manifest_path(to, digest);
        let found = self.look(&url, to, (ACCEPT_HEADER, ACCEPT)).await?;
        Ok(found.is_some())
    }

    /// Mounts a blob from another repository of the registry; false if the registry does not do that.
    pub async fn mount(&self, to: &Reference, digest: &str, from: &str) -> bool {
        let Ok(repository) = self.repository_url(to).await else {
            return false;
        };
        let url = format!("{repository}/blobs/uploads/?mount={digest}&from={from}");
        let Ok(answer) = self.push(Method::POST, &url, to, NO_BODY, Bytes::new()).await else {
            return false;
        };
        if answer.status() == StatusCode::CREATED {
            return true;
        }
        // It has begun an upload instead.
        if let Ok(upload) = location(&answer) {
            self.cancel(&upload, to).await;
        }
        false
    }

    /// Has a registry forget an upload that has begun.
    async fn cancel(&self, upload: &Url, to: &Reference) {
        let cancelled = self.push(Method::DELETE, upload.as_str(), to, NO_BODY, Bytes::new());
        let _ = timeout(CANCEL_TIMEOUT, cancelled).await;
    }

    /// Uploads a blob while its data comes in. Returns its digest and its size.
    ///
    /// # Errors
    /// The registry's reason, or the data's own error. Nothing of the blob is in the repository then.
    pub async fn upload(
        &self,
        to: &Reference,
        data: impl Stream<Item = Result<Bytes, Error>> + Send + Unpin,
    ) -> Result<(String, u64), Error> {
        let repository = self.repository_url(to).await?;
        let url = format!("{repository}/blobs/uploads/");
        let begun = self.push(Method::POST, &url, to, NO_BODY, Bytes::new()).await?;
        let upload = location(&begun)?;
        let patient = Self {
            authorizer: self.authorizer.with_patience(Patience::Long),
            ..self.clone()
        };
        let uploaded = patient.send_whole_blob(&upload, to, data).await;
        if uploaded.is_err() {
            self.cancel(&upload, to).await;
        }
        uploaded
    }

    /// Sends a blob to the location of its upload, and ends the upload. Returns the blob's digest and its size.
    async fn send_whole_blob(
        &self,
        upload: &Url,
        to: &Reference,
        data: impl Stream<Item = Result<Bytes, Error>> + Send + Unpin,
    ) -> Result<(String, u64), Error> {
        let (digest, size, sent) = self.send_data(upload, to, data).await?;
        let mut end = location(&sent)?;
        end.query_pairs_mut().append_pair("digest", &digest);
        let ended = self.push(Method::PUT, end.as_str(), to, NO_BODY, Bytes::new());
        timeout(ANSWER_TIMEOUT, ended).await.map_err(|_| silent())??;
        Ok((digest, size))
    }

    /// Uploads a manifest or an index. `version` is the tag that it gets, or its digest.
    ///
    /// # Errors
    /// The registry's reason.
    pub async fn put_manifest(
        &self,
        to: &Reference,
        version: &str,
        media_type: &str,
        body: Bytes,
    ) -> Result<(), Error> {
        let url = self.target(to).await?.base + &manifest_path(to, version);
        let put = self.push(Method::PUT, &url, to, (CONTENT_TYPE, media_type), body);
        put.await.map(drop)
    }

    /// The endpoint of a push, which is never a mirror.
    async fn target(&self, to: &Reference) -> Result<Endpoint, Error> {
        self.endpoint(&Place::of(&to.registry)).await
    }

    async fn repository_url(&self, to: &Reference) -> Result<String, Error> {
        let base = self.target(to).await?.base;
        Ok(format!("{base}/v2/{}", to.repository))
    }

    /// Sends a HEAD request; none if nothing is there. A refusal counts as that too: the upload that follows fails with the reason.
    async fn look(
        &self,
        url: &str,
        to: &Reference,
        header: (HeaderName, &str),
    ) -> Result<Option<Response>, Error> {
        match self.push(Method::HEAD, url, to, header, Bytes::new()).await {
            Ok(found) => Ok(Some(found)),
            Err(Error::NotFound(_) | Error::Fatal(_) | Error::Because(..)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a request that belongs to a push. The user's credentials are for the registry alone, not for another server that it names as
    /// the location of an upload.
    async fn push(
        &self,
        method: Method,
        url: &str,
        to: &Reference,
        header: (HeaderName, &str),
        body: Bytes,
    ) -> Result<Response, Error> {
        let target = self.target(to).await?;
        let credentials = self.credentials.as_deref();
        let request = Request {
            method,
            url,
            trust: &target.trust,
            header,
            body,
            access: Access::Push,
            reference: to,
            credentials: credentials.filter(|_| is_same_origin(url, &target.base)),
        };
        self.ask(request).await
    }

    /// Sends a blob's data to the location of its upload. Returns its digest, its size, and the registry's answer.
    async fn send_data(
        &self,
        at: &Url,
        to: &Reference,
        data: impl Stream<Item = Result<Bytes, Error>> + Send + Unpin,
    ) -> Result<(String, u64, Response), Error> {
        let early = || Error::Temporary("the registry aborted an upload".to_owned());
        let (out, pieces) = mpsc::channel(1);
        let body = Body::wrap_stream(ReceiverStream::new(pieces));
        let trust = self.target(to).await?.trust;
        let mut sending = pin!(self.authorizer.send_once(Method::PATCH, at, &trust, to, body));
        let sent = tokio::select! {
            answer = &mut sending => {
                check_data_answer(answer?, to).await?;
                return Err(early());
            }
            sent = feed(data, out) => sent?,
        };
        let answer = timeout(ANSWER_TIMEOUT, sending).await.map_err(|_| silent())??;
        let answer = check_data_answer(answer, to).await?;
        let (digest, size) = sent.ok_or_else(early)?;
        Ok((digest, size, answer))
    }
}

/// Checks the response to a blob's data. An authentication challenge is a temporary error: the token may have expired during the
/// upload, and a retry gets a new one.
async fn check_data_answer(answer: Response, to: &Reference) -> Result<Response, Error> {
    let is_unauthorized = answer.status() == StatusCode::UNAUTHORIZED;
    let checked = check(answer, to, Access::Push).await;
    checked.map_err(|error| match error {
        Error::Fatal(text) if is_unauthorized => Error::Temporary(text),
        error => error,
    })
}

/// Feeds data into a request's body. Returns the digest and the size of the data; none if the request ended before it.
async fn feed(
    mut data: impl Stream<Item = Result<Bytes, Error>> + Send + Unpin,
    out: mpsc::Sender<Result<Bytes, Error>>,
) -> Result<Option<(String, u64)>, Error> {
    let (mut hash, mut size) = (Context::new(&SHA256), 0);
    while let Some(piece) = data.next().await {
        let piece = piece?;
        hash.update(&piece);
        size += piece.len() as u64;
        match timeout(STALL_TIMEOUT, out.send(Ok(piece))).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Ok(None),
            Err(_) => return Err(silent()),
        }
    }
    Ok(Some((text_of(&hash.finish()), size)))
}

fn silent() -> Error {
    Error::Temporary("an upload to the registry stalled".to_owned())
}

/// The URL for the next request of an upload, from the header `Location`.
///
/// # Errors
/// If the upload would use plain HTTP although the registry uses TLS.
fn location(answer: &Response) -> Result<Url, Error> {
    let said = header(answer, LOCATION.as_str()).unwrap_or_default();
    locations::upload(answer.url(), &said)
}

#[cfg(test)]
mod tests;
