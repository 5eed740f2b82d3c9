//! The session of a build whose client has none: this board has its files and its credentials.

use crate::grpc::{Request, Response};
use crate::proto::{BytesMessage, Credentials, CredentialsRequest, Health, HealthRequest};
use axum::body::{Body, BodyDataStream};
use axum::http::HeaderMap;
use futures::{StreamExt as _, stream};
use images::registry_of;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use tonic::{Status, Streaming};
use tonic_prost::ProstCodec;

/// The health status `SERVING`.
const SERVING: i32 = 1;
/// Docker Hub's own host, and its name among credentials.
const DOCKER_HUB: (&str, &str) = ("registry-1.docker.io", "https://index.docker.io/v1/");

/// The content that a client has sent with its request.
pub struct Upload {
    /// The archive with the files. It can be read once.
    files: Mutex<Option<BodyDataStream>>,
    /// Credentials by registries.
    logins: BTreeMap<String, images::Credentials>,
}

impl Upload {
    pub fn new(headers: &HeaderMap, body: Body) -> Self {
        let logins = headers.get("x-registry-config");
        let logins = logins.and_then(|text| text.to_str().ok());
        Self {
            files: Mutex::new(Some(body.into_data_stream())),
            logins: logins.map(images::Credentials::read_all).unwrap_or_default(),
        }
    }

    /// Answers a call of BuildKit's.
    pub async fn answer(&self, request: Request) -> Response {
        match request.uri().path() {
            "/grpc.health.v1.Health/Check" => {
                let codec = ProstCodec::<Health, HealthRequest>::default();
                let answer = |_| std::future::ready(Ok(tonic::Response::new(Health { status: SERVING })));
                let service = tower::service_fn(answer);
                tonic::server::Grpc::new(codec).unary(service, request).await
            }
            "/moby.filesync.v1.Auth/Credentials" => {
                let codec = ProstCodec::<Credentials, CredentialsRequest>::default();
                let answer = |request: tonic::Request<CredentialsRequest>| {
                    let credentials = self.credentials(&request.get_ref().host);
                    std::future::ready(Ok(tonic::Response::new(credentials)))
                };
                let service = tower::service_fn(answer);
                tonic::server::Grpc::new(codec).unary(service, request).await
            }
            "/moby.upload.v1.Upload/Pull" => {
                let codec = ProstCodec::<BytesMessage, BytesMessage>::default();
                let answer = |_: tonic::Request<Streaming<BytesMessage>>| std::future::ready(self.files());
                let service = tower::service_fn(answer);
                tonic::server::Grpc::new(codec).streaming(service, request).await
            }
            other => Status::unimplemented(format!("this client does not implement {other}")).into_http(),
        }
    }

    fn credentials(&self, host: &str) -> Credentials {
        let name = if host == DOCKER_HUB.0 { DOCKER_HUB.1 } else { host };
        // Older clients kept them by addresses, such as `https://r.lan:5000/v1/`.
        let by_address = || {
            self.logins
                .iter()
                .find(|(address, _)| registry_of(address) == registry_of(name))
        };
        let login = self
            .logins
            .get(name)
            .or_else(|| by_address().map(|(_, login)| login));
        let login = login.map(images::Credentials::login);
        let (username, secret) = login.unwrap_or_default();
        Credentials {
            username: username.to_owned(),
            secret: secret.to_owned(),
        }
    }

    fn files(
        &self,
    ) -> Result<tonic::Response<stream::BoxStream<'static, Result<BytesMessage, Status>>>, Status> {
        let files = self.files.lock().take();
        let files = files.ok_or_else(|| Status::not_found("the build context has already been read"))?;
        let pieces = files.map(|piece| match piece {
            Ok(data) => Ok(BytesMessage { data: data.into() }),
            Err(error) => Err(Status::aborted(format!(
                "the client closed the connection: {error}"
            ))),
        });
        Ok(tonic::Response::new(pieces.boxed()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::prelude::BASE64_URL_SAFE;

    #[test]
    fn each_registry_gets_its_credentials() {
        let logins = r#"{"https://index.docker.io/v1/":{"username":"me","password":"a"},"r.lan:5000":{"IdentityToken":"t"},"https://old.lan/v1/":{"username":"old","password":"b"}}"#;
        let mut headers = HeaderMap::new();
        headers.insert(
            "x-registry-config",
            BASE64_URL_SAFE.encode(logins).parse().unwrap(),
        );
        let upload = Upload::new(&headers, Body::empty());
        let of = |host: &str| {
            let credentials = upload.credentials(host);
            format!("{}:{}", credentials.username, credentials.secret)
        };
        assert_eq!(of("registry-1.docker.io"), "me:a");
        assert_eq!(of("r.lan:5000"), ":t");
        assert_eq!(of("old.lan"), "old:b");
        assert_eq!(of("other"), ":");
        assert!(upload.files().is_ok() && upload.files().is_err());
    }
}
