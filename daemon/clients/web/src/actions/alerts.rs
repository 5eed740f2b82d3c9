//! Actions on the targets of alerts.

use super::Context;
use crate::form::{Fields, Reply};
use crate::place::escape;
use crate::refusal::{Refusal, at, mistake};
use axum::http::Method;
use httpd::Engine;
use model::AccessRole;
use model::alert::{ALERTS_ROUTE, ChatService, PING, TestResult, check_name};
use model::errdefs::Error;
use serde_json::json;

/// Seconds between two pings.
const PING_INTERVAL: u32 = 300;

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let (engine, name) = (&context.engine, form.required("name")?);
    check_name(name).map_err(Error::Invalid).map_err(at("name"))?;
    let path = match name {
        PING => format!("{ALERTS_ROUTE}/{PING}"),
        _ => format!("{ALERTS_ROUTE}/targets/{name}"),
    };
    let chat = |service: ChatService| -> Result<_, Refusal> {
        let target = service.target(form.required("url")?, form.optional("secret").as_deref());
        Ok(json!(target.map_err(Error::Invalid).map_err(at("url"))?))
    };
    let settings = match form.act() {
        "test" => return Ok(test(engine, name).await?),
        "remove" => {
            engine.ask(Method::DELETE, &path, None).await?;
            return Ok(format!("{name} is removed.").into());
        }
        "ping" => json!({ "URL": form.required("url")?, "IntervalSeconds": PING_INTERVAL }),
        "discord" => chat(ChatService::Discord)?,
        "slack" => chat(ChatService::Slack)?,
        "telegram" => chat(ChatService::Telegram)?,
        "gotify" => chat(ChatService::Gotify)?,
        kind @ ("ntfy" | "webhook" | "mail") => {
            let to: Vec<&str> = form
                .text("to")
                .split([',', ' '])
                .filter(|one| !one.is_empty())
                .collect();
            let (user, secret) = (
                form.optional("user"),
                Some(form.raw("secret")).filter(|text| !text.is_empty()),
            );
            json!({ "Kind": kind, "URL": form.required("url")?, "User": user, "Secret": secret, "To": to })
        }
        _ => return Err(form.unknown().into()),
    };
    let saved = engine.ask(Method::PUT, &path, Some(settings)).await;
    saved.map_err(|error| mistake(error, Some("url")))?;
    let failed = |error| {
        at("url")(Error::Invalid(format!(
            "{name} is saved, but does not work yet. {error}"
        )))
    };
    test(engine, name).await.map_err(failed)
}

async fn test(engine: &Engine, name: &str) -> Result<Reply, Error> {
    let path = format!("{ALERTS_ROUTE}/targets/{}/test", escape(name));
    let answer = engine.ask(Method::POST, &path, None).await?;
    let results: Vec<TestResult> = serde_json::from_slice(&answer).map_err(Error::internal)?;
    match results.into_iter().find_map(|result| result.error) {
        Some(error) => Err(Error::Conflict(format!("The test failed: {error}"))),
        None => Ok(format!("A test was sent to {name}, and its server took it.").into()),
    }
}
