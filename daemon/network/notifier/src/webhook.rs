//! A webhook's request. Pure.
//!
//! Chat services ignore the fields that they don't know, so one body serves scripts, Discord, Slack and Gotify.

use model::Severity;
use model::alert::{AlertMessage, MessageStatus};
use serde_json::{Value, json};
use url::Url;

/// The longest texts of Discord and Telegram, in UTF-16 units.
const MAX_CONTENT: usize = 2000;
const MAX_TEXT: usize = 4096;

/// The URL to post to, and the body.
pub(crate) fn request(url: &Url, message: &AlertMessage) -> (Url, Value) {
    let (mut url, text) = (url.clone(), format!("{}\n\n{}", message.title, message.message));
    let chat = url.query_pairs().find(|(name, _)| name == "chat_id");
    if let Some((_, chat)) = chat.filter(|_| url.path().ends_with("/sendMessage")) {
        let body = json!({ "chat_id": chat, "text": shortened(&text, MAX_TEXT) });
        return (url, body);
    }
    // Otherwise Discord confirms a message before it has saved it.
    if url.path().starts_with("/api/webhooks/") && url.query_pairs().all(|(name, _)| name != "wait") {
        url.query_pairs_mut().append_pair("wait", "true");
    }
    let mut body = json!(message);
    body["content"] = shortened(&without_markdown(&text), MAX_CONTENT).into();
    body["allowed_mentions"] = json!({ "parse": [] });
    // Slack's links and mentions.
    body["text"] = text
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .into();
    // Gotify's app makes a sound from 4 on.
    body["priority"] = match (message.status, message.severity) {
        (MessageStatus::Alert, Severity::Critical) => 8,
        (MessageStatus::Alert, Severity::Warning) | (MessageStatus::Test, _) => 5,
        (MessageStatus::Alert, Severity::Hint) | (MessageStatus::Resolved, _) => 2,
    }
    .into();
    (url, body)
}

fn without_markdown(text: &str) -> String {
    let escape = |letter: char| {
        r"\*_~`|[]<>#"
            .contains(letter)
            .then_some('\\')
            .into_iter()
            .chain([letter])
    };
    text.chars().flat_map(escape).collect()
}

fn shortened(text: &str, limit: usize) -> String {
    let mut length = 0;
    let fits = |letter: &char| {
        length += letter.len_utf16();
        length < limit
    };
    let short: String = text.chars().take_while(fits).collect();
    if short.len() < text.len() {
        short + "…"
    } else {
        short
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::message;

    fn sent(url: &str, text: &str) -> (String, Value) {
        let (url, body) = request(&url.parse().unwrap(), &message(text));
        (url.into(), body)
    }

    #[test]
    fn each_service_finds_its_field_and_names_stay_text() {
        let (url, body) = sent("https://discord.com/api/webhooks/1/t", "<!channel> [a](b)");
        assert!(url.ends_with("/t?wait=true"));
        assert_eq!(body["content"], "home: test\n\n\\<!channel\\> \\[a\\](b)");
        assert_eq!(body["text"], "home: test\n\n&lt;!channel&gt; [a](b)");
        assert_eq!(body["Message"], "<!channel> [a](b)");
        let (_, body) = sent("https://api.telegram.org/bot1:t/sendMessage?chat_id=-7", "a < b");
        assert_eq!(body, json!({ "chat_id": "-7", "text": "home: test\n\na < b" }));
        let (_, body) = sent("https://example.org/", &"🔥".repeat(1500));
        assert!(body["content"].as_str().unwrap().encode_utf16().count() <= MAX_CONTENT);
    }
}
