use super::*;
use axum::extract::{Path, RawQuery};
use axum::http::StatusCode;
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use model::AccessRole;
use std::future::ready;
use std::sync::{Arc, Mutex};

/// The id of the old container.
const OLD: &str = "0123456789abcdef";

/// A data base that was made by `docker run -e A=b -p 5432:5432 --restart on-failure:3 postgres:16`.
fn old() -> Value {
    json!({
        "Id": OLD, "Name": "/db", "Image": "sha256:00", "State": { "Running": true },
        "Config": {
            "Hostname": "0123456789ab", "Env": ["A=b", "PATH=/bin"], "Cmd": ["postgres"], "Entrypoint": ["/entry"],
            "Image": "postgres:16", "Volumes": { "/data": {} }, "Labels": { "own": "1", "image": "1" },
            "ExposedPorts": { "5432/tcp": {} }, "StopSignal": "SIGINT", "User": "",
        },
        "HostConfig": {
            "Binds": null, "NetworkMode": "bridge", "PortBindings": { "5432/tcp": [{ "HostPort": "5432" }] },
            "RestartPolicy": { "Name": "on-failure", "MaximumRetryCount": 3 },
        },
        "NetworkSettings": { "Networks": { "bridge": { "IPAddress": "172.30.0.5", "MacAddress": "02:42:ac:1e:00:05" } } },
        "Mounts": [{ "Type": "volume", "Name": "c0ffee", "Destination": "/data", "RW": true }],
    })
}

/// The settings of its image.
fn old_image() -> Value {
    json!({
        "Env": ["PATH=/bin"], "Cmd": ["postgres"], "Entrypoint": ["/entry"], "Volumes": { "/data": {} },
        "Labels": { "image": "1" }, "ExposedPorts": { "5432/tcp": {} }, "StopSignal": "SIGINT",
    })
}

fn anew(change: impl FnOnce(&mut Value)) -> Value {
    let mut shown = old();
    change(&mut shown);
    let (shown, image) = (
        serde_json::from_value(shown).unwrap(),
        serde_json::from_value(old_image()).unwrap(),
    );
    serde_json::to_value(request(shown, &image, "postgres:17")).unwrap()
}

#[test]
fn what_its_user_asked_for_stays_and_what_its_image_says_goes() {
    let asked = json!({
        "Env": ["A=b"], "Image": "postgres:17", "Labels": { "own": "1" }, "ExposedPorts": {}, "Volumes": {},
        "HostConfig": {
            "Binds": ["c0ffee:/data"], "NetworkMode": "bridge",
            "PortBindings": { "5432/tcp": [{ "HostPort": "5432" }] },
            "RestartPolicy": { "Name": "on-failure", "MaximumRetryCount": 3 },
        },
        "NetworkingConfig": { "EndpointsConfig": { "bridge": {} } },
    });
    let same = |one: &Value, other: &Value| {
        let read = |value: &Value| serde_json::from_value::<CreateRequest>(value.clone()).unwrap();
        assert_eq!(read(one), read(other));
    };
    same(&anew(|_| {}), &asked);
    let own = anew(|shown| {
        shown["Config"]["Hostname"] = "db".into();
        shown["Config"]["Cmd"] = json!(["postgres", "-c", "fsync=on"]);
    });
    assert_eq!(
        (&own["Hostname"], &own["Cmd"][2]),
        (&json!("db"), &json!("fsync=on"))
    );
}

#[test]
fn volumes_stay_whoever_named_them() {
    for (host, binds) in [
        (
            json!({ "Binds": ["files:/data/:ro"] }),
            json!(["files:/data/:ro"]),
        ),
        (json!({ "Binds": ["/data"] }), json!(["c0ffee:/data"])),
        (
            json!({ "Mounts": [{ "Type": "volume", "Target": "/data" }] }),
            json!(["c0ffee:/data"]),
        ),
        (
            json!({ "Mounts": [{ "Type": "volume", "Source": "files", "Target": "/data" }] }),
            Value::Null,
        ),
    ] {
        let request = anew(|shown| shown["HostConfig"] = host.clone());
        assert_eq!(request["HostConfig"]["Binds"], binds, "{host}");
    }
    // By `docker run --volume /data/`.
    let request = anew(|shown| shown["Config"]["Volumes"] = json!({ "/data/": {} }));
    assert_eq!(request["HostConfig"]["Binds"], json!(["c0ffee:/data"]));
    assert!(request["Volumes"].get("/data/").is_none(), "{request}");
}

