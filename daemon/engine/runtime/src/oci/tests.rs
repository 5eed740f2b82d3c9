use super::*;
use images::ImageConfig;
use model::{Limits, Mount, ResourceRequirements, TaskSpec};
use serde_json::{Value, json};

mod golden;
mod hosts;
mod mounts;
mod standalone;

pub(super) fn places() -> Places {
    Places {
        id: "0123456789abcdef".to_owned(),
        volumes: "/var/volumes".into(),
        subpaths: "/run/subpaths".into(),
    }
}

fn image() -> ImageConfig {
    serde_json::from_value(json!({ "config": {
        "Entrypoint": ["/entry"], "Cmd": ["serve"], "Env": ["A=image", "B=image"], "WorkingDir": "/srv",
        "Volumes": { "/var/lib/db": {} },
    }}))
    .unwrap()
}

pub(super) fn attached() -> Sandbox {
    Sandbox {
        namespace: "/run/netns/t".into(),
        address: [172, 30, 0, 5].into(),
        prefix: 16,
        gateway: [172, 30, 0, 1].into(),
    }
}

fn serial_device() -> Node {
    Node {
        target: "/dev/ttyUSB0".to_owned(),
        kind: 'c',
        major: 188,
        minor: 0,
        mode: 0o660,
        uid: 0,
        gid: 20,
        access: "rw".to_owned(),
    }
}

fn spec_of(container: ContainerSpec, resources: Option<ResourceRequirements>) -> Result<Value, Error> {
    let mut task = Task {
        id: "t1".into(),
        slot: Some(2),
        ..Task::default()
    };
    task.origin.service_name = "web".into();
    task.spec = TaskSpec {
        container_spec: Some(container),
        resources,
        ..TaskSpec::default()
    };
    let board = TemplateBoard {
        hostname: "board-1".into(),
        os: "linux".into(),
        architecture: "aarch64".into(),
    };
    let data = spec::template::fields(&task, &board);
    if let Some(container) = &mut task.spec.container_spec {
        *container = spec::template::expand(container, &data).map_err(Error::Fatal)?;
    }
    let container = task.spec.container_spec.clone().unwrap_or_default();
    let uses = uses("0123456789abcdef", &image(), &container)?;
    let spec = build(&Parts {
        task: &task,
        image: &image(),
        user: User::default(),
        network: Some(&attached()),
        joined: &Joined::Usual,
        board: &board,
        files: Path::new("/run/files"),
        secrets: &[],
        options: &HostOptions::of(&task),
        devices: &[serial_device()],
        init: None,
        namespaces: JoinedNamespaces::default(),
        uses: &uses,
        mounted_images: &[],
        places: &places(),
        sysinfo: able(),
    })?;
    Ok(serde_json::to_value(spec).unwrap())
}

/// A board whose kernel can do all that containers may ask for.
fn able() -> SysInfo {
    SysInfo {
        kernel: (6, 12),
        hard_limits: model::ULIMITS.map(|name| (name == "nofile").then_some(1024)),
        cgroup_v2: true,
        limits_memory: true,
        limits_swap: true,
        cpu_shares: true,
        cpuset: true,
        blkio_weight: true,
        blkio_throttle: true,
        processors: 4,
        ..SysInfo::default()
    }
}

fn strings(list: &[&str]) -> Option<Vec<String>> {
    Some(list.iter().map(|text| (*text).to_owned()).collect())
}

/// The seccomp rules of a container with these added capabilities.
fn syscalls_with(add: &[&str]) -> String {
    let container = ContainerSpec {
        capability_add: strings(add),
        ..Default::default()
    };
    spec_of(container, None).unwrap()["linux"]["seccomp"]["syscalls"].to_string()
}

#[test]
fn command_and_arguments_follow_dockers_rule() {
    let args = |command, args| {
        let container = ContainerSpec {
            command,
            args,
            ..Default::default()
        };
        let spec = spec_of(container, None).unwrap();
        spec["process"]["args"].clone()
    };
    assert_eq!(args(None, None), json!(["/entry", "serve"]));
    assert_eq!(args(None, strings(&["x"])), json!(["/entry", "x"]));
    assert_eq!(args(strings(&["/c"]), None), json!(["/c"]));
    assert_eq!(args(strings(&["/c"]), strings(&["x"])), json!(["/c", "x"]));
}

#[test]
fn an_empty_directory_leaves_the_images() {
    let directory = |dir: Option<&str>| {
        let container = ContainerSpec {
            dir: dir.map(str::to_owned),
            ..Default::default()
        };
        spec_of(container, None).unwrap()["process"]["cwd"].clone()
    };
    assert_eq!(directory(Some("/work")), "/work");
    assert_eq!(
        (directory(Some("")), directory(None)),
        (json!("/srv"), json!("/srv"))
    );
}

#[test]
fn environment_is_overlaid_and_filled_in() {
    let env = strings(&["A=service", "B", "N={{.Node.Hostname}}-{{.Task.Slot}}"]);
    let container = ContainerSpec {
        env,
        ..Default::default()
    };
    let spec = spec_of(container, None).unwrap();
    let env: Vec<String> = serde_json::from_value(spec["process"]["env"].clone()).unwrap();
    assert!(env.contains(&"A=service".to_owned()));
    assert!(!env.iter().any(|line| line.starts_with("B=")));
    assert!(env.contains(&"N=board-1-2".to_owned()));
    assert!(env.contains(&"HOSTNAME=0123456789ab".to_owned()));
}

