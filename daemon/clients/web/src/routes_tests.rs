use super::*;
use crate::access::tests::settings;
use crate::assets::FILES;
use axum::Json;
use serde_json::{Value, json};
use std::future::ready;
use tower::ServiceExt as _;

/// Bytes that a browser may get until somebody who has signed in sees the cluster.
const MAX_FIRST_VIEW: usize = 200_000;

/// A page whose cluster has one service, beside an Engine API that says so.
fn page() -> Router {
    page_with(json!([]))
}

/// The same with these containers, each of which has written a line.
fn page_with(containers: Value) -> Router {
    let answer = |answer: Value| get(move || ready(Json(answer.clone())));
    let engine_api = Router::new()
        .route(
            "/info",
            answer(json!({ "Swarm": { "Cluster": { "Spec": { "Name": "home" } } } })),
        )
        .route(
            "/bramble/board",
            answer(json!({ "Name": "kitchen", "Cluster": "home" })),
        )
        .route(
            "/nodes",
            answer(json!([{ "ID": "n1", "Description": { "Hostname": "kitchen" } }])),
        )
        .route(
            "/services",
            answer(json!([{ "ID": "s1", "Spec": { "Name": "web" } }])),
        )
        .route("/tasks", answer(json!([])))
        .route("/containers/json", answer(containers))
        .route(
            "/containers/{id}/logs",
            get(async || {
                (
                    [(header::CONTENT_TYPE, "application/vnd.docker.raw-stream")],
                    "bye\n",
                )
            }),
        );
    routers(settings(), engine_api, None).unwrap().page
}

