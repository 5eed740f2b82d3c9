//! The whole spec as runc gets it, in `golden/`: containers that run keep the spec of the version that made them, so a newer one must
//! write the same.

use super::*;

/// A spec of a task, without what depends on the processor's architecture.
fn written(task: Value, board: SysInfo) -> Value {
    let task: Task = serde_json::from_value(task).unwrap();
    let options = HostOptions::of(&task);
    let container = task.spec.container_spec.clone().unwrap();
    let uses = uses(&places().id, &image(), &container).unwrap();
    let user = User {
        uid: 33,
        gid: 34,
        groups: vec![20, 34],
        home: Some("/var/www".to_owned()),
    };
    let secret = SecretMount {
        source: "/run/files/0".into(),
        target: "/run/secrets/key".to_owned(),
    };
    let spec = build(&Parts {
        task: &task,
        image: &image(),
        user,
        network: Some(&attached()),
        joined: &Joined::Usual,
        namespaces: JoinedNamespaces {
            pid: Some(7),
            ..JoinedNamespaces::default()
        },
        board: &TemplateBoard::default(),
        files: Path::new("/run/files"),
        secrets: &[secret],
        options: &options,
        devices: &[serial_device()],
        init: Some(Path::new("/usr/bin/tini-static")),
        uses: &uses,
        mounted_images: &[],
        places: &places(),
        sysinfo: board,
    });
    let mut spec = serde_json::to_value(spec.unwrap()).unwrap();
    if let Some(seccomp) = spec["linux"]["seccomp"].as_object_mut() {
        seccomp.remove("architectures");
    }
    normal(spec)
}

/// Fields that are null are as good as none, and capabilities are a set.
fn normal(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().filter(|(_, value)| !value.is_null());
            fields.map(|(name, value)| (name, normal(value))).collect()
        }
        Value::Array(mut all) => {
            if all
                .iter()
                .all(|one| one.as_str().is_some_and(|text| text.starts_with("CAP_")))
            {
                all.sort_by_key(Value::to_string);
            }
            all.into_iter().map(normal).collect()
        }
        other => other,
    }
}

/// A service's task that asks for much.
fn service() -> Value {
    json!({
        "ID": "t1", "Slot": 2,
        "AssignedGenericResources": [{ "NamedResourceSpec": { "Kind": "gpu", "Value": "a" } }],
        "Spec": {
            "ContainerSpec": {
                "Args": ["x"], "Env": ["A=service", "B"], "Dir": "/work", "TTY": true, "ReadOnly": true, "Init": true,
                "CapabilityAdd": ["net_admin"], "CapabilityDrop": ["CAP_CHOWN"], "OomScoreAdj": 100,
                "Sysctls": { "net.core.somaxconn": "9" }, "Privileges": { "NoNewPrivileges": true },
                "Ulimits": [{ "Name": "nofile", "Hard": 9000, "Soft": 8000 }, { "Name": "core", "Hard": -1, "Soft": 0 }],
                "Mounts": [
                    { "Type": "bind", "Source": "/srv", "Target": "/srv", "ReadOnly": true, "BindOptions": { "Propagation": "rslave" } },
                    { "Type": "volume", "Source": "db", "Target": "/data", "VolumeOptions": { "Subpath": "a/b" } },
                    { "Type": "volume", "Source": "db", "Target": "/whole" },
                    { "Type": "tmpfs", "Target": "/scratch", "TmpfsOptions": { "SizeBytes": 4096, "Mode": 448 } },
                ],
            },
            "Resources": {
                "Limits": { "NanoCPUs": 500_000_000, "MemoryBytes": 1 << 25, "Pids": 10 },
                "Reservations": { "MemoryBytes": 1 << 24 },
            },
        },
    })
}

/// A standalone container whose `HostConfig` asks for much, on control groups of version 1.
fn standalone() -> Value {
    let host = json!({
        "CpuShares": 1, "CpusetCpus": "0-1", "CpusetMems": "0", "CpuPeriod": 50_000, "CpuQuota": 25_000, "BlkioWeight": 300,
        "BlkioDeviceReadBps": [{ "Path": "/dev/null", "Rate": 5 }], "BlkioWeightDevice": [{ "Path": "/dev/null", "Weight": 7 }],
        "CgroupParent": "/docker/buildx", "DeviceCgroupRules": ["c 13:* rwm"], "MaskedPaths": [], "Annotations": { "a": "b" },
        "CgroupnsMode": "host", "IpcMode": "none", "ConsoleSize": [24, 80], "OomKillDisable": true, "Memory": 1 << 25,
    });
    json!({
        "ID": "t2",
        "Spec": {
            "ContainerSpec": {
                "Command": ["/c"], "TTY": true,
                "Privileges": { "Seccomp": { "Mode": "custom", "Profile": CUSTOM } },
            },
            "Resources": { "Limits": { "MemoryBytes": 1 << 25 }, "SwapBytes": -1, "MemorySwappiness": 5 },
        },
        "BrambleOrigin": { "Plain": { "Request": { "Domainname": "home.example", "HostConfig": host } } },
    })
}

/// `{"defaultAction":"SCMP_ACT_ERRNO","defaultErrnoRet":1,"flags":["SECCOMP_FILTER_FLAG_LOG"],"syscalls":[{"names":["read","write"],
/// "action":"SCMP_ACT_ALLOW"},{"names":["clone"],"action":"SCMP_ACT_ERRNO","errnoRet":38,"args":[{"index":0,"value":5,
/// "op":"SCMP_CMP_EQ"}]}]}`
const CUSTOM: &str = "eyJkZWZhdWx0QWN0aW9uIjoiU0NNUF9BQ1RfRVJSTk8iLCJkZWZhdWx0RXJybm9SZXQiOjEsImZsYWdzIjpbIlNFQ0NPTVBfRklMVEVSX0ZMQUdfTE9HIl0sInN5c2NhbGxzIjpbeyJuYW1lcyI6WyJyZWFkIiwid3JpdGUiXSwiYWN0aW9uIjoiU0NNUF9BQ1RfQUxMT1cifSx7Im5hbWVzIjpbImNsb25lIl0sImFjdGlvbiI6IlNDTVBfQUNUX0VSUk5PIiwiZXJybm9SZXQiOjM4LCJhcmdzIjpbeyJpbmRleCI6MCwidmFsdWUiOjUsIm9wIjoiU0NNUF9DTVBfRVEifV19XX0=";

/// A privileged service's task on the board's own network of names and memory.
fn privileged() -> Value {
    json!({
        "ID": "t3",
        "Spec": { "ContainerSpec": { "Privileges": { "Seccomp": { "Mode": "unconfined" } } } },
        "BrambleOrigin": { "ServiceLabels": { "bramble.privileged": "true", "bramble.ipc": "host", "bramble.pid": "host" } },
    })
}

#[test]
fn specs_are_what_earlier_releases_wrote() {
    let first = SysInfo {
        cgroup_v2: false,
        ..able()
    };
    let golden = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    for (spec, before) in [
        (written(service(), able()), include_str!("golden/service.json")),
        (
            written(standalone(), first),
            include_str!("golden/standalone.json"),
        ),
        (
            written(privileged(), able()),
            include_str!("golden/privileged.json"),
        ),
    ] {
        assert_eq!(spec, golden(before));
    }
}
