//! Registry responses: bounded reading and error checking.

use super::errors::{Access, Answer, error_of};
use crate::Reference;
use exec::Error;
use reqwest::Response;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};

/// Longest part of a registry's explanation that is read.
const MAX_EXPLANATION: usize = 64 << 10;

/// Returns a successful answer; of others, makes an error with the registry's explanation.
pub(super) async fn check(
    response: Response,
    reference: &Reference,
    access: Access,
) -> Result<Response, Error> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let retry_after = header(&response, RETRY_AFTER.as_str());
    let body = read(response, MAX_EXPLANATION).await.unwrap_or_default();
    let answer = Answer {
        status,
        retry_after: retry_after.as_deref(),
        body: &body,
    };
    Err(error_of(&answer, reference, access))
}

/// A header's text, if it has one.
pub(super) fn header(response: &Response, name: &str) -> Option<String> {
    let value = response.headers().get(name)?;
    value.to_str().ok().map(str::to_owned)
}

/// Reads a body, if it is no longer than that.
pub(super) async fn read(mut response: Response, most: usize) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(unreachable)? {
        if body.len() + piece.len() > most {
            return Err(Error::Fatal(format!(
                "the registry's response exceeds {most} bytes"
            )));
        }
        body.extend_from_slice(&piece);
    }
    Ok(body)
}

/// The error for an unreachable registry, with its chain of causes: reqwest's own message has no detail.
pub(super) fn unreachable(error: reqwest::Error) -> Error {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(&error);
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    if is_about_certificate(&error) {
        text.push_str(
            ". If the registry uses a private certificate, add the certificate or its CA to registries.pem beside bramble.toml, \
             or list the registry in insecure-registries",
        );
    }
    Error::Temporary(format!("registry: {text}"))
}

fn is_about_certificate(error: &(dyn std::error::Error + 'static)) -> bool {
    if let Some(tls) = error.downcast_ref::<rustls::Error>() {
        return matches!(tls, rustls::Error::InvalidCertificate(_));
    }
    // The `source` of an I/O error skips the error that it wraps.
    match error
        .downcast_ref::<std::io::Error>()
        .and_then(std::io::Error::get_ref)
    {
        Some(wrapped) => is_about_certificate(wrapped),
        None => error.source().is_some_and(is_about_certificate),
    }
}

/// True of an answer that says that it is HTML.
pub(super) fn is_web_page(response: &Response) -> bool {
    header(response, CONTENT_TYPE.as_str()).is_some_and(|kind| kind.starts_with("text/html"))
}

/// The error of a server that answers with HTML in place of JSON.
pub(super) fn web_page(server: &str) -> Error {
    Error::Temporary(format!(
        "registry: {server} returned a web page: it is not a registry, or a proxy or captive portal intercepted the request"
    ))
}
