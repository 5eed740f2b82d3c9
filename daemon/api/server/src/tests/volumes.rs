//! Volumes.

use super::mock_backend::{MockBackend, ask, streamed};
use super::{ask_in_person, check};
use crate::{Place, answer, router};
use bytes::Bytes;
use std::sync::Arc;

#[tokio::test]
async fn volumes_are_filtered_and_pruned_as_docker_does() {
    let filtered = |path: &str, filters: &str| {
        let encoded: String = form_urlencoded::byte_serialize(filters.as_bytes()).collect();
        format!("{path}?filters={encoded}")
    };
    let names = |body: &str| {
        let value: serde_json::Value = serde_json::from_str(body).unwrap();
        let all = value["Volumes"].as_array().unwrap().clone();
        all.iter()
            .map(|volume| volume["Name"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(names(&ask("GET", "/volumes", "").await.1), ["data", "0a"]);
    for (filters, found) in [
        (r#"{"dangling":["true"]}"#, vec!["0a"]),
        (r#"{"dangling":["0"]}"#, vec!["data"]),
        (r#"{"name":["at"]}"#, vec!["data"]),
        (r#"{"name":["^data$","^0b"]}"#, vec!["data"]),
        (r#"{"name":["^ata"]}"#, vec![]),
        (r#"{"label":["use"],"driver":["local"]}"#, vec!["data"]),
        (r#"{"driver":["nfs"]}"#, vec![]),
    ] {
        let (_, body) = ask("GET", &filtered("/volumes", filters), "").await;
        assert_eq!(names(&body), found, "{filters}");
    }
    for bad in [
        r#"{"dangling":["maybe"]}"#,
        r#"{"size":["1"]}"#,
        r#"{"name":["["]}"#,
    ] {
        assert_eq!(ask("GET", &filtered("/volumes", bad), "").await.0, 400);
    }
    let (status, body) = ask("GET", "/volumes/none", "").await;
    assert_eq!(
        (status, body.as_str()),
        (404, r#"{"message":"get none: no such volume"}"#)
    );
    // Only what nobody named goes by itself, since API 1.42.
    for (path, pruned) in [
        ("/v1.42/volumes/prune".to_owned(), r#"["0a"]"#),
        ("/v1.41/volumes/prune".to_owned(), r#"["data","0a"]"#),
        (
            filtered("/v1.51/volumes/prune", r#"{"all":["1"]}"#),
            r#"["data","0a"]"#,
        ),
        (
            filtered("/volumes/prune", r#"{"all":["1"],"label!":["use"]}"#),
            r#"["0a"]"#,
        ),
    ] {
        let (status, body) = ask("POST", &path, "").await;
        assert_eq!(status, 200);
        assert!(body.contains(pruned), "{body}");
    }
    assert_eq!(ask("PUT", "/volumes/data?version=1", "").await.0, 501);
    assert_eq!(ask("DELETE", "/volumes/data", "").await.0, 204);
}

#[tokio::test]
async fn a_manager_that_no_longer_leads_has_the_leader_create_a_volume() {
    for (asked, expected) in [("n1234", 207), ("", 201)] {
        let mock_backend = Arc::new(MockBackend::default());
        *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
        let request = http::Request::post("/volumes/create")
            .header("bramble-role", "admin")
            .header("bramble-volume-asked", asked)
            .body(Bytes::from_static(b"{\"Name\":\"new\"}"))
            .unwrap();
        let answer = answer(&router(mock_backend), streamed(request)).await;
        assert_eq!(answer.status(), expected, "{asked}");
    }
}

#[tokio::test]
async fn any_board_answers_for_the_volumes_of_all() {
    let (status, all) = ask_in_person("GET", "/volumes", "").await;
    let all: serde_json::Value = serde_json::from_str(&all).unwrap();
    let all = all["Volumes"].as_array().unwrap();
    let shown = |volume: &serde_json::Value| format!("{} {}", volume["Name"], volume["Status"]);
    assert_eq!(
        (status, all.iter().map(shown).collect::<Vec<_>>()),
        (
            200,
            vec![
                r#""0a" {"Board: board-1":{}}"#.to_owned(),
                r#""data" {"Also on: board-2":{},"Board: board-1":{}}"#.to_owned(),
                r#""board-2/data" {"Board: board-2":{}}"#.to_owned(),
                r#""far" {"Board: board-2":{}}"#.to_owned(),
            ]
        )
    );
    for exchange in [
        r#"GET /volumes/data -> 200 "Also on: board-2":{}"#,
        r#"GET /volumes/board-2/data -> 200 "Status":{"Board: board-2":{}}"#,
        "GET /volumes/board-3/data -> 404 no such volume",
        "DELETE /volumes/far -> 204",
        "DELETE /volumes/none -> 404 no such volume",
        "DELETE /volumes/none?force=1 -> 204",
    ] {
        check(exchange, ask_in_person).await;
    }
}

#[tokio::test]
async fn the_leader_has_a_restored_volume_take_the_place_of_a_lost_one() {
    let mock_backend = Arc::new(MockBackend::default());
    for id in ["lost", "new"] {
        // It was used, and has no copy left.
        let mut volume = model::ReplicatedVolume {
            id: id.into(),
            epoch: 1,
            ..Default::default()
        };
        volume.spec.name = id.to_owned();
        mock_backend.store.create(volume);
    }
    let ask = |path| super::asked(mock_backend.clone(), "POST", path);
    let path = "/bramble/volumes/new/replace-lost?lost=lost";
    assert_eq!(ask(path).await.0, 204);
    assert_eq!(ask("/bramble/volumes/new/replace-lost").await.0, 404);
    *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
    assert_eq!(ask(path).await.0, 207);
    let forwarded = mock_backend.forwarded.lock().unwrap().pop();
    assert_eq!(forwarded, Some(format!("POST {path} for admin")));
}
