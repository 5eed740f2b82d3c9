//! Changing the passwords of the page, for administrators.

use super::head;
use crate::boards::Level;
use crate::password::MIN_LENGTH;
use maud::{Markup, html};

pub(super) fn panel() -> Markup {
    html! {
        (head("Change a password", Level::Quiet, ""))
        form.fields method="post" action="/password" {
            label {
                "Role"
                select name="role" {
                    option value="admin" { "admin: full access (your role)" }
                    option value="deploy" { "deploy: start and change services" }
                    option value="view" { "view: read-only" }
                }
            }
            label {
                "Your current password"
                input type="password" name="password" autocomplete="current-password" required;
            }
            label {
                "New password"
                input type="password" name="new" autocomplete="new-password" minlength=(MIN_LENGTH) required;
            }
            label {
                "Repeat the new password"
                input type="password" name="again" autocomplete="new-password" required;
            }
            p.quiet { "Everyone who signed in with the old password has to sign in again." }
            button.first { "Change" }
        }
    }
}
