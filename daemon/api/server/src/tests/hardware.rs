//! Requests about the board itself.

use super::mock_backend::ask;

#[tokio::test]
async fn a_board_is_asked_by_way_of_any_other() {
    assert_eq!(ask("POST", "/bramble/board/blink", "").await.0, 204);
    assert_eq!(ask("POST", "/bramble/nodes/board-1/restart", "").await.0, 500);
    let (status, said) = ask("POST", "/bramble/nodes/m12/blink", "").await;
    assert_eq!(
        (status, said.as_str()),
        (200, "POST /bramble/board/blink  to board-2 by admin")
    );
    assert_eq!(ask("POST", "/bramble/nodes/none/blink", "").await.0, 404);
}