async fn create(RawQuery(query): RawQuery, Json(request): Json<Value>) -> (StatusCode, Json<Value>) {
    assert_eq!(query.as_deref(), Some("name=db-new"));
    assert_eq!(request["Image"], "postgres:17@sha256:11");
    (
        StatusCode::CREATED,
        Json(json!({ "Id": "new", "Warnings": ["No backup."] })),
    )
}

/// An Engine API with the old container; the new one is in this state. It notes what it is asked for, and refuses first in these ways.
fn engine(
    old: Value,
    new: Value,
    others: Value,
    refusals: &'static [u16],
) -> (ApiClient, Arc<Mutex<Vec<String>>>) {
    let asked = Arc::new(Mutex::new(Vec::new()));
    let refusals = Arc::new(Mutex::new(refusals.iter().copied()));
    let inspect = move |Path(id): Path<String>| {
        ready(Json(match id == OLD {
            true => old.clone(),
            false => new.clone(),
        }))
    };
    let removals = asked.clone();
    let remove = move |Path(id): Path<String>| {
        removals.lock().unwrap().push(format!("remove {id}"));
        ready(StatusCode::NO_CONTENT)
    };
    let actions = asked.clone();
    let act = move |Path((id, what)): Path<(String, String)>, RawQuery(query): RawQuery, body: String| {
        let body: Value = serde_json::from_str(&body).unwrap_or_default();
        let policy = body["RestartPolicy"]["Name"].as_str().map(str::to_owned);
        let more = query.or(policy).unwrap_or_default();
        let text = format!("{what} {id} {more}");
        actions.lock().unwrap().push(text.trim_end().to_owned());
        let refusal = refusals.lock().unwrap().next();
        ready(refusal.map_or(StatusCode::NO_CONTENT, |code| StatusCode::from_u16(code).unwrap()))
    };
    let image = json!({ "Config": old_image(), "RepoDigests": ["postgres@sha256:10"] });
    let router = Router::new()
        .route("/containers/json", get(move || ready(Json(others.clone()))))
        .route("/containers/create", post(create))
        .route("/containers/{id}", delete(remove))
        .route("/containers/{id}/json", get(inspect))
        .route("/containers/{id}/{what}", post(act))
        .route("/images/{id}/json", get(move || ready(Json(image.clone()))));
    (ApiClient::in_process(router, AccessRole::Admin, "a test"), asked)
}

fn image(digest: &str) -> Image {
    Image {
        name: format!("postgres:17@sha256:{digest}"),
        ..Image::default()
    }
}

