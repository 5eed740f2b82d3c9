//! The settings of the UPS.

use super::forms::{Target, input};
use super::parts::{fact, fold, section, with_commands};
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::ups::{UpsReading, UpsStatus};

const TARGET: Target<'static> = Target("/act/ups", &[]);

pub(super) fn tab(view: &View<'_>) -> Html {
    let content = match view.call(api::ups()) {
        Ok(status) => html! {
            p.quiet {
                "On battery, the cluster tells you, and backups and updates wait. When the battery is low, the apps stop in order. "
                "They start by themselves when the power is back."
            }
            @match &status.address {
                Some(address) => (watched(view, address, &status)),
                None => {
                    p.none { "The cluster watches no UPS." }
                    @if view.is_admin() { (form(&status)) }
                }
            }
        },
        Err(note) => note,
    };
    section("ups", "UPS", content)
}

fn watched(view: &View<'_>, address: &str, status: &UpsStatus) -> Html {
    let state = status.reading.as_ref().map(ToString::to_string);
    let state = state.or_else(|| status.error.clone());
    let is_empty = |reading: &UpsReading| reading.has("OB") && (reading.has("LB") || reading.has("FSD"));
    let can_resume = status.are_apps_stopped && !status.reading.as_ref().is_some_and(is_empty);
    html! {
        dl.facts {
            (fact("UPS", address))
            (fact("State", state.as_deref().unwrap_or("not read yet")))
            (fact("User", status.user.as_deref().unwrap_or("none, so the server does not wait for the boards")))
        }
        @for condition in &status.conditions { p.note.bad { (with_commands(&condition.text())) } }
        @if view.is_admin() {
            @if can_resume { (TARGET.buttons("ups-resume", &[("resume", "Start the apps now")])) }
            (fold("ups-change", "Change", form(status)))
            (TARGET.confirm("ups-remove", "The apps will run until the battery is empty.", ("remove", "Stop watching")))
        }
    }
}

fn form(status: &UpsStatus) -> Html {
    let address = input("NUT server", "address")
        .value(status.address.as_deref().unwrap_or_default())
        .example("nas.local")
        .hint(
            "Most NAS have one, as \"network UPS server\". If it has several UPSes, write NAME@ before it.",
        );
    let user = input("User, if it has one", "user")
        .value(status.user.as_deref().unwrap_or_default())
        .hint("With a user, the server waits for the boards before it shuts down.");
    let fields = html! { (address.required()) (user) (input("Password", "secret").kind("password")) };
    TARGET.fields("ups-form", fields, ("set", "Try and save"))
}
