//! Changing the passwords of the page, for administrators.

use super::head::head;
use crate::boards::Level;
use crate::password::MIN_LENGTH;
use maud::{Markup, html};

pub(super) fn panel() -> Markup {
    html! {
        (head("Change a password", Level::Quiet, ""))
        form.fields method="post" action="/password" {
            label {
                "Whose"
                select name="role" {
                    option value="admin" { "Administrators, including me" }
                    option value="deploy" { "People who start services" }
                    option value="view" { "People who only look" }
                }
            }
            label {
                "Your password now"
                input type="password" name="password" autocomplete="current-password" required
                    data-about="^(This is not|Too many)";
            }
            label {
                "New password"
                input type="password" name="new" autocomplete="new-password" minlength=(MIN_LENGTH) required
                    data-about="^(a password has|Another role)";
            }
            label {
                "New password, once more"
                input type="password" name="again" autocomplete="new-password" required data-about="^These are two";
            }
            p.quiet { "Whoever has signed in with the old one has to sign in again." }
            button.first { "Change" }
        }
    }
}
