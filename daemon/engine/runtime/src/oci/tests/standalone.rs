//! Options that only `docker run` has, and system calls of every container's processes.

use super::*;

/// A standalone container whose `HostConfig` says this.
fn standalone(host_config: Value) -> Value {
    let mut task = Task::default();
    task.spec.container_spec = Some(ContainerSpec::default());
    task.origin.standalone = Some(model::Standalone {
        request: Some(Box::new(
            serde_json::from_value(
                json!({ "Domainname": "home.example", "Entrypoint": [], "HostConfig": host_config }),
            )
            .unwrap(),
        )),
        ..Default::default()
    });
    let spec = build(&Parts {
        task: &task,
        image: &image(),
        user: User::default(),
        network: Some(&attached()),
        joined: &Joined::Usual,
        namespaces: JoinedNamespaces {
            pid: Some(7),
            ..Default::default()
        },
        board: &TemplateBoard::default(),
        files: Path::new("/run/files"),
        secrets: &[],
        options: &HostOptions::of(&task),
        devices: &[],
        init: None,
        uses: &[],
        mounted_images: &[],
        places: &places(),
        sysinfo: SysInfo {
            cgroup_v2: true,
            cpu_shares: true,
            cpuset: true,
            blkio_weight: true,
            processors: 4,
            ..SysInfo::default()
        },
    });
    serde_json::to_value(spec.unwrap()).unwrap()
}

#[test]
fn options_of_standalone_containers_are_in_their_spec() {
    let asked = json!({
        "CpuShares": 1, "CpusetCpus": "0-1", "CpuPeriod": 50_000, "CpuQuota": 25_000, "BlkioWeight": 300,
        "CgroupParent": "/docker/buildx", "DeviceCgroupRules": ["c 13:* rwm"], "MaskedPaths": [], "Annotations": { "a": "b" },
        "CgroupnsMode": "host", "IpcMode": "none", "MemorySwappiness": 5,
    });
    let spec = standalone(asked);
    let linux = &spec["linux"];
    assert_eq!(linux["cgroupsPath"], "/bramble/docker/buildx/0123456789abcdef");
    let cpu = json!({ "shares": 2, "cpus": "0-1", "period": 50_000, "quota": 25_000 });
    assert_eq!(linux["resources"]["cpu"], cpu);
    assert_eq!(linux["resources"]["blockIO"], json!({ "weight": 300 }));
    let devices = linux["resources"]["devices"].as_array().unwrap();
    assert!(devices.contains(&json!({ "allow": true, "type": "c", "major": 13, "access": "rwm" })));
    assert_eq!(
        (&linux["maskedPaths"], &spec["annotations"]["a"]),
        (&json!([]), &json!("b"))
    );
    let namespaces = linux["namespaces"].as_array().unwrap();
    assert!(namespaces.contains(&json!({ "type": "pid", "path": "/proc/7/ns/pid" })));
    assert!(!namespaces.contains(&json!({ "type": "cgroup" })));
    assert_eq!(linux["sysctl"]["kernel.domainname"], "home.example");
    assert_eq!(spec["hostname"], "0123456789ab");
    assert_eq!(spec["process"]["args"], json!(["serve"]));
    let mut mounts = spec["mounts"].as_array().unwrap().iter();
    assert!(!mounts.any(|mount| mount["destination"] == "/dev/shm"));
}

#[test]
fn processes_may_be_traced_and_capabilities_bring_their_calls() {
    let standalone = syscalls_with(&[]);
    assert!(standalone.contains("\"ptrace\"") && standalone.contains("\"process_vm_readv\""));
    assert!(!standalone.contains("\"syslog\"") && !standalone.contains("\"bpf\""));
    let more = syscalls_with(&["SYSLOG", "BPF", "PERFMON", "DAC_READ_SEARCH"]);
    for call in ["syslog", "bpf", "perf_event_open", "open_by_handle_at"] {
        assert!(more.contains(&format!("\"{call}\"")), "{call}");
    }
}
