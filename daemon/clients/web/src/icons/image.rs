//! An icon's bytes, and the response in which they can't run as the page. The daemon decodes no image.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use maud::html;

const SVG: &str = "image/svg+xml";
/// An SVG that is opened in a tab of its own gets no origin, no scripts and no requests.
const POLICY: &str =
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'";
/// The backgrounds of letters, as in the classes `hue0` to `hue7`.
const HUES: [&str; 8] = [
    "#9c2f74", "#25753f", "#2260b0", "#ad4a12", "#6246b8", "#0d7078", "#b3303f", "#4a5b78",
];

/// An image of a type that browsers show.
#[derive(Clone, Debug)]
pub(crate) struct Icon {
    media_type: &'static str,
    pub(super) bytes: Bytes,
}

impl Icon {
    /// None unless the bytes begin like an image. Many apps answer every path with their page.
    pub(super) fn sniff(bytes: &[u8]) -> Option<Self> {
        let media_type = match bytes {
            [0x89, b'P', b'N', b'G', ..] => "image/png",
            [0xff, 0xd8, 0xff, ..] => "image/jpeg",
            [b'G', b'I', b'F', b'8', ..] => "image/gif",
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => "image/webp",
            [0, 0, 1, 0, ..] => "image/x-icon",
            _ => {
                let mut tags = std::str::from_utf8(bytes).ok()?.split('<').skip(1);
                let root = tags.find(|tag| {
                    ["svg", "html", "head", "body", "div"]
                        .iter()
                        .any(|name| tag.starts_with(name))
                })?;
                root.starts_with("svg").then_some(SVG)?
            }
        };
        Some(Self {
            media_type,
            bytes: Bytes::copy_from_slice(bytes),
        })
    }
}

impl IntoResponse for Icon {
    fn into_response(self) -> Response {
        let headers = [
            (header::CONTENT_TYPE, self.media_type),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::CACHE_CONTROL, "private, max-age=3600"),
            (header::VARY, "authorization"),
        ];
        (headers, self.bytes).into_response()
    }
}

/// A title's first letter on its colour, as SVG.
pub(crate) fn letter(title: &str) -> String {
    let (letter, hue) = initial(title);
    let svg = html! {
        svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 48 48" {
            rect width="48" height="48" rx="11" fill=(HUES[hue]) {}
            text x="24" y="32.5" fill="#fff" font-family="system-ui, sans-serif" font-size="24" font-weight="600" text-anchor="middle" { (letter) }
        }
    };
    svg.into_string()
}

/// A title's first letter or digit in upper case, and the number of its colour.
pub(crate) fn initial(title: &str) -> (char, usize) {
    let letter = title
        .chars()
        .filter(|letter| letter.is_alphanumeric())
        .flat_map(char::to_uppercase)
        .next();
    (
        letter.unwrap_or('?'),
        title.bytes().map(usize::from).sum::<usize>() % HUES.len(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_follows_from_the_content_and_a_page_is_no_icon() {
        let media_type = |bytes: &[u8]| Icon::sniff(bytes).map(|icon| icon.media_type);
        assert_eq!(media_type(b"\x89PNG<script>"), Some("image/png"));
        assert_eq!(media_type(b"\0\0\x01\0"), Some("image/x-icon"));
        assert_eq!(media_type(b"<?xml?>\n<!-- logo --><svg/>"), Some(SVG));
        assert_eq!(media_type(letter("<b>").as_bytes()), Some(SVG));
        for other in ["", "svg", "<!doctype html><html><svg/>"] {
            assert_eq!(media_type(other.as_bytes()), None, "{other}");
        }
    }
}
