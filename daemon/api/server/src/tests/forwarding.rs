//! Requests that another board answers.

use super::asked;
use super::mock_backend::{MockBackend, ask_backend};
use crate::peers::{PeerClient, Target, calls};
use crate::{Error, Place};
use std::future::ready;
use std::sync::Arc;

#[tokio::test]
async fn a_standalone_containers_own_board_is_asked_or_the_leader() {
    for (method, path) in [
        ("GET", "/containers/c1/changes?x=1"),
        ("POST", "/containers/d12/start"),
        ("GET", "/containers/d1234/logs?stdout=1"),
    ] {
        let said = asked(Arc::default(), method, path).await;
        assert_eq!(said, (200, format!("{method} {path} {{}} to board-2 by admin")));
    }
    let mock_backend = Arc::new(MockBackend::default());
    *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
    for (method, path) in [
        ("DELETE", "/containers/c1?force=1"),
        ("POST", "/containers/c1/rename?name=c2"),
    ] {
        assert_eq!(asked(mock_backend.clone(), method, path).await.0, 207);
        let forwarded = mock_backend.forwarded.lock().unwrap().pop();
        assert_eq!(forwarded, Some(format!("{method} {path} for admin")));
    }
    // A task's container is its board's to speak of.
    let (status, said) = asked(mock_backend, "DELETE", "/containers/c1234").await;
    assert_eq!(status, 409);
    assert!(said.contains("belongs to a task of service web"), "{said}");
}

#[tokio::test]
async fn a_follower_passes_on_what_only_the_leader_knows() {
    let mock_backend = Arc::new(MockBackend::default());
    *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
    let (status, body) = ask_backend(mock_backend.clone(), "POST", "/v1.41/services/create?x=1", "{}").await;
    assert_eq!((status, body.as_str()), (207, "from the leader"));
    assert_eq!(
        *mock_backend.forwarded.lock().unwrap(),
        ["POST /services/create?x=1 for admin"]
    );
    assert_eq!(
        ask_backend(mock_backend.clone(), "GET", "/_ping", "").await.0,
        200
    );
    assert_eq!(mock_backend.forwarded.lock().unwrap().len(), 1);

    *mock_backend.place.lock().unwrap() = Some(Place::Nobody(Error::Unavailable("no leader".into())));
    let (status, body) = ask_backend(mock_backend, "GET", "/nodes", "").await;
    assert_eq!((status, body.as_str()), (503, "{\"message\":\"no leader\"}"));
}

