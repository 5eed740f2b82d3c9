//! Requests to a store's server. Errors never have the URL, which may contain a token.

use crate::too_large;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::catalog::StoreSpec;
use reqwest::header::{ETAG, IF_NONE_MATCH, LOCATION};
use reqwest::{Client, Response, Url};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const MAX_REDIRECTS: usize = 5;
const MAX_ETAG: usize = 200;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Git hosts pack a large repository before they answer.
const READ_TIMEOUT: Duration = Duration::from_secs(90);
const TOTAL_TIMEOUT: Duration = Duration::from_secs(3600);

fn failed(error: reqwest::Error) -> io::Error {
    let cause = outgoing::cause(&error.without_url());
    // Stores have no such option.
    let cause = cause.trim_end_matches("; a private server needs --root");
    io::Error::other(format!("the request to the store's server failed: {cause}"))
}

fn client() -> io::Result<Client> {
    let builder = outgoing::http(outgoing::Trust::SYSTEM).map_err(io::Error::other)?;
    let builder = builder
        .connect_timeout(CONNECT_TIMEOUT)
        .read_timeout(READ_TIMEOUT);
    builder.timeout(TOTAL_TIMEOUT).build().map_err(failed)
}

/// Asks for the store's URL with a suffix to its path. The answer has the status 200, or 304 if the ETag still holds.
pub(crate) async fn get(store: &StoreSpec, suffix: &str, etag: Option<&str>) -> io::Result<Response> {
    let client = tokio::task::spawn_blocking(client).await??;
    let mut url = Url::parse(&store.url).map_err(io::Error::other)?;
    let (origin, path) = (url.origin(), format!("{}{suffix}", url.path()));
    url.set_path(&path);
    for _ in 0..=MAX_REDIRECTS {
        let mut request = client.get(url.clone());
        if let Some(token) = &store.token
            && url.origin() == origin
        {
            request = request.bearer_auth(token.reveal());
        }
        if let Some(etag) = etag {
            request = request.header(IF_NONE_MATCH, etag);
        }
        let response = request.send().await.map_err(failed)?;
        let status = response.status();
        let advice = match status.as_u16() {
            200 => return Ok(response),
            304 if etag.is_some() => return Ok(response),
            301..=303 | 307 | 308 => {
                url = redirect(&url, &response)?;
                continue;
            }
            401 | 403 | 404 => "check the URL and the token",
            _ => "try again later",
        };
        return Err(io::Error::other(format!(
            "the store's server answered {status}: {advice}"
        )));
    }
    Err(io::Error::other("the store's server redirects too often"))
}

fn redirect(from: &Url, response: &Response) -> io::Result<Url> {
    let location = response.headers().get(LOCATION);
    let to = location.and_then(|location| from.join(location.to_str().ok()?).ok());
    to.filter(|to| to.scheme() == "https" || to.scheme() == from.scheme())
        .ok_or_else(|| io::Error::other("the store's server redirects to an invalid or unencrypted URL"))
}

pub(crate) fn etag(response: &Response) -> Option<String> {
    let etag = response.headers().get(ETAG)?.to_str().ok()?;
    (etag.len() <= MAX_ETAG).then(|| etag.to_owned())
}

/// The body, which fails once `received` exceeds the limit.
pub(crate) fn body(
    response: Response,
    limit: u64,
    received: &AtomicU64,
) -> io::Result<BoxStream<'_, io::Result<Bytes>>> {
    let check = move |length: u64| match length > limit {
        true => Err(too_large(format!("{} MiB", limit >> 20))),
        false => Ok(()),
    };
    check(response.content_length().unwrap_or_default())?;
    let counted = move |chunk: reqwest::Result<Bytes>| -> io::Result<Bytes> {
        let chunk = chunk.map_err(failed)?;
        let length = chunk.len() as u64;
        check(received.fetch_add(length, Ordering::Relaxed) + length)?;
        Ok(chunk)
    };
    Ok(response.bytes_stream().map(counted).boxed())
}

/// A small body, within the same limit.
pub(crate) async fn whole(response: Response, limit: u64, received: &AtomicU64) -> io::Result<Vec<u8>> {
    let (mut chunks, mut bytes) = (body(response, limit, received)?, Vec::new());
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk?);
    }
    Ok(bytes)
}
