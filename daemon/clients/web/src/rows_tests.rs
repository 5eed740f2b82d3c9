use super::*;
use serde_json::{Value, json};

fn services(state: &ClusterState, host: &str, now: Timestamp) -> Vec<Row> {
    let all = state.services.iter();
    all.map(|service| of_service(state, service, host, now)).collect()
}

fn state(services: Value, tasks: Value) -> ClusterState {
    let node = |id: &str, name: &str| json!({ "ID": id, "Description": { "Hostname": name }, "Status": { "State": "ready", "Addr": "10.0.0.7" } });
    ClusterState {
        nodes: serde_json::from_value(json!([node("n1", "kitchen"), node("n2", "attic")])).unwrap(),
        services: serde_json::from_value(services).unwrap(),
        tasks: serde_json::from_value(tasks).unwrap(),
        ..ClusterState::default()
    }
}

/// One service whose only task runs.
fn state_of(service: Value) -> ClusterState {
    state(json!([service]), json!([task("t1", "n1", "running", "")]))
}

fn service(running: u64, desired: u64) -> Value {
    json!({
        "ID": "s1",
        "Spec": {
            "Name": "web",
            "Mode": { "Replicated": { "Replicas": desired } },
            "TaskTemplate": { "ContainerSpec": { "Image": "docker.io/library/nginx:1.27@sha256:aa" } },
        },
        "Endpoint": { "Ports": [
            { "Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "ingress" },
            { "Protocol": "udp", "TargetPort": 53, "PublishedPort": 53, "PublishMode": "ingress" },
        ] },
        "ServiceStatus": { "RunningTasks": running, "DesiredTasks": desired },
    })
}

fn task(id: &str, node: &str, state: &str, error: &str) -> Value {
    json!({
        "ID": id, "ServiceID": "s1", "NodeID": node, "DesiredState": "running",
        "Status": { "State": state, "Err": error, "Timestamp": "1970-01-01T00:00:00Z" },
    })
}

#[test]
fn a_service_says_where_it_runs_and_since_when() {
    let tasks = json!([task("t1", "n1", "running", ""), task("t2", "n2", "running", "")]);
    let now = Timestamp::from_second(3 * 3600).unwrap();
    let rows = services(&state(json!([service(2, 2)]), tasks), "home.local", now);
    let [row] = &rows[..] else { panic!("{rows:?}") };
    assert_eq!((row.name.as_str(), row.image.as_str()), ("web", "nginx:1.27"));
    assert_eq!((row.level, row.state.as_str()), (Level::Well, "2 of 2 running"));
    assert_eq!(
        (row.place.as_str(), row.since.as_str()),
        ("attic, kitchen", "for 3 hours")
    );
    let page = Port {
        url: Some("http://home.local:8080/".to_owned()),
        text: "8080".to_owned(),
    };
    let names = Port {
        url: None,
        text: "53/udp".to_owned(),
    };
    assert_eq!(row.ports, [page, names]);
}

#[test]
fn a_service_is_opened_by_the_name_that_it_was_given_as_its_own() {
    for (variable, host) in [
        ("DOMAIN=http://attic.local:8080", "attic.local"),
        ("SITE_URL=http://attic.local:8080/photos/", "attic.local"),
        ("BROKER=mqtt://attic.local:1883", "home.local"),
        ("UPSTREAM=http://printer.local:8080", "home.local"),
    ] {
        let mut service = service(1, 1);
        service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] = json!([variable]);
        let rows = services(&state_of(service), "home.local", Timestamp::UNIX_EPOCH);
        assert_eq!(
            rows[0].ports[0].url,
            Some(format!("http://{host}:8080/")),
            "{variable}"
        );
    }
}

