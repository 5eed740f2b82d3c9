//! Credentials for a registry, which the client of a build has.

use crate::grpc::Connection;
use crate::proto::{Credentials, CredentialsRequest};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE;
use model::Hidden;
use prost::Message as _;
use serde_json::json;

const CREDENTIALS: &str = "/moby.filesync.v1.Auth/Credentials";

/// Asks a client for its credentials for a registry, in the form of `X-Registry-Auth`. None if it has none.
pub async fn ask(client: &Connection, registry: &str) -> Option<Hidden<String>> {
    let request = CredentialsRequest {
        host: registry.to_owned(),
    };
    let request = tonic::Request::new(request.encode_to_vec().into());
    let answer = Box::pin(client.call(CREDENTIALS, request)).await.ok()?;
    let Credentials { username, secret } = Credentials::decode(answer.into_inner()).ok()?;
    let login = match (username.as_str(), secret.as_str()) {
        (_, "") => return None,
        // A token that stands for name and password.
        ("", token) => json!({ "identitytoken": token }),
        (name, password) => json!({ "username": name, "password": password }),
    };
    Some(Hidden::new(BASE64_URL_SAFE.encode(login.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grpc;
    use crate::upload::Upload;
    use axum::body::Body;
    use axum::http::HeaderMap;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_client_is_asked_for_what_it_has_for_the_registry() {
        let logins =
            r#"{"r.lan:5000":{"username":"me","password":"a"},"10.0.0.7:5000":{"identitytoken":"t"}}"#;
        let mut headers = HeaderMap::new();
        headers.insert(
            "x-registry-config",
            BASE64_URL_SAFE.encode(logins).parse().unwrap(),
        );
        let upload = Arc::new(Upload::new(&headers, Body::empty()));
        let (own, theirs) = tokio::io::duplex(64 << 10);
        tokio::spawn(grpc::serve(theirs, move |request| {
            let upload = upload.clone();
            async move { upload.answer(request).await }
        }));
        let client = Connection::open(own).await.unwrap();
        for (registry, login) in [
            ("r.lan:5000", Some(("me", "a"))),
            ("10.0.0.7:5000", Some(("", "t"))),
            ("other.lan", None),
        ] {
            let header = ask(&client, registry).await;
            let read = header.and_then(|header| images::Credentials::read(header.reveal()).unwrap());
            let read = read.as_ref().map(images::Credentials::login);
            assert_eq!(read, login, "{registry}");
        }
    }
}
