use super::*;
use model::Platform;
use serde_json::{Value as Json, json};

fn container(service: &str, needs: &str) -> Container {
    let labels = json!({
        "com.docker.compose.service": service,
        "com.docker.compose.depends_on": needs,
        "com.docker.compose.project.working_dir": "/srv/shop",
    });
    let details = json!({
        "Name": format!("/{service}"),
        "Image": "sha256:1",
        "Config": { "Image": "postgres:17", "Labels": labels, "Env": ["PATH=/bin", "PRICE=$5"] },
        "Mounts": [
            { "Type": "bind", "Source": "/srv/shop/db", "Destination": "/db", "RW": true },
            { "Type": "volume", "Name": "shop_files", "Destination": "/files", "RW": true },
        ],
    });
    let image = json!({ "Os": "linux", "Architecture": "amd64", "Config": { "Env": ["PATH=/bin"], "Volumes": { "/files": {} } } });
    Container {
        details,
        image,
        has_newer_image: false,
    }
}

fn shop() -> OldProject {
    OldProject {
        name: "shop".to_owned(),
        containers: vec![container("db", "")],
        ..OldProject::default()
    }
}

fn checked(service: &Json) -> Check {
    let project = json!({ "services": { "db": service } });
    let wanted = crate::translate::translate("shop", &Source::default(), &project, &Cluster::default());
    Check {
        wanted,
        ..Check::default()
    }
}

fn with_both_mounts() -> Check {
    checked(&json!({ "image": "postgres:17", "volumes": [
        { "type": "bind", "source": "./db", "target": "/db" },
        { "type": "volume", "source": "files", "target": "/files" },
    ] }))
}

fn severities(problems: &[Problem]) -> Vec<Severity> {
    problems.iter().map(|problem| problem.severity).collect()
}

fn copies(data: &Data) -> Vec<(&str, &str)> {
    data.transfers
        .iter()
        .map(|one| (one.from.as_str(), one.volume.as_str()))
        .collect()
}

#[test]
fn each_mount_is_copied_or_named() {
    let (old, none) = (shop(), BTreeSet::new());
    let data = transfers(&with_both_mounts(), &old, &[], &none);
    assert_eq!(
        copies(&data),
        [("/srv/shop/db", "shop_db"), ("shop_files", "shop_files")]
    );
    let data = transfers(
        &with_both_mounts(),
        &old,
        &["./db".to_owned(), "typo".to_owned()],
        &none,
    );
    assert_eq!(copies(&data), [("shop_files", "shop_files")]);
    assert_eq!(severities(&data.problems), [Severity::Note, Severity::Error]);
    let data = transfers(&checked(&json!({ "image": "postgres:17" })), &old, &[], &none);
    assert_eq!(severities(&data.problems), [Severity::Question; 2]);
}

#[test]
fn only_the_imports_own_volumes_are_overwritten() {
    let (mut check, mut old) = (with_both_mounts(), shop());
    check.cluster.volumes.insert("shop_files".to_owned());
    let data = transfers(&check, &old, &[], &BTreeSet::new());
    assert_eq!(
        (data.transfers.len(), severities(&data.problems)),
        (1, vec![Severity::Error])
    );
    assert_eq!(
        transfers(&check, &old, &[], &check.cluster.volumes)
            .transfers
            .len(),
        2
    );
    old.board = Some("home-1".to_owned());
    let data = transfers(&check, &old, &[], &BTreeSet::new());
    assert_eq!(
        (data.transfers.len(), severities(&data.problems)),
        (1, vec![Severity::Note])
    );
}

