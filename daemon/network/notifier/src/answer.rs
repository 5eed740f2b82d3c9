//! Judges a server's answer. Pure.

use reqwest::StatusCode;
use serde_json::Value;

/// The fields in which services explain a refusal, the most detailed first.
const EXPLANATIONS: [&str; 6] = [
    "errorDescription",
    "description",
    "message",
    "msg",
    "error",
    "detail",
];

/// The kind of server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Receiver {
    Ntfy,
    Webhook,
    Ping,
}

/// An answer, with the beginning of its body.
pub(crate) struct Answer<'a> {
    pub status: StatusCode,
    /// True for HTML.
    pub is_page: bool,
    pub body: &'a str,
}

impl Answer<'_> {
    /// Fails with the server's own words and advice, unless the server has taken the message.
    pub fn verdict(&self, receiver: Receiver) -> Result<(), String> {
        let json: Value = serde_json::from_str(self.body).unwrap_or_default();
        let explained = EXPLANATIONS.iter().find_map(|field| json[field].as_str());
        let words = explained.unwrap_or(if self.is_page { "" } else { self.body.trim() });
        let advice = match self.status {
            // Healthchecks answers so for a check that does not exist.
            StatusCode::OK if words.starts_with("OK (not found)") => {
                "; it has no such check, so check the URL"
            }
            StatusCode::OK if words.starts_with("OK (rate limited)") => "; ping less often",
            StatusCode::OK if receiver == Receiver::Ntfy && self.is_page => {
                " with a web page; check the URL, and that no sign-in stands before the server"
            }
            status if status.is_success() && json["ok"] != false => return Ok(()),
            _ if words.contains("chat not found") => "; check the chat's ID, and write to the bot first",
            status if status.is_redirection() => "; redirects are not followed, so give the final URL",
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => "; check the login or token",
            StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED | StatusCode::GONE => "; check the URL",
            StatusCode::TOO_MANY_REQUESTS => "; it is tried again later",
            _ => "",
        };
        // The words come last: a long error is cut off, after secrets have been removed from it.
        let said = if words.is_empty() { "" } else { ". It said: " };
        Err(format!(
            "the server answered {}{advice}{said}{words}",
            self.status
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Receiver::{Ntfy, Ping, Webhook};

    #[test]
    fn only_a_message_that_was_taken_counts_as_delivered() {
        for (receiver, status, body, error) in [
            (Ping, 200, "OK", None),
            (Ping, 200, "<html>", None),
            (Webhook, 204, "", None),
            (Webhook, 200, r#"{"ok":true,"result":{}}"#, None),
            (Ping, 200, "OK (not found)", Some("no such check")),
            (
                Ping,
                200,
                r#"{"ok":false,"msg":"Monitor not found"}"#,
                Some("It said: Monitor not found"),
            ),
            (Ntfy, 200, "<html>", Some("with a web page")),
            (
                Webhook,
                400,
                r#"{"ok":false,"description":"chat not found"}"#,
                Some("write to the bot"),
            ),
            (
                Webhook,
                404,
                r#"{"message":"Unknown Webhook","code":10015}"#,
                Some("URL. It said: Unknown Webhook"),
            ),
            (
                Webhook,
                403,
                "invalid_token",
                Some("token. It said: invalid_token"),
            ),
        ] {
            let answer = Answer {
                status: StatusCode::from_u16(status).unwrap(),
                is_page: body.starts_with('<'),
                body,
            };
            match (answer.verdict(receiver), error) {
                (Err(said), Some(error)) => assert!(said.contains(error), "{said}"),
                (verdict, error) => assert!(verdict.is_ok() && error.is_none(), "{body}: {verdict:?}"),
            }
        }
    }
}
