//! Conditions: what is wrong, since when, and what to do.

use super::with_commands;
use crate::conditions::level;
use crate::rows::lasting;
use maud::{Markup, html};
use model::{Condition, SubjectKind, Timestamp};

/// The most conditions on the overview: a lost board may take hundreds of services with it.
const MAX_SHOWN: usize = 20;

/// The section of the overview; nothing without conditions.
pub(super) fn section(all: &[Condition], now: Timestamp) -> Markup {
    let title = match all.iter().any(Condition::is_warning) {
        true => "Needs attention",
        false => "Hints",
    };
    html! {
        @if !all.is_empty() {
            section #attention aria-labelledby="conditions" {
                div.title { h2 #conditions { (title) } }
                ul.rows {
                    @for condition in all.iter().take(MAX_SHOWN) {
                        li.entry {
                            h3 class={ "state " (level(condition).class()) } { (name(condition)) }
                            (details(condition, now))
                        }
                    }
                    @if all.len() > MAX_SHOWN {
                        li.entry { p.quiet { "And " (all.len() - MAX_SHOWN) " more: see docker info." } }
                    }
                }
            }
        }
    }
}

/// The conditions of the board or service of a panel.
pub(super) fn notes(conditions: &[&Condition], now: Timestamp) -> Markup {
    html! {
        @for condition in conditions {
            div class=(super::note_class(level(condition))) { (details(condition, now)) }
        }
    }
}

/// The subject of a condition as a title. Boards and services have the names that they have elsewhere on the page.
pub(super) fn name(condition: &Condition) -> String {
    let subject = &condition.subject;
    match subject.kind {
        SubjectKind::Board | SubjectKind::Service => subject.name.clone(),
        SubjectKind::Volume if subject.name.starts_with('/') => format!("Folder {}", subject.name),
        SubjectKind::Volume => format!("Volume {}", subject.name),
        SubjectKind::Backups => "The backup".to_owned(),
        SubjectKind::Cluster => "The cluster".to_owned(),
    }
}

fn details(condition: &Condition, now: Timestamp) -> Markup {
    html! {
        div {
            p {
                (with_commands(&condition.message))
                @if condition.blocks_scheduling { " · no new tasks" }
            }
            @if !condition.advice.is_empty() { p.advice { "What to do: " (with_commands(&condition.advice)) } }
        }
        @if let Some(since) = condition.since {
            time.quiet datetime=(since.strftime("%Y-%m-%dT%H:%MZ")) title=(since.strftime("Since %Y-%m-%d %H:%M UTC")) {
                (lasting(since, now))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ConditionKind, Subject};

    #[test]
    fn a_condition_is_shown_as_text_with_its_age_and_advice() {
        let condition = Condition::new(ConditionKind::VolumeFull, "<b>full").advise("<i>delete");
        let condition = condition
            .about(Subject::volume("<u>"))
            .since(Timestamp::UNIX_EPOCH);
        let shown = section(&[condition], Timestamp::from_second(7_300).unwrap()).into_string();
        for part in [
            "Needs attention",
            "Volume &lt;u&gt;",
            "&lt;b&gt;full",
            "What to do: &lt;i&gt;delete",
            "for 2 hours",
        ] {
            assert!(shown.contains(part), "{part} in {shown}");
        }
    }

    #[test]
    fn a_long_list_is_cut_and_an_empty_list_has_no_section() {
        let many = vec![Condition::new(ConditionKind::NoBackup, ""); MAX_SHOWN + 5];
        let shown = section(&many, Timestamp::UNIX_EPOCH).into_string();
        assert!(shown.contains("Hints") && shown.contains("And 5 more"), "{shown}");
        assert_eq!(section(&[], Timestamp::UNIX_EPOCH).into_string(), "");
    }
}
