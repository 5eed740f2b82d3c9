//! A client of the Engine API in this process.

use crate::body::incoming;
use crate::hijack;
use crate::read_list;
use axum::Router;
use axum::body::Body;
use axum::http::{Method, Request, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use exec::local::Stream;
use model::AccessRole;
use model::errdefs::{Error, REASON_HEADER};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tower::ServiceExt as _;

/// Largest answer that is read, in bytes.
const MAX_ANSWER: usize = 16 << 20;
/// Longest list that is read, in bytes: the cluster's store holds no more.
const MAX_LIST: usize = 256 << 20;

/// The Engine API, as someone with a role may ask it.
#[derive(Clone)]
pub struct Engine {
    router: Router,
    role: AccessRole,
}

impl Engine {
    /// A client with this role. `router` serves the Engine API, and finds the role in the extensions of each request.
    pub fn new(router: Router, role: AccessRole) -> Self {
        Self { router, role }
    }

    /// The same for another role.
    pub fn with_role(&self, role: AccessRole) -> Self {
        Self::new(self.router.clone(), role)
    }

    /// Asks for something in JSON.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        let answer = self.ask(Method::GET, path, None).await?;
        serde_json::from_slice(&answer).map_err(|error| failed(path, error))
    }

    /// Asks for a list in JSON, however much the cluster has of it.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, Error> {
        let answer = self.open(Method::GET, path, None).await?;
        read_list(incoming(answer.into_body()), MAX_LIST).await
    }

    /// Asks; the answer's body.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn ask(&self, method: Method, path: &str, body: Option<Value>) -> Result<Bytes, Error> {
        read(path, self.open(method, path, body).await?).await
    }

    /// Asks; the answer as it comes.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn open(&self, method: Method, path: &str, body: Option<Value>) -> Result<Response, Error> {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        self.send(method, path, "application/json", body.into()).await
    }

    /// Sends content of some media type; the answer as it comes.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn send(
        &self,
        method: Method,
        path: &str,
        media_type: &'static str,
        content: Bytes,
    ) -> Result<Response, Error> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::CONTENT_TYPE, media_type)
            .body(Body::from(content));
        let request = request.map_err(|error| failed(path, error))?;
        self.call(path, request).await
    }

    /// Creates a command in the container at a path (`/containers/{id}`). Returns the command's id.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn create_exec(&self, container: &str, exec: Value) -> Result<String, Error> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Created {
            id: String,
        }
        let path = format!("{container}/exec");
        let created = self.ask(Method::POST, &path, Some(exec)).await?;
        let created: Created = serde_json::from_slice(&created).map_err(|error| failed(&path, error))?;
        Ok(created.id)
    }

    /// Starts a command by its path (`…/exec/{id}/start`). It reads `input`; its output comes as on a client's connection, also if it can't
    /// be run.
    ///
    /// # Errors
    /// In the API's words.
    pub async fn start_exec(
        &self,
        path: &str,
        options: &Value,
        input: Stream<Bytes>,
    ) -> Result<Stream<Bytes>, Error> {
        let request = Request::post(path)
            .header(header::CONTENT_TYPE, "application/json")
            .body(Body::from(options.to_string()));
        let mut request = request.map_err(|error| failed(path, error))?;
        hijack::set_input(request.extensions_mut(), input);
        Ok(incoming(self.call(path, request).await?.into_body()))
    }

    async fn call(&self, path: &str, mut request: Request<Body>) -> Result<Response, Error> {
        request.extensions_mut().insert(self.role);
        let Ok(answer) = self.router.clone().oneshot(request).await;
        let reason = answer.headers().get(REASON_HEADER).cloned();
        let status = answer.status();
        // Nothing had to be done: a container that is to stop does not run, for example.
        if status.is_success() || status == StatusCode::NOT_MODIFIED {
            return Ok(answer);
        }
        Err(Error::from_answer(
            status.as_u16(),
            reason.as_ref().map(AsRef::as_ref),
            &read(path, answer).await?,
        ))
    }
}

async fn read(path: &str, answer: Response) -> Result<Bytes, Error> {
    let body = axum::body::to_bytes(answer.into_body(), MAX_ANSWER).await;
    body.map_err(|error| failed(path, error))
}

fn failed(path: &str, error: impl std::fmt::Display) -> Error {
    Error::Internal(format!("{path}: {error}"))
}
