//! Limits of processors, memory and processes.

use crate::Error;
use model::{HostConfig, Limits, ResourceRequirements, Resources};

/// Limits and reservations; none if nothing is asked for.
///
/// # Errors
/// 400 for a wrong value.
pub(super) fn resources(config: &HostConfig) -> Result<Option<ResourceRequirements>, Error> {
    let some = |value: i64| Some(value).filter(|value| *value != 0);
    // A negative quota means no limit.
    let quota = Some(config.cpu_quota).filter(|quota| *quota > 0);
    let period = some(config.cpu_period).unwrap_or(100_000).max(1);
    let nano_cpus = some(config.nano_cpus);
    let memory = some(config.memory);
    let swap = some(config.memory_swap);
    let limits = Limits {
        nano_cpus: nano_cpus.or(quota.map(|quota| quota.saturating_mul(1_000_000_000) / period)),
        memory_bytes: memory,
        pids: config.pids_limit.filter(|limit| *limit != 0),
    };
    let swap_bytes = match swap {
        None => None,
        Some(-1) => Some(-1),
        Some(both) if both < memory.unwrap_or(0) => {
            return Err(Error::Invalid(
                "Minimum memoryswap limit should be larger than memory limit, see usage".to_owned(),
            ));
        }
        Some(both) => Some(both.saturating_sub(memory.unwrap_or(0))),
    };
    // As in Classic Swarm, what is asked for is kept for it on its board.
    let reserved = Resources {
        memory_bytes: some(config.memory_reservation),
        ..Resources::default()
    };
    let all = ResourceRequirements {
        limits: Some(limits).filter(|limits| *limits != Limits::default()),
        reservations: Some(reserved).filter(|reserved| *reserved != Resources::default()),
        swap_bytes,
        // 0 is never to swap.
        memory_swappiness: config.memory_swappiness.filter(|value| *value != -1),
    };
    Ok(Some(all).filter(|all| *all != ResourceRequirements::default()))
}
