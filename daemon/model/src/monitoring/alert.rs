//! Alerts: their settings and log in the store, their messages, and what the Engine API shows of them.

use crate::{Condition, Hidden, Meta, Severity, Subject, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The ping's name among the targets, in tests and conditions.
pub const PING: &str = "ping";

/// The cluster's alerts. The store has at most one such object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Alerting {
    /// Always [`Alerting::ID`].
    #[serde(rename = "ID")]
    pub id: String,
    /// Version and times.
    pub meta: Meta,
    /// The settings.
    pub spec: AlertSpec,
    /// The leader's record of what it has sent.
    pub log: AlertLog,
}

impl Alerting {
    /// The object's key in the store.
    pub const ID: &str = "alerts";
}

/// Where alerts go, and when.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertSpec {
    /// The cluster's name in messages; empty for its own name.
    pub name: String,
    /// How long a condition must last before its alert, and be gone before its all-clear.
    pub wait_seconds: u32,
    /// The targets, by name.
    pub targets: BTreeMap<String, AlertTarget>,
    /// None while the ping is off.
    pub ping: Option<AlertPing>,
}

impl Default for AlertSpec {
    fn default() -> Self {
        Self {
            name: String::new(),
            // Longer than the restart of a switch or a board.
            wait_seconds: 300,
            targets: BTreeMap::new(),
            ping: None,
        }
    }
}

impl AlertSpec {
    /// The waiting time.
    pub fn wait(&self) -> Duration {
        Duration::from_secs(self.wait_seconds.into())
    }

    /// True if there is a target or a ping.
    pub fn is_on(&self) -> bool {
        !self.targets.is_empty() || self.ping.is_some()
    }
}

/// A receiver of alerts.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertTarget {
    /// Its protocol.
    pub kind: TargetKind,
    /// The topic, webhook or mail server. The path of a topic or a webhook is often its only protection.
    #[serde(rename = "URL")]
    pub url: Hidden<String>,
    /// The user name of the login.
    pub user: Option<String>,
    /// The user's password; without a user, a bearer token.
    pub secret: Option<Hidden<String>>,
    /// The sender of mail; the first recipient if absent.
    pub from: Option<String>,
    /// The recipients of mail.
    pub to: Vec<String>,
    /// The authorities to trust instead of the system's, PEM.
    pub root: Option<String>,
}

/// The protocol of a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum TargetKind {
    /// A topic of an ntfy server.
    Ntfy,
    /// A URL that takes an [`AlertMessage`] as JSON.
    #[default]
    Webhook,
    /// An SMTP server.
    Mail,
}

impl TargetKind {
    /// As it is written in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ntfy => "ntfy",
            Self::Webhook => "webhook",
            Self::Mail => "mail",
        }
    }
}

/// A service that takes alerts by a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChatService {
    /// Its address is the URL of a channel's webhook.
    Discord,
    /// The same.
    Slack,
    /// Its address is a chat's ID, and its secret a bot's token.
    Telegram,
    /// Its address is the server's URL, and its secret an application's token.
    Gotify,
}

impl ChatService {
    /// The webhook for what the service shows its users.
    ///
    /// # Errors
    /// What is missing.
    pub fn target(self, address: &str, secret: Option<&str>) -> Result<AlertTarget, String> {
        let (url, secret) = match (self, secret) {
            (Self::Telegram, Some(token)) if !address.contains('/') => (
                format!("https://api.telegram.org/bot{token}/sendMessage?chat_id={address}"),
                None,
            ),
            (Self::Telegram, _) if !address.contains("chat_id=") => {
                return Err(
                    "Telegram needs a chat's ID, such as 123456789, and the bot's token as the secret"
                        .to_owned(),
                );
            }
            (Self::Gotify, None) if !address.contains("token=") => {
                return Err("Gotify needs an application's token as the secret".to_owned());
            }
            (Self::Gotify, _) if !address.contains("/message") => {
                (format!("{}/message", address.trim_end_matches('/')), secret)
            }
            _ => (address.to_owned(), secret),
        };
        Ok(AlertTarget {
            kind: TargetKind::Webhook,
            url: Hidden::new(url),
            secret: secret.map(|secret| Hidden::new(secret.to_owned())),
            ..AlertTarget::default()
        })
    }
}

/// Checks the name of a target or of the ping, which becomes part of a route.
///
/// # Errors
/// The rule for names.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    match (1..=32).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(()),
        false => Err("a target's name has 1 to 32 letters, digits, dashes and underscores".to_owned()),
    }
}

/// A regular request by which a service outside the cluster notices that the cluster is dead.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertPing {
    /// The URL to get.
    #[serde(rename = "URL")]
    pub url: Hidden<String>,
    /// The time between two requests.
    pub interval_seconds: u32,
    /// The authorities to trust instead of the system's, PEM.
    pub root: Option<String>,
}

impl AlertPing {
    /// The time between two requests.
    pub fn interval(&self) -> Duration {
        Duration::from_secs(self.interval_seconds.into())
    }
}

