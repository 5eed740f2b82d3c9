//! Secrets, and logins to registries.

use super::forms::{Target, input};
use super::parts::section;
use crate::view::View;
use maud::{Html, html};
use model::Secret;
use model::settings::login::{PREFIX, REGISTRY};

const TO: &str = "/act/secrets";

pub(super) fn tab(view: &View<'_>) -> Html {
    let all = view.secrets();
    let list = |of_logins: bool| match &all {
        Ok(all) => list(view, all, of_logins),
        Err(note) => note.clone(),
    };
    let secret = html! { (input("Name", "name").example("db-password").required()) (input("Value", "value").kind("lines").required()) };
    let login = html! {
        (input("Registry", "registry").example("ghcr.io").hint("Docker Hub is docker.io").required())
        (input("User", "user").required())
        (input("Password or token", "password").kind("password").required())
    };
    let form = |id: &str, fields: Html, button| html! { @if view.may_deploy() { div.card { (Target(TO, &[]).fields(id, fields, button)) } } };
    html! {
        (section("secrets", "Secrets", html! {
            p.quiet { "A compose file names a secret with " code { "external: true" } ". Its value cannot be read here again." }
            (list(false))
            (form("secret", secret, ("add", "Add the secret")))
        }))
        (section("logins", "Registry logins", html! {
            p.quiet { "Services that are created or changed from now on pull private images with these logins." }
            (list(true))
            (form("login", login, ("log-in", "Log in")))
        }))
    }
}

fn label<'a>(secret: &'a Secret, name: &str) -> Option<&'a str> {
    secret.spec.labels.as_ref()?.get(name).map(String::as_str)
}

fn list(view: &View<'_>, all: &[Secret], of_logins: bool) -> Html {
    // Those of backups, stores and apps are managed in their own places.
    let is_users = |secret: &&Secret| {
        model::BackupPlace::of_secret(&secret.spec.name).is_none()
            && secret.spec.name != model::ups::SECRET
            && !secret
                .spec
                .name
                .starts_with(management::catalog::STORE_SECRET_PREFIX)
            && label(secret, apps::APP_LABEL).is_none()
    };
    let mut shown: Vec<&Secret> = all
        .iter()
        .filter(is_users)
        .filter(|secret| secret.spec.name.starts_with(PREFIX) == of_logins)
        .collect();
    shown.sort_by_key(|secret| &secret.spec.name);
    let means = if of_logins {
        "Boards can no longer download that registry's private images."
    } else {
        "Its value is lost."
    };
    html! {
        @if !shown.is_empty() {
            ul.rows {
                @for secret in shown {
                    li.row {
                        div {
                            h3 { (label(secret, REGISTRY.label).unwrap_or(&secret.spec.name)) }
                            p.quiet { "Added on " (view.time(if of_logins { secret.meta.updated_at } else { secret.meta.created_at })) }
                        }
                        @if view.may_deploy() {
                            (Target(TO, &[("name", &secret.spec.name)]).confirm(&format!("secret-{}", secret.id), means, ("remove", "Remove")))
                        }
                    }
                }
            }
        }
    }
}
