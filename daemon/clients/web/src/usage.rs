//! The memory and processor time that services and containers use. Measured only while a browser shows it.

use crate::cluster::ClusterState;
use client::ApiClient;
use futures::StreamExt as _;
use model::TaskState;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// The most containers that are measured. A larger cluster needs its metrics.
const MAX_CONTAINERS: usize = 128;
/// Containers that are measured concurrently; each takes a second.
const CONCURRENCY: usize = 16;
/// Timeout for one container.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Bytes of memory, and hundredths of a processor core, by the ID of a service or standalone container.
pub(crate) type Usages = BTreeMap<String, (u64, u64)>;

/// Measures all running containers. Those whose board does not answer are left out.
pub(crate) async fn measure(engine: &ApiClient, state: &ClusterState) -> Usages {
    let mut paths: Vec<(String, String)> = Vec::new();
    for task in state
        .tasks
        .iter()
        .filter(|task| task.status.state == TaskState::Running)
    {
        let status = task.status.container_status.as_ref();
        let container = status.and_then(|status| status.container_id.as_ref());
        if let Some((node, container)) = task.node_id.as_ref().zip(container) {
            let path = format!("/bramble/nodes/{node}/containers/{container}");
            paths.push((task.service_id.to_string(), path));
        }
    }
    for container in state.containers.iter().filter(|one| one.state == "running") {
        paths.push((container.id.clone(), format!("/containers/{}", container.id)));
    }
    let mut usages = Usages::new();
    if paths.len() > MAX_CONTAINERS {
        return usages;
    }
    let mut samples = futures::stream::iter(paths)
        .map(|(owner, path)| sample(engine.clone(), owner, path))
        .buffer_unordered(CONCURRENCY);
    while let Some(sample) = samples.next().await {
        if let Some((owner, (memory, processor))) = sample {
            let sum = usages.entry(owner).or_default();
            *sum = (sum.0.saturating_add(memory), sum.1.saturating_add(processor));
        }
    }
    usages
}

async fn sample(engine: ApiClient, owner: String, container: String) -> Option<(String, (u64, u64))> {
    let path = format!("{container}/stats?stream=false");
    let stats = tokio::time::timeout(TIMEOUT, engine.get::<Value>(&path)).await;
    Some((owner, of_stats(&stats.ok()?.ok()?)))
}

/// The figures that `docker stats` shows.
fn of_stats(stats: &Value) -> (u64, u64) {
    let number = |pointer: &str| stats.pointer(pointer).and_then(Value::as_u64);
    let cache =
        number("/memory_stats/stats/total_inactive_file").or(number("/memory_stats/stats/inactive_file"));
    let memory = number("/memory_stats/usage").unwrap_or_default();
    let growth = |counter: &str| {
        let [now, before] =
            ["cpu_stats", "precpu_stats"].map(|sample| number(&format!("/{sample}/{counter}")));
        now.unwrap_or_default().saturating_sub(before.unwrap_or_default())
    };
    let cores = number("/cpu_stats/online_cpus").unwrap_or(1);
    let used = growth("cpu_usage/total_usage")
        .saturating_mul(cores)
        .saturating_mul(100);
    (
        memory.saturating_sub(cache.unwrap_or_default()),
        used.checked_div(growth("system_cpu_usage")).unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_page_cache_does_not_count_and_a_core_is_100() {
        let cpu = |own: u64, all: u64| json!({ "cpu_usage": { "total_usage": own }, "system_cpu_usage": all, "online_cpus": 4 });
        let memory = json!({ "usage": 900, "stats": { "inactive_file": 200 } });
        let stats =
            json!({ "memory_stats": memory, "precpu_stats": cpu(100, 1000), "cpu_stats": cpu(150, 1400) });
        assert_eq!(of_stats(&stats), (700, 50));
        assert_eq!(of_stats(&json!({})), (0, 0));
    }
}