/// A change of [`AlertSpec`]'s fields of the same names; absent fields stay.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertOptions {
    /// The cluster's name in messages.
    pub name: Option<String>,
    /// The waiting time.
    pub wait_seconds: Option<u32>,
}

/// The alerts that are open or recent, and how far they were delivered. It changes only for news.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertLog {
    /// At most one for each kind and subject of a condition.
    pub alerts: Vec<Alert>,
    /// The last [`Alert::number`].
    pub last_number: u64,
    /// The targets, each with the number of alerts that were dropped before it got them.
    pub targets: BTreeMap<String, u32>,
    /// The targets that can't be reached, and [`PING`] if the ping fails.
    pub failures: BTreeMap<String, DeliveryFailure>,
}

/// A condition that has lasted.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Alert {
    /// New for each change, so that a late confirmation of the alert does not count for its all-clear.
    pub number: u64,
    /// The condition as it was when the alert was raised.
    pub condition: Condition,
    /// The number of conditions of this kind and subject that it stands for.
    pub count: u32,
    /// How often it has returned soon after an all-clear.
    pub repeats: u32,
    /// When the condition ended; none while the alert is open.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub resolved_at: Option<Timestamp>,
    /// The targets that lack its present state.
    pub unsent: BTreeSet<String>,
}

/// A lasting failure to reach a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DeliveryFailure {
    /// When it was recorded.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub since: Timestamp,
    /// The error at that time.
    pub error: String,
}

/// What a board needs to send an alert while there is no leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertFallback {
    /// The settings, with the cluster's name and without the ping.
    pub spec: AlertSpec,
    /// The boards that have these settings. A board sends only if no earlier one answers it.
    pub senders: Vec<Subject>,
    /// False under autolock, which keeps secrets off unsealed files.
    pub may_be_saved: bool,
}

/// One message to a target. A webhook gets it as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AlertMessage {
    /// The cluster's name.
    pub cluster: String,
    /// What it tells.
    pub status: MessageStatus,
    /// That of its most serious open alert; a hint if it has none.
    pub severity: Severity,
    /// One line.
    pub title: String,
    /// Plain text.
    pub message: String,
    /// The conditions that have begun.
    pub open: Vec<Condition>,
    /// The conditions that have ended.
    pub resolved: Vec<Condition>,
}

/// What a message tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MessageStatus {
    /// At least one alert is open.
    Alert,
    /// All of its alerts are resolved.
    Resolved,
    /// A user has asked for a test.
    Test,
}

/// The alerts as users see them, without URLs and logins.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AlertStatus {
    /// The cluster's name in messages.
    pub name: String,
    /// The waiting time.
    pub wait_seconds: u32,
    /// The targets, by name.
    pub targets: Vec<TargetStatus>,
    /// None while the ping is off.
    pub ping: Option<PingStatus>,
    /// The alerts that are open, or that a target still lacks.
    pub alerts: Vec<Alert>,
}

/// A target as users see it.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct TargetStatus {
    /// Its name.
    pub name: String,
    /// Its protocol.
    pub kind: TargetKind,
    /// The scheme, host and port of its URL.
    pub server: String,
    /// The recipients of mail.
    pub to: Vec<String>,
    /// The number of alerts and all-clears that it still lacks.
    pub unsent: usize,
    /// None while it works.
    pub failure: Option<DeliveryFailure>,
}

/// The ping as users see it.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct PingStatus {
    /// The scheme, host and port of its URL.
    pub server: String,
    /// The time between two requests.
    pub interval_seconds: u32,
    /// None while it works.
    pub failure: Option<DeliveryFailure>,
}

/// The outcome of a test of one target, or of the ping.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct TestResult {
    /// The target's name, or [`PING`].
    pub name: String,
    /// None if the server took the message.
    pub error: Option<String>,
    /// The error's reason, as in the header `Bramble-Reason`.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub reason: Option<crate::errdefs::Reason>,
}

/// A text as one line of at most `limit` bytes. Names and errors come from users and other programs, and must not add lines or headers,
/// or reverse the text around them.
pub fn one_line(text: &str, limit: usize) -> String {
    let is_layout = |letter: char| matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut line = text.replace(|letter: char| letter.is_control() || is_layout(letter), " ");
    if line.len() > limit {
        line.truncate(line.floor_char_boundary(limit.saturating_sub('…'.len_utf8())));
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chat_service_is_a_webhook() {
        let url = |service: ChatService, address, secret| {
            let target = service.target(address, secret).ok()?;
            Some((target.url.reveal().clone(), target.secret.is_some()))
        };
        let telegram = "https://api.telegram.org/bot1:t/sendMessage?chat_id=-7".to_owned();
        assert_eq!(
            url(ChatService::Telegram, "-7", Some("1:t")),
            Some((telegram, false))
        );
        let gotify = "https://gotify.lan/message".to_owned();
        assert_eq!(
            url(ChatService::Gotify, "https://gotify.lan/", Some("t")),
            Some((gotify, true))
        );
        assert_eq!(url(ChatService::Telegram, "-7", None), None);
        assert_eq!(url(ChatService::Gotify, "https://gotify.lan", None), None);
    }
}
