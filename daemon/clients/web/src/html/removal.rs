//! The removal of an app together with its volumes.

use super::forms::Target;
use super::parts::fold;
use ::apps::AppVolumes;
use maud::{Markup, html};

/// The form, whose first step only lists the volumes.
pub(super) fn form(app: &str) -> Markup {
    let means = html! { p { "Removes the app, and deletes its volumes. You see their names first." } };
    let form = Target("/act/apps", &[("name", app)]).fields(
        "delete-data-form",
        means,
        ("list-volumes", "List the volumes"),
    );
    fold("delete-data", "Delete the app and its data …", form)
}

/// The second step.
pub(crate) fn question(app: &str, volumes: &AppVolumes) -> Markup {
    html! {
        div data-plan {
            @for sentence in volumes.consequences() { p.note { (sentence) } }
            input type="hidden" name="volumes" value=(volumes.own.join(" "));
            button.danger name="act" value="remove-with-volumes" { "Delete " (app) " and its data" }
        }
    }
}
