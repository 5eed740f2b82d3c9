//! Samples the whole cluster's usage for the history. Every manager and the standby do so, so the figures outlast the loss of a board.

use crate::Backend;
use history::Sample;
use management::ClusterUsage;
use model::errdefs::Error;
use model::usage_history::{Measure, Period, SeriesKey, SeriesKind};
use model::{Node, Timestamp};
use node::loop_inputs::Inputs;
use server::peers::{Target, calls};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// For the leader's figures, and for a board's temperature.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The most boards that are recorded, which leaves room for apps.
const MAX_BOARDS: usize = 64;

/// Records one sample in each step of a day.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut recorded = None;
    loop {
        inputs.changed().await;
        let now = Timestamp::now();
        let step = Some(Period::Day.step_of(now));
        let has_store = backend.cluster.manager().is_ok() || backend.node.standby.borrow().is_some();
        if step == recorded || !has_store {
            continue;
        }
        let Ok(Ok(mut usage)) = timeout(TIMEOUT, Box::pin(current(&backend))).await else {
            continue;
        };
        // A new leader has no figures until the boards have reported.
        if recorded.is_none() && usage.boards.iter().all(|board| board.figures.is_none()) {
            continue;
        }
        usage.boards.truncate(MAX_BOARDS);
        let temperatures = Box::pin(temperatures(&backend, &usage)).await;
        let (history, sample) = (backend.history.clone(), sample(usage, &temperatures));
        if let Ok(Err(error)) = spawn_blocking(move || history.record_usage(sample, now)).await {
            tracing::warn!(%error, "recording the usage figures in the run folder failed");
        }
        recorded = step;
    }
}

async fn current(backend: &Backend) -> Result<ClusterUsage, Error> {
    if let Some(manager) = backend.cluster.manager().ok().filter(|manager| manager.leads()) {
        return Ok(manager.seen().usage());
    }
    backend.cluster.peers().call(Target::Leader, calls::usage()).await
}

/// Degrees Celsius by host name. Sessions don't carry temperatures, so each board is asked.
async fn temperatures(backend: &Backend, usage: &ClusterUsage) -> BTreeMap<String, f64> {
    let is_listed = |node: &Node| usage.boards.iter().any(|board| board.id == node.id);
    let reports = backend
        .cluster
        .peers()
        .call_all(is_listed, calls::board_report(), TIMEOUT)
        .await;
    let others = reports.into_iter().filter_map(|(node, report)| {
        let degrees = report.ok()?.readings.get("TemperatureCelsius")?.as_f64()?;
        Some((node.description.hostname, degrees))
    });
    let own = backend.node.hardware.borrow().readings.temperature_celsius;
    others
        .chain(own.map(|degrees| (backend.node.config.hostname.clone(), degrees)))
        .collect()
}

/// The figures of the boards, and then of the apps from the largest down.
fn sample(mut usage: ClusterUsage, temperatures: &BTreeMap<String, f64>) -> Sample {
    const MEASURES: [Measure; 4] = [
        Measure::Memory,
        Measure::Processor,
        Measure::Disk,
        Measure::Temperature,
    ];
    let mut sample = Sample::new();
    let mut add = |kind: SeriesKind, name: &str, values: [Option<u64>; 4]| {
        for (measure, value) in MEASURES.into_iter().zip(values) {
            sample.extend(value.map(|value| {
                (
                    SeriesKey {
                        kind,
                        name: name.to_owned(),
                        measure,
                    },
                    value,
                )
            }));
        }
    };
    for board in &usage.boards {
        let values = [
            board.figures.map(|figures| figures.memory_used),
            board.figures.map(|figures| figures.millicores),
            board
                .figures
                .filter(|figures| figures.disk_total > 0)
                .map(|figures| figures.disk_total.saturating_sub(figures.disk_free)),
            temperatures
                .get(&board.name)
                .map(|degrees| degrees.round() as u64),
        ];
        add(SeriesKind::Board, &board.name, values);
    }
    usage.apps.sort_by_key(|app| Reverse(app.expected_memory));
    for app in &usage.apps {
        add(
            SeriesKind::App,
            &app.name,
            [app.memory, app.millicores, app.disk, None],
        );
    }
    sample
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn unknown_figures_are_left_out_and_small_apps_come_last() {
        let usage = json!({
            "Boards": [{ "Name": "new", "Figures": { "MemoryUsed": 7 } }, { "Name": "old" }],
            "Apps": [{ "Name": "blog", "Disk": 3 }, { "Name": "photos", "Memory": 5, "ExpectedMemory": 9 }],
        });
        let sample = sample(
            serde_json::from_value(usage).unwrap(),
            &BTreeMap::from([("old".to_owned(), 41.6)]),
        );
        let found: Vec<_> = sample
            .iter()
            .map(|(key, value)| (key.name.as_str(), key.measure, *value))
            .collect();
        let expected = [
            ("new", Measure::Memory, 7),
            ("new", Measure::Processor, 0),
            ("old", Measure::Temperature, 42),
            ("photos", Measure::Memory, 5),
            ("blog", Measure::Disk, 3),
        ];
        assert_eq!(found, expected);
    }
}
