//! The board that was asked for a volume, in a header of the request that it forwards to the leader.

use crate::peers::Forwarded;
use crate::peers::proxy::forward_if_led;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;

/// Its node id. A request that was forwarded without it is for the board that has it now.
const NODE: &str = "bramble-volume-asked";

/// Adds the header, and lets the leader answer if there is one.
pub(super) async fn to_leader(State(state): State<ApiState>, mut request: Request, next: Next) -> Response {
    if Forwarded::is(&request) {
        if read(request.headers()).is_none() {
            return next.run(request).await;
        }
        // The board that was asked took this one for the leader, which may be another by now.
        return forward_if_led(State(state), request, next).await;
    }
    let members = state.backend.members().await.unwrap_or_default();
    let me = members.iter().find(|node| state.backend.is_me(node));
    let me = me.map_or("", |node| node.id.as_str());
    let me = HeaderValue::from_str(me).unwrap_or(HeaderValue::from_static(""));
    request.headers_mut().insert(NODE, me);
    forward_if_led(State(state), request, next).await
}

/// Reads the header; none if the request is for this board alone.
pub(super) fn read(headers: &HeaderMap) -> Option<&str> {
    let node = headers.get(NODE)?.to_str().ok()?;
    Some(node).filter(|node| !node.is_empty())
}
