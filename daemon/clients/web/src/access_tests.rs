use super::*;
use axum::http::HeaderValue;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::{FutureExt as _, StreamExt as _};
use serde_json::{Value, json};
use std::future::ready;

const FROM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

/// An Engine API whose cluster has these labels.
fn engine_api(labels: &Value, cluster: &str) -> Router {
    let info = json!({ "Swarm": { "Cluster": { "Spec": { "Labels": labels } } } });
    let report = json!({ "Name": "kitchen", "Cluster": cluster });
    let answer = |answer: Value| get(move || ready(Json(answer.clone())));
    Router::new()
        .route("/info", answer(info))
        .route("/bramble/board", answer(report))
}

fn access(labels: Value, cluster: &str) -> Access {
    access_by(engine_api(&labels, cluster))
}

/// Access to a cluster that takes other labels, and the last ones that it took. Like a worker, the board does not know them at once.
fn changeable(labels: &Value) -> (Access, Arc<Mutex<Value>>) {
    let cluster = json!({ "Version": { "Index": 7 }, "Spec": { "Labels": labels } });
    let taken = Arc::new(Mutex::new(Value::Null));
    let last = taken.clone();
    let update = move |Json(mut spec): Json<Value>| {
        *last.lock() = spec["Labels"].take();
        ready(())
    };
    let engine_api = engine_api(labels, "home")
        .route("/swarm", get(move || ready(Json(cluster.clone()))))
        .route("/swarm/update", post(update));
    (access_by(engine_api), taken)
}

/// The settings of the board `kitchen` in the cluster `home`.
pub(crate) fn settings() -> Settings {
    Settings {
        manual: "absent".into(),
        cluster: Some("home".to_owned()),
        join_key: watch::channel(Some(Hidden::new("key".to_owned()))).1,
        kept_key: Arc::new(|_| None),
        title: Arc::new(|| None),
        hostname: "kitchen".to_owned(),
        run_dir: std::env::temp_dir(),
        state_dir: std::env::temp_dir().join("bramble-web-tests"),
        socket: "/nonexistent".into(),
        authority: tokio::sync::watch::channel(None).1,
        record: Arc::new(drop),
    }
}

fn access_by(router: Router) -> Access {
    Access::new(
        settings(),
        &ApiClient::in_process(router, AccessRole::View, "a test"),
    )
    .unwrap()
}

fn bearer(token: &str) -> HeaderMap {
    let value = HeaderValue::from_str(&format!("Bearer {token}")).unwrap();
    [(header::AUTHORIZATION, value)].into_iter().collect()
}

#[tokio::test]
async fn the_first_password_lets_in_until_another_is_chosen() {
    let first = password::first(&Hidden::new("key".to_owned())).reveal().clone();
    let before = access(json!({}), "home");
    let token = before.sign_in(first.clone(), FROM).await.unwrap();
    assert_eq!(before.role(&bearer(&token)).await, Ok(AccessRole::Admin));
    let record = password::record(&Hidden::new("correct horse".to_owned())).unwrap();
    let after = access(json!({ "bramble.web_password": record }), "home");
    assert!(matches!(
        after.role(&bearer(&token)).await,
        Err(Error::Unauthorized(_))
    ));
    assert!(matches!(
        after.sign_in(first, FROM).await,
        Err(Error::Unauthorized(_))
    ));
    assert!(after.sign_in("correct horse".to_owned(), FROM).await.is_ok());
}

#[tokio::test]
async fn each_role_has_its_own_password() {
    let record = |password: &str| password::record(&Hidden::new(password.to_owned())).unwrap();
    let label = model::settings::password(AccessRole::View).label.to_owned();
    let with = access(json!({ (label): record("only looking") }), "home");
    let token = with.sign_in("only looking".to_owned(), FROM).await.unwrap();
    assert_eq!(with.role(&bearer(&token)).await, Ok(AccessRole::View));
    // It ends with that password, and one role's session is no other's.
    let without = access(json!({}), "home");
    for token in [token.clone(), token.replace("view", "admin")] {
        assert!(without.role(&bearer(&token)).await.is_err());
        assert_ne!(with.role(&bearer(&token)).await, Ok(AccessRole::Admin));
    }
}

#[tokio::test]
async fn the_cards_cluster_is_known_in_any_letter_case() {
    let first = password::first(&Hidden::new("key".to_owned())).reveal().clone();
    assert!(access(json!({}), "Home").sign_in(first, FROM).await.is_ok());
}

