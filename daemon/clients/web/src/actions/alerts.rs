//! Actions on the targets of alerts.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, at, by_reason};
use client::ApiClient;
use management::api;
use model::AccessRole;
use model::Hidden;
use model::alert::AlertPing;
use model::alert::{ChatService, PING, check_name};
use model::errdefs::{Error, Reason};
use serde_json::json;

/// Seconds between two pings.
const PING_INTERVAL: u32 = 300;

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let (engine, name) = (&context.engine, form.required("name")?);
    check_name(name).map_err(Error::Invalid).map_err(at("name"))?;
    let chat = |service: ChatService| -> Result<_, Refusal> {
        let target = service.target(form.required("url")?, form.optional("secret").as_deref());
        Ok(api::set_alert_target(
            name,
            &target.map_err(Error::Invalid).map_err(at("url"))?,
        ))
    };
    let call = match form.act() {
        "test" => return Ok(test(engine, name).await?),
        "remove" => {
            let call = if name == PING {
                api::stop_ping()
            } else {
                api::remove_alert_target(name)
            };
            engine.call(call).await?;
            return Ok(format!("{name} is removed.").into());
        }
        "ping" => api::set_ping(&AlertPing {
            url: Hidden::new(form.required("url")?.to_owned()),
            interval_seconds: PING_INTERVAL,
            root: None,
        }),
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
            let target = json!({ "Kind": kind, "URL": form.required("url")?, "User": user, "Secret": secret, "To": to });
            api::set_alert_target(name, &model::json::from_value(&target).map_err(Error::internal)?)
        }
        _ => return Err(form.unknown().into()),
    };
    let saved = engine.call(call).await;
    let fields = [
        (Reason::InvalidName, "name"),
        (Reason::InvalidMailAddress, "to"),
        (Reason::InvalidUser, "user"),
        (Reason::InvalidSecret, "secret"),
    ];
    saved.map_err(|error| by_reason(error, &fields, Some("url")))?;

    let failed = |error: Error| {
        let text = format!("{name} is saved, but does not work yet. {error}");
        let error = Error::Invalid(text).because(error.reason());
        by_reason(error, &[(Reason::LoginRefused, "secret")], Some("url"))
    };
    test(engine, name).await.map_err(failed)
}

async fn test(engine: &ApiClient, name: &str) -> Result<Reply, Error> {
    let results = engine.call(api::test_alert_target(name)).await?;
    match results
        .into_iter()
        .find_map(|result| Some((result.error?, result.reason)))
    {
        Some((error, reason)) => Err(Error::Conflict(format!("The test failed: {error}")).because(reason)),
        None => Ok(format!("A test was sent to {name}, and its server took it.").into()),
    }
}
