//! Every field that `create` takes comes back from `inspect`, and `create` takes it again.

use super::mock_backend::{MockBackend, ask_backend};
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// Each field of `HostConfig`, with a value of its own where one can be had.
fn host_config() -> Value {
    let text = r#"{
        "Binds": ["v:/bound:ro"],
        "ContainerIDFile": "/tmp/id",
        "LogConfig": { "Type": "syslog", "Config": { "syslog-address": "udp://192.0.2.1:514" } },
        "NetworkMode": "onet",
        "PortBindings": { "80/tcp": [{ "HostIp": "127.0.0.1", "HostPort": "8080" }] },
        "RestartPolicy": { "Name": "on-failure", "MaximumRetryCount": 3 },
        "AutoRemove": false,
        "VolumeDriver": "local",
        "VolumesFrom": ["c1:ro"],
        "ConsoleSize": [24, 80],
        "Annotations": { "a": "b" },
        "CapAdd": ["NET_ADMIN"],
        "CapDrop": ["MKNOD"],
        "CgroupnsMode": "host",
        "Dns": ["192.0.2.53"],
        "DnsOptions": ["rotate"],
        "DnsSearch": ["home.example"],
        "ExtraHosts": ["nas:192.0.2.10", "tv:192.0.2.11"],
        "GroupAdd": ["20"],
        "IpcMode": "shareable",
        "Cgroup": "",
        "Links": null,
        "OomScoreAdj": 100,
        "PidMode": "container:d1234",
        "Privileged": false,
        "PublishAllPorts": false,
        "ReadonlyRootfs": true,
        "SecurityOpt": ["no-new-privileges", "seccomp=unconfined"],
        "StorageOpt": { "size": "10G" },
        "Tmpfs": { "/scratch": "size=1m" },
        "UTSMode": "",
        "UsernsMode": "host",
        "ShmSize": 1048576,
        "Sysctls": { "net.ipv4.ip_forward": "1" },
        "Runtime": "runc",
        "Isolation": "default",
        "Mounts": [{ "Type": "volume", "Source": "w", "Target": "/mounted", "ReadOnly": true }],
        "MaskedPaths": [],
        "ReadonlyPaths": ["/proc/sys"],
        "Init": true,
        "CpuShares": 512,
        "Memory": 67108864,
        "NanoCpus": 0,
        "CgroupParent": "/docker/buildx",
        "BlkioWeight": 300,
        "BlkioWeightDevice": [{ "Path": "/dev/mmcblk0", "Weight": 200 }],
        "BlkioDeviceReadBps": [{ "Path": "/dev/mmcblk0", "Rate": 1 }],
        "BlkioDeviceWriteBps": [{ "Path": "/dev/mmcblk0", "Rate": 2 }],
        "BlkioDeviceReadIOps": [{ "Path": "/dev/mmcblk0", "Rate": 3 }],
        "BlkioDeviceWriteIOps": [{ "Path": "/dev/mmcblk0", "Rate": 4 }],
        "CpuPeriod": 50000,
        "CpuQuota": 25000,
        "CpuRealtimePeriod": 1000000,
        "CpuRealtimeRuntime": 950000,
        "CpusetCpus": "0-2",
        "CpusetMems": "0",
        "Devices": [{ "PathOnHost": "/dev/null", "PathInContainer": "/dev/ttyACM0", "CgroupPermissions": "rwm" }],
        "DeviceCgroupRules": ["c 13:* rwm"],
        "DeviceRequests": null,
        "KernelMemory": 4194304,
        "KernelMemoryTCP": 4194304,
        "MemoryReservation": 33554432,
        "MemorySwap": -1,
        "MemorySwappiness": 10,
        "OomKillDisable": true,
        "PidsLimit": 100,
        "Ulimits": [{ "Name": "nofile", "Hard": 2048, "Soft": 1024 }],
        "CpuCount": 1,
        "CpuPercent": 2,
        "IOMaximumIOps": 3,
        "IOMaximumBandwidth": 4
    }"#;
    serde_json::from_str(text).unwrap()
}

/// The same of `Config`.
fn config() -> Value {
    json!({
        "Hostname": "web", "Domainname": "home.example", "User": "1000:1000", "AttachStdin": false, "AttachStdout": true,
        "AttachStderr": true, "ExposedPorts": { "80/tcp": {}, "81/udp": {} }, "Tty": true, "OpenStdin": true, "StdinOnce": true,
        "Env": ["A=b", "constraint:node==board-1"], "Cmd": ["hello", "world"],
        "Healthcheck": { "Test": ["CMD", "true"], "Interval": 5_000_000_000i64 }, "Image": "nginx:1.10", "Volumes": { "/own": {} },
        "WorkingDir": "/srv", "Entrypoint": ["echo"], "OnBuild": null, "Labels": { "com.example": "x" }, "StopSignal": "SIGINT",
        "StopTimeout": 30, "Shell": ["/bin/ash", "-c"],
    })
}

async fn create(mock_backend: &Arc<MockBackend>, body: &Value) -> Vec<Value> {
    let path = "/containers/create?name=again";
    let (status, said) = ask_backend(mock_backend.clone(), "POST", path, &body.to_string()).await;
    assert_eq!(status, 201, "{said}");
    let answer: Value = serde_json::from_str(&said).unwrap();
    answer["Warnings"].as_array().unwrap().clone()
}

async fn inspect(mock_backend: &Arc<MockBackend>) -> Value {
    let (status, said) = ask_backend(mock_backend.clone(), "GET", "/containers/again/json", "").await;
    assert_eq!(status, 200, "{said}");
    serde_json::from_str(&said).unwrap()
}

