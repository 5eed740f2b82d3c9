//! Creations of which nothing is made twice, however many leaders are asked.
//!
//! The board that the client asks chooses the id of the new object, and tells it to each leader. So the next one knows what the one before it
//! has made.

use axum::http::{HeaderMap, HeaderValue, Method, Request};
use bytes::Bytes;
use model::{ServiceId, is_id};
use serde::Deserialize;

/// The id of the new object; taken off whatever comes from outside.
pub const HEADER: &str = "bramble-new-id";

/// Requests for objects with names.
const ROUTES: [&str; 5] = [
    "/configs/create",
    "/networks/create",
    "/secrets/create",
    "/services/create",
    "/volumes/create",
];

/// True of a request for such an object.
pub(crate) fn is_one<T>(request: &Request<T>) -> bool {
    request.method() == Method::POST && ROUTES.contains(&request.uri().path())
}

/// Notes the id of the new object in a request for one. True if more than one leader may be asked: those of an earlier release don't look at
/// the id, but no two objects get one name from them either.
pub(crate) fn prepare(request: &mut Request<Bytes>) -> bool {
    #[derive(Deserialize)]
    struct Named {
        #[serde(rename = "Name")]
        name: String,
    }
    if !is_one(request) {
        return false;
    }
    if let Ok(id) = HeaderValue::try_from(new_id(request.headers())) {
        request.headers_mut().insert(HEADER, id);
    }
    serde_json::from_slice::<Named>(request.body()).is_ok_and(|named| !named.name.is_empty())
}

/// The id for the object that a request creates.
pub fn new_id(headers: &HeaderMap) -> String {
    let chosen = headers.get(HEADER).and_then(|id| id.to_str().ok());
    match chosen.filter(|id| is_id(id)) {
        Some(id) => id.to_owned(),
        // Ids of all objects have one form.
        None => ServiceId::generate(&mut rand::rng()).to_string(),
    }
}
