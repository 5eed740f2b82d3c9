//! Lists for Portainer's agent. It runs on each board, and puts the lists of all boards together. If each board listed the whole cluster,
//! every container would be there once for each board.

use crate::peers::Forwarded;
use axum::extract::Request;
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;

/// The header in which it names the board whose list it wants.
const TARGET: &str = "x-portaineragent-target";
/// Lists that it asks all boards for. It expects those of networks to be alike.
const LISTS: [&str; 3] = ["/containers/json", "/images/json", "/volumes"];

/// Has this board list what it has itself, as it does for other boards.
pub(crate) async fn list_own(mut request: Request, next: Next) -> Response {
    let is_list = request.method() == Method::GET && LISTS.contains(&request.uri().path());
    if is_list && request.headers().contains_key(TARGET) {
        request.extensions_mut().insert(Forwarded);
    }
    next.run(request).await
}
