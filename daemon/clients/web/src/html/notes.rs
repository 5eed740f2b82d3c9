//! Notes that a user can dismiss. `assets/notes.js` remembers the key in a note's `data-note`, which warnings never have.

use maud::{Html, html};

/// The button inside a note.
pub(super) fn dismiss() -> Html {
    html! { button.plain type="button" data-act="dismiss" { "Dismiss" } }
}

/// The button that is visible while its place has a dismissed note.
pub(super) fn bring_back() -> Html {
    html! { button.plain #show-notes type="button" data-act="show-notes" { "Show dismissed notes" } }
}