/// An update by a script, which is not asked.
async fn update(engine: &ApiClient, id: &str, image: &Image) -> Result<String, Error> {
    match Box::pin(super::update(engine, id, image, None)).await? {
        Reply::Said(said) => Ok(said),
        _ => panic!("the reply is no message"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_person_is_asked_before_the_old_container_stops() {
    let (engine, asked) = engine(old(), json!({}), json!([]), &[]);
    let reply = Box::pin(super::update(&engine, OLD, &image("11"), Some(""))).await;
    assert!(matches!(reply, Ok(Reply::Question(text, _)) if text == "No backup."));
    assert_eq!(*asked.lock().unwrap(), ["remove new"]);
}

/// The steps until the new container runs.
fn steps() -> Vec<String> {
    vec![
        format!("update {OLD} always"),
        format!("stop {OLD}"),
        format!("rename {OLD} name=db-old"),
        "rename new name=db".to_owned(),
        format!("update {OLD} unless-stopped"),
        format!("stop {OLD}"),
        "start new".to_owned(),
    ]
}

#[tokio::test(start_paused = true)]
async fn the_old_container_goes_once_the_new_one_runs() {
    let new = json!({ "State": { "Running": true } });
    let (engine, asked) = engine(old(), new, json!([]), &[]);
    let said = update(&engine, OLD, &image("11")).await.unwrap();
    assert_eq!(said, "db has the image postgres:17 now. No backup.");
    let removed = [steps(), vec![format!("remove {OLD}")]].concat();
    assert_eq!(*asked.lock().unwrap(), removed);
}

#[tokio::test(start_paused = true)]
async fn the_old_container_comes_back_if_the_new_one_ends() {
    for state in [
        json!({ "State": { "Running": false, "ExitCode": 1 } }),
        json!({ "State": { "Running": true, "Restarting": true, "ExitCode": 1 } }),
        json!({ "State": { "Running": true, "ExitCode": 1 }, "RestartCount": 3 }),
    ] {
        let (engine, asked) = engine(old(), state, json!([]), &[]);
        let refused = update(&engine, OLD, &image("11")).await.unwrap_err();
        assert_eq!(
            refused.to_string(),
            "db has its old image again: with the new one, the container stopped with exit code 1"
        );
        let back = vec![
            "remove new".to_owned(),
            format!("restart {OLD}"),
            format!("update {OLD} on-failure"),
            format!("rename {OLD} name=db"),
        ];
        assert_eq!(*asked.lock().unwrap(), [steps(), back].concat());
    }
}

#[tokio::test(start_paused = true)]
async fn a_board_that_restarts_meanwhile_is_waited_for() {
    let new = json!({ "State": { "Running": true } });
    // The second answer to "stop" says that it does not run.
    let (engine, asked) = engine(old(), new, json!([]), &[204, 503, 304]);
    assert!(update(&engine, OLD, &image("11")).await.is_ok());
    let asked = asked.lock().unwrap().clone();
    assert_eq!(asked[1..3], [format!("stop {OLD}"), format!("stop {OLD}")]);
    assert_eq!(asked.last(), Some(&format!("remove {OLD}")));
}

#[tokio::test(start_paused = true)]
async fn a_container_that_does_not_run_is_not_started() {
    let mut stopped = old();
    stopped["State"]["Running"] = false.into();
    let (engine, asked) = engine(stopped, json!({}), json!([]), &[]);
    assert!(update(&engine, OLD, &image("11")).await.is_ok());
    let steps = [
        format!("rename {OLD} name=db-old"),
        "rename new name=db".to_owned(),
        format!("remove {OLD}"),
    ];
    assert_eq!(*asked.lock().unwrap(), steps);
}

#[tokio::test]
async fn a_container_stays_if_nothing_is_newer_or_it_can_t_be_replaced() {
    let (same, _) = engine(old(), json!({}), json!([]), &[]);
    let said = update(&same, OLD, &image("10")).await.unwrap();
    assert_eq!(said, "db has the newest postgres:17 already.");
    let mut with_address = old();
    with_address["NetworkSettings"]["Networks"]["lan"] =
        json!({ "IPAMConfig": { "IPv4Address": "10.0.0.9" } });
    let others = |name: &str, mode: &str| json!([{ "Names": [name], "HostConfig": { "NetworkMode": mode } }]);
    for (container, others, why) in [
        (with_address, json!([]), "This container has a fixed address"),
        (
            old(),
            others("/torrents", &format!("container:{OLD}")),
            "torrents uses this container's network",
        ),
        (
            old(),
            others("/db-old", "bridge"),
            "An earlier update has left db-old",
        ),
    ] {
        let (engine, asked) = engine(container, json!({}), others, &[]);
        let refused = update(&engine, OLD, &image("11")).await.unwrap_err().to_string();
        assert!(refused.starts_with(why), "{refused}");
        assert!(asked.lock().unwrap().is_empty());
    }
}
