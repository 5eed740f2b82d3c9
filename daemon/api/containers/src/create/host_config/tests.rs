use super::*;
use serde_json::{Value, json};

fn read(fields: Value) -> Result<ParsedHostConfig, Error> {
    ParsedHostConfig::read(&serde_json::from_value(fields).unwrap())
}

/// As docker 28 sends it for `docker run busybox`.
#[test]
fn defaults_ask_for_nothing() {
    let sent = r#"{ "Binds": null, "ContainerIDFile": "", "LogConfig": { "Type": "", "Config": {} }, "NetworkMode":
            "default", "PortBindings": {}, "RestartPolicy": { "Name": "no", "MaximumRetryCount": 0 },
            "AutoRemove": false, "VolumeDriver": "", "VolumesFrom": null, "ConsoleSize": [0, 0], "CapAdd": null,
            "CapDrop": null, "CgroupnsMode": "", "Dns": [], "DnsOptions": [], "DnsSearch": [], "ExtraHosts":
            null, "GroupAdd": null, "IpcMode": "", "Cgroup": "", "Links": null, "OomScoreAdj": 0, "PidMode": "",
            "Privileged": false, "PublishAllPorts": false, "ReadonlyRootfs": false, "SecurityOpt": null,
            "UTSMode": "", "UsernsMode": "", "ShmSize": 0, "Isolation": "", "CpuShares": 0, "Memory": 0,
            "NanoCpus": 0, "BlkioWeight": 0, "BlkioWeightDevice": [], "CpuPeriod": 0, "CpuQuota": 0, "Devices":
            [], "DeviceCgroupRules": null, "MemoryReservation": 0, "MemorySwap": 0, "MemorySwappiness": -1,
            "OomKillDisable": false, "PidsLimit": 0, "Ulimits": [], "MaskedPaths": null, "ReadonlyPaths": null }"#;
    let host = read(serde_json::from_str(sent).unwrap()).unwrap();
    assert_eq!(host.container, ContainerSpec::default());
    assert_eq!(
        (host.resources, host.log, host.standalone),
        (None, None, Standalone::default())
    );
    assert!(host.labels.is_empty() && host.mounts.is_empty());
    assert_eq!(
        host.network,
        NetworkOptions {
            mode: "default".to_owned(),
            ..NetworkOptions::default()
        }
    );
}

#[test]
fn options_that_services_have_as_labels_become_labels() {
    let host = read(json!({
        "Privileged": true, "ShmSize": 1024, "PidMode": "host", "IpcMode": "private",
        "Devices": [{ "PathOnHost": "/dev/ttyUSB0", "PathInContainer": "", "CgroupPermissions": "rw" }]
    }));
    let labels = host.unwrap().labels;
    assert_eq!(labels["bramble.devices"], "/dev/ttyUSB0:/dev/ttyUSB0:rw");
    assert_eq!(labels["bramble.shm_size"], "1024");
    assert!(spec::LabelOptions::of(&labels).is_ok() && !labels.contains_key("bramble.ipc"));
}

#[test]
fn options_of_security_are_dockers() {
    let privileges =
        |option: &str| read(json!({ "SecurityOpt": [option] })).map(|host| host.container.privileges);
    let profile = privileges("seccomp={\"defaultAction\":\"SCMP_ACT_ALLOW\"}").unwrap();
    let seccomp = profile.unwrap().seccomp.unwrap();
    assert_eq!(seccomp.mode.as_deref(), Some("custom"));
    for nothing in [
        "seccomp=builtin",
        "apparmor=docker-default",
        "label=type:x",
        "writable-cgroups=1",
    ] {
        assert_eq!(privileges(nothing), Ok(None), "{nothing}");
    }
    for wrong in [
        "seccomp=/x.json",
        "fly=1",
        "apparmor",
        "writable-cgroups=potato",
        "no-new-privileges=x",
    ] {
        assert!(matches!(privileges(wrong), Err(Error::Invalid(_))), "{wrong}");
    }
}

#[test]
fn no_limit_of_processes_is_a_change() {
    let changed = update(&serde_json::from_value(json!({ "PidsLimit": 0 })).unwrap(), false).unwrap();
    assert_eq!(changed.resources.unwrap().limits.unwrap().pids, Some(-1));
    assert_eq!(changed.host_config.pids_limit, Some(0));
    assert_eq!(
        update(&HostConfig::default(), false).unwrap(),
        StandaloneChange::default()
    );
}

#[test]
fn a_limit_below_nothing_is_none() {
    assert_eq!(read(json!({ "CpuQuota": -1 })).unwrap().resources, None);
    let changed = update(&serde_json::from_value(json!({ "CpuQuota": -1 })).unwrap(), false).unwrap();
    assert_eq!(changed.resources.unwrap().limits.unwrap().nano_cpus, Some(0));
}

#[test]
fn dockers_limit_of_swap_includes_memory() {
    let resources = |fields| read(fields).unwrap().resources.unwrap();
    let limited = resources(json!({ "Memory": 64 << 20, "MemorySwap": 80 << 20, "CpuQuota": 50_000 }));
    assert_eq!(limited.swap_bytes, Some(16 << 20));
    assert_eq!(limited.limits.unwrap().nano_cpus, Some(500_000_000));
    assert!(read(json!({ "Memory": 64 << 20, "MemorySwap": 1 << 20 })).is_err());
}
