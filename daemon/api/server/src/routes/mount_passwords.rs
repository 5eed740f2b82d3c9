//! Conceals the passwords in volume options from roles below admin.
//!
//! Docker's option `o` is in volumes, services, tasks and containers, and boards of the previous release answer with it too. So the
//! answer is filtered as it streams out.

use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt as _;
use httpd::body::{incoming, stream};

/// The beginning of that option in JSON. It can't occur inside a string, whose quotes are escaped.
const KEY: &[u8] = br#""o":""#;
/// The longest value that is read, in bytes. A longer one is left out.
const MAX_VALUE: usize = 16 << 10;
/// The beginnings of the paths whose answers may have volume options.
const PATHS: [&str; 6] = [
    "/volumes",
    "/services",
    "/tasks",
    "/containers",
    "/system/df",
    "/bramble/",
];

/// True if the answer to this path needs the filter.
pub(super) fn concerns(path: &str) -> bool {
    PATHS.iter().any(|prefix| path.starts_with(prefix))
}

pub(super) fn conceal(response: Response) -> Response {
    let kind = response.headers().get(header::CONTENT_TYPE);
    if !kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json")) {
        return response;
    }

    let (mut parts, body) = response.into_parts();
    parts.headers.remove(header::CONTENT_LENGTH);
    let mut filter = Filter::default();
    let pieces = incoming(body).map(move |piece| piece.map(|piece| filter.pass(&piece)));
    Response::from_parts(parts, stream(Box::pin(pieces)))
}

#[derive(Default)]
struct Filter {
    /// The number of bytes of [`KEY`] that have just passed.
    matched: usize,
    /// The option's value so far, as JSON has it.
    value: Vec<u8>,
    is_escaped: bool,
}

impl Filter {
    fn pass(&mut self, piece: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(piece.len());
        for &byte in piece {
            if self.matched < KEY.len() {
                let is_next = KEY[self.matched] == byte && !self.is_escaped;
                self.matched = if is_next {
                    self.matched + 1
                } else {
                    usize::from(byte == b'"' && !self.is_escaped)
                };
                out.push(byte);
            } else if byte == b'"' && !self.is_escaped {
                out.extend(concealed(&std::mem::take(&mut self.value)).bytes().skip(1));
                self.matched = 0;
            } else if self.value.len() <= MAX_VALUE {
                self.value.push(byte);
            }
            self.is_escaped = byte == b'\\' && !self.is_escaped;
        }
        out.into()
    }
}

/// The value as a string of JSON, with its quotes.
fn concealed(value: &[u8]) -> String {
    let text = serde_json::from_slice::<String>(&[b"\"", value, b"\""].concat());
    let text = text.ok().filter(|_| value.len() <= MAX_VALUE).unwrap_or_default();
    serde_json::Value::from(model::conceal_mount_options(&text)).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_password_is_concealed_wherever_the_pieces_end() {
        let answer = |password: &str| json!([{ "Env": [r#""o":"password=kept"#, "o"], "x\"o": "password=kept", "Options": { "o": format!("user=\"m\\,password={password},ro") } }]);
        let text = answer("s\"e,,s\\ame").to_string();
        for size in 1..=text.len() {
            let mut filter = Filter::default();
            let out: Vec<u8> = text
                .as_bytes()
                .chunks(size)
                .flat_map(|piece| filter.pass(piece))
                .collect();
            assert_eq!(serde_json::from_slice::<Value>(&out).unwrap(), answer("********"));
        }
    }
}
