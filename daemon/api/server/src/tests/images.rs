//! Images of all boards, from any board.

use super::mock_backend::{MockBackend, ask};
use super::mock_runtime::TRANSFER_DROPPED;
use super::{ask_in_person, asked, check};
use futures::StreamExt as _;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

#[tokio::test]
async fn any_board_answers_for_the_images_of_all() {
    let (status, all) = ask_in_person("GET", "/images/json", "").await;
    let all: Vec<Value> = serde_json::from_str(&all).unwrap();
    let mut names: Vec<String> = all.iter().map(|image| image["RepoTags"].to_string()).collect();
    names.sort();
    assert_eq!(
        (status, names),
        (
            200,
            ["busy:1", "far:1", "nginx:1.10"]
                .map(|name| format!("[\"{name}\"]"))
                .into()
        )
    );
    for exchange in [
        r#"GET /images/nginx:1.10/json -> 200 "Id":"sha256:aabb""#,
        "GET /images/far:1/json -> 200 GET /images/sha256:ff/json {} to board-2 by admin",
        "POST /images/far:1/tag?repo=a&tag=2 -> 200 POST /images/sha256:ff/tag?repo=a&tag=2 {} to board-2",
        "GET /images/ff/history -> 200 /images/sha256:ff/history",
        "GET /images/get?names=far:1&names=nginx:1.10 -> 200 tar",
        "GET /images/far/get -> 200 tar",
        "GET /images/none/get -> 404 No such image: none:latest",
        "GET /images/none/json -> 404 No such image: none:latest",
        r#"DELETE /images/far:1 -> 200 [{"Untagged":"far:1"},{"Deleted":"sha256:ff"}]"#,
        "DELETE /images/busy:1 -> 409 conflict: a container needs it on board-2",
        "DELETE /images/none -> 404 No such image: none:latest",
        r#"POST /images/prune -> 200 "SpaceReclaimed":5"#,
    ] {
        check(exchange, ask_in_person).await;
    }
}

#[tokio::test]
async fn images_are_asked_for_by_name_label_and_platform() {
    // `filter` is of older versions only. A label with `!` is one that an image must not have.
    for (path, listed) in [
        ("/v1.24/images/json?filter=nginx", true),
        ("/v1.40/images/json?filter=none", false),
        ("/v1.41/images/json?filter=none", true),
        ("/images/json?filters=%7B%22label!%22%3A%5B%22none%22%5D%7D", true),
    ] {
        let (status, said) = ask("GET", path, "").await;
        assert_eq!(
            (status, said.contains("nginx:1.10")),
            (200, listed),
            "{path}: {said}"
        );
    }
    let (status, said) = ask("GET", "/images/nginx:1.10/json?platform=nonsense", "").await;
    assert_eq!(status, 400, "{said}");
}

#[tokio::test]
async fn an_image_of_another_board_is_copied_and_pushed() {
    let push = |path: &'static str| asked(Arc::default(), "POST", path);
    let (status, said) = push("/images/far/push?tag=1&platform=linux%2Farm64").await;
    let lines: Vec<Value> = said
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let manifest = json!({ "mediaType": "m", "digest": "sha256:ff as far:1", "size": 7 });
    let index = json!({ "mediaType": "m", "digest": "sha256:index", "size": 7 });
    let only_one =
        json!({ "manifestPushedInsteadOfIndex": true, "originalIndex": index, "selectedManifest": manifest });
    let expected = [
        json!({ "status": "The push refers to repository [docker.io/library/far]" }),
        json!({ "status": "Copying the image from board-2" }),
        json!({ "status": "Pushing", "progressDetail": { "current": 1, "total": 2 }, "id": "0123456789ab" }),
        json!({ "status": "Pushed", "progressDetail": {}, "id": "0123456789ab" }),
        json!({ "status": "1: digest: sha256:ff as far:1 size: 7" }),
        json!({ "progressDetail": {}, "aux": { "Tag": "1", "Digest": "sha256:ff as far:1", "Size": 7 } }),
        json!({ "progressDetail": {}, "aux": only_one }),
    ];
    assert_eq!((status, lines), (200, expected.into()));
    // All tags of a repository. Other boards are asked once for all of them.
    let backend = Arc::new(MockBackend::default());
    let (_, said) = asked(backend.clone(), "POST", "/images/far/push").await;
    assert!(said.contains("1: digest:"), "{said}");
    assert_eq!(backend.images_listed.load(Ordering::Relaxed), 1);
    for (path, error) in [
        (
            "/images/nginx/push?tag=1.10",
            "denied: requested access to the resource is denied",
        ),
        ("/images/far/push?tag=2", "tag does not exist: far:2"),
        (
            "/images/none/push?tag=1",
            "An image does not exist locally with the tag: none",
        ),
    ] {
        let (status, said) = push(path).await;
        let last: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
        let expected = json!({ "errorDetail": { "message": error }, "error": error });
        assert_eq!((status, last), (200, expected), "{path}");
    }
}

#[tokio::test]
async fn a_pull_or_a_push_ends_with_its_client() {
    for (path, begun) in [
        ("/images/create?fromImage=far&tag=1", "Downloading"),
        ("/images/far/push?tag=1", "Pushing"),
    ] {
        let path = format!("{path}&platform=linux%2Fs390x");
        let answer = super::answered(Arc::default(), "POST", &path).await;
        let mut lines = answer.into_body().into_data_stream();
        while let Some(line) = lines.next().await {
            if String::from_utf8_lossy(&line.unwrap()).contains(begun) {
                break;
            }
        }
        drop(lines);
        let dropped = timeout(Duration::from_secs(10), TRANSFER_DROPPED.notified()).await;
        assert!(dropped.is_ok(), "{path}");
    }
}

#[tokio::test]
async fn an_image_is_noted_as_removed_once_it_is() {
    let backend = Arc::new(MockBackend::default());
    // A container needs the first one, and the board with the second one does not answer.
    for (image, status, notes) in [("busy:1", 409, 0), ("ee", 503, 0), ("far:1", 200, 1)] {
        let (code, said) = asked(backend.clone(), "DELETE", &format!("/images/{image}")).await;
        let noted = backend.removed.lock().unwrap().len();
        assert_eq!((code, noted), (status, notes), "{image}: {said}");
    }
    let noted = backend.removed.lock().unwrap()[0].clone();
    assert_eq!((noted.name.as_str(), noted.id.as_str()), ("far:1", "sha256:ff"));
}

#[tokio::test]
async fn names_of_an_untrusted_worker_are_not_listed_or_found() {
    for (other_untrusted, status) in [(false, 200), (true, 404)] {
        let mock_backend = Arc::new(MockBackend {
            other_untrusted,
            ..MockBackend::default()
        });
        let (_, listed) = asked(mock_backend.clone(), "GET", "/images/json").await;
        assert_eq!(listed.contains("far:1"), !other_untrusted, "{listed}");
        assert_eq!(asked(mock_backend, "GET", "/images/far:1/json").await.0, status);
    }
}
