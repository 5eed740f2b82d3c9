//! The settings of alerts.

use super::forms::{Target, input};
use super::parts::{fold, joined, section};
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::alert::{AlertStatus, DeliveryFailure, PING};

const TO: &str = "/act/alerts";

pub(super) fn tab(view: &View<'_>) -> Html {
    let targets = match view.call(api::alerts()) {
        Ok(status) => targets(view, &status),
        Err(note) => note,
    };
    html! {
        (section("targets", "Where alerts go", targets))
        @if view.is_admin() { (section("new-target", "Add a target", forms())) }
    }
}

fn targets(view: &View<'_>, status: &AlertStatus) -> Html {
    let row = |name: &str, about: &str, failure: Option<&DeliveryFailure>| {
        html! {
            li.row {
                div {
                    h3 { (name) }
                    p.quiet { (about) }
                    @if let Some(failure) = failure { p.note.bad { (failure.error) } }
                }
                @if view.is_admin() { (Target(TO, &[("name", name)]).buttons(&format!("target-{name}"), &[("test", "Test"), ("remove", "Remove")])) }
            }
        }
    };
    html! {
        p.quiet { "The cluster tells you of every problem that lasts " (status.wait_seconds.div_ceil(60)) " min, and again when it is over." }
        @if status.targets.is_empty() && status.ping.is_none() { p.none { "Nowhere yet." } } @else {
            ul.rows {
                @for target in &status.targets {
                    (row(&target.name, &joined(&[target.kind.as_str(), &target.server, &target.to.join(", ")]), target.failure.as_ref()))
                }
                @if let Some(ping) = &status.ping { (row(PING, &ping.server, ping.failure.as_ref())) }
            }
        }
    }
}

fn forms() -> Html {
    let form = |kind: &str, summary: &str, fields: Html| {
        let fields = html! { (fields) @if kind != PING { (input("Name", "name").value(kind).required()) } };
        let hidden: &[(&str, &str)] = if kind == PING { &[("name", PING)] } else { &[] };
        fold(
            kind,
            summary,
            Target(TO, hidden).fields(&format!("{kind}-form"), fields, (kind, "Save and send a test")),
        )
    };
    let url = |label, example| input(label, "url").example(example).required();
    let token = input("Access token, if it needs one", "secret").kind("password");
    html! {
        (form("ntfy", "Your phone, by ntfy", html! {
            (url("URL of a topic", "https://ntfy.sh/TOPIC").hint("Subscribe to the same topic in the ntfy app. Choose a name that cannot be guessed."))
            (token)
        }))
        (form("mail", "Mail", html! {
            (url("Mail server", "smtps://mail.example.org:465"))
            (input("Recipients", "to").example("ann@example.org").required())
            (input("User", "user"))
            (input("Password", "secret").kind("password").hint("Gmail needs an app password."))
        }))
        (form("telegram", "Telegram", html! {
            (url("Chat ID", "123456789").hint("Create a bot with @BotFather, and write to the bot first."))
            (input("The bot's token", "secret").kind("password").required())
        }))
        (form("discord", "Discord", html! { (url("URL of a channel's webhook", "https://discord.com/api/webhooks/…")) }))
        (form("slack", "Slack", html! { (url("URL of an incoming webhook", "https://hooks.slack.com/services/…")) }))
        (form("gotify", "Gotify", html! {
            (url("Server", "https://gotify.example.org"))
            (input("An application's token", "secret").kind("password").required())
        }))
        (form("webhook", "A webhook", html! { (url("URL", "https://example.org/hook")) (token) }))
        (form(PING, "A service that notices when the whole cluster is down", html! {
            (url("URL", "https://hc-ping.com/UUID").hint("The cluster requests it every five minutes."))
        }))
    }
}