#[test]
fn a_service_may_name_its_page() {
    let urls = |page: &str| {
        let mut service = service(1, 1);
        service["Spec"]["Labels"] = json!({ "bramble.page": page });
        let tasks = json!([task("t1", "n1", "running", "")]);
        let rows = services(
            &state(json!([service]), tasks),
            "home.local",
            Timestamp::UNIX_EPOCH,
        );
        let ports = rows[0].ports.iter();
        ports
            .map(|port| port.url.clone().unwrap_or_else(|| port.text.clone()))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        urls("http://:8080/admin/"),
        ["http://home.local:8080/admin/", "53/udp"]
    );
    // On its board's own network nothing is published.
    assert_eq!(
        urls("https://:8123"),
        ["https://10.0.0.7:8123/", "8080", "53/udp"]
    );
}

#[test]
fn a_service_that_does_not_run_says_why() {
    for (state_of_task, error, reason, said) in [
        (
            "rejected",
            "No such image: nginx:1.27",
            Some("image-not-found"),
            "Image not found",
        ),
        (
            "pending",
            "any words",
            Some("unsupported-platform"),
            "not made for the boards' processors",
        ),
    ] {
        let mut tasks = json!([task("t1", "n1", state_of_task, error)]);
        tasks[0]["Status"]["BrambleReason"] = json!(reason);
        let rows = services(&state(json!([service(0, 1)]), tasks), "h", Timestamp::UNIX_EPOCH);
        assert_eq!(
            (rows[0].level, rows[0].state.as_str()),
            (Level::Bad, "not running")
        );
        assert!(rows[0].notes.concat().contains(said), "{:?}", rows[0].notes);
        assert!(rows[0].ports.iter().all(|port| port.url.is_none()));
    }
}

#[test]
fn a_service_that_starts_is_not_in_trouble() {
    let running = task("t1", "n1", "running", "");
    let starts = |service: Value, tasks: Value| {
        let rows = services(&state(json!([service]), tasks), "h", Timestamp::UNIX_EPOCH);
        (rows[0].level, rows[0].state.clone())
    };
    let preparing = task("t2", "n1", "preparing", "");
    let mut waiting = task("t2", "", "pending", "waits for service db");
    waiting["Status"]["BrambleReason"] = "waits-for-service".into();
    for (service, tasks, level, text) in [
        (service(0, 1), json!([waiting]), Level::Quiet, "starting"),
        (service(0, 1), json!([preparing]), Level::Quiet, "starting"),
        (
            service(1, 2),
            json!([running, preparing]),
            Level::Quiet,
            "1 of 2 running",
        ),
        (service(1, 2), json!([running]), Level::Warm, "1 of 2 running"),
    ] {
        assert_eq!(starts(service, tasks), (level, text.to_owned()));
    }
}

#[test]
fn the_wait_for_a_network_is_calm_until_it_stalls() {
    let mut waiting = task("t1", "n1", "preparing", "no network");
    waiting["Status"]["BrambleReason"] = "waits-for-network".into();
    let state = state(json!([service(0, 1)]), json!([waiting]));
    for (second, level, note) in [
        (20, Level::Quiet, "Starting: waits for its network."),
        (600, Level::Bad, "no network"),
    ] {
        let rows = services(&state, "h", Timestamp::from_second(second).unwrap());
        assert_eq!((rows[0].level, rows[0].notes.concat().as_str()), (level, note));
    }
}

#[test]
fn a_job_that_failed_says_why_until_it_runs_again() {
    let mut job = service(0, 0);
    job["Spec"]["Mode"] = json!({ "ReplicatedJob": {} });
    job["JobStatus"] = json!({ "JobIteration": { "Index": 2 } });
    let run = |number: u64, state: &str, error: &str| {
        let mut task = task("t1", "n1", state, error);
        task["JobIteration"] = json!({ "Index": number });
        task["DesiredState"] = if error.is_empty() { "complete" } else { "shutdown" }.into();
        json!([task])
    };
    let failed = |number| run(number, "failed", "task: non-zero exit (1)");
    let morning = Timestamp::from_second(5 * 3600).unwrap();
    for (tasks, level, text, notes) in [
        (json!([]), Level::Quiet, "not run yet", 0),
        (failed(1), Level::Quiet, "not run yet", 0),
        (failed(2), Level::Bad, "incomplete", 1),
        (run(2, "preparing", ""), Level::Quiet, "starting", 0),
    ] {
        let rows = services(&state(json!([job]), tasks), "h", morning);
        let found = (rows[0].level, rows[0].state.as_str(), rows[0].notes.len());
        assert_eq!(found, (level, text, notes));
    }
}