#[tokio::test]
async fn the_key_of_another_cluster_lets_nobody_in() {
    let first = password::first(&Hidden::new("key".to_owned())).reveal().clone();
    let refused = access(json!({}), "other").sign_in(first, FROM).await.unwrap_err();
    assert!(refused.to_string().contains("bramble password"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn who_guesses_has_to_wait() {
    let access = access(json!({}), "home");
    let mut last = None;
    for _ in 0..6 {
        last = access.sign_in("guess".to_owned(), FROM).await.err();
    }
    assert!(
        matches!(&last, Some(Error::Forbidden(text)) if text.contains("try again")),
        "{last:?}"
    );
    assert!(access.role(&HeaderMap::new()).await.is_err());
}

#[tokio::test]
async fn an_owner_does_not_queue_behind_addresses_that_guess() {
    let access = access(json!({}), "home");
    let first = password::first(&Hidden::new("key".to_owned())).reveal().clone();
    // Four guesses from each of five addresses, then the owner.
    let guesses = (0..20).map(|number| ("guess".to_owned(), IpAddr::from([192, 0, 2, number / 4])));
    let attempts = guesses.chain([(first, FROM)]);
    let attempts = attempts.map(|(password, from)| access.sign_in(password, from));
    let mut attempts: futures::stream::FuturesUnordered<_> = attempts.collect();
    // All attempts queue before the first check begins.
    let checking = access.checking.lock().await;
    assert_eq!(attempts.next().now_or_never(), None);
    drop(checking);
    // Each address gets one check. Its other guesses wait in the second queue, which stands still.
    let _retrying = access.retrying.lock().await;
    let outcomes: Vec<_> = attempts.take(6).collect().await;
    assert_eq!(outcomes.iter().filter(|outcome| outcome.is_ok()).count(), 1);
}

#[tokio::test]
async fn a_lesser_password_gives_no_more_guesses() {
    let record = password::record(&Hidden::new("only looking".to_owned())).unwrap();
    let access = access(
        json!({ (model::settings::password(AccessRole::View).label.to_owned()): record }),
        "home",
    );
    let before = Instant::now();
    for (password, lets_in) in [
        ("guess", false),
        ("guess", false),
        ("only looking", true),
        ("guess", false),
        ("guess", false),
        ("guess", false),
    ] {
        let answer = access.sign_in(password.to_owned(), FROM).await;
        assert_eq!(answer.is_ok(), lets_in, "{answer:?}");
    }
    assert!(access.guesses.lock().wait(FROM, before).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_guess_counts_even_if_nobody_waits_for_the_answer() {
    let record = password::record(&Hidden::new("correct horse".to_owned())).unwrap();
    let access = access(json!({ "bramble.web_password": record }), "home");
    let guess = || access.sign_in("guess".to_owned(), FROM);
    assert!(matches!(guess().await, Err(Error::Unauthorized(_))));
    for _ in 0..4 {
        assert_eq!(guess().now_or_never(), None);
        // Until that one was looked at.
        drop(access.checking.lock().await);
    }
    assert!(matches!(guess().await, Err(Error::Forbidden(_))));
}

fn change(role: &str, old: &str, new: &str) -> NewPassword {
    let [password, new, again] = [old, new, new].map(|text| Hidden::new(text.to_owned()));
    NewPassword {
        role: role.to_owned(),
        password,
        new,
        again,
    }
}

#[tokio::test(start_paused = true)]
async fn administrators_change_passwords_by_their_own() {
    let first = password::first(&Hidden::new("key".to_owned())).reveal().clone();
    let record = password::record(&Hidden::new("only looking".to_owned())).unwrap();
    let view = model::settings::password(AccessRole::View).label.to_owned();
    let (access, taken) = changeable(&json!({ (view.as_str()): record }));
    let admin = bearer(&access.sign_in(first.clone(), FROM).await.unwrap());
    let guest = bearer(&access.sign_in("only looking".to_owned(), FROM).await.unwrap());

    let mut mistyped = change("admin", &first, "battery staple");
    mistyped.again = Hidden::default();
    for (who, wrong, said) in [
        (&admin, mistyped, "do not match"),
        (
            &admin,
            change("admin", "only looking", "battery staple"),
            "Wrong password",
        ),
        (&admin, change("admin", &first, "short"), "10 to 256"),
        (&admin, change("admin", &first, "only looking"), "Another role"),
        (&admin, change("view", &first, &first), "Another role"),
        (&admin, change("root", &first, "battery staple"), "Unknown role"),
        // Others have this password too.
        (
            &guest,
            change("view", "only looking", "battery staple"),
            "Only administrators",
        ),
        (
            &guest,
            change("view", &first, "battery staple"),
            "Only administrators",
        ),
    ] {
        let refused = access.change_password(who, FROM, wrong).await.unwrap_err().error;
        assert!(refused.to_string().contains(said), "{refused}");
    }
    assert_eq!(*taken.lock(), Value::Null);

    for (role, new, is_own) in [
        ("view", "looking only", false),
        ("deploy", "starts things", false),
        ("admin", "battery staple", true),
    ] {
        let form = change(role, &first, new);
        assert_eq!(access.change_password(&admin, FROM, form).await, Ok(is_own));
        let label = model::settings::password(AccessRole::parse(role).unwrap())
            .label
            .to_owned();
        let now = taken.lock()[label.as_str()].clone();
        assert!(now.is_string() && now != record, "{now}");
        let token = access.sign_in(new.to_owned(), FROM).await.unwrap();
        assert_eq!(
            access.role(&bearer(&token)).await.ok(),
            AccessRole::parse(role),
            "{role}"
        );
    }
    for old in [&guest, &admin] {
        assert!(access.role(old).await.is_err());
    }
}

#[tokio::test]
async fn a_new_join_key_ends_all_sessions_and_the_first_password() {
    let [old, new] = ["old", "new"].map(|key| Hidden::new(key.to_owned()));
    let record = password::record(&Hidden::new("only looking".to_owned())).unwrap();
    let engine_api = engine_api(
        &json!({ (model::settings::password(AccessRole::View).label.to_owned()): record }),
        "home",
    );
    let (keys, join_key) = watch::channel(Some(old.clone()));
    let settings = Settings {
        join_key,
        ..settings()
    };
    let access = Access::new(
        settings,
        &ApiClient::in_process(engine_api, AccessRole::View, "a test"),
    )
    .unwrap();
    let first = |key: &Hidden<String>| password::first(key).reveal().clone();
    let admin = access.sign_in(first(&old), FROM).await.unwrap();
    let viewer = access.sign_in("only looking".to_owned(), FROM).await.unwrap();
    keys.send_replace(Some(new.clone()));
    for token in [admin, viewer] {
        assert!(access.role(&bearer(&token)).await.is_err());
    }
    assert!(access.sign_in(first(&new), FROM).await.is_ok());
    assert!(access.sign_in(first(&old), FROM).await.is_err());
}