async fn ask(
    page: &Router,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> (u16, HeaderMap, String) {
    let mut request = axum::http::Request::builder()
        .method(method)
        .uri(path)
        .header("host", "home.local:2378");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let mut request = request.body(Body::from(body.to_owned())).unwrap();
    let from: SocketAddr = "192.0.2.1:1000".parse().unwrap();
    request.extensions_mut().insert(ConnectInfo(from));
    let answer = page.clone().oneshot(request).await.unwrap();
    let (parts, body) = answer.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    (
        parts.status.as_u16(),
        parts.headers,
        String::from_utf8(body.to_vec()).unwrap(),
    )
}

const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

async fn sign_in(page: &Router) -> String {
    let first = model::password::first(&Hidden::new("key".to_owned()));
    let form = format!("password={}", first.reveal());
    let (status, _, token) = ask(page, "POST", "/login", &[FORM], &form).await;
    assert_eq!(status, 200, "{token}");
    format!("Bearer {token}")
}

#[tokio::test]
async fn nothing_is_told_without_a_session() {
    let page = page();
    let (status, headers, shell) = ask(&page, "GET", "/", &[], "").await;
    assert_eq!(status, 200);
    assert!(shell.contains("home") && !shell.contains("kitchen"), "{shell}");
    let policy = headers["content-security-policy"].to_str().unwrap();
    assert!(policy.starts_with("default-src 'none'") && !policy.contains("unsafe"));
    assert_eq!(ask(&page, "GET", "/view", &[], "").await.0, 401);
    let forged = [("authorization", "Bearer 99999999999.admin.AAAA")];
    assert_eq!(ask(&page, "GET", "/view", &forged, "").await.0, 401);
}

#[test]
fn https_has_the_port_of_http() {
    for (host, url) in [
        ("home.local:2378", "https://home.local:2378/"),
        ("home.local", "https://home.local:80/"),
        ("[fd00::1]", "https://[fd00::1]:80/"),
    ] {
        assert_eq!(by_https(&host.parse().unwrap()), url);
    }
}

#[tokio::test(start_paused = true)]
async fn whoever_has_signed_in_sees_the_cluster_and_waits_for_changes() {
    let page = page();
    let bearer = sign_in(&page).await;
    let session = ("authorization", bearer.as_str());
    let (status, headers, view) = ask(&page, "GET", "/view", &[session], "").await;
    assert_eq!(status, 200);
    assert!(view.contains("#/apps/web"), "{view}");
    // After an update of the board they differ, and the browser loads the page again.
    let edition = headers["page-edition"].to_str().unwrap().trim_matches('"');
    assert!(ask(&page, "GET", "/", &[], "").await.2.contains(edition));
    let since = Instant::now();
    let seen = ("if-none-match", headers["etag"].to_str().unwrap());
    assert_eq!(ask(&page, "GET", "/view", &[session, seen], "").await.0, 304);
    assert!(since.elapsed() >= LONG_POLL_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn the_log_of_a_container_that_has_ended_is_sent_once() {
    for (state, is_held) in [("exited", true), ("running", false)] {
        let page = page_with(json!([{ "Id": "c1", "State": state }]));
        let bearer = sign_in(&page).await;
        let since = Instant::now();
        let session = [("authorization", bearer.as_str())];
        let (status, _, log) = ask(&page, "GET", "/logs/containers/c1", &session, "").await;
        assert_eq!((status, log.as_str()), (200, "bye\n"));
        assert_eq!(since.elapsed() >= LOG_TIMEOUT, is_held, "{state}");
    }
}

#[tokio::test]
async fn forms_are_refused_without_a_session() {
    let page = page();
    for path in ["/start", "/password", "/act/services/s1"] {
        assert_eq!(
            ask(&page, "POST", path, &[FORM], "act=remove&image=x").await.0,
            401,
            "{path}"
        );
    }
    let bearer = sign_in(&page).await;
    let session = ("authorization", bearer.as_str());
    for (app, text) in [("web", "Remove web"), ("gone", "does not exist")] {
        let (status, _, place) = ask(
            &page,
            "GET",
            &format!("/view?at=/apps/{app}/settings"),
            &[session],
            "",
        )
        .await;
        assert!(status == 200 && place.contains(text), "{place}");
    }
    let (status, _, said) = ask(&page, "POST", "/start", &[session, FORM], "image=").await;
    assert!(status == 400 && said.contains("Enter an image"), "{said}");
}

#[tokio::test]
async fn no_other_site_can_act() {
    let page = page();
    for (origin, status) in [
        ("http://home.local:2378", 401),
        ("http://home.local:8080", 403),
        ("http://evil.example", 403),
        ("null", 403),
    ] {
        let headers = [FORM, ("origin", origin)];
        assert_eq!(
            ask(&page, "POST", "/login", &headers, "password=x").await.0,
            status,
            "{origin}"
        );
    }
}

#[tokio::test]
async fn a_form_is_bounded_before_anybody_has_signed_in() {
    let form = format!("password={}", "x".repeat(20_000));
    assert_eq!(ask(&page(), "POST", "/login", &[FORM], &form).await.0, 413);
}

#[tokio::test]
async fn files_are_sent_once_and_are_small() {
    let page = page();
    let bearer = sign_in(&page).await;
    let session = [("authorization", bearer.as_str())];
    let mut all = ask(&page, "GET", "/view", &session, "").await.2.len();
    for path in ["/"].into_iter().chain(FILES.map(|(path, ..)| path)) {
        let (status, headers, text) = ask(&page, "GET", path, &[], "").await;
        assert_eq!(status, 200);
        all += text.len();
        if let Some(tag) = headers.get("etag") {
            let known = [("if-none-match", tag.to_str().unwrap())];
            assert_eq!(ask(&page, "GET", path, &known, "").await.0, 304);
        }
    }
    assert!(all < MAX_FIRST_VIEW, "{all} bytes");
}

/// The least role of each request, or `anybody`; the route; and the path and form that are sent.
const ROUTES: &[[&str; 4]] = &[
    ["anybody", "GET /", "/", ""],
    ["anybody", "GET /authority.crt", "/authority.crt", ""],
    [
        "anybody",
        "GET /routes-authority.crt",
        "/routes-authority.crt",
        "",
    ],
    ["anybody", "POST /login", "/login", ""],
    ["view", "GET /view", "/view", ""],
    ["anybody", "GET /manual", "/manual", ""],
    ["anybody", "GET /manual/", "/manual/", ""],
    ["anybody", "GET /manual/{*path}", "/manual/tutorial.html", ""],
    ["anybody", "GET /icons/{name}", "/icons/gitea", ""],
    ["view", "GET /apps/{app}/icon", "/apps/a/icon", ""],
    ["view", "GET /stores/{store}/icons/{app}", "/stores/a/icons/b", ""],
    ["admin", "POST /act/{kind}", "/act/stores", "act=refresh&name=a"],
    ["admin", "POST /act/{kind}", "/act/git", "act=check"],
    ["deploy", "POST /act/{kind}", "/act/apps", "act=forget&name=a"],
    [
        "admin",
        "POST /act/{kind}",
        "/act/apps",
        "act=remove-with-volumes&name=a",
    ],
    ["admin", "POST /act/{kind}", "/act/boards", "act=join-key"],
    ["admin", "POST /act/{kind}", "/act/boards", "act=card&hostname=a"],
    ["admin", "POST /act/{kind}", "/act/boards", "act=take-over"],
    ["admin", "POST /act/{kind}", "/act/boards", "act=shut-down"],
    [
        "admin",
        "POST /act/{kind}",
        "/act/files",
        "act=download&volume=a&path=b",
    ],
    [
        "admin",
        "PUT /upload/{node}/{volume}",
        "/upload/n1/a?path=b&modified=2020-01-01T00:00:00Z",
        "",
    ],
    [
        "admin",
        "PUT /upload/{node}/{volume}/folder",
        "/upload/n1/a/folder?path=b",
        "",
    ],
    [
        "admin",
        "GET /content/{node}/{volume}",
        "/content/n1/a?path=b",
        "",
    ],
    ["admin", "POST /unpack/{node}/{volume}", "/unpack/n1/a", "path=b"],
    ["anybody", "GET /download/{ticket}", "/download/expired", ""],
    ["admin", "POST /act/{kind}", "/act/storage", "act=prune"],
    ["admin", "POST /act/{kind}", "/act/backups", "act=run"],
    ["admin", "POST /act/{kind}", "/act/backups", "act=download"],
    ["admin", "POST /act/{kind}", "/act/ups", "act=remove"],
    ["admin", "POST /act/{kind}", "/act/alerts", "act=test&name=a"],
    [
        "deploy",
        "POST /act/{kind}",
        "/act/secrets",
        "act=add&name=a&value=b",
    ],
    ["admin", "POST /act/{kind}", "/act/https", "act=off"],
    ["admin", "POST /act/{kind}", "/act/contexts", "act=create"],
    [
        "admin",
        "POST /act/{kind}/{id}",
        "/act/disks/n1",
        "act=eject&disk=sda",
    ],
    ["admin", "POST /act/{kind}/{id}", "/act/updates/s1", "act=dismiss"],
    ["view", "GET /logs/{kind}/{id}", "/logs/services/s1", ""],
    [
        "deploy",
        "POST /act/{kind}/{id}",
        "/act/services/s1",
        "act=remove",
    ],
    ["admin", "POST /act/{kind}/{id}", "/act/containers/c1", "act=stop"],
    ["admin", "POST /act/{kind}/{id}", "/act/nodes/n1", "act=blink"],
    [
        "admin",
        "POST /act/{kind}/{id}",
        "/act/operations/o1",
        "act=cancel",
    ],
    ["deploy", "POST /start", "/start", "image=nginx"],
    ["deploy", "POST /stack", "/stack", "act=check"],
    ["deploy", "POST /stack", "/stack", "act=start"],
    ["admin", "POST /address", "/address", "act=set&address=10.0.0.50"],
    ["admin", "POST /address", "/address", "act=dhcp"],
    ["admin", "POST /address", "/address", "act=remove"],
    ["admin", "POST /password", "/password", ""],
    ["admin", "POST /update", "/update", "act=check&url=none"],
    ["admin", "POST /update", "/update", "act=start&url=none"],
    ["admin", "POST /update/bundle", "/update/bundle", ""],
    [
        "admin",
        "POST /shell/containers/{id}",
        "/shell/containers/c1",
        "columns=80&rows=24",
    ],
    ["admin", "POST /shell/input/{name}", "/shell/input/x", ""],
];

/// A page whose Engine API checks roles as the real one does. The password of a lesser role is `ROLE-password`.
fn page_with_roles(state: &std::path::Path) -> Router {
    let record = |role: AccessRole| {
        let record = model::password::record(&Hidden::new(format!("{role}-password")));
        (model::settings::password(role).label.to_owned(), record.unwrap())
    };
    let labels = model::Labels::from([AccessRole::View, AccessRole::Deploy].map(record));
    let engine_api = Router::new().fallback(move |request: Request| {
        let may = server::roles::Client::of(&request).may(request.method(), request.uri());
        let answer = match request.uri().path() {
            "/info" => json!({ "Swarm": { "Cluster": { "Spec": { "Labels": labels } } } }),
            "/bramble/board" => json!({ "Name": "kitchen", "Cluster": "home" }),
            "/nodes" | "/services" | "/tasks" | "/containers/json" => json!([]),
            "/distribution/nginx/json" => json!({ "Descriptor": { "digest": "sha256:a" }, "Platforms": [] }),
            _ => json!({}),
        };
        let response = match request.uri().path().ends_with("/logs") {
            true => Response::default(),
            false => Json(answer).into_response(),
        };
        ready(may.map(|()| response).map_err(httpd::HttpError))
    });
    let settings = Settings {
        state_dir: state.to_owned(),
        ..settings()
    };
    routers(settings, engine_api, None).unwrap().page
}

#[tokio::test]
async fn every_route_has_a_row_and_admits_exactly_its_roles() {
    let state = std::env::temp_dir().join(format!("bramble-web-roles-{}", std::process::id()));
    let page = page_with_roles(&state);
    let files = FILES.map(|(path, ..)| (format!("GET {path}"), path));
    let files = files
        .iter()
        .map(|(route, path)| ["anybody", route.as_str(), *path, ""]);
    let rows: Vec<[&str; 4]> = files.chain(ROUTES.iter().copied()).collect();
    let listed: std::collections::BTreeSet<String> = rows.iter().map(|row| row[1].to_owned()).collect();
    assert_eq!(verdict::routes_of(&page), listed);

    let mut sessions = vec![
        (None, String::new()),
        (Some(AccessRole::Admin), sign_in(&page).await),
    ];
    for role in [AccessRole::View, AccessRole::Deploy] {
        let (_, _, token) = ask(
            &page,
            "POST",
            "/login",
            &[FORM],
            &format!("password={role}-password"),
        )
        .await;
        sessions.push((Some(role), format!("Bearer {token}")));
    }
    for [least, route, path, form] in rows {
        for (role, session) in &sessions {
            let length = form.len().to_string();
            let headers = [
                FORM,
                ("authorization", session.as_str()),
                ("content-length", length.as_str()),
            ];
            let method = route.split(' ').next().unwrap();
            let (status, _, said) = ask(&page, method, path, &headers, form).await;
            let expected =
                (*role < AccessRole::parse(least)).then_some(if role.is_some() { 403 } else { 401 });
            let refusal = Some(status).filter(|status| [401, 403].contains(status));
            assert_eq!(
                refusal, expected,
                "{method} {path} {form} as {role:?}: {status} {said}"
            );
        }
    }
    atomicfile::remove_folder(&state).unwrap();
}
