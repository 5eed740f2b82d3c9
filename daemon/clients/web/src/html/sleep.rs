//! An app's sleep: its state, and its switch.

use super::forms::{Target, select};
use super::parts::{self, fold};
use crate::boards::Level;
use crate::view::View;
use management::{AppSleep, AppStatus, api};
use maud::{Html, html};
use spec::SleepLabel;
use std::collections::BTreeSet;

/// The idle times on offer, in seconds.
const IDLE_TIMES: [u32; 5] = [300, SleepLabel::DEFAULT_SECONDS, 3600, 4 * 3600, 86_400];

/// The state of an app or of one of its services. Sleeping tasks count as running, so only the app's status tells them apart.
pub(super) fn state(status: Option<&AppStatus>, level: Level, text: &str) -> Html {
    let is_asleep = level == Level::Well && status.is_some_and(AppStatus::is_asleep);
    match is_asleep {
        true => parts::state(Level::Quiet, "sleeping"),
        false => parts::state(level, text),
    }
}

/// The same for an app whose status is not at hand.
pub(super) fn state_in(view: &View<'_>, app: &str, level: Level, text: &str) -> Html {
    let mut services = view.state.services.iter();
    let may_sleep = services.any(|one| one.app() == app && SleepLabel::of(&one.spec.labels).is_some());
    let found = may_sleep.then(|| view.call(api::apps(Some(app))).unwrap_or_default());
    state(found.unwrap_or_default().first(), level, text)
}

pub(super) fn switch(target: Target<'_>, status: &AppStatus) -> Html {
    let content = match ::apps::sleep_refusal(status) {
        Some(refusal) => html! { p { (refusal) } },
        None => target.fields(
            "sleep-app-form",
            fields(status.sleep.idle_seconds),
            ("sleep", "Save"),
        ),
    };
    fold("sleep-app", "Sleep …", content)
}

fn fields(current: Option<u32>) -> Html {
    let value = |seconds: u32| format!("{seconds}s");
    let times: BTreeSet<u32> = IDLE_TIMES.into_iter().chain(current).collect();
    let times: Vec<(String, String)> = times
        .into_iter()
        .map(|seconds| {
            (
                value(seconds),
                format!("After {}", AppSleep::time_in_words(seconds)),
            )
        })
        .collect();
    let mut options = vec![("", "Never")];
    options.extend(times.iter().map(|(value, text)| (value.as_str(), text.as_str())));
    html! {
        p { "A sleeping app gives its memory back, and runs no timers of its own. The next request waits until the app has started." }
        (select("Sleep when not in use", "after", &options, &current.map(value).unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleep_hides_no_problem() {
        let mut status = AppStatus::default();
        status.sleep.is_asleep = true;
        let shown = |level| {
            state(Some(&status), level, "running")
                .into_string()
                .to_lowercase()
        };
        assert!(shown(Level::Well).contains("sleeping"));
        assert!(!shown(Level::Warm).contains("sleeping"));
    }

    #[test]
    fn the_switch_offers_the_idle_time_of_a_label() {
        let form = fields(Some(90)).into_string();
        assert!(form.contains("value=\"90s\" selected>After 90 seconds"), "{form}");
    }
}
