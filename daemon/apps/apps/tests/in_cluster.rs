//! Plans that depend on what the cluster has: its boards' systems, and an app's earlier data.
#![allow(clippy::unwrap_used)]

use bramble_apps::{self as apps, Check, Loader, Severity, Source, ready};
use client::ApiClient;
use http::{Method, Uri};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// A cluster that lists these objects, and records deletions and the starts of removals. `tests/e2e` has real ones.
#[derive(Default)]
struct Cluster {
    lists: BTreeMap<&'static str, Value>,
    deleted: Arc<Mutex<Vec<String>>>,
}

impl Cluster {
    fn client(&self) -> ApiClient {
        let (lists, deleted) = (self.lists.clone(), self.deleted.clone());
        let answer = async move |method: Method, uri: Uri| {
            let (route, query) = (uri.path(), uri.query().unwrap_or_default());
            let mut deleted = deleted.lock().unwrap();
            if route.ends_with("/remove") {
                deleted.push(uri.to_string());
                return String::new();
            }
            deleted.extend((method == Method::DELETE).then(|| uri.to_string()));
            let is_gone = deleted.iter().any(|path| path.starts_with(route));
            let is_filtered = route == "/configs" && !query.contains(apps::APP_LABEL);
            let list = lists.get(route).filter(|_| !is_gone && !is_filtered);
            list.unwrap_or(&json!([])).to_string()
        };
        ApiClient::in_process(
            axum::Router::new().fallback(answer),
            model::AccessRole::Admin,
            "a test",
        )
    }

    fn with(mut self, path: &'static str, list: Value) -> Self {
        self.lists.insert(path, list);
        self
    }

    async fn check(&self, name: &str, source: Source) -> Check {
        let loader = Loader::unconfined().with_program(lab::packages::compose().unwrap());
        apps::check(&self.client(), &loader, name, source).await.unwrap()
    }

    /// The plan's mounts and the problems of a service with these mounts.
    async fn mounts(&self, mounts: &str) -> String {
        let source = Source {
            file: format!("services:\n  web:\n    image: nginx\n    volumes: [{mounts}]\n"),
            ..Source::default()
        };
        let check = self.check("a", source).await;
        let changes = check.plan.iter().flat_map(|step| &step.changes);
        let mounts =
            changes.filter_map(|change| Some(format!("{}: {}\n", change.what, change.new.as_ref()?)));
        let problems = check.problems.iter();
        mounts
            .chain(problems.map(|problem| format!("{:?}: {problem}\n", problem.severity)))
            .collect()
    }
}

fn pi() -> Value {
    json!({ "Description": { "Engine": { "Labels": { "bramble.system": "1" } } } })
}

fn pis() -> Cluster {
    Cluster::default().with("/nodes", json!([pi(), pi()]))
}

fn pi_and_nas() -> Cluster {
    Cluster::default().with("/nodes", json!([pi(), {}]))
}

