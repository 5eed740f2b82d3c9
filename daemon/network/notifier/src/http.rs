//! Requests to ntfy, webhooks and the ping's server.

use crate::answer::{Answer, Receiver};
use crate::{webhook, with_trust};
use model::Severity;
use model::alert::{AlertMessage, AlertPing, AlertTarget, MessageStatus};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, RequestBuilder};
use std::time::Duration;
use url::Url;

/// hyper divides this among a name's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// For the beginning of an answer's body, which may be endless.
const BODY_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_BODY: usize = 4096;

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
    send(request.body(message.message.clone()), Receiver::Ntfy).await
}

/// Posts a message to a webhook.
pub(crate) async fn post(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), String> {
    let (url, body) = webhook::request(url, message);
    send(post_to(target, url).await?.json(&body), Receiver::Webhook).await
}

pub(crate) async fn get(ping: &AlertPing, url: &Url) -> Result<(), String> {
    send(
        client(ping.root.as_deref()).await?.get(url.clone()),
        Receiver::Ping,
    )
    .await
}

async fn post_to(target: &AlertTarget, url: Url) -> Result<RequestBuilder, String> {
    let request = client(target.root.as_deref()).await?.post(url);
    Ok(match (&target.user, &target.secret) {
        (Some(user), Some(password)) => request.basic_auth(user, Some(password.reveal())),
        (None, Some(token)) => request.bearer_auth(token.reveal()),
        (_, None) => request,
    })
}

async fn send(request: RequestBuilder, receiver: Receiver) -> Result<(), String> {
    let response = request.send().await;
    let mut response = response.map_err(|error| outgoing::cause(&error.without_url()))?;
    let mut body = Vec::new();
    let reading = async {
        while body.len() < MAX_BODY
            && let Ok(Some(chunk)) = response.chunk().await
        {
            body.extend(chunk.iter().take(MAX_BODY - body.len()));
        }
    };
    let _ = tokio::time::timeout(BODY_TIMEOUT, reading).await;
    let kind = response.headers().get(CONTENT_TYPE);
    let answer = Answer {
        status: response.status(),
        is_page: kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html")),
        body: &String::from_utf8_lossy(&body),
    };
    answer.verdict(receiver)
}

async fn client(root: Option<&str>) -> Result<Client, String> {
    // A proxy would see the tokens.
    with_trust(root, |trust| {
        Ok(outgoing::http(trust)?
            .connect_timeout(CONNECT_TIMEOUT)
            .no_proxy()
            .build()?)
    })
    .await
}