#[test]
fn a_job_is_done_after_all_its_runs() {
    for (completed, text) in [(2, "incomplete"), (3, "completed")] {
        let mut job = service(0, 3);
        job["Spec"]["Mode"] = json!({ "ReplicatedJob": { "TotalCompletions": 3 } });
        job["ServiceStatus"]["CompletedTasks"] = completed.into();
        let rows = services(&state(json!([job]), json!([])), "h", Timestamp::UNIX_EPOCH);
        assert_eq!(rows[0].state, text);
    }
}

#[test]
fn a_global_job_is_done_once_each_board_has_done_it() {
    let mut job = service(0, 0);
    job["Spec"]["Mode"] = json!({ "GlobalJob": {} });
    job["JobStatus"] = json!({ "JobIteration": { "Index": 0 } });
    job["ServiceStatus"]["CompletedTasks"] = json!(1);
    let run = |node: &str, state: &str| {
        let mut task = task(node, node, state, "");
        task["JobIteration"] = json!({ "Index": 0 });
        task
    };
    let (done, failed) = (run("n1", "complete"), run("n2", "failed"));
    for (tasks, text) in [
        (json!([done]), "completed"),
        (json!([done, failed]), "incomplete"),
    ] {
        let rows = services(&state(json!([job]), tasks), "h", Timestamp::UNIX_EPOCH);
        assert_eq!(rows[0].state, text);
    }
}

#[test]
fn a_service_stops_until_it_is_stopped() {
    for (running, text) in [(2, "stopping"), (0, "stopped")] {
        let rows = services(&state_of(service(running, 0)), "h", Timestamp::UNIX_EPOCH);
        assert_eq!((rows[0].level, rows[0].state.as_str()), (Level::Quiet, text));
    }
}

#[test]
fn an_update_that_stopped_needs_somebody_and_one_that_goes_on_does_not() {
    for (running, state, message, level, note) in [
        (1, "updating", "update in progress", Level::Quiet, "Updating"),
        (2, "updating", "update in progress", Level::Well, "Updating"),
        (2, "paused", "why", Level::Warm, "Update paused: why"),
        (2, "completed", "update completed", Level::Well, ""),
    ] {
        let mut service = service(running, 2);
        service["UpdateStatus"] = json!({ "State": state, "Message": message });
        let rows = services(&state_of(service), "h", Timestamp::UNIX_EPOCH);
        assert_eq!(
            (rows[0].level, rows[0].notes.concat().as_str()),
            (level, note),
            "{state}"
        );
    }
}

#[test]
fn a_name_is_not_said_twice() {
    let name = |name: &str, stack: &str| {
        let spec = json!({ "Name": name, "Labels": { (model::STACK_LABEL): stack } });
        short_name(&serde_json::from_value(spec).unwrap())
    };
    assert_eq!(name("pi-hole_pihole", "pi-hole"), "pi-hole");
    assert_eq!(name("shop_web", "shop"), "shop_web");
    assert_eq!(name("web", "shop"), "web");
}

#[test]
fn a_container_says_which_board_has_it() {
    let container: Container = serde_json::from_value(json!({
        "Id": "c1", "Names": ["/db", "/attic/db"], "Image": "postgres:17", "State": "running",
        "Ports": [
            { "IP": "0.0.0.0", "PrivatePort": 5432, "PublicPort": 5432, "Type": "tcp" },
            { "PrivatePort": 9000, "Type": "tcp" },
        ],
    }))
    .unwrap();
    let row = of_container(&ClusterState::default(), &container, "::1", Timestamp::UNIX_EPOCH);
    assert_eq!((row.name.as_str(), row.place.as_str()), ("db", "attic"));
    // An earlier release does not tell since when.
    assert_eq!((row.level, row.since.as_str()), (Level::Well, ""));
    let port = Port {
        url: None,
        text: "5432".to_owned(),
    };
    assert_eq!(row.ports, [port]);
    assert_eq!(in_url("fe80::1"), "[fe80::1]");
}

