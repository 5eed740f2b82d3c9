//! Errors of a registry (distribution-spec, "Error Codes"), worded as Docker does.

use crate::Reference;
use exec::Error;
use model::errdefs;
use reqwest::StatusCode;
use serde::Deserialize;
use std::time::Duration;

/// The access to a repository that a request needs. The scope of tokens and the words of errors depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Pull,
    Push,
}

impl Access {
    /// The actions that a token for it allows.
    pub fn actions(self) -> &'static str {
        match self {
            Self::Pull => "pull",
            Self::Push => "pull,push",
        }
    }
}

/// An unsuccessful response from a registry.
pub(super) struct Answer<'a> {
    pub status: StatusCode,
    /// Its header `Retry-After`.
    pub retry_after: Option<&'a str>,
    pub body: &'a [u8],
}

#[derive(Default, Deserialize)]
struct Body {
    #[serde(default)]
    errors: Vec<Reason>,
}

#[derive(Default, Deserialize)]
struct Reason {
    #[serde(default)]
    code: String,
    #[serde(default)]
    message: Option<String>,
}

impl Reason {
    /// `manifest unknown: manifest unknown`
    fn text(&self) -> String {
        let code = self.code.to_lowercase().replace('_', " ");
        match self.message.as_deref().filter(|text| !text.is_empty()) {
            Some(message) if code.is_empty() => message.to_owned(),
            Some(message) => format!("{code}: {message}"),
            None => code,
        }
    }
}

/// The error for an image that a registry does not let this user pull or push.
pub(super) fn denied(reference: &Reference, access: Access, said: &str) -> Error {
    let said = match said {
        "" => "denied: requested access to the resource is denied",
        said => said,
    };
    if access == Access::Push {
        return Error::Fatal(said.to_owned());
    }
    Error::Because(
        errdefs::Reason::PullDenied,
        format!(
            "pull access denied for {}, repository does not exist or may require 'docker login': {said}",
            reference.familiar_name()
        ),
    )
}

/// The error that an answer stands for.
pub(super) fn error_of(answer: &Answer<'_>, reference: &Reference, access: Access) -> Error {
    let sent: Body = serde_json::from_slice(answer.body).unwrap_or_default();
    let first = sent.errors.into_iter().next().unwrap_or_default();
    let (status, said) = (answer.status, first.text());
    let or = |said: &str, other: &str| match said {
        "" => other.to_owned(),
        said => said.to_owned(),
    };
    match (status, first.code.as_str()) {
        (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, _) | (_, "DENIED") => {
            denied(reference, access, &said)
        }
        // The registry has lost the upload: a retry may succeed.
        (_, "BLOB_UPLOAD_UNKNOWN" | "BLOB_UPLOAD_INVALID") => Error::Temporary(said),
        (StatusCode::PAYLOAD_TOO_LARGE, _) if said.is_empty() => Error::Fatal(format!(
            "received unexpected HTTP status: {status}: raise the upload limit of the registry's reverse proxy (nginx: \
             client_max_body_size 0)"
        )),
        _ if access == Access::Push && !said.is_empty() && is_settled(status) => Error::Fatal(said),
        (StatusCode::NOT_FOUND, "NAME_UNKNOWN") => Error::NotFound(format!(
            "repository {} not found: {said}",
            reference.familiar_name()
        )),
        (StatusCode::NOT_FOUND, _) => Error::NotFound(format!(
            "manifest for {} not found: {}",
            reference.familiar(),
            or(&said, "manifest unknown: manifest unknown")
        )),
        _ => {
            let mut text = match status {
                StatusCode::TOO_MANY_REQUESTS => {
                    or(&said, "toomanyrequests: the registry's rate limit is exceeded")
                }
                _ if said.is_empty() => format!("received unexpected HTTP status: {status}"),
                _ => format!("received unexpected HTTP status: {status}: {said}"),
            };
            if let Some(after) = answer.retry_after.and_then(later) {
                text = format!("{text} (the registry asks to try again {after})");
            }
            match is_settled(status) {
                true => Error::Fatal(text),
                false => Error::Temporary(text),
            }
        }
    }
}

/// True if a retry would get the same response.
fn is_settled(status: StatusCode) -> bool {
    let passes = [StatusCode::TOO_MANY_REQUESTS, StatusCode::REQUEST_TIMEOUT];
    !status.is_server_error() && !passes.contains(&status)
}

