use crate::cluster::ClusterState;
use crate::lookups::Query;
use crate::place::link;
use crate::view::tests::shown;
use model::{AccessRole, Condition, ConditionKind, Subject};
use serde_json::{Value, json};

/// Every name in the test's cluster.
const EVIL: &str = "\"><script>";

fn service(replicas: u64) -> Value {
    let container = json!({ "Image": EVIL, "Env": [EVIL], "Mounts": [{ "Source": EVIL, "Target": EVIL }] });
    json!({ "Name": EVIL, "Mode": { "Replicated": { "Replicas": replicas } }, "TaskTemplate": { "ContainerSpec": container } })
}

fn state() -> ClusterState {
    let mut operation = crate::operations::tests::operation("o1", 0, management::OperationState::Running);
    EVIL.clone_into(&mut operation.title);
    let route = json!({ "Name": EVIL, "Service": EVIL, "ServiceID": "s1", "Certificate": { "Issuer": EVIL, "Error": EVIL } });
    ClusterState {
        nodes: serde_json::from_value(
            json!([{ "ID": "n1", "Description": { "Hostname": EVIL }, "Status": { "State": "ready" } }]),
        )
        .unwrap(),
        services: serde_json::from_value(json!([{ "ID": "s1", "Spec": service(1) }])).unwrap(),
        containers: serde_json::from_value(
            json!([{ "Id": "c1", "Names": ["/box"], "Image": EVIL, "State": "running" }]),
        )
        .unwrap(),
        conditions: vec![
            Condition::new(ConditionKind::VolumeFull, EVIL)
                .advise(EVIL)
                .about(Subject::volume(EVIL)),
        ],
        operations: vec![operation],
        floating: serde_json::from_value(json!({ "Setting": "10.0.0.50", "Holder": { "Hostname": EVIL } }))
            .unwrap(),
        https: serde_json::from_value(json!({ "Routes": [route], "Authority": {} })).unwrap(),
        ..ClusterState::default()
    }
}

fn answer(query: &Query) -> Option<Value> {
    let volume = json!({ "Name": EVIL, "Driver": "local", "Status": { "Board": EVIL } });
    let backup =
        json!({ "Spec": { "Name": "bramble-backup", "Labels": { "bramble.backup.repository": EVIL } } });
    let version = |number: u32, file: &str| {
        let source = apps::Source {
            file: file.to_owned(),
            ..apps::Source::default()
        };
        json!({ "number": number, "created_at": model::Timestamp::UNIX_EPOCH, "source": source, "author": EVIL, "outcome": "Ran" })
    };
    let listing = json!({ "Store": EVIL, "Name": EVIL, "Title": EVIL, "Summary": EVIL });
    Some(match query {
        Query::Catalog(..) => json!({ "Apps": [listing], "Total": 1000 }),
        Query::Ready(_) => {
            let entry = json!({ "Listing": listing, "Description": EVIL, "File": EVIL, "Docs": "javascript:alert(1)" });
            let entry: management::catalog::CatalogEntry = serde_json::from_value(entry).unwrap();
            json!(apps::ready::Ready::from(entry))
        }
        Query::Versions(_) => json!([version(2, EVIL), version(1, "")]),
        Query::Removed => json!([EVIL]),
        Query::BackupSheet => json!(EVIL),
        Query::Snapshots(..) => json!([{ "Id": "b1", "Path": format!("/volumes/{EVIL}"), "Host": EVIL }]),
        Query::Folder(..) => {
            json!({ "Entries": [{ "Name": EVIL, "Kind": "file" }, { "Name": EVIL, "Kind": "folder" }] })
        }
        Query::Api(path) | Query::Slow(path) => match path.split('?').next()? {
            "/volumes" => json!({ "Volumes": [volume] }),
            "/secrets" => json!([backup, { "Spec": { "Name": EVIL } }]),
            "/bramble/disks" => {
                json!({ "Disks": [{ "Model": EVIL, "State": "unused", "Contents": [EVIL], "Consent": "c" }] })
            }
            path if path.contains("/files/") => {
                let entries = json!([{ "Name": EVIL, "Kind": "file" }, { "Name": EVIL, "Kind": "link" }]);
                json!({ "Entry": { "Kind": "folder" }, "Entries": entries, "Next": EVIL })
            }
            "/bramble/stores" => {
                json!([{ "Name": EVIL, "Url": EVIL, "Error": EVIL, "Skipped": [{ "Name": EVIL, "Reason": EVIL }] }])
            }
            "/bramble/ups" => json!({ "Address": EVIL, "User": EVIL, "Reading": { "Status": EVIL } }),
            "/bramble/shares" => {
                json!([{ "Name": "films", "Address": EVIL, "User": EVIL, "Options": EVIL, "Users": [EVIL], "Faults": { EVIL: { "Text": EVIL } } }])
            }
            "/bramble/alerts" => json!({ "Targets": [{ "Name": EVIL, "Server": EVIL }] }),
            "/bramble/usage" => json!({ "Boards": [{ "Name": EVIL }], "Apps": [{ "Name": EVIL }] }),
            "/bramble/usage/history" => {
                let series = json!({ "Kind": "app", "Name": EVIL, "Measure": "memory", "Values": [u64::MAX, null, 0] });
                json!({ "Series": [series], "Warnings": [EVIL] })
            }
            "/bramble/history" => json!({ "Entries": [{ "Name": EVIL, "Message": EVIL }] }),
            _ => return None,
        },
        Query::Text(..) => json!(EVIL),
    })
}

