//! The head of a panel: its title, a state, and the button that closes it.

use crate::boards::Level;
use maud::{Markup, html};

pub(super) fn head(name: &str, level: Level, state: &str) -> Markup {
    html! {
        div.title {
            div {
                h2 #panel-name { (name) }
                @if !state.is_empty() { p class={ "state " (level.class()) } { (state) } }
            }
            button.plain type="button" data-act="close" { "Close" }
        }
    }
}
