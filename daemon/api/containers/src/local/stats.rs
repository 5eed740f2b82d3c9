//! Resources that containers use: `docker stats`.

use super::LocalContainers;
use crate::{Error, Stream};
use exec::local::LocalRuntime;
use model::{LocalContainer, LocalSample, LocalState};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Between two samples (Docker's).
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Samples between two looks at a container that has ended: what can still happen to it is that it is removed.
const LOOK: u32 = 10;

/// The samples that a client asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StatsOptions {
    /// One a second, until the container is gone. Otherwise it is one, compared with the second before it.
    pub stream: bool,
    /// One that is compared with none.
    pub one_shot: bool,
}

impl LocalContainers {
    /// Samples of a container's resources as Docker shows them.
    ///
    /// # Errors
    /// 404 if there is none, 400 for options that contradict each other.
    pub async fn stats(&self, id: &str, options: StatsOptions) -> Result<Stream<Value>, Error> {
        let container = self.find(id).await?;
        if options.one_shot && options.stream {
            return Err(Error::Invalid(
                "cannot have stream=true and one-shot=true".to_owned(),
            ));
        }
        let first = self.runtime.sample(&container).await?;
        if options.stream {
            let begin = Following {
                runtime: self.runtime.clone(),
                container,
                before: LocalSample::default(),
                first: Some(first),
                idle: 0,
            };
            return Ok(Box::pin(futures::stream::unfold(begin, Following::next)));
        }
        let shown = match options.one_shot {
            true => render(&container, &LocalSample::default(), &first),
            false => {
                tokio::time::sleep(SAMPLE_INTERVAL).await;
                render(&container, &first, &self.runtime.sample(&container).await?)
            }
        };
        Ok(Box::pin(futures::stream::iter([Ok(shown)])))
    }
}

struct Following {
    runtime: Arc<dyn LocalRuntime>,
    container: LocalContainer,
    before: LocalSample,
    first: Option<LocalSample>,
    /// Samples since something ran in it.
    idle: u32,
}

impl Following {
    async fn next(mut self) -> Option<(Result<Value, String>, Self)> {
        let now = match self.first.take() {
            Some(first) => first,
            None => {
                tokio::time::sleep(SAMPLE_INTERVAL).await;
                self.sample().await?
            }
        };
        let shown = render(&self.container, &self.before, &now);
        self.before = now;
        Some((Ok(shown), self))
    }

    /// The next sample; none once the container is gone, which is looked for only if nothing runs in it, or it has no interface.
    async fn sample(&mut self) -> Option<LocalSample> {
        let sample = self.runtime.sample(&self.container).await.ok()?;
        // Interfaces are found by the container's process, which is another one after a restart. containerd may name the old one for a moment.
        let is_found = !sample.networks.is_empty() || self.container.task.is_on_host();
        if sample.pids.0 > 0 && is_found {
            self.idle = 0;
            return Some(sample);
        }
        self.idle += 1;
        if self.container.state == LocalState::Exited && !self.idle.is_multiple_of(LOOK) {
            return Some(sample);
        }
        self.container = self.runtime.container(&self.container.id).await.ok()??;
        self.runtime.sample(&self.container).await.ok()
    }
}

fn render(container: &LocalContainer, before: &LocalSample, now: &LocalSample) -> Value {
    let preread = (before.cpu != (0, 0, 0)).then_some(before.at);
    let mut shown = json!({
        "id": container.id,
        "name": format!("/{}", container.task.name()),
        "read": now.at.to_string(),
        "preread": model::time_or_none(preread),
        "num_procs": 0,
        "storage_stats": {},
        "cpu_stats": cpu(now),
        "precpu_stats": cpu(before),
        "memory_stats": {},
        "pids_stats": {},
        "blkio_stats": blocks(now),
    });
    if container.pid == 0 {
        return shown;
    }
    shown["memory_stats"] =
        json!({ "usage": now.memory.0, "stats": now.memory_stats, "limit": now.memory.2 });
    if let Some(most) = now.memory.1 {
        shown["memory_stats"]["max_usage"] = most.into();
    }
    shown["pids_stats"] = json!({ "current": now.pids.0 });
    if let Some(limit) = now.pids.1 {
        shown["pids_stats"]["limit"] = limit.into();
    }
    let names = [
        "rx_bytes",
        "rx_packets",
        "rx_errors",
        "rx_dropped",
        "tx_bytes",
        "tx_packets",
        "tx_errors",
        "tx_dropped",
    ];
    let networks: Map<String, Value> = now
        .networks
        .iter()
        .map(|(interface, counters)| {
            let counters: Map<String, Value> = names
                .iter()
                .zip(counters)
                .map(|(name, count)| ((*name).to_owned(), (*count).into()))
                .collect();
            (interface.clone(), counters.into())
        })
        .collect();
    shown["networks"] = networks.into();
    shown
}

fn cpu(sample: &LocalSample) -> Value {
    let (total, kernel, programs) = sample.cpu;
    let (periods, held, time) = sample.throttled;
    let mut shown = json!({
        "cpu_usage": {
            "total_usage": total,
            "usage_in_kernelmode": kernel,
            "usage_in_usermode": programs,
        },
        "throttling_data": { "periods": periods, "throttled_periods": held, "throttled_time": time },
    });
    if !sample.per_cpu.is_empty() {
        shown["cpu_usage"]["percpu_usage"] = sample.per_cpu.clone().into();
    }
    if sample.board_cpu > 0 {
        shown["system_cpu_usage"] = sample.board_cpu.into();
        shown["online_cpus"] = sample.processors.into();
    }
    shown
}

fn blocks(sample: &LocalSample) -> Value {
    let entries: Vec<Value> = sample
        .blocks
        .iter()
        .map(|(major, minor, op, bytes)| json!({ "major": major, "minor": minor, "op": op, "value": bytes }))
        .collect();
    json!({
        "io_service_bytes_recursive": entries,
        "io_serviced_recursive": null,
        "io_queue_recursive": null,
        "io_service_time_recursive": null,
        "io_wait_time_recursive": null,
        "io_merged_recursive": null,
        "io_time_recursive": null,
        "sectors_recursive": null,
    })
}
