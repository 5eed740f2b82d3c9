//! Finds a token in a request's headers. Pure.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use model::sign_in::Token;

pub const HEADER: &str = "x-bramble-token";

/// Takes all tokens out of a request, valid or not, and returns the first token's hash. The program's own credentials stay.
pub fn take(headers: &mut HeaderMap) -> Option<String> {
    let mut hash = headers
        .remove(HEADER)
        .map(|secret| Token::hash_of(secret.as_bytes()));
    let lines: Vec<HeaderValue> = headers.get_all(AUTHORIZATION).iter().cloned().collect();
    headers.remove(AUTHORIZATION);
    for line in lines {
        if let Some(found) = hash_in(&line) {
            hash = hash.or(Some(found));
        } else {
            headers.append(AUTHORIZATION, line);
        }
    }
    hash
}

/// Finds a token that is sent as a password, as a user name, or with the scheme `Bearer`.
fn hash_in(authorization: &HeaderValue) -> Option<String> {
    let (scheme, credentials) = authorization.to_str().ok()?.split_once(' ')?;
    let credentials = match scheme.eq_ignore_ascii_case("basic") {
        true => BASE64_STANDARD.decode(credentials.trim()).ok()?,
        false => credentials.as_bytes().to_vec(),
    };
    let mut parts = credentials.split(|byte| *byte == b':').map(<[u8]>::trim_ascii);
    parts.find(|part| Token::is_secret(part)).map(Token::hash_of)
}