#[test]
fn limits_become_the_kernels() {
    let limits = Limits {
        nano_cpus: Some(500_000_000),
        memory_bytes: Some(64 << 20),
        pids: Some(10),
    };
    let resources = ResourceRequirements {
        limits: Some(limits),
        ..Default::default()
    };
    let spec = spec_of(ContainerSpec::default(), Some(resources)).unwrap();
    let resources = &spec["linux"]["resources"];
    assert_eq!(resources["cpu"], json!({ "period": 100_000, "quota": 50_000 }));
    assert_eq!(resources["memory"]["limit"], 64 << 20);
    assert_eq!(resources["pids"]["limit"], 10);
    assert_eq!(resources["devices"][0]["allow"], false);
}

#[test]
fn capabilities_are_added_and_dropped() {
    let caps = |add: &[&str], drop: &[&str]| {
        let container = ContainerSpec {
            capability_add: strings(add),
            capability_drop: strings(drop),
            ..Default::default()
        };
        spec_of(container, None).map(|spec| spec["process"]["capabilities"]["bounding"].clone())
    };
    let named = |caps: Value, name: &str| caps.as_array().unwrap().iter().any(|cap| cap == name);
    assert!(named(caps(&["net_admin"], &[]).unwrap(), "CAP_NET_ADMIN"));
    assert!(!named(caps(&[], &["CAP_CHOWN"]).unwrap(), "CAP_CHOWN"));
    assert_eq!(caps(&["CHOWN"], &["ALL"]).unwrap(), json!(["CAP_CHOWN"]));
    assert!(caps(&["CAP_NONSENSE"], &[]).is_err());
}

#[test]
fn namespaces_cannot_be_made_without_the_capability() {
    assert!(!syscalls_with(&[]).contains("\"unshare\""));
    assert!(syscalls_with(&["SYS_ADMIN"]).contains("\"unshare\""));
}

/// A container that eats memory is to be ended at its limit, and not to fill the board's swap first.
#[test]
fn a_limit_of_memory_is_one_of_swap_too() {
    let memory = |swap_bytes| {
        let limits = model::Limits {
            memory_bytes: Some(1 << 25),
            ..Default::default()
        };
        let resources = ResourceRequirements {
            limits: Some(limits),
            swap_bytes,
            ..Default::default()
        };
        let spec = spec_of(ContainerSpec::default(), Some(resources)).unwrap();
        spec["linux"]["resources"]["memory"].clone()
    };
    assert_eq!(memory(None), json!({ "limit": 1 << 25, "swap": 2 << 25 }));
    assert_eq!(memory(Some(0)), json!({ "limit": 1 << 25, "swap": 1 << 25 }));
    assert_eq!(memory(Some(-1)), json!({ "limit": 1 << 25, "swap": -1 }));
}

#[test]
fn a_service_runs_without_the_memory_settings_that_its_kernel_lacks() {
    let resources = json!({ "Limits": { "MemoryBytes": 100 }, "SwapBytes": 50, "MemorySwappiness": 10 });
    let task = serde_json::from_value(json!({ "Spec": { "Resources": resources } })).unwrap();

    for (cgroup_v2, limits_swap, expected) in [
        (
            false,
            true,
            json!({ "limit": 100, "swap": 150, "swappiness": 10 }),
        ),
        (true, true, json!({ "limit": 100, "swap": 150 })),
        (true, false, json!({ "limit": 100 })),
    ] {
        let sysinfo = SysInfo {
            cgroup_v2,
            limits_swap,
            limits_memory: true,
            ..SysInfo::default()
        };
        assert_eq!(json!(limits::usage(&task, sysinfo).unwrap().memory()), expected);
    }
}

#[test]
fn an_unknown_capability_is_refused() {
    let unheard_of = ContainerSpec {
        capability_add: strings(&["FLY"]),
        ..Default::default()
    };
    assert!(spec_of(unheard_of, None).is_err());
}

#[test]
fn open_files_and_core_files_are_limited_unless_the_user_names_a_limit() {
    let limits = |ulimits: Value| {
        let container = serde_json::from_value(serde_json::json!({ "Ulimits": ulimits })).unwrap();
        let limits = crate::oci::limits::rlimits(&container, SysInfo::default()).unwrap();
        limits
            .iter()
            .map(|limit| (limit.soft(), limit.hard()))
            .collect::<Vec<_>>()
    };
    let named = |name: &str| serde_json::json!([{ "Name": name, "Soft": 10, "Hard": 2_000_000 }]);
    assert_eq!(limits(Value::Null), [(1_048_576, 1_048_576), (0, u64::MAX)]);
    assert_eq!(limits(named("nofile")), [(10, 2_000_000), (0, u64::MAX)]);
    assert_eq!(limits(named("core")), [(10, 2_000_000), (1_048_576, 1_048_576)]);
}

#[test]
fn a_hard_limit_beyond_our_own_is_cut() {
    let limit = model::Ulimit {
        name: "nofile".into(),
        hard: 9000,
        soft: 8000,
    };
    let container = ContainerSpec {
        ulimits: Some(vec![limit]),
        ..Default::default()
    };
    let spec = spec_of(container, None).unwrap();
    assert_eq!(spec["process"]["rlimits"][0]["hard"], 1024);
}

#[test]
fn every_user_may_listen_at_any_port_and_ping_unless_it_is_said_otherwise() {
    let sysctls = |wanted: Value| {
        let container = ContainerSpec {
            sysctls: serde_json::from_value(wanted).unwrap(),
            ..Default::default()
        };
        spec_of(container, None).unwrap()["linux"]["sysctl"].take()
    };
    let (port, ping) = ("net.ipv4.ip_unprivileged_port_start", "net.ipv4.ping_group_range");
    assert_eq!(sysctls(Value::Null), json!({ port: "0", ping: "0 2147483647" }));
    assert_eq!(
        sysctls(json!({ port: "1024", "net.core.somaxconn": "9" })),
        json!({ port: "1024", ping: "0 2147483647", "net.core.somaxconn": "9" })
    );
}