/// Places with names in them, each with the least role that sees it.
const PLACES: [(AccessRole, &[&str]); 28] = [
    (AccessRole::Admin, &["files", EVIL, EVIL]),
    (AccessRole::View, &["apps"]),
    (AccessRole::View, &["apps", EVIL]),
    (AccessRole::View, &["apps", "box"]),
    (AccessRole::View, &["apps", EVIL, "log"]),
    (AccessRole::Deploy, &["apps", EVIL, "file"]),
    (AccessRole::Deploy, &["apps", EVIL, "versions"]),
    (AccessRole::Deploy, &["apps", EVIL, "settings"]),
    (AccessRole::Admin, &["apps", EVIL, "shell", "c1"]),
    (AccessRole::Deploy, &["add"]),
    (AccessRole::Deploy, &["add", "search", EVIL, "2", EVIL]),
    (AccessRole::Deploy, &["add", "ready", EVIL, EVIL]),
    (AccessRole::Deploy, &["add", "stores"]),
    (AccessRole::View, &["boards", "n1"]),
    (AccessRole::View, &["boards", "n1", "week"]),
    (AccessRole::View, &["boards", "usage"]),
    (AccessRole::View, &["apps", EVIL, "usage", "month"]),
    (AccessRole::View, &["storage"]),
    (AccessRole::View, &["storage", EVIL]),
    (AccessRole::View, &["storage", "films"]),
    (AccessRole::View, &["backups"]),
    (AccessRole::Admin, &["backups", "key"]),
    (AccessRole::Admin, &["backups", "volume", EVIL]),
    (AccessRole::View, &["activity"]),
    (AccessRole::View, &["activity", "operation", "o1"]),
    (AccessRole::View, &["settings", "alerts"]),
    (AccessRole::View, &["settings", "ups"]),
    (AccessRole::View, &["settings", "secrets"]),
];

fn main_of(state: &ClusterState, role: AccessRole, place: &[&str]) -> String {
    let page = shown(state, role, &link(place)[1..], answer);
    assert!(
        !page.contains("<script") && !page.contains("javascript:"),
        "{page}"
    );
    page.split_once("<main>").unwrap().1.to_owned()
}

#[test]
fn names_are_text_in_every_place_and_viewers_have_no_forms() {
    for (least, place) in PLACES.into_iter().chain([(AccessRole::View, &["settings"][..])]) {
        for role in [AccessRole::View, AccessRole::Deploy, AccessRole::Admin] {
            let main = main_of(&state(), role, place);
            assert_eq!(
                main.contains("&lt;script&gt;"),
                role >= least,
                "{place:?} as {role}: {main}"
            );
            assert!(
                role > AccessRole::View || !main.contains("<form"),
                "{place:?}: {main}"
            );
        }
    }
}

#[test]
fn a_service_starts_with_as_many_replicas_as_it_had() {
    for (now, before, replicas, button) in [(3, 1, 0, "Stop"), (0, 3, 3, "Start"), (0, 0, 1, "Start")] {
        let services = json!([{ "ID": "s1", "Spec": service(now), "PreviousSpec": service(before) }]);
        let state = ClusterState {
            services: serde_json::from_value(services).unwrap(),
            ..state()
        };
        let main = main_of(&state, AccessRole::Deploy, &["apps", EVIL]);
        assert!(
            main.contains(&format!("name=\"value\" value=\"{replicas}\"")),
            "{main}"
        );
        assert!(main.contains(&format!("value=\"scale\">{button}")), "{main}");
    }
}

#[test]
fn only_a_board_that_is_down_can_be_removed() {
    for (status, labels, is_lost) in [
        ("down", json!({}), true),
        ("ready", json!({}), false),
        ("down", json!({ "bramble.updating": "active" }), false),
    ] {
        let nodes = json!([{ "ID": "n1", "Status": { "State": status }, "Spec": { "Labels": labels } }]);
        let state = ClusterState {
            nodes: serde_json::from_value(nodes).unwrap(),
            ..state()
        };
        let main = main_of(&state, AccessRole::Admin, &["boards", "n1"]);
        assert_eq!(
            (
                main.contains("value=\"remove\""),
                main.contains("value=\"restart\"")
            ),
            (is_lost, !is_lost),
            "{main}"
        );
    }
}

#[test]
fn a_standby_without_its_manager_offers_the_takeover() {
    let state = ClusterState {
        silence: Some("no leader".to_owned()),
        conditions: vec![Condition::new(ConditionKind::ManagerLost, "lost")],
        ..ClusterState::default()
    };
    let main = main_of(&state, AccessRole::Admin, &["apps"]);
    assert!(
        main.contains("#/boards/takeover") && !main.contains("No apps yet"),
        "{main}"
    );
    let status =
        |_: &Query| Some(json!({ "Standby": true, "Manager": "home-1", "Outdated": ["db is behind."] }));
    let form = shown(&state, AccessRole::Admin, "/boards/takeover", status);
    for part in [
        "home-1 must be switched off",
        "name=\"outdated\" required>db is behind.",
    ] {
        assert!(form.contains(part), "{part} in {form}");
    }
}