/// The only service of an app, with one mount.
fn service(app: &str, mount: &Value) -> Value {
    json!([{ "ID": "s", "Spec": {
        "Name": format!("{app}_web"),
        "Labels": { "com.docker.stack.namespace": app },
        "TaskTemplate": { "ContainerSpec": { "Image": "nginx", "Mounts": [mount] } },
    } }])
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_folder_that_the_image_cannot_keep_becomes_a_volume() {
    let plan = pis()
        .mounts("'/mnt/media/:/a', '/var/lib/postgres:/b', '/data/c:/c', '/etc/localtime:/d:ro', '/etc/e:/e'")
        .await;
    for part in [
        "mount /a: volume folder_mnt.media",
        "mount /b: volume folder_var.lib.postgres",
        "mount /c: the board's /data/c",
        "mount /d: the board's /etc/localtime",
        "mount /e: the board's /etc/e",
        "Warning: line 4: web: /etc/e is a path on the service's board",
    ] {
        has(&plan, part);
    }
    let file = pis().mounts("'/srv/site.conf:/site.conf'").await;
    has(&file, "Error: line 4: web: no board can have /srv/site.conf");
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_folder_may_be_on_a_machine_with_another_system() {
    let plan = pi_and_nas().mounts("'/mnt/media:/a'").await;
    has(&plan, "mount /a: the board's /mnt/media");
    has(&plan, "Warning: line 4: web: /mnt/media is a path");
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_folder_keeps_its_data_when_boards_come_and_go() {
    let volumes = json!({ "Volumes": [{ "Name": "pi-1/folder_mnt.media" }] });
    let after_a_nas_joined = pi_and_nas().with("/volumes", volumes);
    has(
        &after_a_nas_joined.mounts("'/mnt/media:/a'").await,
        "mount /a: volume folder_mnt.media",
    );
    let bind = json!({ "Type": "bind", "Source": "/mnt/media/", "Target": "/old" });
    let after_it_left = pis().with("/services", service("a", &bind));
    has(
        &after_it_left.mounts("'/mnt/media:/a'").await,
        "mount /a: the board's /mnt/media",
    );
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_ready_app_does_not_part_an_app_of_its_name_from_its_data() {
    let filled = ready::find("gitea")
        .unwrap()
        .fill(&BTreeMap::new(), None)
        .unwrap();
    for mount in [
        json!({ "Type": "volume", "Source": "gitea_mine", "Target": "/data" }),
        json!({ "Type": "bind", "Source": "/data/gitea_mine", "Target": "/data" }),
    ] {
        let cluster = Cluster::default().with("/services", service("gitea", &mount));
        let mut check = cluster.check("gitea", filled.source.clone()).await;
        check.refuse_abandoning_data();
        assert!(!check.is_ready(), "{mount}");
        assert_eq!(check.problems[0].severity, Severity::Error);
        has(&check.problems[0].text, "gitea_mine");
    }
}

#[tokio::test]
async fn secrets_stay_as_long_as_data_may_need_them() {
    let volume = json!({ "Type": "volume", "Source": "external", "Target": "/a" });
    let folder = json!({ "Type": "bind", "Source": "/data/db", "Target": "/a" });
    let memory = json!({ "Type": "tmpfs", "Target": "/a" });
    for (services, is_forgotten) in [
        (service("a", &volume), false),
        (service("a", &folder), false),
        // It was removed before, and the board with its volume is down.
        (json!([]), false),
        (service("a", &memory), true),
    ] {
        let cluster = Cluster::default()
            .with("/services", services)
            .with("/configs", json!([{ "ID": "version" }]));
        apps::start_removal(&cluster.client(), "a", false, &[])
            .await
            .unwrap();
        let asked = cluster.deleted.lock().unwrap().join(" ");
        assert!(asked.starts_with("/bramble/applications/a/remove?"), "{asked}");
        assert_eq!(asked.ends_with("forget=1"), is_forgotten, "{asked}");
    }
}

/// The config of the version that deploying a source stores in an empty cluster.
async fn version_of(loader: &Loader, source: Source) -> Value {
    let sent = Arc::new(Mutex::new(Value::Null));
    let kept = sent.clone();
    let answer = async move |body: String| {
        if let Ok(deployment) = serde_json::from_str::<Value>(&body)
            && deployment["Version"].is_object()
        {
            *kept.lock().unwrap() = json!({ "Spec": deployment["Version"] });
        }
        "[]"
    };
    let api = ApiClient::in_process(
        axum::Router::new().fallback(answer),
        model::AccessRole::Admin,
        "a test",
    );
    // The leader reviews the very deployment that it would get.
    let check = apps::check(&api, loader, "a", source).await.unwrap();
    assert!(check.is_ready(), "{:?}", check.problems);
    sent.lock().unwrap().take()
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_version_of_a_newer_compose_is_deployed_with_an_older_one() {
    let Some(newer) = lab::packages::current_compose().unwrap() else {
        return;
    };
    let mut source = Source {
        file: "services:\n  web:\n    image: nginx\n    pull_policy: daily\n    volumes: [./data:/data]\n"
            .to_owned(),
        ..Source::default()
    };
    let newer = Loader::unconfined().with_program(newer);
    let cluster = Cluster::default().with("/configs", json!([version_of(&newer, source.clone()).await]));
    let plan = apps::preview(&newer, "a", source.clone()).await.unwrap().plan;

    let older = Loader::unconfined().with_program(lab::packages::compose().unwrap());
    let choices = apps::Choices {
        goes_back_to: Some(1),
        ..apps::Choices::default()
    };
    let back = apps::check_with(&cluster.client(), &older, "a", source.clone(), choices)
        .await
        .unwrap();
    assert_eq!(back.plan, plan, "{:?}", back.problems);

    let again = cluster.check("a", source.clone()).await;
    assert_eq!(again.plan, plan, "{:?}", again.problems);
    has(&format!("{:?}", again.problems), "the plan is that of version 1");

    source.file.push_str("    user: nobody\n");
    let edited = cluster.check("a", source).await;
    assert!(!edited.is_ready());
    has(
        &format!("{:?}", edited.problems),
        "on a computer with the newer Compose",
    );
}
