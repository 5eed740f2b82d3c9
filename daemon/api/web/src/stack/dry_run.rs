//! A dry run: the docker command asks for a stack and gets the usual answers, but nothing happens. Its requests are kept.

use super::folders;
use super::plan::{Step, refusal};
use crate::refusal::readable;
use axum::Json;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use model::{Service, ServiceSpec};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use server::http::HttpError;
use server::http::body::incoming;
use server::http::read_list;
use server::{Engine, Error};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Largest request, in bytes: a config has at most 1 MB.
const MAX_REQUEST: usize = 4 << 20;

/// A dry run.
pub(super) struct DryRun {
    engine: Engine,
    asked: Mutex<Vec<(Step, Listed)>>,
    /// Answers of registries about images that they don't have, and warnings about those that were not reached.
    missing_images: Mutex<Vec<String>>,
    /// Relative folders that services mount, each with a remedy.
    relative_folders: Mutex<BTreeSet<String>>,
}

/// A secret or a config in a list, as far as the docker command looks at it. There may be many, with much data.
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default)]
struct Listed {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "Spec")]
    spec: Named,
}

#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
struct Named {
    name: String,
}

impl DryRun {
    /// Nothing was asked for yet. `engine` tells what there is.
    pub fn new(engine: Engine) -> Arc<Self> {
        Arc::new(Self {
            engine,
            asked: Mutex::default(),
            missing_images: Mutex::default(),
            relative_folders: Mutex::default(),
        })
    }

    /// The requests.
    pub fn steps(&self) -> Vec<Step> {
        let asked = self.asked.lock();
        asked.iter().map(|(step, _)| step.clone()).collect()
    }

    /// Errors about images, in the words of `docker pull`. The docker command is silent about them if their service is new.
    pub fn missing_images(&self) -> Vec<String> {
        self.missing_images.lock().clone()
    }

    /// The refusal of all relative folders that were asked for, if there are any.
    pub fn refused_folders(&self) -> Option<String> {
        folders::refusal(&self.relative_folders.lock())
    }

    /// Answers whoever looks, and notes what others want. Answers have the shape of the Engine API's.
    pub async fn answer(State(this): State<Arc<Self>>, request: Request, next: Next) -> Response {
        let path = request.uri().path().trim_start_matches('/').to_owned();
        let mut parts: Vec<&str> = path.split('/').collect();
        // The version.
        if parts.first().is_some_and(|part| part.starts_with("v1.")) {
            parts.remove(0);
        }
        let answer = match (request.method(), &parts[..]) {
            (&Method::GET, ["secrets" | "configs"]) => this.with_new(parts[0], next.run(request).await).await,
            (&Method::GET, ["distribution", ..]) => this.note_image(next.run(request).await).await,
            (&Method::GET | &Method::HEAD, _) => return next.run(request).await,
            (&Method::POST, [kind, "create"]) => this.note(kind, false, request).await,
            (&Method::POST, [kind, _, "update"]) => this.note(kind, true, request).await,
            _ => Err(Error::Forbidden("this is only a dry run".to_owned())),
        };
        answer.unwrap_or_else(|error| HttpError(error).into_response())
    }

    async fn note(&self, kind: &str, changes: bool, request: Request) -> Result<Response, Error> {
        let body = read(request.into_body()).await?;
        if kind == "services" {
            let spec = model::any_case::from_value::<ServiceSpec>(body.clone());
            let spec = spec.map_err(|error| Error::Invalid(error.to_string()))?;
            self.relative_folders.lock().extend(folders::relative(&spec));
            let services: Vec<Service> = self.engine.list("/services").await?;
            if let Some(refused) = refusal(&spec, &services) {
                return Err(Error::Invalid(refused));
            }
        }
        let step = Step::new(kind, changes, &body);
        let id = format!("dry-run-{}", step.name);
        let object = Listed {
            id: id.clone(),
            spec: Named {
                name: step.name.clone(),
            },
        };
        self.asked.lock().push((step, object));
        let status = if changes {
            StatusCode::OK
        } else {
            StatusCode::CREATED
        };
        Ok((status, Json(json!({ "ID": id, "Id": id }))).into_response())
    }