#[test]
fn a_port_at_one_address_is_opened_there() {
    for (address, url) in [
        ("0.0.0.0", Some("http://home.local:8080/")),
        ("192.168.1.5", Some("http://192.168.1.5:8080/")),
        ("127.0.0.1", None),
    ] {
        let port = json!({ "IP": address, "PrivatePort": 80, "PublicPort": 8080, "Type": "tcp" });
        let port: crate::cluster::ContainerPort = serde_json::from_value(port).unwrap();
        let port = Port::of_container(&port.config(), "home.local").unwrap();
        assert_eq!((port.url.as_deref(), port.text.as_str()), (url, "8080"));
    }
}

#[test]
fn a_container_that_is_not_healthy_needs_attention() {
    for (health, level, text) in [
        ("unhealthy", Level::Warm, "unhealthy"),
        ("starting", Level::Well, "running"),
    ] {
        let container = json!({ "Names": ["/db"], "State": "running", "BrambleState": { "Health": health } });
        let container = serde_json::from_value(container).unwrap();
        let row = of_container(&ClusterState::default(), &container, "h", Timestamp::UNIX_EPOCH);
        assert_eq!((row.level, row.state.as_str()), (level, text));
    }
}

#[test]
fn a_container_says_since_when_it_runs_or_how_it_ended() {
    let times = |code: i64| json!({ "StartedAt": "1970-01-01T00:00:00Z", "FinishedAt": "1970-01-01T00:02:00Z", "ExitCode": code });
    for (state, details, text) in [
        ("running", times(0), "for 5 minutes"),
        ("paused", times(0), "for 5 minutes"),
        ("exited", times(0), "3 minutes ago"),
        ("exited", times(3), "exit code 3, 3 minutes ago"),
        ("restarting", times(137), "exit code 137, 3 minutes ago"),
        ("created", json!({ "StartedAt": null, "Health": null }), ""),
        ("dead", json!({}), ""),
    ] {
        let container = json!({ "State": state, "BrambleState": details });
        let container = serde_json::from_value(container).unwrap();
        assert_eq!(
            since(&container, Timestamp::from_second(300).unwrap()),
            text,
            "{state}"
        );
    }
}

#[test]
fn times_are_told_in_their_largest_unit() {
    for (seconds, text) in [
        (-5, "just now"),
        (59, "just now"),
        (60, "for 1 minute"),
        (7200, "for 2 hours"),
        (9 * 86400, "for 9 days"),
    ] {
        let now = Timestamp::from_second(1000 + seconds).unwrap();
        assert_eq!(lasting(Timestamp::from_second(1000).unwrap(), now), text);
    }
    let ended = Timestamp::from_second(7200).unwrap();
    assert_eq!(ago(Timestamp::UNIX_EPOCH, ended), "2 hours ago");
    assert_eq!(ago(ended, ended), "a moment ago");
}

#[test]
fn a_range_of_ports_is_one_entry() {
    let port =
        |number: u16| json!({ "IP": "0.0.0.0", "PrivatePort": number, "PublicPort": number, "Type": "udp" });
    let ports: Vec<Value> = (10_000..=10_100).map(port).collect();
    let container: Container =
        serde_json::from_value(json!({ "Id": "c1", "State": "running", "Ports": ports })).unwrap();
    let range = Port {
        url: None,
        text: "10000-10100/udp".to_owned(),
    };
    assert_eq!(
        of_container(
            &ClusterState::default(),
            &container,
            "home.local",
            Timestamp::UNIX_EPOCH
        )
        .ports,
        [range]
    );
}
