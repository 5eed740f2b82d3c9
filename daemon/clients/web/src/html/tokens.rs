//! The tokens with which programs pass the sign-in. For administrators.

use super::devices::TO;
use super::forms::{Target, input};
use crate::lookups::Query;
use crate::view::View;
use maud::{Html, html};
use model::settings::ROUTES_TOKENS;
use model::sign_in::{TOKEN_USAGE, Token};
use model::{Cluster, Hidden};

pub(super) fn list_and_form(view: &View<'_>) -> Html {
    let tokens = match view.get::<Cluster>(Query::api("/swarm")) {
        Ok(cluster) => ROUTES_TOKENS.get(&cluster.spec).unwrap_or_default(),
        Err(note) => return note,
    };
    let fields = html! {
        (input("Name of the token", "name").example("Ann's phone").required())
        (input("App", "app").hint("Leave it empty for all apps.").example("immich"))
    };
    html! {
        div {
            @if tokens.is_empty() {
                p.none { "No tokens. A phone app can't fill in the sign-in's form, and sends a token instead." }
            } @else {
                ul.rows { @for token in &tokens.0 { (row(view, token)) } }
            }
        }
        div.card { (Target(TO, &[]).fields("token-form", fields, ("create-token", "Create token"))) }
    }
}

fn row(view: &View<'_>, token: &Token) -> Html {
    let id = format!("token-{:.12}", token.hash);
    html! {
        li.row {
            div {
                h3 { (token.name) }
                p.quiet { (token.app.as_deref().map_or("all apps", |app| view.title(app))) " · created " (view.time(token.created)) }
            }
            (Target(TO, &[("name", &token.name)]).confirm(&id, "Programs with this token lose their access at once.", ("revoke-token", "Revoke")))
        }
    }
}

/// The secret of a new token.
pub(crate) fn created(secret: &Hidden<String>) -> Html {
    html! { div data-done { p { code { (secret.reveal()) } } p { (TOKEN_USAGE) } } }
}
