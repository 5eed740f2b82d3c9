//! Sends one message to ntfy, a webhook or a mail server, or one ping, within a time limit.
//!
//! Errors are sentences for the owner. They name the server, and never a URL's path or a secret. This crate must not know conditions,
//! retries or the store.

mod answer;
mod http;
mod mail;
mod smtp;
mod webhook;

use futures::future::BoxFuture;
use futures::{FutureExt as _, TryFutureExt as _};
use model::alert::{AlertMessage, AlertPing, AlertSpec, AlertTarget, TargetKind, one_line};
use model::errdefs::{Error, Reason};
use model::{Hidden, Redactor};
use outgoing::Trust;
use std::time::Duration;
use url::Url;

/// For a whole attempt. A client of the Engine API waits 30 seconds for a test.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The longest error, in bytes: the server's answer is part of it.
const MAX_ERROR: usize = 400;
/// Shorter parts of a URL's path are words such as `webhooks`.
const MIN_TOKEN: usize = 12;

/// Sends a message.
///
/// # Errors
/// Why the server has not confirmed it, with [`Reason::LoginRefused`] if a mail server refuses the password.
pub async fn send(target: &AlertTarget, message: &AlertMessage) -> Result<(), Error> {
    let url = parse(&target.url).map_err(Error::Invalid)?;
    let attempt = match target.kind {
        TargetKind::Ntfy => http::publish(target, &url, message)
            .map_err(Error::Unavailable)
            .boxed(),
        TargetKind::Webhook => http::post(target, &url, message)
            .map_err(Error::Unavailable)
            .boxed(),
        TargetKind::Mail => mail::send(target, &url, message).boxed(),
    };
    limited(&url, &secrets(&url, Some(target)), attempt).await
}

/// Gets the ping's URL.
///
/// # Errors
/// Why the server has not answered with success.
pub async fn ping(ping: &AlertPing) -> Result<(), Error> {
    let url = parse(&ping.url).map_err(Error::Invalid)?;
    limited(
        &url,
        &secrets(&url, None),
        http::get(ping, &url).map_err(Error::Unavailable).boxed(),
    )
    .await
}

/// Resolves the names of all servers, so that the resolver knows their addresses if the name servers fail later.
pub async fn resolve_names(spec: &AlertSpec) {
    let mut urls = Vec::from_iter(spec.targets.values().map(|target| &target.url));
    urls.extend(spec.ping.iter().map(|ping| &ping.url));
    for url in urls {
        let Ok(url) = parse(url) else { continue };
        if let Some(name) = url.domain() {
            // A failure is reported when a message is sent.
            let _ = resolver::addresses(name).boxed().await;
        }
    }
}

fn parse(url: &Hidden<String>) -> Result<Url, String> {
    Url::parse(url.reveal()).map_err(|error| format!("invalid URL: {error}"))
}

async fn limited(
    url: &Url,
    secrets: &Redactor,
    attempt: BoxFuture<'_, Result<(), Error>>,
) -> Result<(), Error> {
    let (text, reason): (String, Option<Reason>) = match tokio::time::timeout(TIMEOUT, attempt).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => (error.to_string(), error.reason()),
        Err(_) => (format!("no answer within {} seconds", TIMEOUT.as_secs()), None),
    };

    let host = url.host_str().unwrap_or_default();
    let text = one_line(&format!("{host}: {}", secrets.redact(&text)), MAX_ERROR);
    Err(Error::Unavailable(text).because(reason))
}

/// What a server may repeat in its answer, and no error may show.
fn secrets(url: &Url, target: Option<&AlertTarget>) -> Redactor {
    let mut secrets = Redactor::default();
    let mut hide = |value: &str| secrets.add(value, "(hidden)");
    let segments = url.path_segments().into_iter().flatten();
    segments
        .filter(|part| part.len() >= MIN_TOKEN)
        .for_each(&mut hide);
    url.query_pairs().for_each(|(_, value)| hide(&value));
    [url.path()].into_iter().chain(url.password()).for_each(&mut hide);
    if let Some((secret, user)) =
        target.and_then(|target| Some((target.secret.as_ref()?.reveal(), &target.user)))
    {
        let user = user.as_deref().unwrap_or_default();
        // The last two are logins of HTTP and SMTP, before base 64.
        for value in [
            secret,
            &format!("{user}:{secret}"),
            &format!("\0{user}\0{secret}"),
        ] {
            hide(value);
        }
    }
    secrets
}

/// Runs blocking work with the trust of a target: its `root`, or else the system's authorities.
async fn with_trust<T: Send + 'static>(
    root: Option<&str>,
    load: impl FnOnce(Trust) -> Result<T, Box<dyn std::error::Error>> + Send + 'static,
) -> Result<T, String> {
    let trust = root.map_or(Trust::SYSTEM, |pem| {
        Trust::Only(outgoing::certificates(pem.as_bytes()))
    });
    let loading = tokio::task::spawn_blocking(move || load(trust).map_err(|error| error.to_string()));
    loading.await.map_err(|error| error.to_string())?
}

#[cfg(test)]
mod tests;
