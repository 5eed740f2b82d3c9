use super::*;
use model::{Empty, Replicated, ReplicatedJob};

fn read(label: &str, value: &str) -> Result<LabelOptions, LabelOptionError> {
    LabelOptions::of(&Labels::from([(label.to_owned(), value.to_owned())]))
}

#[test]
fn devices_are_written_as_for_docker_run() {
    let text = "/dev/ttyUSB0, /dev/gpiomem:r,/dev/snd:/dev/sound,/dev/a:/dev/b:rw";
    let devices = read("bramble.devices", text).unwrap().host.devices;
    let shown: Vec<_> = devices
        .iter()
        .map(|device| format!("{} {} {}", device.path, device.target, device.access))
        .collect();
    assert_eq!(
        shown,
        [
            "/dev/ttyUSB0 /dev/ttyUSB0 rwm",
            "/dev/gpiomem /dev/gpiomem r",
            "/dev/snd /dev/sound rwm",
            "/dev/a /dev/b rw"
        ]
    );
    for bad in [
        "/etc/passwd",
        "ttyUSB0",
        "/dev/../etc",
        "/dev/a:/dev/b:x",
        "/dev/a:b:c:d",
    ] {
        assert!(read("bramble.devices", bad).is_err(), "{bad}");
    }
}

#[test]
fn a_device_is_named_by_the_port_that_it_is_plugged_into() {
    let port = "/dev/serial/by-path/platform-fd500000.pcie-pci-0000:01:00.0-usb-0:1.2:1.0-port0";
    for (rest, target, access) in [
        ("", port, "rwm"),
        (":rw", port, "rw"),
        (":/dev/ttyUSB0", "/dev/ttyUSB0", "rwm"),
        (":/dev/ttyUSB0:r", "/dev/ttyUSB0", "r"),
        (&format!(":{port}:rwm"), port, "rwm"),
    ] {
        let devices = read("bramble.devices", &format!("{port}{rest}"))
            .unwrap()
            .host
            .devices;
        let expected = Device {
            path: port.to_owned(),
            target: target.to_owned(),
            access: access.to_owned(),
        };
        assert_eq!(devices, [expected], "{rest}");
    }
}

#[test]
fn a_misspelled_label_is_an_error() {
    assert_eq!(
        read("bramble.shm_size", "64m").unwrap().host.shm_size,
        Some(64 << 20)
    );
    assert_eq!(read("bramble.pid", "host").unwrap().host.pid, NamespaceMode::Host);
    assert_eq!(read("traefik.enable", "yes"), Ok(LabelOptions::default()));
    for (label, value) in [
        ("bramble.device", "/dev/x"),
        ("bramble.privileged", "yes"),
        ("bramble.shm_size", "much"),
        ("bramble.ipc", "other"),
        ("bramble.strategy", "pack"),
        ("bramble.rebalance", "1"),
        ("bramble.start_limit", "soon"),
        ("bramble.start_limit", "0s"),
    ] {
        assert!(read(label, value).is_err(), "{label}");
    }
}

#[test]
fn options_for_the_planner_are_read() {
    let needs = read("bramble.depends_on", "db, cache,").unwrap().depends_on;
    assert_eq!(needs, ["db", "cache"]);
    assert_eq!(
        read("bramble.strategy", "binpack").unwrap().strategy,
        Strategy::Binpack
    );
    let limit = read("bramble.start_limit", "1m30s").unwrap();
    assert_eq!(limit.start_limit, Some(SignedDuration::from_secs(90)));
    assert_eq!(limit.host, LabelOptions::default().host);
    assert_ne!(read("bramble.pid", "host").unwrap().host, limit.host);
}

#[test]
fn an_option_without_effect_is_refused() {
    let mut replicated = ServiceSpec {
        name: "home_web".to_owned(),
        ..ServiceSpec::default()
    };
    replicated.mode.replicated = Some(Replicated::default());
    let mut global = ServiceSpec::default();
    global.mode.global = Some(Empty {});
    let mut job = ServiceSpec::default();
    job.mode.replicated_job = Some(ReplicatedJob::default());
    let outcome = |spec: &ServiceSpec, labels: &[(&str, &str)]| {
        let mut spec = spec.clone();
        let labels = labels
            .iter()
            .map(|(label, value)| ((*label).to_owned(), (*value).to_owned()));
        spec.labels = labels.collect();
        LabelOptions::of_service(&spec).map_err(|error| error.to_string())
    };
    assert!(outcome(&job, &[("bramble.schedule", "@hourly")]).is_ok());
    assert!(outcome(&replicated, &[("bramble.rebalance", "true")]).is_ok());
    for (spec, labels) in [
        (&replicated, &[("bramble.schedule", "@hourly")][..]),
        (&job, &[("bramble.schedule", "at noon")]),
        (&job, &[("bramble.start_limit", "1m")]),
        (&global, &[("bramble.rebalance", "true")]),
        (&global, &[("bramble.strategy", "random")]),
        (&global, &[("bramble.volume_affinity", "true")]),
        (
            &replicated,
            &[("bramble.rebalance", "true"), ("bramble.strategy", "binpack")],
        ),
        (
            &replicated,
            &[
                ("bramble.depends_on", "db,web"),
                ("com.docker.stack.namespace", "home"),
            ],
        ),
    ] {
        assert!(outcome(spec, labels).is_err(), "{labels:?}");
    }
}

#[test]
fn a_board_has_the_device_or_something_in_the_folder() {
    let board = NodeDescription {
        devices: Some(vec!["/dev/snd/controlC0".to_owned(), "/dev/ttyUSB0".to_owned()]),
        ..NodeDescription::default()
    };
    let meets = |text| read("bramble.devices", text).unwrap().met_by(&board);
    assert!(meets("/dev/ttyUSB0,/dev/snd"));
    assert!(meets("/dev/null:/dev/ttyACM0,/dev/tty1,/dev/loop0"));
    assert!(!meets("/dev/ttyUSB"));
    assert!(!meets("/dev/ttyUSB0,/dev/ttyUSB1"));
}
