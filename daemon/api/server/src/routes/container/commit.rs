//! `docker commit`

use crate::Error;
use crate::peers::proxy;
use crate::routes::images;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use exec::local::Commit;
use httpd::{HttpError, Query, body};
use model::{CreateRequest, LocalContainer, Node};
use serde_json::{Value, json};
use spec::ImageChanges;

/// Fields that an image's config has: the rest of a container's config is its own.
const OF_IMAGES: [&str; 10] = [
    "Cmd",
    "Entrypoint",
    "Env",
    "ExposedPorts",
    "Healthcheck",
    "Labels",
    "StopSignal",
    "User",
    "Volumes",
    "WorkingDir",
];
/// Fields that only images have: the container's image gives their values unless the client does.
const ONLY_OF_IMAGES: [&str; 2] = ["OnBuild", "Shell"];

/// `POST /commit`
pub(super) async fn commit(
    State(state): State<ApiState>,
    query: Query,
    request: Request,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    let content = body::of(request).await?;
    let config: Option<CreateRequest> = match content.is_empty() {
        true => None,
        false => body::json(&content)?,
    };
    let changes = images::changes(&query)?;
    let container = state.local.find(query.text_or_empty("container")).await?;
    let text = |key: &str| query.text_or_empty(key).to_owned();
    let config = json!(changed_config(&container, config, changes)?);
    let commit = Commit {
        name: name(&query),
        author: text("author"),
        comment: text("comment"),
        change: Box::new(move |known: &mut Value| put(known, &config)),
    };
    let pauses = query.text("pause").is_none_or(|_| query.flag("pause"));
    let id = state.local.commit(container, commit, pauses).await?;
    Ok((StatusCode::CREATED, Json(json!({ "Id": id }))))
}

fn name(query: &Query) -> Option<String> {
    let repo = query.text("repo")?;
    Some(
        query
            .text("tag")
            .map_or_else(|| repo.to_owned(), |tag| format!("{repo}:{tag}")),
    )
}

/// Commits a container of a worker that is not trusted. Names on that board don't count, so this board copies the image and names it.
pub(super) async fn on_untrusted(state: &ApiState, node: &Node, request: Request) -> Result<Response, Error> {
    let name = name(&Query::read(request.uri().query()));
    let answer = proxy::to_node(state, node, request).await?;
    if !answer.status().is_success() {
        return Ok(answer);
    }
    let made: Value = body::read_json(answer).await?;
    // Anything but an id would be pulled as a name.
    let id = made["Id"].as_str().filter(|id| model::is_digest(id));
    let id = id.ok_or_else(|| {
        Error::Internal(format!(
            "{} did not return the new image's ID",
            node.description.hostname
        ))
    })?;
    state.runtime.copy_image(id, id).await?;
    if let Some(name) = name {
        state.runtime.tag(&images::find(state, id).await?, &name).await?;
    }
    Ok((StatusCode::CREATED, Json(json!({ "Id": id }))).into_response())
}

/// The config of the new image: the container's, with what the client says of it. Changes go by the config that is sent, or else by the
/// container's.
fn changed_config(
    container: &LocalContainer,
    sent: Option<CreateRequest>,
    changes: ImageChanges,
) -> Result<CreateRequest, Error> {
    let sent = sent.filter(|sent| *sent != CreateRequest::default());
    let own = || containers::of_its_image(container, CreateRequest::default());
    let mut said = json!(sent.unwrap_or_else(own));
    changes.apply(&mut said);
    let said = model::any_case::from_value(said).map_err(|error| Error::Invalid(error.to_string()))?;
    Ok(containers::of_its_image(container, said))
}

/// Puts a config into that of the container's image.
fn put(known: &mut Value, config: &Value) {
    let says = |value: &Value| match value {
        Value::Null => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(all) => !all.is_empty(),
        Value::Object(all) => !all.is_empty(),
        _ => true,
    };
    for field in OF_IMAGES.iter().chain(&ONLY_OF_IMAGES) {
        if says(&config[field]) {
            known[field] = config[field].clone();
        } else if let Some(known) = known.as_object_mut()
            && !ONLY_OF_IMAGES.contains(field)
        {
            known.remove(*field);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_go_by_the_containers_config() {
        let image = json!({
            "Env": ["PATH=/bin"], "WorkingDir": "/srv", "Entrypoint": ["sh"], "Cmd": ["-c", "top"],
        });
        let container = LocalContainer {
            image_config: Box::new(serde_json::from_value(image).unwrap()),
            ..LocalContainer::default()
        };
        let text = "ENV PATH=$PATH:/opt/bin\nWORKDIR app\nENTRYPOINT [\"run\"]";
        let changes = ImageChanges::read([text].into_iter()).unwrap();
        let config = json!(changed_config(&container, None, changes).unwrap());
        assert_eq!(config["Env"], json!(["PATH=/bin:/opt/bin"]));
        assert_eq!(config["WorkingDir"], "/srv/app");
        assert_eq!(
            (&config["Entrypoint"], &config["Cmd"]),
            (&json!(["run"]), &Value::Null)
        );
    }
}
