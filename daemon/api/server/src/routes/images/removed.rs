//! Notes of images that users removed lately, for boards that were off meanwhile.

use crate::backend::RemovedImage;
use crate::engine_client::ask_others;
use crate::http::Query;
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use model::Timestamp;
use serde::de::IgnoredAny;
use std::time::Duration;
use tokio::time::Instant;

/// For another board to say what was removed, or to note it.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// `GET /bramble/removed-images`: images that users removed lately, for other boards.
pub(crate) async fn list(State(state): State<ApiState>) -> Json<Vec<RemovedImage>> {
    Json(state.backend.removed_images().await)
}

/// `POST /bramble/removed-images`: another board says that users removed an image, `ago` milliseconds before.
pub(crate) async fn note(State(state): State<ApiState>, query: Query) -> Json<()> {
    let text = |key: &str| query.text(key).unwrap_or_default();
    let ago = text("ago").parse().unwrap_or_default();
    note_here(&state, text("name"), text("id"), Duration::from_millis(ago)).await;
    Json(())
}

/// Notes on all boards that answer that an image was removed. Each notes it by its own clock, as of when that had `begun`: somebody may have
/// given the image its name again since.
pub(super) async fn note_everywhere(state: &ApiState, name: &str, id: &str, begun: Instant) {
    note_here(state, name, id, begun.elapsed()).await;
    let path = form_urlencoded::Serializer::new("/bramble/removed-images?".to_owned())
        .append_pair("name", name)
        .append_pair("id", id)
        .append_pair("ago", &begun.elapsed().as_millis().to_string())
        .finish();
    // Whoever does not answer, or has an earlier release, has no note.
    ask_others::<IgnoredAny>(&*state.backend, "POST", &path, TIMEOUT).await;
}

async fn note_here(state: &ApiState, name: &str, id: &str, ago: Duration) {
    let now = Timestamp::now();
    let removed = RemovedImage {
        name: name.to_owned(),
        id: id.to_owned(),
        at: now.checked_sub(ago).unwrap_or(now),
    };
    state.backend.note_removed_image(removed).await;
}
