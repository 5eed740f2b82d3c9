//! Errors as the page's script shows them.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use server::Error;

/// An error: its text alone.
pub(crate) struct Refusal(pub Error);

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (status, readable(self.0.to_string())).into_response()
    }
}

/// An error without what the docker command prints for programmers: the prefixes of gRPC, `rpc error: code = … desc = `, and a registry's
/// code for "not found" behind these words. One about an image for other processors gets an explanation.
pub(crate) fn readable(mut text: String) -> String {
    const END: &str = " desc = ";
    const NOT_FOUND: &str = ": manifest unknown: manifest unknown";
    // The managers' words, and those of a board.
    const OTHER_PLATFORM: [&str; 2] = ["unsupported platform on ", "no matching manifest for "];
    while let Some(start) = text.find("rpc error: code = ")
        && let Some(length) = text[start..].find(END)
    {
        text.replace_range(start..start + length + END.len(), "");
    }
    if text.ends_with(NOT_FOUND) {
        text.truncate(text.len() - NOT_FOUND.len());
    }
    if OTHER_PLATFORM.iter().any(|words| text.contains(*words)) {
        text.push_str(
            ". The image is not made for the boards' processors: a Raspberry Pi needs one for arm64.",
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_read_what_they_need_and_no_more() {
        for (text, shown) in [
            (
                "rpc error: code = InvalidArgument desc = port '80' is taken",
                "port '80' is taken",
            ),
            ("creating a: rpc error: code = A desc = b", "creating a: b"),
            ("rpc error: code = A", "rpc error: code = A"),
            (
                "manifest for nginx:9 not found: manifest unknown: manifest unknown",
                "manifest for nginx:9 not found",
            ),
            (
                "no suitable node (unsupported platform on 2 nodes)",
                "no suitable node (unsupported platform on 2 nodes). The image is not made for the boards' processors: a Raspberry Pi needs one \
                 for arm64.",
            ),
        ] {
            assert_eq!(readable(text.to_owned()), shown);
        }
    }
}
