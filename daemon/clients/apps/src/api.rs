//! The Engine API, as far as this crate needs it.

use bytes::Bytes;
use client::ApiClient;
use http::Method;
use model::errdefs::Error;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

/// Sends requests to the Engine API, with the user's role.
#[async_trait::async_trait]
pub trait Api: Send + Sync {
    /// The body of a successful response, or the API's error.
    async fn call(&self, method: Method, path: &str, body: Option<Json>) -> Result<Bytes, Error>;
}

#[async_trait::async_trait]
impl Api for ApiClient {
    async fn call(&self, method: Method, path: &str, body: Option<Json>) -> Result<Bytes, Error> {
        self.ask(method, path, body).await.map_err(|error| {
            let of_api = error.downcast::<Error>();
            of_api.unwrap_or_else(|error| Error::Unavailable(format!("{error:#}")))
        })
    }
}

/// A cluster without objects, whose registries know nothing of any image.
pub(crate) struct EmptyCluster;

#[async_trait::async_trait]
impl Api for EmptyCluster {
    async fn call(&self, _: Method, _: &str, _: Option<Json>) -> Result<Bytes, Error> {
        Ok(Bytes::from_static(b"[]"))
    }
}

pub(crate) fn parse<T: DeserializeOwned>(path: &str, body: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(body)
        .map_err(|error| Error::Internal(format!("parsing the response to {path}: {error}")))
}

pub(crate) async fn get<T: DeserializeOwned>(api: &dyn Api, path: &str) -> Result<T, Error> {
    parse(path, &api.call(Method::GET, path, None).await?)
}

/// Creates an object in a collection such as `configs`, and returns its ID.
pub(crate) async fn create(api: &dyn Api, collection: &str, spec: Json) -> Result<String, Error> {
    let path = format!("/{collection}/create");
    let created: Json = parse(&path, &api.call(Method::POST, &path, Some(spec)).await?)?;
    Ok(created["ID"]
        .as_str()
        .or(created["Id"].as_str())
        .unwrap_or_default()
        .to_owned())
}

/// Removes an object, if it still exists.
pub(crate) async fn delete(api: &dyn Api, collection: &str, id: &str) -> Result<(), Error> {
    match api
        .call(Method::DELETE, &format!("/{collection}/{id}"), None)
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
    api: &dyn Api,
    collection: &str,
    label: &str,
    value: &str,
) -> Result<Vec<Json>, Error> {
    let query = filter("label", &format!("{label}={value}"));
    get(api, &format!("/{collection}?{query}")).await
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
