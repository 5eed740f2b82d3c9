//! Whether an app sleeps while it is idle.

use crate::AppStatus;
use model::{Mention, Notice, notice};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The sleep of an app. A sleeping app is healthy: its tasks count as running.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppSleep {
    /// The idle time after which the app is to sleep; absent if sleep is off.
    pub idle_seconds: Option<u32>,
    /// True if all its tasks sleep now.
    pub is_asleep: bool,
    /// The reason why the app can't sleep, as a phrase. While sleep is off, only reasons in its specs count.
    pub obstacle: Option<String>,
    /// The objects that the obstacle names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// The windows in which the app stays awake.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awake_hours: Vec<String>,
    /// What last kept the app awake.
    pub last_use: Option<LastUse>,
    /// The app that needed the memory, if this app sleeps before its time.
    pub yielded_to: Option<String>,
}

/// The last use of an app that may sleep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LastUse {
    /// The kind of use, as a phrase.
    pub cause: String,
    /// Its age, to within a minute.
    pub minutes_ago: u32,
}

impl LastUse {
    fn sentence(&self) -> String {
        let age = match self.minutes_ago {
            0 | 1 => "just now".to_owned(),
            minutes @ ..120 => format!("{minutes} minutes ago"),
            minutes => format!("{} hours ago", minutes / 60),
        };
        format!(" It was last kept awake {age}, by {}.", self.cause)
    }
}

impl AppSleep {
    /// An idle time in the largest unit that divides it: `90 minutes`.
    pub fn time_in_words(seconds: u32) -> String {
        let mut units = [(86_400, "day"), (3600, "hour"), (60, "minute")].into_iter();
        let (length, unit) = units
            .find(|(length, _)| seconds.is_multiple_of(*length))
            .unwrap_or((1, "second"));
        let plural = if seconds == length { "" } else { "s" };
        format!("{} {unit}{plural}", seconds / length)
    }
}

impl AppStatus {
    /// See [`AppSleep::is_asleep`].
    pub fn is_asleep(&self) -> bool {
        self.sleep.is_asleep
    }

    /// The app's sleep as a sentence; none if sleep is off.
    pub fn sleep_notice(&self) -> Option<Notice> {
        let time = AppSleep::time_in_words(self.sleep.idle_seconds?);
        let state = match (&self.sleep.obstacle, &self.sleep.yielded_to) {
            (Some(obstacle), _) => notice![
                format!(" is set to sleep after {time} without use, but stays awake while "),
                Notice::new(obstacle, &self.sleep.mentions),
                "."
            ],
            (None, Some(other)) if self.is_asleep() => notice![
                " was put to sleep early, as ",
                Notice::app(other),
                " needed the memory. The next request wakes it."
            ],
            _ if self.is_asleep() => {
                format!(" is sleeping, as it does after {time} without use. The next request wakes it.")
                    .into()
            }
            _ => {
                let last_use = self.sleep.last_use.as_ref().map(LastUse::sentence);
                format!(
                    " sleeps after {time} without use.{}",
                    last_use.unwrap_or_default()
                )
                .into()
            }
        };

        let hours = &self.sleep.awake_hours;
        let state = if hours.is_empty() {
            state
        } else {
            state.and(format!(" It stays awake {}.", hours.join(" and ")))
        };
        Some(Notice::app(&self.app.name).and(state))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_times_are_never_rounded() {
        let words = [1, 90, 5400, 3600, 172_800].map(AppSleep::time_in_words);
        assert_eq!(
            words,
            ["1 second", "90 seconds", "90 minutes", "1 hour", "2 days"]
        );
    }
}
