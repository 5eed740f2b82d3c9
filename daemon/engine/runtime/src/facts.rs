//! The description of this board for managers.

use crate::config::Config;
use crate::{memory, oci};
use model::{EngineDescription, NodeDescription, Platform, PluginDescription, Protocol, Resources};
use volumes::Volumes;

/// Describes this board.
pub(crate) fn describe(config: &Config, volumes: &Volumes) -> NodeDescription {
    let memory = memory::total()
        .and_then(|total| i64::try_from(memory::for_containers(total, config.reserved_memory)).ok());
    let cpus = std::thread::available_parallelism()
        .ok()
        .and_then(|count| i64::try_from(count.get()).ok());
    let plugin = |kind: &str, name: &str| PluginDescription {
        kind: kind.to_owned(),
        name: name.to_owned(),
    };
    let labels = config.labels();
    NodeDescription {
        hostname: config.hostname.clone(),
        machine: None,
        platform: platform(),
        resources: Resources {
            nano_cpus: cpus.map(|count| count * 1_000_000_000),
            memory_bytes: memory,
            generic_resources: Some(config.generic_resources.clone()).filter(|all| !all.is_empty()),
        },
        engine: EngineDescription {
            engine_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            labels: Some(labels.clone()).filter(|labels| !labels.is_empty()),
            plugins: Some(vec![
                plugin("Log", "json-file"),
                plugin("Network", "bridge"),
                plugin("Network", "host"),
                plugin("Volume", "local"),
            ]),
        },
        tls_info: None,
        devices: Some(oci::list_devices()).filter(|devices| !devices.is_empty()),
        volumes: Some(volumes.names()).filter(|names| !names.is_empty()),
        wireguard: None,
        mesh_ipv6: false,
        lan: None,
        protocol: Some(Protocol::CURRENT),
        chosen_ports: config.chosen_ports.clone(),
        join_key_id: None,
        no_replication: None,
        wired_subnet: None,
        witness: config.witness,
        settings: None,
    }
}

/// Architecture as the kernel names it, with the variant of an ARM.
pub(crate) fn platform() -> Platform {
    let machine = nix::sys::utsname::uname()
        .map(|name| name.machine().to_string_lossy().into_owned())
        .unwrap_or_default();
    let variant = match machine.as_str() {
        "armv6l" => Some("v6"),
        "armv7l" | "armv8l" => Some("v7"),
        "aarch64" => Some("v8"),
        _ => None,
    };
    Platform {
        architecture: Some(machine),
        os: Some("linux".to_owned()),
        variant: variant.map(str::to_owned),
    }
}
