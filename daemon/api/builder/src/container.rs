//! BuildKit's container: made and started like any other one, by the Engine API, on a board that has room. Its cache is in a volume.

use crate::placement::Excluded;
use crate::settings;
use axum::http::Method;
use client::ApiClient;
use images::Config;
use model::{BOARD_SUBNET, Volume};
use serde::Deserialize;
use serde_json::{Value, json};
use server::Error;
use std::net::Ipv4Addr;
use std::path::Path;

/// The name of the container, and of the volume with its cache.
pub const NAME: &str = model::BUILDKIT;
/// The folder of BuildKit's cache.
const CACHE: &str = "/var/lib/buildkit";
/// Containers that are tried: the board of the first one may not answer.
const MAX_TRIES: usize = 3;
/// When a board's memory is full, the kernel ends a build before any service.
const OOM_SCORE: i64 = 900;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Inspected {
    config: Settings,
    state: State,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Settings {
    image: String,
    entrypoint: Option<Vec<String>>,
}

impl Settings {
    /// True if the container is of this image, and reads the proxy's variables where there are any.
    fn fit(&self, image: &str, registries: &Config) -> bool {
        let entrypoint = self.entrypoint.as_deref().unwrap_or_default();
        self.image == image && (entrypoint.starts_with(&settings::with_proxy()) || !has_proxy(registries))
    }
}

fn has_proxy(registries: &Config) -> bool {
    !registries.proxy_variables().is_empty()
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct State {
    running: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Volumes {
    volumes: Vec<Volume>,
}

/// True of the name of a container of BuildKit's, and of the volume with its cache.
pub fn is_buildkit(name: &str) -> bool {
    names().any(|one| one == name)
}

/// The address at which steps of builds find their board: `host-gateway` of `--add-host`. It is the same on all boards.
pub fn gateway() -> Ipv4Addr {
    (u32::from(BOARD_SUBNET.first()) + 1).into()
}

/// True if BuildKit runs, in the container that the next build would use.
pub async fn is_running(engine: &ApiClient, excluded: &Excluded) -> bool {
    for name in names().filter(|name| !excluded.names.contains(name)) {
        let found = engine.get::<Inspected>(&format!("/containers/{name}/json")).await;
        // If its board does not answer, another one may have taken over.
        if !matches!(found, Err(Error::Unavailable(_))) {
            return found.is_ok_and(|found| found.state.running);
        }
    }
    false
}

/// True if a reachable board has a cache. The cache outlives its container, which a user may have removed.
pub async fn has_cache(engine: &ApiClient) -> bool {
    !caches(engine).await.is_empty()
}

/// The names of the volumes with caches on boards that answer.
async fn caches(engine: &ApiClient) -> Vec<String> {
    let found = engine.get::<Volumes>("/volumes").await;
    let volumes = found.map(|found| found.volumes).unwrap_or_default();
    let is_there = |volume: &Volume| volume.status.as_ref().is_none_or(|status| !status.away);
    let caches = volumes
        .into_iter()
        .filter(|volume| is_buildkit(&volume.name) && is_there(volume));
    caches.map(|volume| volume.name).collect()
}

/// Removes the containers that have taken over from this one, and their caches: no build uses them any more. One that still runs stays until
/// BuildKit is started again. `kept`: names that are no substitutes.
pub async fn remove_substitutes(engine: &ApiClient, name: &str, kept: &[String]) {
    let caches = caches(engine).await;
    let later = names().skip_while(|one| one != name).skip(1);
    let substitutes: Vec<String> = later
        .filter(|one| caches.contains(one) && !kept.contains(one))
        .collect();
    for substitute in substitutes {
        if let Err(error) = remove(engine, &substitute).await {
            tracing::info!(%error, container = substitute, "removing a substitute BuildKit container failed");
        }
    }
}

async fn remove(engine: &ApiClient, name: &str) -> Result<(), Error> {
    let removed = engine
        .ask(Method::DELETE, &format!("/containers/{name}"), None)
        .await;
    match removed {
        Ok(_) | Err(Error::NotFound(_)) => {}
        Err(error) => return Err(error),
    }
    let removed = engine
        .ask(Method::DELETE, &format!("/volumes/{name}"), None)
        .await;
    removed.map(drop)
}

/// Sees that BuildKit runs; the name of its container.
///
/// # Errors
/// With the reason why it can't be started.
pub async fn start(
    engine: &ApiClient,
    image: &str,
    registries: &Config,
    excluded: &Excluded,
) -> Result<String, Error> {
    let mut failure = None;
    for name in names().filter(|name| !excluded.names.contains(name)) {
        let mut started = start_one(engine, &name, image, registries, excluded).await;
        if matches!(started, Err(Error::Unavailable(_))) {
            // Without a leader it is not known whether the container's board answers.
            if engine.ask(Method::GET, "/nodes", None).await.is_err() {
                return started.map(|()| name);
            }
            started = start_one(engine, &name, image, registries, excluded).await;
        }
        match started {
            Ok(()) => return Ok(name),
            Err(error @ Error::Unavailable(_)) => {
                tracing::info!(%error, container = name, "starting this BuildKit container failed");
                failure.get_or_insert(error);
            }
            Err(error) => return Err(error),
        }
    }
    Err(failure.unwrap_or_else(|| {
        Error::Unavailable(format!(
            "BuildKit can't be started: all its names are taken by containers or volumes on untrusted workers or other \
             architectures. Remove one pair: docker rm -f {NAME}; docker volume rm {NAME}"
        ))
    }))
}

/// The names of its containers, first the usual one.
pub fn names() -> impl Iterator<Item = String> {
    let others = (2..=MAX_TRIES).map(|number| format!("{NAME}-{number}"));
    std::iter::once(NAME.to_owned()).chain(others)
}

async fn start_one(
    engine: &ApiClient,
    name: &str,
    image: &str,
    registries: &Config,
    excluded: &Excluded,
) -> Result<(), Error> {
    let path = format!("/containers/{name}");
    match engine.get::<Inspected>(&format!("{path}/json")).await {
        Ok(found) if found.state.running => return Ok(()),
        Ok(found) if found.config.fit(image, registries) => {}
        Ok(_) => {
            // Another image or a proxy is wanted now. The cache stays.
            engine.ask(Method::DELETE, &path, None).await?;
            create_for(engine, name, image, registries, excluded).await?;
        }
        Err(Error::NotFound(_)) => create_for(engine, name, image, registries, excluded).await?,
        Err(error) => return Err(error),
    }
    configure(engine, &path, registries).await;
    if let Err(error) = limit(engine, &path).await {
        tracing::info!(%error, "limiting BuildKit's memory failed");
    }
    engine
        .ask(Method::POST, &format!("{path}/start"), None)
        .await
        .map(drop)
}

/// Gives BuildKit its settings, and the certificate authorities that this board trusts. Without them it asks registries and name servers as it
/// does elsewhere.
async fn configure(engine: &ApiClient, container: &str, registries: &Config) {
    let path = format!("{container}/archive?path={}", settings::FOLDER);
    let authorities = Path::new(settings::FOLDER).join(settings::AUTHORITIES);
    let authorities = tokio::fs::read(authorities).await.unwrap_or_default();
    let sent = async {
        let archive = client::Upload::bytes(settings::archive(registries, &authorities)?);
        engine
            .upload(management::api::Call::<()>::new("PUT", &path), archive, |_| {})
            .await
    };
    if let Err(error) = sent.await {
        tracing::info!(%error, "sending the cluster's settings to BuildKit failed");
    }
}

/// Limits the memory of a container by that of its board, which is known once the container is there.
async fn limit(engine: &ApiClient, container: &str) -> Result<(), Error> {
    let shown: Value = engine.get(&format!("{container}/json")).await?;
    match limits(&shown) {
        Some(limits) => {
            let path = format!("{container}/update");
            engine.ask(Method::POST, &path, Some(limits)).await.map(drop)
        }
        None => Ok(()),
    }
}

/// The limits that a container lacks: half of its board's memory, and any swap, so that large builds get slow instead of failing. None if
/// it has them.
fn limits(shown: &Value) -> Option<Value> {
    let memory = shown["Node"]["Memory"].as_i64()? / 2;
    let lacks = shown["HostConfig"]["Memory"].as_i64() != Some(memory);
    lacks.then(|| json!({ "Memory": memory, "MemorySwap": -1 }))
}

/// Creates the container. Behind a proxy it is created twice, as the image's entrypoint is only known once a board has pulled the image.
async fn create_for(
    engine: &ApiClient,
    name: &str,
    image: &str,
    registries: &Config,
    excluded: &Excluded,
) -> Result<(), Error> {
    tracing::info!(container = name, image, "starting BuildKit");
    create(engine, name, image, excluded, None).await?;
    if !has_proxy(registries) {
        return Ok(());
    }
    let path = format!("/containers/{name}");
    let found: Inspected = engine.get(&format!("{path}/json")).await?;
    // Another board won the race.
    if found.state.running || found.config.fit(image, registries) {
        return Ok(());
    }
    let mut entrypoint = settings::with_proxy().to_vec();
    entrypoint.extend(found.config.entrypoint.unwrap_or_default());
    engine.ask(Method::DELETE, &path, None).await?;
    create(engine, name, image, excluded, Some(entrypoint)).await
}

async fn create(
    engine: &ApiClient,
    name: &str,
    image: &str,
    excluded: &Excluded,
    entrypoint: Option<Vec<String>>,
) -> Result<(), Error> {
    let wanted = json!({
        "Image": image,
        "Env": excluded.constraints(),
        "Entrypoint": entrypoint,
        // As Docker's engine does.
        "Cmd": ["--allow-insecure-entitlement", "network.host"],
        "HostConfig": {
            "Privileged": true,
            "OomScoreAdj": OOM_SCORE,
            "Mounts": [{ "Type": "volume", "Source": name, "Target": CACHE }],
        },
    });
    let path = format!("/containers/create?name={name}");
    match engine.ask(Method::POST, &path, Some(wanted)).await {
        // Another board won the race.
        Ok(_) | Err(Error::Conflict(_)) => Ok(()),
        Err(Error::NotFound(error)) => Err(Error::NotFound(format!(
            "builds need BuildKit, and its image is missing: {error}. No board has {image}, and it can't be pulled. On a \
             computer with internet access: docker pull {image}, then docker save {image} | docker --context CLUSTER load"
        ))),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::extract::Path;
    use axum::http::{StatusCode, Uri};
    use axum::routing::{delete, get, post};
    use axum::{Json, Router};
    use model::AccessRole;
    use std::sync::{Arc, Mutex};

    fn engine(first: StatusCode, second: StatusCode, leader: StatusCode) -> ApiClient {
        let answer = move |name: &str| if name == NAME { first } else { second };
        let say = |status: StatusCode| (status, Json(json!({ "message": "why" })));
        let routes = Router::new()
            .route(
                "/containers/{name}/json",
                get(async || (StatusCode::NOT_FOUND, Json(json!({ "message": "none" })))),
            )
            .route("/nodes", get(async move || say(leader)))
            .route(
                "/containers/create",
                post(async move |Json(_): Json<Value>| say(StatusCode::CREATED)),
            )
            .route(
                "/containers/{name}/start",
                post(async move |Path(name): Path<String>| say(answer(&name))),
            );
        ApiClient::in_process(routes, AccessRole::Admin, "a test")
    }

    #[test]
    fn half_of_a_boards_memory_is_for_others() {
        let shown = |limit| json!({ "Node": { "Memory": 1000 }, "HostConfig": { "Memory": limit } });
        assert_eq!(
            limits(&shown(0)),
            Some(json!({ "Memory": 500, "MemorySwap": -1 }))
        );
        assert_eq!(limits(&shown(500)), None);
        assert_eq!(limits(&json!({ "HostConfig": { "Memory": 0 } })), None);
    }

    #[tokio::test]
    async fn the_cache_may_be_on_a_board_that_took_over() {
        let has = async |volumes: Value| {
            let list = get(async move || Json(json!({ "Volumes": volumes })));
            let routes = Router::new().route("/volumes", list);
            has_cache(&ApiClient::in_process(routes, AccessRole::Admin, "a test")).await
        };
        let lost = json!({ "Name": NAME, "Status": { "Away": true } });
        assert!(!has(json!([lost, { "Name": "db" }])).await);
        assert!(has(json!([lost, { "Name": "bramble-buildkit-2" }])).await);
    }

    #[tokio::test]
    async fn the_one_that_took_over_counts_as_running() {
        let is_running_if = async |first: StatusCode| {
            let inspect = get(async move |Path(name): Path<String>| {
                let is_first = name == NAME;
                let status = if is_first { first } else { StatusCode::OK };
                let state = json!({ "Running": !is_first });
                (
                    status,
                    Json(json!({ "Config": { "Image": "image" }, "State": state })),
                )
            });
            let routes = Router::new().route("/containers/{name}/json", inspect);
            is_running(
                &ApiClient::in_process(routes, AccessRole::Admin, "a test"),
                &Excluded::default(),
            )
            .await
        };
        assert!(is_running_if(StatusCode::SERVICE_UNAVAILABLE).await);
        // The next build starts the first one.
        assert!(!is_running_if(StatusCode::OK).await);
    }

    #[tokio::test]
    async fn those_that_took_over_are_removed_with_their_caches_unless_they_run() {
        let (second, third) = ("bramble-buildkit-2", "bramble-buildkit-3");
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = asked.clone();
        let remove = delete(async move |uri: Uri| {
            let path = uri.path().to_owned();
            let runs = path == format!("/containers/{third}");
            noted.lock().unwrap().push(path);
            if runs {
                StatusCode::CONFLICT
            } else {
                StatusCode::NO_CONTENT
            }
        });
        let volumes = json!([{ "Name": NAME }, { "Name": second }, { "Name": third }]);
        let list = get(async move || Json(json!({ "Volumes": volumes })));
        let routes = Router::new()
            .route("/volumes", list)
            .route("/containers/{name}", remove.clone())
            .route("/volumes/{name}", remove);
        let engine = ApiClient::in_process(routes, AccessRole::Admin, "a test");
        remove_substitutes(&engine, third, &[]).await;
        remove_substitutes(&engine, second, &[third.to_owned()]).await;
        assert!(asked.lock().unwrap().is_empty());
        remove_substitutes(&engine, NAME, &[]).await;
        let expected = [
            format!("/containers/{second}"),
            format!("/volumes/{second}"),
            format!("/containers/{third}"),
        ];
        assert_eq!(*asked.lock().unwrap(), expected);
    }

    #[tokio::test]
    async fn a_proxy_is_read_before_the_images_entrypoint_and_is_in_no_request() {
        let created = Arc::new(Mutex::new(Vec::<Value>::new()));
        let noted = created.clone();
        let config = json!({ "Image": "image", "Entrypoint": ["buildkitd"] });
        let shown = json!({ "Config": config, "State": { "Running": false } });
        let create = post(async move |Json(wanted): Json<Value>| noted.lock().unwrap().push(wanted));
        let routes = Router::new()
            .route("/containers/{name}/json", get(async move || Json(shown)))
            .route("/containers/create", create)
            .fallback(async || StatusCode::NO_CONTENT);
        let engine = ApiClient::in_process(routes, AccessRole::Admin, "a test");
        let mut registries = Config::default();
        let excluded = Excluded::default();
        start(&engine, "image", &registries, &excluded).await.unwrap();
        assert!(created.lock().unwrap().is_empty());
        registries.proxy = images::Proxy::new("http://ann:sesame@proxy.lan", None);
        start(&engine, "image", &registries, &excluded).await.unwrap();
        let last = created.lock().unwrap().pop().unwrap();
        let expected = [&settings::with_proxy()[..], &["buildkitd".to_owned()]].concat();
        assert_eq!(last["Entrypoint"], json!(expected));
        assert!(!last.to_string().contains("sesame"), "{last}");
    }

    #[tokio::test]
    async fn another_board_takes_over_where_one_does_not_answer() {
        let (up, down) = (StatusCode::NO_CONTENT, StatusCode::SERVICE_UNAVAILABLE);
        let broken = StatusCode::INTERNAL_SERVER_ERROR;
        for (first, second, leader, name) in [
            (up, up, up, Some(NAME)),
            (down, up, up, Some("bramble-buildkit-2")),
            (down, down, up, None),
            (broken, up, up, None),
            // The first board may well answer.
            (down, up, down, None),
        ] {
            let engine = engine(first, second, leader);
            let started = start(&engine, "image", &Config::default(), &Excluded::default()).await;
            assert_eq!(started.ok().as_deref(), name, "{first} {second} {leader}");
        }
    }
}
