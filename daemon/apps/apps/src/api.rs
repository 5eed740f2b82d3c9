//! Shorthands for Docker's collections, and for their JSON.

use client::ApiClient;
use http::Method;
use model::errdefs::Error;
use serde_json::{Value as Json, json};

/// A cluster without objects, whose registries know nothing of any image.
pub(crate) fn empty_cluster() -> ApiClient {
    let router = axum::Router::new().fallback(async || "[]");
    ApiClient::in_process(router, model::AccessRole::View, "a preview")
}

/// Removes an object, if it still exists.
pub(crate) async fn delete(api: &ApiClient, collection: &str, id: &str) -> Result<(), Error> {
    match api
        .ask(Method::DELETE, &format!("/{collection}/{id}"), None)
        .await
    {
        Err(error) if error.status() != 404 => Err(error),
        _ => Ok(()),
    }
}

/// The query for objects that pass one filter: `filter("label", "a=b")`.
pub(crate) fn filter(kind: &str, value: &str) -> String {
    let filters = json!({ kind: [value] }).to_string();
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.append_pair("filters", &filters).finish()
}

/// The objects of a collection whose label has this value.
pub(crate) async fn labelled(
    api: &ApiClient,
    collection: &str,
    label: &str,
    value: &str,
) -> Result<Vec<Json>, Error> {
    let query = filter("label", &format!("{label}={value}"));
    api.get(&format!("/{collection}?{query}")).await
}

/// A JSON string; empty for any other value.
pub(crate) fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

/// The items of a JSON array; none for any other value.
pub(crate) fn items(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The members of a JSON object; none for any other value.
pub(crate) fn members(value: &Json) -> impl Iterator<Item = (&String, &Json)> {
    value.as_object().into_iter().flatten()
}
