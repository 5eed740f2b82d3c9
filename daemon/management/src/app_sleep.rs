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
        let state = match &self.sleep.obstacle {
            Some(obstacle) => notice![
                format!(" is set to sleep after {time} without use, but stays awake while "),
                Notice::new(obstacle, &self.sleep.mentions),
                "."
            ],
            None if self.is_asleep() => {
                format!(" is sleeping, as it does after {time} without use. The next request wakes it.")
                    .into()
            }
            None => format!(" sleeps after {time} without use.").into(),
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