#[test]
fn built_images_and_all_data_get_names() {
    let project = json!({ "services": { "db": { "volumes": [{ "type": "bind", "source": "/srv/shop/db", "target": "/db" }] } } });
    let changes = adapt::changes(&project, &shop(), &[], &|_| false);
    let volumes = json!([
        { "type": "volume", "target": "/files" },
        { "type": "bind", "source": "./old-host/srv/shop/db", "target": "/db", "read_only": false },
    ]);
    assert_eq!(
        changes["services"]["db"],
        json!({ "image": "postgres:17", "volumes": volumes })
    );
    for path in ["old-host/srv/shop/db", "db", "../shop/db", "~/shop/db"] {
        assert_eq!(shop().locate(path).as_deref(), Some("/srv/shop/db"), "{path}");
    }
}

#[test]
fn the_closest_image_is_chosen() {
    let platforms =
        ["amd64", "arm64"].map(|architecture| json!({ "os": "linux", "architecture": architecture }));
    let [same, newest] = ["same", "newest"]
        .map(|digest| json!({ "Descriptor": { "digest": digest }, "Platforms": platforms }));
    let none = Json::Null;
    for (board, answers, expected, weights) in [
        ("amd64", [&same, &newest], Some("same"), vec![]),
        ("amd64", [&none, &newest], Some("sha256:1"), vec![]),
        ("arm64", [&same, &newest], Some("same"), vec![Severity::Question]),
        (
            "arm64",
            [&none, &newest],
            Some("newest"),
            vec![Severity::Question; 2],
        ),
        ("riscv64", [&same, &newest], None, vec![Severity::Error]),
    ] {
        let mut problems = Vec::new();
        let image = images::choose(
            &container("db", ""),
            &Platform::read(board).unwrap(),
            answers,
            &mut problems,
        );
        let chosen = image.and_then(|image| image.copied_id.or(image.digest));
        assert_eq!(
            (chosen.as_deref(), severities(&problems)),
            (expected, weights),
            "{board}"
        );
    }
}

#[test]
fn room_for_data_comes_before_memory() {
    let rooms = [("small", 8, 10_u64), ("large", 1, 100)].map(|(board, memory, card)| Room {
        board: board.to_owned(),
        memory,
        card: card << 30,
        disk: None,
    });
    assert_eq!(choose_board(&rooms, 5 << 30, 0).unwrap(), "small");
    assert_eq!(choose_board(&rooms, 5 << 30, 5 << 30).unwrap(), "large");
    assert!(
        choose_board(&rooms, 100 << 30, 0)
            .unwrap_err()
            .text
            .contains("does not fit")
    );
}

#[test]
fn dependencies_start_first_and_cycles_last() {
    let containers = vec![
        container("web", "db:service_healthy:false"),
        container("loop", "loop"),
        container("db", ""),
    ];
    let old = OldProject { containers, ..shop() };
    let names: Vec<&str> = old
        .start_order()
        .into_iter()
        .flatten()
        .map(Container::name)
        .collect();
    assert_eq!(names, ["db", "web", "loop"]);
}

#[test]
fn a_rebuilt_file_has_only_the_containers_own_settings() {
    let file = rebuild(&shop()).0.file;
    assert!(file.contains("      PRICE: \"$$5\"\n"), "{file}");
    assert!(
        file.contains("volumes:\n  shop_files:\n    name: \"shop_files\"\n"),
        "{file}"
    );
    assert!(!file.contains("PATH") && !file.contains("com.docker"), "{file}");
}

#[test]
fn a_rebuilt_file_has_no_password_and_keeps_shares_and_networks() {
    let mut old = shop();
    old.containers[0].details["Config"]["Env"] = json!(["DB_PASSWORD=correct-horse"]);
    old.containers[0].details["NetworkSettings"]["Networks"] = json!({ "proxy": {} });
    let share = json!({ "Driver": "local", "Options": { "type": "nfs", "device": ":/films" } });
    old.volumes.insert("shop_files".to_owned(), share);

    let (source, _) = rebuild(&old);
    for expected in [
        "DB_PASSWORD: \"${DB_PASSWORD}\"",
        "device: \":/films\"",
        "proxy:\n    external: true",
    ] {
        assert!(source.file.contains(expected), "{}", source.file);
    }
    assert!(!source.file.contains("horse") && source.variables["DB_PASSWORD"].is_secret());
}

