//! The API with a mocked backend.

mod alone;
mod backups;
mod containers;
mod creation;
mod errors;
mod forwarding;
mod hardware;
mod images;
mod imports;
mod made_again;
mod malformed_bodies;
mod mock_backend;
mod mock_runtime;
mod openapi;
mod roles;
mod route_table;
mod stats;
mod updates;
mod volumes;

use mock_backend::{MockBackend, ask, ask_as, ask_backend};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

#[tokio::test]
async fn ping_says_what_the_docker_command_looks_for() {
    for method in ["HEAD", "GET"] {
        let (status, headers, body) = ask_as("admin", Arc::default(), method, "/_ping", "").await;
        assert_eq!((status, headers["api-version"].to_str().unwrap()), (200, "1.52"));
        assert_eq!(headers["swarm"], "active/manager");
        assert_eq!(body, if method == "HEAD" { "" } else { "OK" });
    }
}

#[tokio::test]
async fn clients_that_want_a_minimum_of_dockers_engine_go_on() {
    for (path, field) in [("/version", "Version"), ("/info", "ServerVersion")] {
        let (_, body) = ask("GET", path, "").await;
        let shown: serde_json::Value = serde_json::from_str(&body).unwrap();
        let major = shown[field]
            .as_str()
            .and_then(|version| version.split('.').next());
        let major: u32 = major.unwrap().parse().unwrap();
        assert!(major >= 24, "{path}: {}", shown[field]);
        // Users find their own release too.
        assert!(body.contains(env!("CARGO_PKG_VERSION")), "{path}: {body}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_board_whose_containerd_hangs_answers() {
    let mock_backend = MockBackend::default();
    mock_backend
        .runtime
        .containerd_hangs
        .store(true, Ordering::Relaxed);
    let answer = ask_backend(Arc::new(mock_backend), "GET", "/info", "");
    let answer = tokio::time::timeout(Duration::from_secs(60), answer).await;
    let (status, said) = answer.unwrap();
    assert!(status == 200 && said.contains("\"Containers\":0"), "{said}");
}

#[tokio::test]
async fn a_container_whose_process_ends_before_the_pause_is_committed() {
    let mock_backend = Arc::new(MockBackend::default());
    mock_backend.runtime.has_just_ended.store(true, Ordering::Relaxed);
    let (status, body) = asked(mock_backend, "POST", "/commit?container=c12").await;
    assert_eq!(status, 201, "{body}");
}

#[tokio::test]
async fn past_events_are_shown_as_far_as_they_fit() {
    for (query, seconds) in [
        ("until=400", vec![100, 200, 250, 300]),
        ("since=150&until=400", vec![200, 250, 300]),
        (
            "since=150&until=400&filters=%7B%22scope%22%3A%5B%22local%22%5D%7D",
            vec![250],
        ),
        (
            "since=150&until=400&filters=%7B%22event%22%3A%5B%22exec_create%22%5D%7D",
            vec![250],
        ),
        ("since=150&until=250", vec![200, 250]),
        (
            "until=400&filters=%7B%22type%22%3A%5B%22service%22%5D%7D",
            vec![100, 300],
        ),
        ("until=400&filters=%7B%22node%22%3A%5B%22we%22%5D%7D", vec![200]),
        (
            "until=400&filters=%7B%22container%22%3A%5B%22web%22%5D%7D",
            vec![250],
        ),
        (
            "until=400&filters=%7B%22label%22%3A%5B%22name%3Ddb%22%5D%7D",
            vec![],
        ),
        (
            "until=250&filters=%7B%22status%22%3A%5B%22start%22%5D%7D",
            vec![100, 200, 250],
        ),
        // Events of another board are sorted in.
        (
            "until=400&filters=%7B%22node%22%3A%5B%22we%22%2C%22board-2%22%5D%7D",
            vec![200, 220],
        ),
    ] {
        let (status, body) = asked(Arc::default(), "GET", &format!("/events?{query}")).await;
        assert_eq!(status, 200);
        let time = |line: &str| {
            serde_json::from_str::<serde_json::Value>(line).unwrap()["time"]
                .as_i64()
                .unwrap()
        };
        assert_eq!(body.lines().map(time).collect::<Vec<_>>(), seconds, "{query}");
    }
    // Another board gets events of this one's standalone containers, and an empty line where the past ends.
    let (_, body) = ask("GET", "/events?until=400", "").await;
    assert!(
        body.starts_with("{\"Action\":\"exec_create: sh\"") && body.ends_with("}\n\n"),
        "{body}"
    );
    assert_eq!(body.lines().count(), 2);
}

#[tokio::test]
async fn lists_are_filtered_and_counted() {
    let count = |text: String| {
        serde_json::from_str::<Vec<serde_json::Value>>(&text)
            .unwrap()
            .len()
    };
    for (path, expected) in [
        ("/services", 1),
        ("/services?filters=%7B%22name%22%3A%5B%22we%22%5D%7D", 1),
        ("/services?filters=%7B%22name%22%3A%5B%22db%22%5D%7D", 0),
        ("/tasks?filters=%7B%22service%22%3A%7B%22web%22%3Atrue%7D%7D", 1),
        ("/tasks?filters=%7B%22node%22%3A%5B%22board-2%22%5D%7D", 0),
        (
            "/tasks?filters=%7B%22desired-state%22%3A%5B%22shutdown%22%5D%7D",
            0,
        ),
        (
            "/tasks?filters=%7B%22desired-state%22%3A%5B%22ready%22%2C%22Running%22%5D%7D",
            1,
        ),
        ("/nodes?filters=%7B%22role%22%3A%5B%22worker%22%5D%7D", 0),
        ("/networks", 4),
        ("/networks?filters=%7B%22scope%22%3A%5B%22swarm%22%5D%7D", 1),
        ("/networks?filters=%7B%22dangling%22%3A%5B%22true%22%5D%7D", 1),
        ("/networks?filters=%7B%22type%22%3A%5B%22builtin%22%5D%7D", 3),
        ("/networks?filters=%7B%22label%22%3A%5B%22a%22%5D%7D", 0),
        ("/networks?filters=%7B%22name%22%3A%5B%22%5Eonet%24%22%5D%7D", 1),
        ("/networks?filters=%7B%22name%22%3A%5B%22%5Enet%22%5D%7D", 0),
        ("/plugins", 0),
    ] {
        let (status, text) = ask("GET", path, "").await;
        assert_eq!((status, count(text)), (200, expected), "{path}");
    }
    let (_, text) = ask("GET", "/v1.41/services?status=true", "").await;
    assert!(
        text.contains("\"ServiceStatus\":{\"RunningTasks\":1,\"DesiredTasks\":2"),
        "{text}"
    );
}

/// As recorded from Docker's engine (with `EnableIPv4`, which newer ones add).
#[tokio::test]
async fn a_network_is_shown_as_docker_shows_it() {
    for id in ["onet", "o1234", "o12"] {
        let (status, text) = ask("GET", &format!("/v1.41/networks/{id}?scope=swarm"), "").await;
        let shown: serde_json::Value = serde_json::from_str(&text).unwrap();
        let expected = serde_json::json!({
            "Name": "onet", "Id": "o1234", "Created": "1970-01-01T00:00:00Z", "Scope": "swarm", "Driver": "overlay",
            "EnableIPv4": true, "EnableIPv6": false,
            "IPAM": {"Driver": "default", "Options": null, "Config": [{"Subnet": "10.0.1.0/24", "Gateway": "10.0.1.1"}]},
            "Internal": false, "Attachable": false, "Ingress": false, "ConfigFrom": {"Network": ""},
            "ConfigOnly": false, "Containers": null, "Options": null, "Labels": null,
        });
        assert_eq!((status, shown), (200, expected));
    }
    let (_, text) = ask("GET", "/networks/onet?verbose=true", "").await;
    assert!(text.contains("\"Services\":{}"), "{text}");
    let body = "{\"Name\":\"two\",\"Driver\":\"overlay\",\"CheckDuplicate\":true}";
    let backend = Arc::<MockBackend>::default();
    let (status, text) = ask_backend(backend.clone(), "POST", "/networks/create", body).await;
    let networks = backend.store.view().networks();
    let id = &networks
        .iter()
        .find(|network| network.spec.name == "two")
        .unwrap()
        .id;
    assert_eq!(
        (status, text),
        (201, format!("{{\"Id\":\"{id}\",\"Warning\":\"\"}}"))
    );
    assert_eq!(ask("DELETE", "/networks/o12", "").await, (204, String::new()));
    let (_, text) = ask("POST", "/networks/prune", "").await;
    assert_eq!(text, "{\"NetworksDeleted\":[\"onet\"]}");
}

/// Sends the request of a line like `POST /exec/e1234/start {} -> 200 out`. The answer must have that status, and contain that text.
async fn check(exchange: &str, ask: impl AsyncFn(&str, &str, &str) -> (u16, String)) {
    let (request, answer) = exchange.split_once(" -> ").unwrap();
    let (method, target) = request.split_once(' ').unwrap();
    let (path, body) = target.split_once(' ').unwrap_or((target, ""));
    let (status, text) = answer.split_once(' ').unwrap_or((answer, ""));
    let (code, said) = ask(method, path, body).await;
    assert_eq!(code.to_string(), status, "{exchange}: {said}");
    assert!(said.contains(text), "{exchange}: {said}");
}

/// Asks as a person does, of the board itself.
async fn asked(mock_backend: Arc<MockBackend>, method: &str, path: &str) -> (u16, String) {
    let answer = answered(mock_backend, method, path).await;
    let status = answer.status().as_u16();
    let said = axum::body::to_bytes(answer.into_body(), usize::MAX)
        .await
        .unwrap();
    (status, String::from_utf8_lossy(&said).into_owned())
}

/// The same, with an answer whose body is still to be read.
async fn answered(mock_backend: Arc<MockBackend>, method: &str, path: &str) -> axum::response::Response {
    let request = http::Request::builder()
        .method(method)
        .header("host", "localhost")
        .uri(format!("/v1.41{path}"));
    let mut request = request.body(axum::body::Body::from("{}")).unwrap();
    request.extensions_mut().insert(crate::roles::Client::local());
    let answer = tower::ServiceExt::oneshot(crate::router(mock_backend), request);
    answer.await.unwrap()
}

/// `asked` for `check`, whose requests have no body then.
async fn ask_in_person(method: &str, path: &str, _: &str) -> (u16, String) {
    asked(Arc::default(), method, path).await
}

#[tokio::test]
async fn logs_are_framed_and_end_with_errors() {
    let (status, text) = ask("GET", "/services/web/logs?stdout=1&details=1", "").await;
    assert_eq!(status, 200);
    assert!(text.starts_with("\u{1}\0\0\0\0\0\0"), "{text:?}");
    assert!(text.contains("com.docker.swarm.task.id=t1234 hi\n"));
    assert!(text.contains("\u{3}\0\0\0"), "{text:?}");
}
