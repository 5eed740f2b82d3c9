//! Sends one message to ntfy, a webhook or a mail server, or one ping, within a time limit.
//!
//! Errors are sentences for the owner. They name the server, and never a URL's path or a secret. This crate must not know conditions,
//! retries or the store.

mod http;
mod mail;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use model::Hidden;
use model::alert::{AlertMessage, AlertPing, AlertTarget, TargetKind, one_line};
use std::time::Duration;
use url::Url;

/// For a whole attempt. A client of the Engine API waits 30 seconds for a test.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The longest error, in bytes: a mail server's reply is part of it.
const MAX_ERROR: usize = 400;

/// Sends a message.
///
/// # Errors
/// Why the server has not confirmed it.
pub async fn send(target: &AlertTarget, message: &AlertMessage) -> Result<(), String> {
    let url = parse(&target.url)?;
    let attempt = match target.kind {
        TargetKind::Ntfy => http::publish(target, &url, message).boxed(),
        TargetKind::Webhook => http::post(target, &url, message).boxed(),
        TargetKind::Mail => mail::send(target, &url, message).boxed(),
    };
    limited(&url, attempt).await
}

/// Gets the ping's URL.
///
/// # Errors
/// Why the server has not answered with success.
pub async fn ping(ping: &AlertPing) -> Result<(), String> {
    let url = parse(&ping.url)?;
    limited(&url, http::get(ping, &url).boxed()).await
}

fn parse(url: &Hidden<String>) -> Result<Url, String> {
    Url::parse(url.reveal()).map_err(|error| format!("invalid URL: {error}"))
}

async fn limited(url: &Url, attempt: BoxFuture<'_, Result<(), String>>) -> Result<(), String> {
    let outcome = tokio::time::timeout(TIMEOUT, attempt).await;
    let outcome = outcome.unwrap_or_else(|_| Err(format!("no answer within {} seconds", TIMEOUT.as_secs())));
    let host = url.host_str().unwrap_or_default();
    outcome.map_err(|error| one_line(&format!("{host}: {error}"), MAX_ERROR))
}

/// Runs work that loads certificate authorities, which takes a slow board seconds.
async fn load_tls<T: Send + 'static, E: std::error::Error>(
    load: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    let loading = tokio::task::spawn_blocking(move || {
        #[expect(
            deprecated,
            reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        load().map_err(|error| format!("can't load the certificate authorities: {}", cause(&error)))
    });
    loading.await.map_err(|error| error.to_string())?
}

/// The innermost error, which has the reason and no URL.
fn cause(mut error: &dyn std::error::Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    match error.to_string() {
        text if text.contains("UnknownIssuer") || text.contains("BadSignature") => {
            "its certificate is not signed by a trusted authority; a private server needs --root".to_owned()
        }
        text if text.contains("InvalidContentType") => {
            "it does not speak TLS on this port; check the URL's scheme and port".to_owned()
        }
        text => text,
    }
}
