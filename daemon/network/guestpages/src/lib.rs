//! The one design of the pages for people who only use the apps: the household's page, the sign-in before an app, and the notices that
//! stand in for an app. Pure.
//!
//! A page carries its styles and icons inline, because all paths of a route belong to its app.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::HeaderMap;
use maud::{DOCTYPE, Html, html};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The content security policy of a page without scripts.
pub const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src 'self' data:; base-uri 'none'; frame-ancestors 'none'";
/// The colour of a phone's bars around a page.
pub const THEME_COLOUR: &str = "#3a1238";
/// The decoration in a page's upper corner.
pub const SPRIG: Html = Html::from_already_escaped_const(include_str!("sprig.svg"));
/// The headers with which a proxy says that it asks for somebody else.
pub const FORWARDING_HEADERS: [&str; 5] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-real-ip",
];

/// The title and icon by which people know an app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Face {
    /// Such as `Home Assistant`.
    pub title: String,
    /// As SVG.
    pub icon: Option<String>,
}

/// By the apps' names.
pub type Faces = BTreeMap<String, Face>;

impl Face {
    /// A face that reveals nothing but this name.
    pub fn plain(name: &str) -> Self {
        Self {
            title: name.to_owned(),
            icon: None,
        }
    }

    /// The icon as an image, in which no script runs.
    pub fn image(&self) -> Html {
        let svg = self.icon.as_deref().unwrap_or(include_str!("house.svg"));
        html! { img src={ "data:image/svg+xml;base64," (BASE64_STANDARD.encode(svg)) } alt=""; }
    }
}

/// True if a request has any of [`FORWARDING_HEADERS`].
pub fn is_forwarded(headers: &HeaderMap) -> bool {
    FORWARDING_HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// A whole page. `head`: further elements of its head.
pub fn document(title: &str, head: Html, body: Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="theme-color" content=(THEME_COLOUR);
                title { (title) }
                style { (Html::from_already_escaped_const(include_str!("palette.css"))) (Html::from_already_escaped_const(include_str!("guest.css"))) }
                (head)
            }
            body { (SPRIG) (body) }
        }
    };
    page.into_string()
}

/// A page with one card, below an app's icon.
pub fn card(face: &Face, heading: &str, content: Html) -> String {
    let body = html! { main.card { span.icon { (face.image()) } h1 { (heading) } (content) } };
    document(heading, html! {}, body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_title_nor_an_icon_becomes_markup() {
        let face = Face {
            title: "</title><script>".to_owned(),
            icon: Some("\"><script>".to_owned()),
        };
        let page = card(&face, &face.title, html! {});
        assert!(
            page.contains("&lt;script&gt;") && !page.contains("<script"),
            "{page}"
        );
    }
}