#[tokio::test(start_paused = true)]
async fn a_request_waits_for_the_next_leader_unless_it_could_take_effect_twice() {
    let named = "{\"Name\":\"new\"}";
    for (method, path, body, unanswered, status, tries) in [
        ("POST", "/services/create", "{}", vec![true, true], 207, 3),
        // Without a name the key does not cover every kind of object.
        ("POST", "/services/create", "{}", vec![false], 503, 1),
        ("POST", "/services/create", named, vec![false], 207, 2),
        ("POST", "/networks/create", named, vec![false], 207, 2),
        ("POST", "/services/web/update", named, vec![false], 503, 1),
        ("GET", "/nodes", "", vec![false, true], 207, 3),
        ("DELETE", "/services/web", "", vec![false], 207, 2),
        ("GET", "/nodes", "", vec![true; 1000], 503, 29),
    ] {
        let mock_backend = Arc::new(MockBackend::default());
        *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
        *mock_backend.unanswered.lock().unwrap() = unanswered;
        let answer = ask_backend(mock_backend.clone(), method, path, body).await;
        assert_eq!(
            (answer.0, mock_backend.forwarded.lock().unwrap().len()),
            (status, tries),
            "{method} {path}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_daemons_own_requests_follow_a_failover() {
    let [follower, _] = follower_of(Some(Place::Here));
    *follower.unanswered.lock().unwrap() = vec![false, true];
    let nodes = PeerClient(&*follower).call(Target::Leader, calls::nodes()).await;
    assert!(nodes.unwrap().iter().any(|node| node.id.as_str() == "n1234"));
}

#[tokio::test]
async fn a_leader_that_is_replaced_has_the_next_one_create_a_service() {
    let mock_backend = Arc::new(MockBackend::default());
    let body = "{\"Name\":\"unlucky\"}";
    let answer = ask_backend(mock_backend.clone(), "POST", "/services/create", body).await;
    assert_eq!(answer.0, 207, "{}", answer.1);
    assert_eq!(
        *mock_backend.forwarded.lock().unwrap(),
        ["POST /services/create for admin"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_board_that_is_elected_does_what_it_asked_the_leader_for() {
    let gone = || Err(Error::NotFound("no such volume".into()));
    for (place, here, expected) in [
        (Place::Elsewhere, Ok(()), Ok(())),
        // The leader before has removed it.
        (Place::Elsewhere, gone(), Ok(())),
        (Place::Here, gone(), gone()),
    ] {
        let mock_backend = MockBackend {
            place: Some(place).into(),
            unanswered: vec![false].into(),
            leads_next: true,
            ..MockBackend::default()
        };
        let mut call = calls::remove_replicated_volume("db");
        let here = |_| ready(here.clone());
        let removed = PeerClient(&mock_backend).call_leader_or(&mut call, here).await;
        assert_eq!(removed, expected);
    }
}

/// One that had hung would pass it on when the client has long been answered.
#[tokio::test(start_paused = true)]
async fn a_board_that_leads_no_more_passes_nothing_on() {
    for (method, path, body, place) in [
        ("DELETE", "/services/web", "", Some(Place::Elsewhere)),
        ("POST", "/services/web/update", "{}", Some(Place::Elsewhere)),
        (
            "POST",
            "/networks/prune",
            "",
            Some(Place::Nobody(Error::Unavailable("no leader".into()))),
        ),
        // It is replaced while it answers.
        ("POST", "/services/create", "{\"Name\":\"unlucky\"}", None),
    ] {
        let [follower, earlier] = follower_of(place);
        let (status, said) = ask_backend(follower.clone(), method, path, body).await;
        assert_eq!((status, said.as_str()), (207, "from the leader"), "{path}");
        assert_eq!(follower.forwarded.lock().unwrap().len(), 2, "{path}");
        assert!(earlier.forwarded.lock().unwrap().is_empty(), "{path}");
    }
    let [follower, _] = follower_of(Some(Place::Elsewhere));
    assert_eq!(
        asked(follower.clone(), "DELETE", "/containers/c1?force=1")
            .await
            .0,
        207
    );
    assert_eq!(follower.forwarded.lock().unwrap().len(), 2);
}

/// A board, and the one that it takes for the leader at first.
fn follower_of(earlier_leader: Option<Place>) -> [Arc<MockBackend>; 2] {
    let [follower, earlier] = [Some(Place::Elsewhere), earlier_leader].map(|place| {
        Arc::new(MockBackend {
            place: place.into(),
            ..MockBackend::default()
        })
    });
    *follower.taken_for_leader.lock().unwrap() = Some(earlier.clone());
    [follower, earlier]
}

/// Of itself alone, and not to the web page: that removes it as the worker that it is.
#[tokio::test]
async fn a_worker_that_answers_for_the_cluster_names_a_manager() {
    let ask = |worker, node: &'static str| async move {
        let mock_backend = MockBackend {
            worker,
            ..MockBackend::default()
        };
        *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
        let mock_backend = Arc::new(mock_backend);
        let (_, shown) = asked(mock_backend.clone(), "GET", &format!("/nodes/{node}")).await;
        let (_, own) = ask_backend(mock_backend, "GET", &format!("/nodes/{node}"), "").await;
        assert!(!own.contains("ManagerStatus"), "{own}");
        shown.contains("\"Addr\":\"192.0.2.2:2377\"")
    };
    assert!(ask(true, "n1234").await);
    assert!(!ask(true, "m1234").await);
    assert!(!ask(false, "n1234").await);
}

/// Portainer's agent asks each board, and shows the lists of all as one.
#[tokio::test]
async fn a_board_lists_what_it_has_if_only_that_is_asked_for() {
    for (path, elsewhere) in [
        ("/containers/json?all=1", "/board-2/c1"),
        ("/images/json", "far:1"),
        ("/volumes", "\"Name\":\"far\""),
    ] {
        let list = |header: &'static str| async move {
            let request = http::Request::get(path)
                .header("host", "x")
                .header(header, "board-1");
            let mut request = request.body(axum::body::Body::empty()).unwrap();
            request.extensions_mut().insert(crate::roles::Client::local());
            let answer = tower::ServiceExt::oneshot(crate::router(Arc::<MockBackend>::default()), request);
            let body = answer.await.unwrap().into_body();
            let said = axum::body::to_bytes(body, usize::MAX).await.unwrap();
            String::from_utf8_lossy(&said).into_owned()
        };
        assert!(list("x-other").await.contains(elsewhere), "{path}");
        assert!(
            !list("x-portaineragent-target").await.contains(elsewhere),
            "{path}"
        );
    }
}
