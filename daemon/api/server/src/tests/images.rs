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
async fn a_stored_name_decides_over_the_records_of_boards() {
    // The other board has a record of far:1 for sha256:ff.
    let backend = with_names(&[("far:1", "sha256:aabb"), ("lost:1", "sha256:99")]);
    let (_, shown) = asked(backend.clone(), "GET", "/images/far:1/json").await;
    assert!(shown.contains(r#""Id":"sha256:aabb""#), "{shown}");
    let (_, listed) = asked(backend.clone(), "GET", "/images/json").await;
    assert!(listed.contains(r#"["far:1","nginx:1.10"]"#), "{listed}");
    assert_eq!(listed.matches("far:1").count(), 1, "{listed}");
    // Every board answers, and none has the image of lost:1.
    asked(backend.clone(), "POST", "/images/prune").await;
    assert_eq!(stored(&backend), ["far:1"]);
}

fn with_names(names: &[(&str, &str)]) -> Arc<MockBackend> {
    let names = names.iter().map(|(name, image)| model::ImageName {
        name: (*name).to_owned(),
        image: (*image).to_owned(),
        ..model::ImageName::default()
    });
    let backend = Arc::new(MockBackend::default());
    *backend.runtime.image_names.lock().unwrap() = model::ImageNames {
        epoch: "epoch".to_owned(),
        is_trusted: true,
        names: names.map(|one| (one.name.clone(), one)).collect(),
        ..model::ImageNames::default()
    };
    backend
}

fn stored(backend: &MockBackend) -> Vec<String> {
    backend
        .runtime
        .image_names
        .lock()
        .unwrap()
        .names
        .keys()
        .cloned()
        .collect()
}

#[tokio::test]
async fn a_name_leaves_the_store_once_its_removal_has_succeeded() {
    let backend = with_names(&[
        ("busy:1", "sha256:ee"),
        ("far:1", "sha256:ff"),
        ("lost:1", "sha256:99"),
    ]);
    // A container needs busy:1, the board with ee does not answer, and no board has lost:1.
    for (image, has_quorum, status, left) in [
        ("far:1", false, 503, 3),
        ("busy:1", true, 409, 3),
        ("ee", true, 503, 3),
        ("far:1", true, 200, 2),
        ("lost:1", true, 200, 1),
    ] {
        backend.runtime.lacks_quorum.store(!has_quorum, Ordering::Relaxed);
        let (code, said) = asked(backend.clone(), "DELETE", &format!("/images/{image}")).await;
        assert_eq!((code, stored(&backend).len()), (status, left), "{image}: {said}");
    }
    assert_eq!(stored(&backend), ["busy:1"]);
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
