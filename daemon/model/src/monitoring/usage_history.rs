//! The past use of memory, processor and disk by boards and apps, as time series.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// The most series that a board records, and that an answer has. A board takes four, and an app three.
pub const MAX_SERIES: usize = 400;

/// A time span that ends now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Period {
    /// 24 hours, in steps of five minutes.
    #[default]
    Day,
    /// 7 days, in steps of an hour.
    Week,
    /// 30 days, in steps of six hours.
    Month,
}

impl Period {
    /// All periods, the shortest first.
    pub const ALL: [Self; 3] = [Self::Day, Self::Week, Self::Month];

    /// The name in commands and URLs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
        }
    }

    /// The length of a step.
    pub fn step_seconds(self) -> i64 {
        match self {
            Self::Day => 300,
            Self::Week => 3600,
            Self::Month => 6 * 3600,
        }
    }

    /// The number of steps.
    pub fn steps(self) -> usize {
        match self {
            Self::Day => 288,
            Self::Week => 168,
            Self::Month => 120,
        }
    }

    /// The Unix time at which the step with this moment begins. All boards have the same steps.
    pub fn step_of(self, at: Timestamp) -> i64 {
        at.as_second() - at.as_second().rem_euclid(self.step_seconds())
    }
}

impl std::str::FromStr for Period {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|period| period.as_str() == text);
        found.ok_or_else(|| format!("invalid period {text:?}: must be day, week or month"))
    }
}

/// What a series is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SeriesKind {
    /// A board, by its host name.
    Board,
    /// An app, on all its boards together.
    App,
}

/// What a series measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Measure {
    /// Bytes of memory in use.
    Memory,
    /// Thousandths of a processor core.
    Processor,
    /// Bytes on cards and disks.
    Disk,
    /// Degrees Celsius.
    Temperature,
}

impl Measure {
    /// A value with its unit. As in `docker stats`, a busy core is 100 %.
    pub fn in_words(self, value: u64) -> String {
        match self {
            Self::Memory | Self::Disk => crate::size_in_words(value),
            Self::Processor => format!("{} %", value.saturating_add(5) / 10),
            Self::Temperature => format!("{value} °C"),
        }
    }
}

/// Identifies a series.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct SeriesKey {
    /// Board or app.
    pub kind: SeriesKind,
    /// The name of the board or app.
    pub name: String,
    /// What is measured.
    pub measure: Measure,
}

/// One measure of a board or app over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Series {
    /// What the values are about.
    #[serde(flatten)]
    pub key: SeriesKey,
    /// The highest sample of each step, rounded to two digits, oldest first; null for a step without samples.
    pub values: Vec<Option<u64>>,
}

impl Series {
    /// The highest value.
    pub fn peak(&self) -> Option<u64> {
        self.values.iter().flatten().copied().max()
    }
}

/// Selects series. Without a name, it selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsageFilter {
    /// The time span.
    pub period: Period,
    /// The name of a board.
    pub board: Option<String>,
    /// The name of an app.
    pub app: Option<String>,
}

impl UsageFilter {
    /// True if the series is selected.
    pub fn matches(&self, key: &SeriesKey) -> bool {
        let wanted = match key.kind {
            SeriesKind::Board => &self.board,
            SeriesKind::App => &self.app,
        };
        wanted.as_ref() == Some(&key.name) || (self.board.is_none() && self.app.is_none())
    }
}

/// The series of a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UsageHistory {
    /// The beginning of the first step.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub start: Timestamp,
    /// The length of a step.
    pub step_seconds: i64,
    /// The number of values in each series.
    pub steps: usize,
    /// The series with at least one value, sorted by kind, name and measure.
    pub series: Vec<Series>,
    /// The reasons why values may be missing.
    pub warnings: Vec<String>,
}

impl UsageHistory {
    /// A period without series, whose last step includes `now`.
    pub fn new(period: Period, now: Timestamp) -> Self {
        let (step_seconds, steps) = (period.step_seconds(), period.steps());
        let start = period.step_of(now) - step_seconds * (steps as i64 - 1);
        Self {
            start: Timestamp::from_second(start).unwrap_or(now),
            step_seconds,
            steps,
            ..Self::default()
        }
    }

    /// Adds the values of a series, which belong to these Unix times. Values outside the period are ignored.
    pub fn add(&mut self, series: Series, times: impl Iterator<Item = i64>) {
        let found = self.series.binary_search_by(|known| known.key.cmp(&series.key));
        let mut values = match found {
            Ok(index) => self.series.remove(index).values,
            Err(_) => vec![None; self.steps],
        };
        for (value, time) in series.values.into_iter().zip(times) {
            let offset = time.saturating_sub(self.start.as_second());
            let step = offset
                .checked_div_euclid(self.step_seconds)
                .and_then(|step| usize::try_from(step).ok());
            if let Some(known) = step.and_then(|step| values.get_mut(step)) {
                *known = value.max(*known);
            }
        }
        if self.series.len() < MAX_SERIES && values.iter().any(Option::is_some) {
            let (Ok(index) | Err(index)) = found;
            self.series.insert(
                index,
                Series {
                    key: series.key,
                    values,
                },
            );
        }
    }

    /// Adds another board's series, which cover the times when this board was off.
    pub fn merge(&mut self, other: Self) {
        let (start, step) = (other.start.as_second(), other.step_seconds);
        for series in other.series {
            self.add(
                series,
                std::iter::successors(Some(start), |time| time.checked_add(step)),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(now: i64, samples: &[(i64, u64)]) -> UsageHistory {
        let mut history = UsageHistory::new(Period::Day, Timestamp::from_second(now).unwrap());
        let key = SeriesKey {
            kind: SeriesKind::App,
            name: "photos".to_owned(),
            measure: Measure::Memory,
        };
        let values = samples.iter().map(|sample| Some(sample.1)).collect();
        history.add(Series { key, values }, samples.iter().map(|sample| sample.0));
        history
    }

    #[test]
    fn another_board_fills_gaps_although_its_period_ends_later() {
        let mut own = day(900, &[(0, 1), (900, 4)]);
        own.merge(day(1200, &[(300, 2), (900, 3), (1200, 9)]));
        assert_eq!(own.series.len(), 1);
        assert_eq!(own.series[0].values[284..], [Some(1), Some(2), None, Some(4)]);
    }

    #[test]
    fn values_outside_the_period_make_no_series() {
        assert!(
            day(86_400, &[(299, 1), (86_700, 1), (i64::MIN, 1), (i64::MAX, 1)])
                .series
                .is_empty()
        );
    }
}
