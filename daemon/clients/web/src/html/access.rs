//! The page's passwords, and certificates for the docker command. For administrators.

use super::forms::{Target, input, select};
use super::parts::{fold, section};
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::Grant;
use model::password::MIN_LENGTH;

const ROLES: [(&str, &str); 3] = [
    ("admin", "admin: full access"),
    ("deploy", "deploy: start and change apps"),
    ("view", "view: read-only"),
];
const TO: &str = "/act/contexts";

pub(super) fn tab(view: &View<'_>) -> Html {
    let password = html! {
        (select("Role", "role", &ROLES, ""))
        label { "Your current password" input type="password" name="password" autocomplete="current-password" required; }
        (input("New password", "new").kind("password").hint(&format!("At least {MIN_LENGTH} characters")).required())
        (input("Repeat the new password", "again").kind("password").required())
        p.quiet { "Everyone who signed in with the old password has to sign in again." }
    };
    let context = html! {
        (input("For whom", "name").example("anns-laptop").required())
        (select("Role", "role", &ROLES, "deploy"))
        (input("Days until it expires", "days").kind("number").value("365").required())
        p.quiet {
            "On that computer, run " code { "docker context import NAME FILE" } ", or name the file: "
            code { "bramble status --context FILE" } "."
        }
    };
    html! {
        (section("passwords", "Change a password", html! { div.card { (Target("/password", &[]).fields("password", password, ("change", "Change"))) } }))
        (section("contexts", "The docker command on other computers", html! {
            @match view.call(api::contexts()) {
                Ok(grants) => (grants_of(view, &grants)),
                Err(note) => (note),
            }
            (fold("context", "Create a certificate …", Target(TO, &[]).fields("context-form", context, ("create", "Create and download"))))
        }))
    }
}

fn grants_of(view: &View<'_>, all: &[Grant]) -> Html {
    let valid: Vec<&Grant> = all
        .iter()
        .filter(|grant| !grant.revoked && grant.expires_at > view.now)
        .collect();
    html! {
        @if !valid.is_empty() {
            ul.rows {
                @for grant in valid {
                    li.row {
                        div { h3 { (grant.name) } p.quiet { (grant.role) " · until " (view.time(grant.expires_at)) } }
                        (Target(TO, &[("id", &grant.id)]).confirm(&format!("grant-{}", grant.id), "That computer loses its access.", ("revoke", "Revoke")))
                    }
                }
            }
        }
    }
}
