//! Answers of boards that have no leader to ask.

use super::mock_backend::{MockBackend, ask_backend};
use super::{asked, check};
use crate::{Error, Place};
use std::sync::Arc;

fn mock_backend(worker: bool, place: Place) -> Arc<MockBackend> {
    let mock_backend = MockBackend {
        worker,
        ..MockBackend::default()
    };
    *mock_backend.place.lock().unwrap() = Some(place);
    Arc::new(mock_backend)
}

fn nobody() -> Place {
    Place::Nobody(Error::Unavailable("nobody leads".into()))
}

#[tokio::test]
async fn a_worker_has_the_networks_of_every_board_and_nothing_to_prune() {
    for exchange in [
        r#"GET /networks/bridge -> 200 "Scope":"local""#,
        "GET /networks/onet -> 404 network onet not found",
        "GET /networks/onet?scope=swarm -> 404 network onet not found",
        r#"POST /networks/prune -> 200 {"NetworksDeleted":[]}"#,
        "POST /networks/create -> 503 nobody leads",
        "DELETE /networks/onet -> 503 nobody leads",
        "GET /nodes -> 503 nobody leads",
    ] {
        check(exchange, async |method, path, body| {
            ask_backend(mock_backend(true, nobody()), method, path, body).await
        })
        .await;
    }
    let (_, said) = ask_backend(mock_backend(true, nobody()), "GET", "/networks", "").await;
    let all: Vec<serde_json::Value> = serde_json::from_str(&said).unwrap();
    let names: Vec<_> = all.iter().map(|network| &network["Name"]).collect();
    assert_eq!(names, model::PREDEFINED);
}

/// Otherwise those of other boards would seem lost.
#[tokio::test]
async fn a_worker_lists_all_containers_once_there_is_a_leader() {
    for (place, is_complete) in [(Place::Elsewhere, true), (nobody(), false)] {
        let (status, said) = asked(mock_backend(true, place), "GET", "/containers/json?all=1").await;
        assert!(status == 200 && said.contains("/web.1.t1234"), "{said}");
        assert_eq!(said.contains("/board-2/c1"), is_complete, "{said}");
    }
}

/// Otherwise it would seem lost.
#[tokio::test]
async fn a_worker_finds_another_boards_container_once_there_is_a_leader() {
    for (method, path, status) in [
        ("GET", "/containers/d1234/logs?stdout=1", 200),
        ("POST", "/containers/d1234/stop", 200),
        ("DELETE", "/containers/d1234", 207),
    ] {
        for (place, status) in [(Place::Elsewhere, status), (nobody(), 404)] {
            let said = asked(mock_backend(true, place), method, path).await;
            assert_eq!(said.0, status, "{method} {path}: {}", said.1);
        }
    }
}

/// That there is no such network would be a lie while managers choose a leader.
#[tokio::test]
async fn a_manager_says_that_it_does_not_know() {
    for (method, path, status) in [
        ("GET", "/networks", 503),
        ("GET", "/networks/onet", 503),
        ("GET", "/networks/host", 200),
        ("POST", "/networks/prune", 200),
    ] {
        let (code, said) = ask_backend(mock_backend(false, nobody()), method, path, "").await;
        assert_eq!(code, status, "{method} {path}: {said}");
    }
}

#[tokio::test]
async fn where_there_is_a_leader_it_is_asked() {
    for (method, path) in [
        ("GET", "/networks"),
        ("GET", "/networks/onet"),
        ("POST", "/networks/prune"),
        ("DELETE", "/networks/onet"),
    ] {
        let (code, said) = ask_backend(mock_backend(false, Place::Elsewhere), method, path, "").await;
        assert_eq!((code, said.as_str()), (207, "from the leader"), "{method} {path}");
    }
}

#[tokio::test]
async fn a_board_outside_of_a_swarm_has_networks_and_containers_but_no_services() {
    let mock_backend = || {
        Arc::new(MockBackend {
            standalone: true,
            ..MockBackend::default()
        })
    };
    for exchange in [
        "GET /nodes -> 503 not in a swarm",
        "GET /swarm -> 503 not in a swarm",
        "POST /services/create {} -> 503 not in a swarm",
        "GET /secrets -> 503 not in a swarm",
        r#"GET /networks/onet -> 200 "Scope":"local""#,
        r#"GET /networks/onet?scope=local -> 200 "Scope":"local""#,
        r#"POST /networks/create {"Name":"a","Driver":"overlay"} -> 503 not in a swarm"#,
        r#"POST /networks/create {"Name":"a"} -> 201 "Id":"#,
        r#"POST /containers/create?name=c2 {"Image":"busybox"} -> 201 made c2"#,
    ] {
        check(exchange, async |method, path, body| {
            ask_backend(mock_backend(), method, path, body).await
        })
        .await;
    }
}
