//! Buttons that discard data. Each is behind a question that says how much is lost, and none is the filled button.

use super::forms::Target;
use super::parts::fold;
use maud::{Markup, html};

impl Target<'_> {
    /// A closed question. `loss` says how much is lost: a size, or the time since which changes are. `fields` are the owner's choices.
    pub fn discard(self, id: &str, loss: &str, fields: Markup, (act, label): (&str, &str)) -> Markup {
        let form = self.question(
            &format!("{id}-form"),
            html! { p { (loss) } (fields) },
            (act, label),
        );
        fold(id, &format!("{label} …"), form)
    }

    /// The open question, for a fold or a place that the owner has chosen for this purpose.
    pub fn question(self, id: &str, content: Markup, (act, label): (&str, &str)) -> Markup {
        self.form(
            id,
            "fields",
            html! { (content) button.danger name="act" value=(act) { (label) } div data-result data-own {} },
        )
    }
}
