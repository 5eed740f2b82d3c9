//! The container of this board that a request's path names.

use crate::Error;
use crate::state::ApiState;
use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use httpd::HttpError;
use model::LocalContainer;

/// Of a route with one parameter, which is the container's id or name.
pub(super) struct OwnContainer(pub LocalContainer);

impl FromRequestParts<ApiState> for OwnContainer {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, state: &ApiState) -> Result<Self, HttpError> {
        let id = Path::<String>::from_request_parts(parts, state).await;
        let Path(id) = id.map_err(|error| Error::Invalid(error.body_text()))?;
        Ok(Self(state.local.find(&id).await?))
    }
}
