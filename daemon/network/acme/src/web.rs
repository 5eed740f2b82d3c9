//! HTTP requests to ACME servers and DNS providers, bounded in time and size.

use crate::Error;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::RETRY_AFTER;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use instant_acme::{BodyWrapper, BytesResponse, HttpClient, Problem};
use outgoing::{Trust, cause};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(30);
/// The largest response, in bytes.
const MAX_BODY: usize = 256 << 10;

/// An HTTP client. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Web(reqwest::Client);

impl Web {
    /// A client that trusts `root` beside the system's authorities.
    pub async fn new(root: Option<String>) -> Result<Self, Error> {
        let built = tokio::task::spawn_blocking(move || {
            let listed = outgoing::certificates(root.unwrap_or_default().as_bytes());
            let client = outgoing::http(Trust::SystemAnd(listed)).map_err(Error::new)?;
            // A proxy would see the tokens.
            let client = client
                .connect_timeout(CONNECT_TIMEOUT)
                .timeout(TIMEOUT)
                .no_proxy();
            client.build().map_err(Error::new)
        });
        built.await.map_err(Error::new)?.map(Self)
    }

    /// Sends a request, and reads the whole response. Errors name only the host, as a URL may contain a token.
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, Error> {
        let host = request.uri().host().unwrap_or_default().to_owned();
        let failed = |why: String| Error::new(format!("the request to {host} failed: {why}"));
        let request = request.try_into().map_err(|_| failed("invalid URL".to_owned()))?;
        let response = self.0.execute(request).await;
        let response = response.map_err(|error| failed(cause(&error.without_url())))?;
        let (parts, body) = Response::<reqwest::Body>::from(response).into_parts();
        let body = Limited::new(body, MAX_BODY).collect().await;
        let body = body.map_err(|error| failed(cause(&*error)))?;
        Ok(Response::from_parts(parts, body.to_bytes()))
    }
}

/// The connection of instant-acme to the server.
#[derive(Clone)]
pub(crate) struct AcmeTransport {
    web: Web,
    /// The delay that came with the last refusal. instant-acme's errors lack it.
    retry_after: Arc<Mutex<Duration>>,
}

impl AcmeTransport {
    pub fn new(web: Web) -> Self {
        Self {
            web,
            retry_after: Arc::default(),
        }
    }

    async fn exchange(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
        let (parts, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let mut response = self.web.send(Request::from_parts(parts, body.to_bytes())).await?;
        // instant-acme adds this header to the time of day, and panics if that overflows.
        let delay = response.headers_mut().remove(RETRY_AFTER);
        if [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&response.status()) {
            let seconds = delay.and_then(|delay| delay.to_str().ok()?.parse().ok());
            *self.retry_after.lock() = Duration::from_secs(seconds.unwrap_or_default());
        }
        Ok(response.map(Full::new).into())
    }

    /// An error of instant-acme in words for the owner.
    pub fn explain(&self, error: instant_acme::Error) -> Error {
        let explained = match error {
            instant_acme::Error::Api(problem) => refusal(&problem),
            instant_acme::Error::Timeout(_) => Error::new("the ACME server did not finish the order in time"),
            instant_acme::Error::Json(_) => Error::new(
                "the server's answer is not ACME: check the directory's URL, or wait if the server is down",
            ),
            other => Error::new(other),
        };
        Error {
            retry_after: *self.retry_after.lock(),
            ..explained
        }
    }
}

fn refusal(problem: &Problem) -> Error {
    let kind = problem.r#type.as_deref().and_then(|kind| kind.rsplit(':').next());
    let (kind, detail) = (
        kind.unwrap_or("error"),
        problem.detail.as_deref().unwrap_or_default(),
    );
    Error {
        is_account_lost: kind == "accountDoesNotExist",
        ..Error::new(format!("the ACME server refused ({kind}): {detail}"))
    }
}

impl HttpClient for AcmeTransport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let exchange = self.clone().exchange(request);
        Box::pin(async {
            exchange
                .await
                .map_err(|error| instant_acme::Error::Other(Box::new(error)))
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::Client;
    use crate::mock::{Server, answer};
    use model::https::AcmeSettings;

    async fn register(server: &Server) -> crate::Error {
        let settings = AcmeSettings {
            directory: format!("{}/directory", server.url),
            ..AcmeSettings::default()
        };
        Client::new(&settings)
            .await
            .unwrap()
            .register()
            .await
            .unwrap_err()
    }

    #[tokio::test]
    async fn a_rate_limit_is_reported_with_its_delay() {
        let directory = r#"{"newNonce":"URL/nonce","newAccount":"URL/account","newOrder":"URL/order"}"#;
        let problem = r#"{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too\nmany"}"#;
        let server = Server::start(vec![
            answer("200 OK", directory),
            answer("200 OK\r\nReplay-Nonce: n", ""),
            answer("429 Slow\r\nRetry-After: 7200", problem),
        ]);
        let error = register(&server.await).await;
        assert_eq!(error.message, "the ACME server refused (rateLimited): too many");
        assert_eq!(error.retry_after.as_secs(), 7200);
    }

    #[tokio::test]
    async fn other_answers_are_explained() {
        for (body, expected) in [
            ("<html>".to_owned(), "is not ACME"),
            ("x".repeat(300_000), "length limit"),
        ] {
            let error = register(&Server::start(vec![answer("200 OK", &body)]).await).await;
            assert!(error.message.contains(expected), "{error}");
        }
    }
}
