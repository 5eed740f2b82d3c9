use crate::deployments::{Deployment, decide};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::{APP_LABEL, APP_VERSION_LABEL, App, ServiceRevision, VersionOutcome};
use model::{ConfigSpec, STACK_LABEL, SecretSpec, ServiceSpec, Timestamp};
use plan::Reports;
use rand::SeedableRng as _;
use serde_json::{Value, json};
use state::{Transaction, View};

fn version(number: u32, data: &Value) -> (String, ConfigSpec) {
    let name = format!("shop.version.{number}");
    let spec = json!({
        "Name": name,
        "Labels": { APP_LABEL: "shop", APP_VERSION_LABEL: number.to_string() },
        "Data": BASE64_STANDARD.encode(data.to_string()),
    });
    (name, serde_json::from_value(spec).unwrap())
}

fn secret(name: &str, app: &str) -> (String, SecretSpec) {
    let spec = json!({ "Name": name, "Data": "eA==", "Labels": { APP_LABEL: app } });
    (name.to_owned(), serde_json::from_value(spec).unwrap())
}

fn service(app: &str, secret: &str) -> ServiceSpec {
    let file = json!({ "Name": "password", "UID": "0", "GID": "0" });
    let used = json!({ "SecretID": secret, "SecretName": secret, "File": file });
    let spec = json!({
        "Name": format!("{app}_web"),
        "Labels": { STACK_LABEL: app },
        "Mode": { "Replicated": {} },
        "TaskTemplate": { "ContainerSpec": { "Image": "nginx", "Secrets": [used] } },
    });
    serde_json::from_value(spec).unwrap()
}

fn deploy(view: &View, deployment: Deployment) -> View {
    let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
    let reports = Reports::default();
    let transaction = decide(view, &reports, deployment, Timestamp::UNIX_EPOCH, &mut rng).unwrap();
    view.apply(view.index() + 1, &transaction).unwrap()
}

/// A version with a new password and a new secret file, which replaces an image.
fn with_new_secrets(number: u32) -> Deployment {
    let password = format!("password-{number}");
    let key = format!("key-{number}");
    let data = json!({
        "Variables": { "PASSWORD": { "Kept": password }, "USER": { "Plain": "shop" } },
        "Files": { "key": { "Content": { "Kept": key }, "Executable": false } },
        "Record": { "ReplacedImages": { "shop_web": { "Image": "nginx" } } },
    });
    Deployment {
        version: version(number, &data),
        secrets: vec![secret(&password, "shop"), secret(&key, "shop")],
        ..Deployment::default()
    }
}

fn versions(view: &View) -> Vec<u32> {
    let all = crate::versions::all(view, "shop");
    all.iter().rev().map(|(number, _)| *number).collect()
}

fn has_secret(view: &View, name: &str) -> bool {
    view.secrets().any(|secret| secret.spec.name == name)
}

#[test]
fn ten_versions_stay_with_their_secrets() {
    let view = (1..=12).fold(View::default(), |view, number| {
        deploy(&view, with_new_secrets(number))
    });

    assert_eq!(versions(&view), Vec::from_iter(3..=12));
    assert_eq!(view.secrets().count(), 20);
    assert!(has_secret(&view, "password-3") && has_secret(&view, "key-3"));
}

#[test]
fn failed_attempts_displace_neither_the_working_version_nor_its_images() {
    // A letter for each version, the oldest first: ran, failed or undone.
    let outcomes = (1..)
        .zip("rrufffuuuuuuuuu".chars())
        .map(|(number, letter)| VersionOutcome {
            number,
            has_run: letter == 'r',
            is_undone: letter == 'u',
            is_untried: false,
        });
    let app = App {
        name: "shop".to_owned(),
        outcomes: outcomes.collect(),
        ..App::default()
    };
    let view = View::default().apply(1, Transaction::new().create(app)).unwrap();

    let view = (1..=16).fold(view, |view, number| deploy(&view, with_new_secrets(number)));

    assert_eq!(versions(&view)[..4], [2, 4, 6, 7]);
    assert!(has_secret(&view, "password-2") && !has_secret(&view, "password-5"));
}

#[test]
fn secrets_stay_for_rollbacks_and_for_other_apps() {
    let first = Deployment {
        version: version(1, &json!({})),
        secrets: vec![
            secret("lent", "shop"),
            secret("unused", "shop"),
            secret("foreign", "blog"),
        ],
        services: vec![(None, service("blog", "lent"))],
        ..Deployment::default()
    };
    let mut view = deploy(&View::default(), first);

    // No version names these secrets: only the service does.
    for number in 2..=5 {
        let name = format!("mounted-{number}");
        let replaces = view.service_named("shop_web").map(|old| ServiceRevision {
            id: old.id.clone(),
            version: old.meta.version,
        });
        let next = Deployment {
            version: version(number, &json!({})),
            secrets: vec![secret(&name, "shop")],
            services: vec![(replaces, service("shop", &name))],
            ..Deployment::default()
        };
        view = deploy(&view, next);
    }

    let mut left: Vec<&str> = view.secrets().map(|secret| secret.spec.name.as_str()).collect();
    left.sort_unstable();
    assert_eq!(left, ["foreign", "lent", "mounted-3", "mounted-4", "mounted-5"]);
}

#[test]
fn a_version_that_cannot_be_read_keeps_all_secrets() {
    let later = Deployment {
        version: version(
            1,
            &json!({ "Variables": { "PASSWORD": { "InVault": "password" } } }),
        ),
        secrets: vec![secret("password", "shop")],
        ..Deployment::default()
    };

    let view = deploy(&deploy(&View::default(), later), with_new_secrets(2));

    assert!(has_secret(&view, "password"));
}

#[test]
fn nothing_goes_while_an_update_may_go_back() {
    let view = (1..=10).fold(View::default(), |view, number| {
        deploy(&view, with_new_secrets(number))
    });
    let spec = management::OperationSpec::UpdateApp(management::UpdateApp::default());
    let mut update = management::Operation::new("o1".into(), spec, "update shop", Timestamp::UNIX_EPOCH);
    update.status.app.get_or_insert_default().change = Some(management::AppChange {
        app: "shop".to_owned(),
        ..management::AppChange::default()
    });
    let view = view
        .apply(view.index() + 1, Transaction::new().create(update))
        .unwrap();

    let view = deploy(&view, with_new_secrets(11));

    assert_eq!(versions(&view), Vec::from_iter(1..=11));
}
