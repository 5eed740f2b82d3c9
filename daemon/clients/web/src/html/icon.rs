//! Apps' icons. The markup has a stand-in, which `assets/icons.js` covers with the icon from the store or the app.

use crate::icons::initial;
use crate::place::escape;
use crate::view::View;
use management::catalog::OWN_STORE;
use maud::{Html, html};

/// The icon of an installed app.
pub(super) fn app(view: &View<'_>, name: &str) -> Html {
    tile(
        view.title(name),
        Some(name),
        Some(format!("/apps/{}/icon", escape(name))),
    )
}

/// The icon of an app in the catalog. The store of the built-in apps is empty.
pub(super) fn listed(store: &str, name: &str) -> Html {
    match ["", OWN_STORE].contains(&store) && ::apps::ready::icon(name).is_some() {
        true => tile(name, Some(name), None),
        false => tile(
            name,
            None,
            Some(format!("/stores/{}/icons/{}", escape(store), escape(name))),
        ),
    }
}

/// The glyph of the built-in app `glyph`, or else the title's first letter. `path` leads to a better icon.
fn tile(title: &str, glyph: Option<&str>, path: Option<String>) -> Html {
    let (letter, hue) = initial(title);
    html! {
        span class={ "icon hue" (hue) } data-icon=[path] aria-hidden="true" {
            @if let Some(name) = glyph.filter(|name| ::apps::ready::icon(name).is_some()) {
                img src={ "/icons/" (escape(name)) } alt="";
            } @else { (letter) }
        }
    }
}
