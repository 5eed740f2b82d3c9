//! Services written in words: `replicas=3 image=ok order=start-first label:bramble.rebalance=true`.

use super::SimulatedCluster;
use controlapi::services;
use model::*;
use spec::LabelOptions;
use state::Transaction;

/// Nanoseconds of `10s`.
fn nanos(text: &str) -> Option<i64> {
    let time: jiff::SignedDuration = text.parse().expect("a time");
    Some(time.as_nanos() as i64)
}

/// Writes the words into a spec.
pub fn write(spec: &mut ServiceSpec, words: &[&str]) {
    for word in words {
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        let number = || value.parse::<u64>().expect("a number");
        if let Some(label) = key.strip_prefix("label:") {
            // A blank in a value is written as `_`.
            spec.labels.insert(label.to_owned(), value.replace('_', " "));
            continue;
        }
        let template = &mut spec.task_template;
        match key {
            "stack" => drop(spec.labels.insert(STACK_LABEL.to_owned(), value.to_owned())),
            "replicas" => {
                spec.mode.replicated = Some(Replicated {
                    replicas: Some(number()),
                })
            }
            "global" => spec.mode.global = Some(Empty {}),
            "global-job" => spec.mode.global_job = Some(Empty {}),
            "job" => {
                let (total, at_once) = value.split_once('/').unwrap_or((value, "1"));
                spec.mode.replicated_job = Some(ReplicatedJob {
                    max_concurrent: at_once.parse().ok(),
                    total_completions: total.parse().ok(),
                });
            }
            "image" => template.container_spec.get_or_insert_default().image = Some(value.to_owned()),
            "grace" => template.container_spec.get_or_insert_default().stop_grace_period = nanos(value),
            "start-period" => {
                let container = template.container_spec.get_or_insert_default();
                container.healthcheck.get_or_insert_default().start_period = nanos(value);
            }
            "network" => {
                let wish = NetworkAttachmentConfig {
                    target: Some(value.to_owned()),
                    ..NetworkAttachmentConfig::default()
                };
                template.networks.get_or_insert_default().push(wish);
            }
            "mount" | "ro" => {
                let mount = Mount {
                    kind: Some(if value.starts_with('/') { "bind" } else { "volume" }.to_owned()),
                    read_only: (key == "ro").then_some(true),
                    source: Some(value.to_owned()),
                    target: Some(format!("/mnt/{value}")),
                    ..Mount::default()
                };
                let container = template.container_spec.get_or_insert_default();
                container.mounts.get_or_insert_default().push(mount);
            }
            // `nfs=films@nas:/films`, which takes the place of an earlier mount of that name.
            "nfs" => {
                let (name, device) = value.split_once('@').unwrap();
                let options =
                    serde_json::json!({ "DriverConfig": { "Options": { "type": "nfs", "device": device } } });
                let mounts = template
                    .container_spec
                    .get_or_insert_default()
                    .mounts
                    .get_or_insert_default();
                mounts.retain(|mount| mount.source.as_deref() != Some(name));
                mounts.push(Mount {
                    kind: Some("volume".to_owned()),
                    source: Some(name.to_owned()),
                    target: Some(format!("/mnt/{name}")),
                    volume_options: serde_json::from_value(options).unwrap(),
                    ..Mount::default()
                });
            }
            "include" => {
                let labels = template
                    .container_spec
                    .get_or_insert_default()
                    .labels
                    .get_or_insert_default();
                labels.insert(spec::INCLUDE_LABEL.to_owned(), value.to_owned());
            }
            "force" => template.force_update += 1,
            "restart" => {
                let condition = serde_json::from_value(value.into()).expect("a condition");
                template.restart_policy.get_or_insert_default().condition = Some(condition);
            }
            "restart-delay" => template.restart_policy.get_or_insert_default().delay = nanos(value),
            "attempts" => template.restart_policy.get_or_insert_default().max_attempts = Some(number()),
            "window" => template.restart_policy.get_or_insert_default().window = nanos(value),
            "platform" => {
                template.placement.get_or_insert_default().platforms =
                    Some(vec![Platform::read(value).expect("a platform")])
            }
            "max" => template.placement.get_or_insert_default().max_replicas = Some(number()),
            "constraint" => {
                template.placement.get_or_insert_default().constraints = Some(vec![value.replace('_', " ")])
            }
            "prefer" => {
                let over = SpreadOver {
                    spread_descriptor: value.to_owned(),
                };
                let preferences = &mut template.placement.get_or_insert_default().preferences;
                preferences
                    .get_or_insert_default()
                    .push(PlacementPreference { spread: Some(over) });
            }
            "memory" => {
                let reserved = template
                    .resources
                    .get_or_insert_default()
                    .reservations
                    .get_or_insert_default();
                reserved.memory_bytes = Some(number() as i64);
            }
            "camera" => {
                let reserved = template
                    .resources
                    .get_or_insert_default()
                    .reservations
                    .get_or_insert_default();
                let cameras = DiscreteResource {
                    kind: key.to_owned(),
                    value: number() as i64,
                };
                reserved.generic_resources = Some(vec![GenericResource {
                    discrete_resource_spec: Some(cameras),
                    ..GenericResource::default()
                }]);
            }
            "host-port" => {
                let port = PortConfig {
                    target_port: 80,
                    published_port: value.parse().ok(),
                    publish_mode: Some(PublishMode::Host),
                    ..PortConfig::default()
                };
                spec.endpoint_spec.get_or_insert_default().ports = Some(vec![port]);
            }
            _ => update(spec.update_config.get_or_insert_with(default_update), key, value),
        }
    }
}