fn project_with(environment: &Json, folder: &str) -> Json {
    let volumes = json!([{ "type": "bind", "source": folder, "target": "/db" }]);
    json!({ "services": { "db": { "environment": environment, "volumes": volumes } } })
}

#[test]
fn differences_are_found_in_both_directions() {
    let same = json!({ "PRICE": "$5" });
    for (environment, folder, expected) in [
        (&same, "./db", vec![]),
        (&json!({ "PRICE": "" }), "./db", vec![Severity::Question]),
        (&json!({ "PRICE": null }), "./db", vec![Severity::Question]),
        (
            &json!({ "PRICE": "$5", "NEW": "1" }),
            "./db",
            vec![Severity::Question],
        ),
        (&same, "./old-host/srv/shop/db", vec![]),
        (&same, "./other", vec![Severity::Question]),
        (&same, "/DATA/AppData/config", vec![Severity::Error]),
    ] {
        let found = differences::of_project(&shop(), &project_with(environment, folder), &Source::default());
        assert_eq!(severities(&found), expected, "{environment} {folder}");
    }
}

#[test]
fn a_program_that_was_edited_after_its_start_is_named() {
    for (key, value) in [("user", json!("2000")), ("command", json!(["serve"]))] {
        let mut project = project_with(&json!({ "PRICE": "$5" }), "./db");
        project["services"]["db"][key] = value;

        let found = differences::of_project(&shop(), &project, &Source::default());
        assert!(
            matches!(&found[..], [one] if one.to_string().contains(key)),
            "{found:?}"
        );
    }
}

#[test]
fn a_device_that_no_board_has_is_named_before_the_stop() {
    let stick = json!([{ "source": "/dev/ttyUSB0", "target": "/dev/ttyUSB0" }]);
    let check = checked(&json!({ "image": "postgres:17", "devices": stick }));
    let mut boards = [model::Node::default()];
    assert_eq!(severities(&unplaceable(&boards, &check)), [Severity::Error]);

    boards[0].description.devices = Some(vec!["/dev/ttyUSB0".to_owned()]);
    assert_eq!(unplaceable(&boards, &check), []);
}

#[test]
fn variables_are_recovered_only_where_the_file_is_wrong() {
    let markers =
        [("64301", "AMOUNT"), ("64302", "AppID")].map(|(marker, name)| (marker.to_owned(), name.to_owned()));
    let marked = project_with(&json!({ "PRICE": "$64301" }), "../64302/db");
    let recovered = |as_written: &Json| {
        let found = variables::values_of(&marked, as_written, &markers.clone().into(), &shop());
        json!(found)
    };

    let without = project_with(&json!({ "PRICE": "$" }), "../db");
    assert_eq!(recovered(&without), json!({ "AMOUNT": "5", "AppID": "shop" }));
    let with_defaults = project_with(&json!({ "PRICE": "$5" }), "../shop/db");
    assert_eq!(recovered(&with_defaults), json!({}));
}

#[test]
fn only_active_services_and_their_dependencies_get_replicas() {
    let state = |mut one: Container, state: Json| {
        one.details["State"] = state;
        one
    };
    let ended = |time: &str| json!({ "Running": false, "FinishedAt": format!("2027-01-05T{time}:00Z") });
    let project = json!({ "services": { "web": {}, "setup": {}, "tool": {} } });

    for of_web in [json!({ "Running": true }), ended("12:00")] {
        let containers = vec![
            state(container("web", "setup:service_completed_successfully"), of_web),
            state(container("setup", ""), ended("08:00")),
            state(container("tool", ""), ended("09:00")),
        ];
        let changes = adapt::changes(&project, &OldProject { containers, ..shop() }, &[], &|_| false);
        let is_off = ["web", "setup", "tool"].map(|key| changes["services"][key]["deploy"]["replicas"] == 0);
        assert_eq!(is_off, [false, false, true]);
    }
}
