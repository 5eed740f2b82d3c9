//! Updates of boards.

use super::mock_backend::{MockBackend, ask, ask_backend};
use crate::{Error, Place};
use std::sync::Arc;

#[tokio::test]
async fn a_bundle_goes_to_the_board_that_it_is_for() {
    let (status, said) = ask("POST", "/bramble/board/update", "bundle").await;
    let steps: Vec<&str> = said.trim().lines().collect();
    assert_eq!(status, 200);
    assert!(steps[0].contains("\"50 % 6 of None\""), "{said}");
    assert!(
        steps[1].contains("\"error\":\"LastError: x\"") && steps[1].contains("errorDetail"),
        "{said}"
    );
    let (status, said) = ask("POST", "/v1.41/bramble/nodes/board-1/update", "bad").await;
    assert_eq!((status, said.contains("refused")), (400, true));
    let (status, said) = ask("POST", "/bramble/nodes/m12/update", "bundle").await;
    let passed = "POST /bramble/board/update bundle to board-2 by admin";
    assert_eq!((status, said.as_str()), (200, passed));
    assert_eq!(ask("POST", "/bramble/nodes/none/update", "bundle").await.0, 404);

    let mock_backend = MockBackend::default();
    *mock_backend.place.lock().unwrap() = Some(Place::Nobody(Error::Unavailable("not a manager".into())));
    let (status, said) = ask_backend(Arc::new(mock_backend), "POST", "/bramble/nodes/m12/update", "x").await;
    assert_eq!((status, said.contains("not a manager")), (503, true));
}

#[tokio::test]
async fn a_board_gets_the_address_of_a_bundle() {
    let there = "remote=http%3A%2F%2Fa%2Fb%3Fc";
    let (status, said) = ask("GET", &format!("/bramble/board/update?{there}"), "").await;
    let manifest = r#"{"Compatible":"bramble-arm64","Version":"2"}"#;
    assert_eq!((status, said.trim()), (200, manifest));
    for path in ["/bramble/board/update", "/bramble/board/update?remote=http://a"] {
        let (status, said) = ask("GET", path, "").await;
        assert_eq!((status, said.contains("{\"message\":")), (400, true), "{said}");
    }
    let path = format!("/bramble/nodes/board-1/update?{there}&bundle-version=2");
    let (status, said) = ask("POST", &path, "").await;
    assert!(
        status == 200 && said.contains("1 % http://a/b?c Some(\\\"2\\\")"),
        "{said}"
    );
    let (status, said) = ask("POST", &format!("/bramble/nodes/m12/update?{there}"), "").await;
    let passed = format!("POST /bramble/board/update?{there}  to board-2 by admin");
    assert_eq!((status, said), (200, passed));
}