fn default_update() -> UpdateConfig {
    UpdateConfig {
        parallelism: 1,
        ..UpdateConfig::default()
    }
}

fn update(config: &mut UpdateConfig, key: &str, value: &str) {
    let json = || serde_json::Value::from(value);
    match key {
        "parallelism" => config.parallelism = value.parse().expect("a number"),
        "delay" => config.delay = nanos(value),
        "monitor" => config.monitor = nanos(value),
        "ratio" => config.max_failure_ratio = Ratio(value.parse().expect("a ratio")),
        "action" => config.failure_action = serde_json::from_value(json()).expect("an action"),
        "order" => config.order = serde_json::from_value(json()).expect("an order"),
        other => panic!("{other} is not known"),
    }
}

/// Makes a service as `controlapi` does.
pub fn create(simulated: &mut SimulatedCluster, name: &str, words: &[&str]) {
    put_new(simulated, name, words, None);
}

/// The same with a standalone container.
pub fn run(simulated: &mut SimulatedCluster, name: &str, words: &[&str]) {
    let goes = words.first() == Some(&"--rm");
    let standalone = Standalone {
        auto_remove: goes,
        ..Standalone::default()
    };
    let words = [&["replicas=1"], &words[usize::from(goes)..]].concat();
    put_new(simulated, name, &words, Some(standalone));
}

fn put_new(simulated: &mut SimulatedCluster, name: &str, words: &[&str], standalone: Option<Standalone>) {
    let mut service = Service {
        id: name.into(),
        meta: Meta::new(simulated.now),
        spec_version: Some(Version {
            index: simulated.view.index() + 1,
        }),
        standalone,
        ..Service::default()
    };
    service.spec.name = name.to_owned();
    write(&mut service.spec, words);
    LabelOptions::of_service(&service.spec).expect("labels that make sense");
    simulated.commit(Transaction::new().create(service));
}

/// Changes a service.
pub fn change(simulated: &mut SimulatedCluster, name: &str, words: &[&str]) {
    let old = simulated.service(name).expect("the service");
    let mut spec = old.spec.clone();
    write(&mut spec, words);
    put(simulated, &old, spec, None);
}

/// Back to the spec before, by hand.
pub fn roll_back(simulated: &mut SimulatedCluster, name: &str) {
    let old = simulated.service(name).expect("the service");
    if let Ok((spec, status)) = services::previous(&old, simulated.now) {
        put(simulated, &old, spec, status);
    }
}

fn put(simulated: &mut SimulatedCluster, old: &Service, spec: ServiceSpec, status: Option<UpdateStatus>) {
    let service = services::with_spec(&simulated.view, old, spec, status, simulated.now);
    simulated.commit(Transaction::new().update(service));
}