    async fn note_image(&self, answer: Response) -> Result<Response, Error> {
        let status = answer.status();
        if ![StatusCode::OK, StatusCode::NOT_FOUND].contains(&status) {
            return Ok(answer);
        }
        let said = read(answer.into_body()).await?;
        let mut missing = self.missing_images.lock();
        let warning = said["BrambleFallback"]["Warning"].as_str();
        let text = said["message"]
            .as_str()
            .or(warning)
            .map(|text| readable(text.to_owned(), None));
        let new = text.filter(|text| !missing.contains(text));
        missing.extend(new);
        drop(missing);
        Ok((status, Json(said)).into_response())
    }

    /// A list of what there is, and of what was asked for: the docker command looks for its secrets and configs.
    async fn with_new(&self, kind: &str, answer: Response) -> Result<Response, Error> {
        if !answer.status().is_success() {
            return Ok(answer);
        }
        let mut list: Vec<Listed> = read_list(incoming(answer.into_body()), usize::MAX).await?;
        let asked = self.asked.lock();
        let new = asked
            .iter()
            .filter(|(step, _)| !step.changes && kind.trim_end_matches('s') == step.kind);
        list.extend(new.map(|(_, object)| object.clone()));
        Ok(Json(list).into_response())
    }
}

async fn read(body: Body) -> Result<Value, Error> {
    let bytes = axum::body::to_bytes(body, MAX_REQUEST).await;
    let bytes = bytes.map_err(|error| Error::Invalid(error.to_string()))?;
    serde_json::from_slice(&bytes).map_err(|error| Error::Invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, post};
    use axum::{Router, middleware};
    use model::AccessRole;
    use tower::ServiceExt as _;

    async fn ask(router: &Router, method: &str, path: &str, body: Value) -> (u16, Value) {
        let request = Request::builder().method(method).uri(path);
        let request = request.body(Body::from(body.to_string())).unwrap();
        let answer = router.clone().oneshot(request).await.unwrap();
        (answer.status().as_u16(), read(answer.into_body()).await.unwrap())
    }

    #[tokio::test]
    async fn what_is_asked_for_is_noted_and_not_done() {
        let done = || post(async || -> Json<Value> { panic!("it was done") });
        let engine_api = Router::new()
            .route(
                "/secrets",
                get(async || Json(json!([{ "ID": "old", "Spec": { "Data": "x".repeat(MAX_REQUEST) } }]))),
            )
            .route("/services", get(async || Json(json!([]))))
            .route(
                "/distribution/nginx:9/json",
                get(async || (StatusCode::NOT_FOUND, Json(json!({ "message": "no such tag" })))),
            )
            .route("/secrets/create", done())
            .route("/services/create", done());
        let dry_run = DryRun::new(Engine::new(engine_api.clone(), AccessRole::Admin));
        let router = engine_api.layer(middleware::from_fn_with_state(dry_run.clone(), DryRun::answer));
        let secret = json!({ "Name": "key", "Data": "eA==" });
        assert_eq!(ask(&router, "POST", "/v1.41/secrets/create", secret).await.0, 201);
        let service = json!({ "Name": "web" });
        assert_eq!(
            ask(&router, "POST", "/services/s1/update?version=3", service)
                .await
                .0,
            200
        );
        let (_, secrets) = ask(&router, "GET", "/secrets", json!(null)).await;
        assert_eq!(
            (&secrets[0]["ID"], &secrets[1]["Spec"]),
            (&json!("old"), &json!({ "Name": "key" }))
        );
        for _service in 0..2 {
            let (status, said) = ask(&router, "GET", "/distribution/nginx:9/json", json!(null)).await;
            assert_eq!((status, &said["message"]), (404, &json!("no such tag")));
        }
        assert_eq!(dry_run.missing_images(), ["no such tag"]);
        assert_eq!(ask(&router, "DELETE", "/services/s1", json!(null)).await.0, 403);
        let steps = dry_run.steps();
        let steps: Vec<_> = steps
            .iter()
            .map(|step| (step.changes, step.kind.as_str(), step.name.as_str()))
            .collect();
        assert_eq!(steps, [(false, "secret", "key"), (true, "service", "web")]);
    }
}
