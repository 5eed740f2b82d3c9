//! The words of alerts: plain text, in which names and errors never begin a line.

use super::{Receipt, Timers};
use model::alert::{Alert, AlertLog, AlertMessage, AlertSpec, MessageStatus, one_line};
use model::{Condition, Severity, SubjectKind, Timestamp, first_names};
use std::cmp::Reverse;

/// The longest title, in bytes.
const MAX_TITLE: usize = 160;
/// The most bytes of a text's alerts. With the last lines, the text stays below ntfy's limit of 4096.
const MAX_ENTRIES: usize = 3000;
/// The longest line about other alerts, and the longest name of the cluster, in bytes.
const MAX_NOTE: usize = 256;

/// The message with all that a target lacks; none if it lacks nothing.
pub fn message(
    log: &AlertLog,
    timers: &Timers,
    spec: &AlertSpec,
    target: &str,
) -> Option<(AlertMessage, Receipt)> {
    let current = log.alerts.iter().filter(|alert| !timers.is_ending(alert));
    let (mut news, others): (Vec<&Alert>, Vec<&Alert>) =
        current.partition(|alert| alert.unsent.contains(target));
    news.sort_by_key(|alert| (alert.resolved_at.is_some(), Reverse(alert.condition.severity)));
    let first = news.first()?;
    let conditions = |is_open: bool| -> Vec<Condition> {
        let chosen = news.iter().filter(|alert| alert.resolved_at.is_none() == is_open);
        chosen.map(|alert| alert.condition.clone()).collect()
    };
    let (open, resolved) = (conditions(true), conditions(false));
    let summary = match (open.len(), resolved.len()) {
        (1, 0) => statement(&first.condition),
        (0, 1) => format!("resolved: {}", statement(&first.condition)),
        (open, 0) => format!("{open} alerts: {}", subjects(&news)),
        (0, resolved) => format!("{resolved} resolved: {}", subjects(&news)),
        (open, resolved) => format!("{open} new, {resolved} resolved: {}", subjects(&news)),
    };
    let receipt = Receipt {
        numbers: news.iter().map(|alert| alert.number).collect(),
        dropped: log.targets.get(target).copied().unwrap_or_default(),
    };
    let status = match open.is_empty() {
        true => MessageStatus::Resolved,
        false => MessageStatus::Alert,
    };
    let message = AlertMessage {
        severity: open.first().map_or(Severity::Hint, |worst| worst.severity),
        open,
        resolved,
        ..plain(spec, status, &summary, paragraphs(&news, others, receipt.dropped))
    };
    Some((message, receipt))
}

/// The message of `bramble alert test`.
pub fn test_message(spec: &AlertSpec) -> AlertMessage {
    let text = "This is a test. The cluster's alerts will arrive here.".to_owned();
    plain(spec, MessageStatus::Test, "test of alerts", vec![text])
}

fn plain(
    spec: &AlertSpec,
    status: MessageStatus,
    summary: &str,
    mut paragraphs: Vec<String>,
) -> AlertMessage {
    let cluster = one_line(&spec.name, MAX_NOTE);
    paragraphs.push(format!("Sent by the cluster {cluster}"));
    AlertMessage {
        title: one_line(&format!("{cluster}: {summary}"), MAX_TITLE),
        message: paragraphs.join("\n\n"),
        cluster,
        status,
        severity: Severity::Hint,
        open: Vec::new(),
        resolved: Vec::new(),
    }
}

fn paragraphs(news: &[&Alert], mut others: Vec<&Alert>, dropped: u32) -> Vec<String> {
    let mut size = 0;
    let entries = news.iter().map(|alert| entry(alert)).take_while(|entry| {
        size += entry.len() + 2;
        size <= MAX_ENTRIES
    });
    let mut all: Vec<String> = entries.collect();
    if all.len() < news.len() {
        let more = news.len() - all.len();
        all.push(format!("And {more} more: \"bramble alert\" lists the open ones."));
    }
    if dropped > 0 {
        all.push(format!(
            "{dropped} older alerts were resolved, and dropped before they could be sent."
        ));
    }
    others.retain(|alert| alert.resolved_at.is_none() && alert.condition.is_warning());
    if !others.is_empty() {
        all.push(one_line(&format!("Still open: {}", subjects(&others)), MAX_NOTE));
    }
    all
}

fn entry(alert: &Alert) -> String {
    let time = |time: Timestamp| time.strftime("%Y-%m-%d %H:%M UTC").to_string();
    let condition = &alert.condition;
    let (statement, since) = (statement(condition), time(condition.since.unwrap_or_default()));
    if let Some(end) = alert.resolved_at {
        return format!("Resolved: {statement} (from {since} to {})", time(end));
    }
    let label = match condition.severity {
        Severity::Hint => "Notice",
        Severity::Warning => "Warning",
        Severity::Critical => "Critical",
    };
    let mut entry = format!("{label}: {statement} (since {since})");
    if !condition.advice.is_empty() {
        entry += &format!("\nWhat to do: {}", condition.advice);
    }
    if alert.repeats > 0 && condition.is_warning() {
        entry += "\nThis problem has returned, so its all-clear will wait longer.";
    }
    entry
}

fn statement(condition: &Condition) -> String {
    match condition.subject.kind {
        SubjectKind::Cluster => condition.message.clone(),
        _ => format!("{}: {}", condition.subject, condition.message),
    }
}

fn subjects(alerts: &[&Alert]) -> String {
    let mut names: Vec<String> = Vec::new();
    for name in alerts.iter().map(|alert| alert.condition.subject.to_string()) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    first_names(&names)
}