/// The time that the header `Retry-After` asks for: a number of seconds, or a date.
pub(super) fn delay(header: &str) -> Option<Duration> {
    let header = header.trim();
    if let Ok(seconds) = header.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let at = jiff::fmt::rfc2822::parse(header).ok()?.timestamp();
    at.duration_since(jiff::Timestamp::now()).try_into().ok()
}

/// The same, formatted for a message.
fn later(header: &str) -> Option<String> {
    let header = header.trim();
    match header.parse::<u64>() {
        Ok(1) => Some("in 1 second".to_owned()),
        Ok(seconds) => Some(format!("in {seconds} seconds")),
        Err(_) => jiff::fmt::rfc2822::parse(header)
            .ok()
            .map(|_| format!("after {header}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_for(access: Access, status: u16, retry_after: Option<&str>, body: &str) -> Error {
        let answer = Answer {
            status: StatusCode::from_u16(status).unwrap(),
            retry_after,
            body: body.as_bytes(),
        };
        error_of(&answer, &Reference::parse("nginx:9").unwrap(), access)
    }

    fn error(status: u16, retry_after: Option<&str>, body: &str) -> Error {
        error_for(Access::Pull, status, retry_after, body)
    }

    #[test]
    fn a_registrys_reasons_are_worded_as_docker_does() {
        let one = |code: &str, message: &str| {
            format!(r#"{{"errors":[{{"code":"{code}","message":"{message}"}}]}}"#)
        };
        let unknown = error(404, None, &one("MANIFEST_UNKNOWN", "manifest unknown"));
        let text = "manifest for nginx:9 not found: manifest unknown: manifest unknown";
        assert_eq!(unknown, Error::NotFound(text.to_owned()));
        assert_eq!(error(404, None, ""), unknown);
        let text = "repository nginx not found: name unknown: no such repository";
        let name = error(404, None, &one("NAME_UNKNOWN", "no such repository"));
        assert_eq!(name, Error::NotFound(text.to_owned()));
        let denied = error(403, None, "<html>");
        let text = "pull access denied for nginx, repository does not exist or may require 'docker login': denied: \
                    requested access to the resource is denied";
        assert_eq!(
            denied,
            Error::Because(errdefs::Reason::PullDenied, text.to_owned())
        );
    }

    #[test]
    fn a_push_fails_in_the_registrys_own_words() {
        let error = |status: u16, body: &str| error_for(Access::Push, status, None, body).to_string();
        let one = r#"{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}"#;
        assert_eq!(error(401, one), "unauthorized: authentication required");
        assert_eq!(
            error(403, ""),
            "denied: requested access to the resource is denied"
        );
        let one = r#"{"errors":[{"code":"MANIFEST_INVALID","message":"manifest invalid"}]}"#;
        assert_eq!(error(400, one), "manifest invalid: manifest invalid");
        let text = "received unexpected HTTP status: 413 Payload Too Large";
        assert!(error(413, "<html>").starts_with(text));
    }

    #[test]
    fn an_upload_that_a_registry_has_lost_may_be_tried_again() {
        let is_temporary = |status: u16, code: &str| {
            let body = format!(r#"{{"errors":[{{"code":"{code}","message":"x"}}]}}"#);
            error_for(Access::Push, status, None, &body).is_temporary()
        };
        assert!(is_temporary(404, "BLOB_UPLOAD_UNKNOWN"));
        assert!(is_temporary(416, "BLOB_UPLOAD_INVALID"));
        assert!(is_temporary(408, ""));
        assert!(!is_temporary(400, "DIGEST_INVALID"));
    }

    #[test]
    fn the_time_to_wait_is_part_of_the_error() {
        let limit =
            r#"{"errors":[{"code":"TOOMANYREQUESTS","message":"You have reached your pull rate limit."}]}"#;
        let text = "toomanyrequests: You have reached your pull rate limit. (the registry asks to try again in 60 seconds)";
        assert_eq!(error(429, Some("60"), limit), Error::Temporary(text.to_owned()));
        let away = error(503, Some("Wed, 21 Oct 2026 07:28:00 GMT"), "").to_string();
        assert!(
            away.contains("503 Service Unavailable (the registry asks to try again after Wed, 21 Oct 2026"),
            "{away}"
        );
        assert!(!error(500, Some("soon"), "").to_string().contains("again"));
        assert!(matches!(error(418, None, ""), Error::Fatal(_)));
    }
}
