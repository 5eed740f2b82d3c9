//! Requests to ntfy, webhooks and the ping's server. Answers' bodies are not read: they may be endless, or repeat a secret.

use crate::{cause, load_tls};
use model::Severity;
use model::alert::{AlertMessage, AlertPing, AlertTarget, MessageStatus};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Certificate, Client, RequestBuilder, StatusCode};
use std::time::Duration;
use tokio::sync::OnceCell;
use url::Url;

/// hyper divides this among a name's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Publishes to a topic of ntfy. The title is in the query, where ntfy decodes nothing but percent escapes.
pub(crate) async fn publish(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), String> {
    let (priority, tag) = match (message.status, message.severity) {
        (MessageStatus::Alert, Severity::Critical) => ("high", "rotating_light"),
        (MessageStatus::Alert, Severity::Warning) => ("default", "warning"),
        (MessageStatus::Alert, Severity::Hint) => ("low", "information_source"),
        (MessageStatus::Resolved, _) => ("low", "white_check_mark"),
        (MessageStatus::Test, _) => ("default", "bell"),
    };
    let mut url = url.clone();
    url.query_pairs_mut()
        .append_pair("title", &message.title)
        .append_pair("priority", priority)
        .append_pair("tags", tag);
    let request = post_to(target, url).await?;
    let request = request.header(CONTENT_TYPE, "text/plain; charset=utf-8");
    send(request.body(message.message.clone())).await
}

/// Posts a message to a webhook.
pub(crate) async fn post(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), String> {
    send(post_to(target, url.clone()).await?.json(message)).await
}

pub(crate) async fn get(ping: &AlertPing, url: &Url) -> Result<(), String> {
    send(client(ping.root.clone()).await?.get(url.clone())).await
}

async fn post_to(target: &AlertTarget, url: Url) -> Result<RequestBuilder, String> {
    let request = client(target.root.clone()).await?.post(url);
    Ok(match (&target.user, &target.secret) {
        (Some(user), Some(password)) => request.basic_auth(user, Some(password.reveal())),
        (None, Some(token)) => request.bearer_auth(token.reveal()),
        (_, None) => request,
    })
}

async fn send(request: RequestBuilder) -> Result<(), String> {
    let response = request.send().await;
    let status = response.map_err(|error| cause(&error.without_url()))?.status();
    let advice = match status {
        _ if status.is_success() => return Ok(()),
        _ if status.is_redirection() => "; redirects are not followed, so give the final URL",
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => "; check the login or token",
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => "; check the URL",
        _ => "",
    };
    Err(format!("the server answered {status}{advice}"))
}

/// A client that trusts `root`, or else the system's authorities.
async fn client(root: Option<String>) -> Result<Client, String> {
    static PUBLIC: OnceCell<Client> = OnceCell::const_new();
    match root {
        None => PUBLIC.get_or_try_init(|| build(None)).await.cloned(),
        root => build(root).await,
    }
}

async fn build(root: Option<String>) -> Result<Client, String> {
    load_tls(move || {
        let mut builder = Client::builder()
            .dns_resolver(resolver::Lookup)
            .connect_timeout(CONNECT_TIMEOUT)
            .pool_max_idle_per_host(0)
            .user_agent(concat!("bramble/", env!("CARGO_PKG_VERSION")))
            // Either would take a token to another host.
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none());
        if let Some(root) = root {
            builder = builder.tls_certs_only(Certificate::from_pem_bundle(root.as_bytes())?);
        }
        builder.build()
    })
    .await
}
