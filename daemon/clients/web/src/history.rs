//! A day of each board's readings, in memory only: 3 bytes for each five minutes, so less than 1 KB a board.

use crate::boards::{Gauge, gauges};
use crate::cluster::ClusterState;
use model::NodeId;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Between two samples.
pub(crate) const SAMPLE_INTERVAL: Duration = Duration::from_secs(300);
/// Samples of a day.
pub(crate) const DAY: usize = 288;
/// Readings of a board that are kept: its temperature, its memory, and its card or disk.
const READINGS: usize = 3;
/// Boards that are remembered.
const MAX_BOARDS: usize = 64;
/// A reading that was not there. No temperature and no percentage is as high.
const NONE: u8 = u8::MAX;

type Sample = [u8; READINGS];

/// The last day of all boards.
#[derive(Default)]
pub(crate) struct History(BTreeMap<NodeId, VecDeque<Sample>>);

/// The last day of a reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Day {
    pub name: &'static str,
    pub unit: &'static str,
    /// One value for each five minutes, the oldest first.
    pub values: Vec<Option<u8>>,
}

impl History {
    /// Notes the readings of all boards; boards that have left are forgotten.
    pub fn note(&mut self, state: &ClusterState) {
        // Without an answer nobody has left.
        if state.silence.is_none() {
            self.0
                .retain(|id, _| state.nodes.iter().any(|node| node.id == *id));
        }
        for node in &state.nodes {
            if self.0.len() >= MAX_BOARDS && !self.0.contains_key(&node.id) {
                continue;
            }
            let mut sample = [NONE; READINGS];
            for gauge in state.reports.get(&node.id).map(gauges).unwrap_or_default() {
                sample[place(&gauge)] = small(&gauge);
            }
            let day = self.0.entry(node.id.clone()).or_default();
            if day.len() >= DAY {
                day.pop_front();
            }
            day.push_back(sample);
        }
    }

    /// The last day of a board, for the readings that it has now.
    pub fn days(&self, board: &str, now: &[Gauge]) -> Vec<Day> {
        let known = self.0.iter().find(|(id, _)| id.as_str() == board);
        let samples = known
            .map(|(_, samples)| samples)
            .filter(|samples| samples.len() > 1);
        let of = |samples: &VecDeque<Sample>| {
            let day = |gauge: &Gauge| Day {
                name: gauge.name,
                unit: gauge.unit,
                values: samples
                    .iter()
                    .map(|sample| Some(sample[place(gauge)]).filter(|value| *value != NONE))
                    .collect(),
            };
            now.iter().map(day).collect()
        };
        samples.map(of).unwrap_or_default()
    }
}

/// The place of a reading in a sample, also while another one is missing.
fn place(gauge: &Gauge) -> usize {
    match gauge.name {
        "Temperature" => 0,
        "Memory" => 1,
        _ => READINGS - 1,
    }
}

/// A reading as a whole number that fits.
fn small(gauge: &Gauge) -> u8 {
    let whole = gauge.value.round().clamp(0.0, f64::from(NONE - 1));
    (0..NONE).find(|value| f64::from(*value) >= whole).unwrap_or(NONE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::BoardReport;
    use serde_json::json;

    fn state(temperature: Option<f64>) -> ClusterState {
        let report = temperature.map(|temperature| {
            let report = json!({ "Readings": { "TemperatureCelsius": temperature } });
            let report: BoardReport = serde_json::from_value(report).unwrap();
            ("a".into(), report)
        });
        ClusterState {
            nodes: serde_json::from_value(json!([{ "ID": "a" }])).unwrap(),
            reports: report.into_iter().collect(),
            ..ClusterState::default()
        }
    }

    #[test]
    fn a_day_is_kept_and_no_more() {
        let mut history = History::default();
        let now = gauges(&state(Some(40.0)).reports[&NodeId::from("a")]);
        history.note(&state(Some(300.0)));
        assert_eq!(history.days("a", &now), [], "one value is no graph");
        for _ in 0..DAY - 2 {
            history.note(&state(Some(41.4)));
        }
        history.note(&state(None));
        history.note(&state(Some(42.0)));
        let days = history.days("a", &now);
        assert_eq!(
            (days.len(), days[0].name, days[0].values.len()),
            (1, "Temperature", DAY)
        );
        assert_eq!(days[0].values[0], Some(41));
        assert_eq!(days[0].values[DAY - 2..], [None, Some(42)]);
        history.note(&ClusterState::default());
        assert_eq!(history.days("a", &now), []);
    }
}