/// The request by which Watchtower and its like make a container anew.
fn request(shown: &Value) -> Value {
    let mut body = shown["Config"].clone();
    body["HostConfig"] = shown["HostConfig"].clone();
    body["NetworkingConfig"] = json!({ "EndpointsConfig": shown["NetworkSettings"]["Networks"] });
    body
}

#[tokio::test]
async fn every_field_is_shown_and_taken_again() {
    let mock_backend: Arc<MockBackend> = Arc::default();
    let mut body = config();
    body["HostConfig"] = host_config();
    let endpoint =
        json!({ "Aliases": ["www"], "IPAMConfig": { "IPv4Address": "10.0.1.9" }, "GwPriority": 5 });
    body["NetworkingConfig"] = json!({ "EndpointsConfig": { "onet": endpoint } });
    let warnings = create(&mock_backend, &body).await;
    assert!(
        warnings
            .iter()
            .any(|warning| warning.as_str().unwrap().contains("syslog"))
    );

    let shown = inspect(&mock_backend).await;
    for (part, asked) in [("HostConfig", host_config()), ("Config", config())] {
        let fields = |value: &Value| value.as_object().cloned().unwrap_or_else(Map::new);
        for (name, value) in fields(&asked) {
            assert_eq!(shown[part][&name], value, "{part}.{name}");
        }
        // A field that this test forgets would be found here.
        for name in fields(&shown[part]).keys() {
            assert!(
                asked.get(name).is_some(),
                "{part}.{name} is shown and not asked for"
            );
        }
    }
    let place = &shown["NetworkSettings"]["Networks"]["onet"];
    assert_eq!(place["Aliases"], json!(["www"]));
    assert_eq!(place["IPAMConfig"], json!({ "IPv4Address": "10.0.1.9" }));

    let first = mock_backend.runtime.made.lock().unwrap().clone().unwrap().0;
    create(&mock_backend, &request(&shown)).await;
    let again = inspect(&mock_backend).await;
    for part in ["Config", "HostConfig", "NetworkSettings"] {
        assert_eq!(again[part], shown[part], "{part}");
    }
    let second = mock_backend.runtime.made.lock().unwrap().clone().unwrap().0;
    let container = |spec: &model::ServiceSpec| spec.task_template.container_spec.clone();
    assert_eq!(container(&second), container(&first));
    // Its hardware address is none that its user has chosen.
    assert_eq!(second.task_template.networks, first.task_template.networks);
    assert_eq!(second.task_template.resources, first.task_template.resources);
    assert_eq!(second.endpoint_spec, first.endpoint_spec);
}

#[tokio::test]
async fn older_clients_find_a_containers_short_id_among_its_aliases() {
    let mock_backend: Arc<MockBackend> = Arc::default();
    let body = json!({
        "Image": "nginx:1.10", "HostConfig": { "NetworkMode": "onet" },
        "NetworkingConfig": { "EndpointsConfig": { "onet": { "Aliases": ["www"] } } },
    });
    create(&mock_backend, &body).await;
    for (version, aliases) in [("1.44", json!(["www", "abcd1234"])), ("1.45", json!(["www"]))] {
        let path = format!("/v{version}/containers/again/json");
        let (_, said) = ask_backend(mock_backend.clone(), "GET", &path, "").await;
        let shown: Value = serde_json::from_str(&said).unwrap();
        let place = &shown["NetworkSettings"]["Networks"]["onet"];
        assert_eq!(place["Aliases"], aliases, "{version}");
    }
}

/// Requests of the docker command and of docker-py for a user who says nothing.
#[tokio::test]
async fn defaults_are_dockers() {
    let command = json!({
        "Image": "nginx:1.10", "Env": null, "Cmd": null,
        "HostConfig": { "Binds": null, "NetworkMode": "default", "PortBindings": {}, "MemorySwappiness": -1, "OomKillDisable": false,
            "PidsLimit": 0, "Dns": [], "Devices": [], "ShmSize": 0, "RestartPolicy": { "Name": "no", "MaximumRetryCount": 0 } },
    });
    for body in [command, json!({ "Image": "nginx:1.10" })] {
        let mock_backend: Arc<MockBackend> = Arc::default();
        let named = body["HostConfig"].is_object();
        assert_eq!(create(&mock_backend, &body).await, Vec::<Value>::new());
        let shown = inspect(&mock_backend).await;
        let host = &shown["HostConfig"];
        for (field, value) in [
            ("NetworkMode", json!("bridge")),
            ("IpcMode", json!("private")),
            ("ShmSize", json!(67_108_864)),
            ("Runtime", json!("runc")),
            ("LogConfig", json!({ "Type": "json-file", "Config": {} })),
            ("PidsLimit", json!(null)),
            ("MemorySwappiness", json!(null)),
            ("OomKillDisable", json!(false)),
            ("Binds", json!(null)),
            ("Dns", if named { json!([]) } else { json!(null) }),
            ("PortBindings", json!({})),
        ] {
            assert_eq!(host[field], value, "{field}");
        }
        for absent in ["Mounts", "Sysctls", "Tmpfs", "StorageOpt", "Init", "Annotations"] {
            assert!(host.get(absent).is_none(), "{absent}");
        }
        assert_eq!(shown["Config"]["Env"], json!(null));
        assert!(shown["NetworkSettings"]["Networks"]["bridge"].is_object());
        let taken = create(&mock_backend, &request(&shown)).await;
        assert_eq!(taken, Vec::<Value>::new());
    }
}
