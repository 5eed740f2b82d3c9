//! The retention of a backup schedule.

use crate::settings::backup::{KEEP, RETENTION};
use crate::settings::{Labelled, Value};
use std::fmt;

/// The numbers of days, weeks and months whose last backup is kept. Only periods that have a backup count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keep {
    /// Days.
    pub days: usize,
    /// Weeks, from Monday to Sunday.
    pub weeks: usize,
    /// Months.
    pub months: usize,
}

impl Keep {
    /// The retention of a new schedule.
    pub const DEFAULT: Self = Self {
        days: 14,
        weeks: 8,
        months: 12,
    };

    /// Daily backups only.
    pub const fn daily(days: usize) -> Self {
        Self {
            days,
            weeks: 0,
            months: 0,
        }
    }

    /// The retention in the first place's settings; none if all backups are kept.
    pub fn of(settings: &impl Labelled) -> Option<Self> {
        let days = KEEP.get(settings);
        // A client of protocol 3 writes its default days when it only changes the time.
        let full = RETENTION.get(settings).map(|keep| Self {
            days: keep.days.max(days.unwrap_or_default()),
            ..keep
        });
        full.or(days.map(Self::daily))
    }

    /// Stores a retention. A leader of protocol 3 knows only [`KEEP`], and prunes nothing without that setting.
    pub fn store(keep: Option<Self>, settings: &mut impl Labelled) {
        let daily = keep.filter(|keep| *keep == Self::daily(keep.days));
        KEEP.set(settings, daily.map(|keep| keep.days));
        RETENTION.set(settings, keep.filter(|_| daily.is_none()));
    }

    /// A phrase such as `kept for 14 days, 8 weeks and 12 months`.
    pub fn in_words(keep: Option<Self>) -> String {
        let Some(Self { days, weeks, months }) = keep else {
            return "all backups are kept".to_owned();
        };
        let phrase =
            |count: usize, unit: &str| format!("{count} {unit}{}", if count == 1 { "" } else { "s" });
        let longer = match (weeks, months) {
            (0, 0) => String::new(),
            (_, 0) => format!(" and {}", phrase(weeks, "week")),
            (0, _) => format!(" and {}", phrase(months, "month")),
            _ => format!(", {} and {}", phrase(weeks, "week"), phrase(months, "month")),
        };
        format!("kept for {}{longer}", phrase(days, "day"))
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}d,{}w,{}m", self.days, self.weeks, self.months)
    }
}

impl Value for Keep {
    const ALLOWED: &'static str =
        "at least one day, such as 14, or days, weeks and months, such as 14d,8w,12m";

    fn parse(text: &str) -> Option<Self> {
        let (mut days, mut weeks, mut months) = (None, None, None);
        for part in text.split(',') {
            let digits = part.bytes().take_while(u8::is_ascii_digit).count();
            let (number, unit) = part.split_at(digits);
            let count: &mut Option<usize> = match unit {
                "" | "d" => &mut days,
                "w" => &mut weeks,
                "m" => &mut months,
                _ => return None,
            };
            if count.replace(number.parse().ok()?).is_some() {
                return None;
            }
        }
        Some(Self {
            days: days.filter(|days| *days > 0)?,
            weeks: weeks.unwrap_or_default(),
            months: months.unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Labels;

    #[test]
    fn a_plain_number_keeps_only_days() {
        assert_eq!(Keep::parse("2"), Some(Keep::daily(2)));
        assert_eq!(Keep::parse("12m,14d,8w"), Some(Keep::DEFAULT));
        assert_eq!(
            Keep::in_words(Keep::parse("1d,6m")),
            "kept for 1 day and 6 months"
        );
        for wrong in [
            "",
            "0",
            "8w",
            "1,2",
            "d",
            "-1",
            "3y",
            "1é",
            "99999999999999999999999",
        ] {
            assert_eq!(Keep::parse(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_older_leader_sees_only_a_retention_that_it_can_follow() {
        let mut labels = Labels::new();
        for (keep, seen) in [
            (Some(Keep::daily(3)), Some(3)),
            (None, None),
            (Some(Keep::DEFAULT), None),
        ] {
            Keep::store(keep, &mut labels);
            assert_eq!((Keep::of(&labels), KEEP.get(&labels)), (keep, seen));
        }
        KEEP.set(&mut labels, Some(7));
        assert_eq!(Keep::of(&labels), Some(Keep::DEFAULT));
    }
}
