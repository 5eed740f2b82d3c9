//! Writes the table as an OpenAPI description, and compares that with the manual's.

use super::{ROUTES, details};
use model::AccessRole;
use schemars::Schema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// The parts of a row that only the description needs.
pub(super) struct Details {
    pub name: &'static str,
    pub about: &'static str,
    /// Names and Rust types.
    pub query: &'static [(&'static str, &'static str)],
    pub body: Option<Schema>,
    pub reply: Option<Schema>,
}

/// Routes for which clients have no function: the least role, the method, the path, and the purpose.
const OTHER_ROUTES: &str = "\
admin POST /bramble/board/blink | As `/bramble/nodes/{id}/blink`, for the board that is asked.
admin POST /bramble/board/repair | As `/bramble/nodes/{id}/repair`, for the board that is asked.
admin POST /bramble/board/restart | As `/bramble/nodes/{id}/restart`, for the board that is asked.
admin POST /bramble/board/shutdown | As `/bramble/nodes/{id}/shutdown`, for the board that is asked.
admin POST /bramble/board/update | As `/bramble/nodes/{id}/update`, for the board that is asked.
admin POST /bramble/board/bundle | As `/bramble/nodes/{id}/bundle`, for the board that is asked.
admin PUT /bramble/board/wifi | As `/bramble/nodes/{id}/wifi`, for the board that is asked.
admin GET /bramble/board/files/{volume} | As `/bramble/nodes/{id}/files/{volume}`, for the board that is asked.
admin POST /bramble/board/files/{volume} | As `/bramble/nodes/{id}/files/{volume}`, for the board that is asked.
admin GET /bramble/board/files/{volume}/content | As `/bramble/nodes/{id}/files/{volume}/content`, for the board that is asked.
admin PUT /bramble/board/files/{volume}/content | As `/bramble/nodes/{id}/files/{volume}/content`, for the board that is asked.
admin GET /bramble/board/files/{volume}/tree | As `/bramble/nodes/{id}/files/{volume}/tree`, for the board that is asked.
admin GET /bramble/board/files/{volume}/archive | As `/bramble/nodes/{id}/files/{volume}/archive`, for the board that is asked.
admin PUT /bramble/board/files/{volume}/archive | As `/bramble/nodes/{id}/files/{volume}/archive`, for the board that is asked.
admin POST /bramble/board/files/{volume}/archive | As `/bramble/nodes/{id}/files/{volume}/archive`, for the board that is asked.
admin GET /bramble/board/partitions/{partition} | As `/bramble/nodes/{id}/partitions/{partition}`, for the board that is asked.
admin POST /bramble/nodes/{id}/backup | As `/bramble/board/backup`, on a node's board.
view GET /bramble/nodes/{node}/containers/{id}/json | Docker's route, for a task's container on any board.
view GET /bramble/nodes/{node}/containers/{id}/stats | Docker's route, for a task's container on any board.
admin POST /bramble/nodes/{node}/containers/{id}/exec | Docker's route, for a task's container on any board.
admin GET /bramble/nodes/{node}/exec/{id}/json | Docker's route, for a task's container on any board.
admin POST /bramble/nodes/{node}/exec/{id}/resize | Docker's route, for a task's container on any board.
admin POST /bramble/nodes/{node}/exec/{id}/start | Docker's route, for a task's container on any board.
admin POST /bramble/volumes/{name}/move | Moves a replicated volume to the `board` of the query; without one, cancels the move.
admin POST /bramble/volumes/{name}/rename | Gives a replicated volume the `name` of the query.
admin POST /bramble/volumes/{name}/replace-lost | Has a replicated volume take the place of the one whose ID the query has as `lost`.
admin DELETE /bramble/volumes/{name} | Removes a replicated volume.
admin GET /bramble/board/repository/{folder}/ | A repository on the board's disk, by all methods of restic's REST protocol.
admin GET /bramble/board/repository/{folder}/{file} | A file of that repository.
admin GET /bramble/nodes/{id}/repository/{file} | The same on a node's board.
admin GET /bramble/board/bundle | Between nodes: the bundle that the board keeps.
admin POST /bramble/board/changes/{volume} | Between nodes: the files of a volume that differ from the caller's.
admin GET /bramble/board/container-status | Between nodes: a container's state, once its board has taken a change.
admin GET /bramble/board/history | Between nodes: the board's own entries.
admin POST /bramble/board/rejoin | Between nodes: has the board join a restored cluster.
admin POST /bramble/board/steps | Between nodes: performs a step of an operation.
admin POST /bramble/board/share-trial | Between nodes: mounts a share for a moment.
admin GET /bramble/board/store-copies/{revision} | Between nodes: a manager's copy of an app store.
admin GET /bramble/board/usage-history | Between nodes: the usage figures that the board has recorded.
admin GET /bramble/containers | Between nodes: the standalone containers.
admin POST /bramble/containers/create | Between nodes: creates a standalone container.
admin PUT /bramble/restores/choose | Between nodes: has the leader plan a restore.
admin PUT /bramble/board/outlook | Between nodes: what an action would take out of a volume of the board.
admin POST /bramble/board/set-aside | Between nodes: brings back files that the board has set aside, or deletes them.
admin POST /bramble/containers/discard | Between nodes: removes the containers of abandoned attempts.
admin GET /bramble/images/{name} | Between nodes: the image that the board has under a name.";

fn operation(role: AccessRole, path: &str, details: &Details) -> Value {
    let segments = path
        .split('/')
        .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let segments = segments
        .map(|name| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string" } }));
    let query = details.query.iter().map(|(name, kind)| {
        let (kind, is_required) = match *kind {
            "&str" => ("string", true),
            "Option<&str>" => ("string", false),
            "Option<usize>" | "Option<u64>" => ("integer", false),
            "bool" => ("boolean", false),
            other => panic!("add the type {other}"),
        };
        json!({ "name": name.replace('_', "-"), "in": "query", "required": is_required, "schema": { "type": kind } })
    });
    let content = |schema: &Schema| json!({ "application/json": { "schema": schema } });
    let mut operation = json!({
        "summary": details.about,
        "x-role": role,
        "responses": { "2XX": { "description": "Success." }, "default": { "$ref": "#/components/responses/Error" } },
    });
    let parameters: Vec<Value> = segments.chain(query).collect();
    if !parameters.is_empty() {
        operation["parameters"] = parameters.into();
    }
    if !details.name.is_empty() {
        operation["operationId"] = details.name.into();
    }
    if let Some(body) = &details.body {
        operation["requestBody"] = json!({ "required": true, "content": content(body) });
    }
    if let Some(reply) = &details.reply {
        operation["responses"]["2XX"]["content"] = content(reply);
    }
    operation
}

fn description() -> Value {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into());
    let mut schemas = settings.into_generator();
    let mut paths = json!({});
    for (route, details) in ROUTES.iter().zip(details(&mut schemas)) {
        paths[route.path][route.method.to_lowercase()] = operation(route.role, route.path, &details);
    }
    for line in OTHER_ROUTES.lines() {
        let (route, about) = line.split_once(" | ").unwrap();
        let [role, method, path] = Vec::from_iter(route.split(' ')).try_into().unwrap();
        let details = Details {
            name: "",
            about,
            query: &[],
            body: None,
            reply: None,
        };
        paths[path][method.to_lowercase()] = operation(AccessRole::parse(role).unwrap(), path, &details);
    }
    let error = json!({ "type": "object", "properties": { "message": { "type": "string" } } });
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Bramble's additions to the Docker Engine API",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "`x-role` is the least role of a route. The file is generated from daemon/management/src/api.",
        },
        "paths": paths,
        "components": {
            "responses": { "Error": { "description": "What failed, and what to do.", "content": { "application/json": { "schema": error } } } },
            "schemas": schemas.take_definitions(true),
        },
    })
}

/// JSON with a line for each path and each schema, so that a change shows which of them it concerns.
fn text(value: &Value, key: &str, indent: &str) -> String {
    let is_open = ["", "paths", "components", "schemas"].contains(&key);
    let Some(members): Option<&Map<_, _>> = value.as_object().filter(|_| is_open) else {
        return value.to_string();
    };
    let inner = format!("{indent}  ");
    let lines = members
        .iter()
        .map(|(key, value)| format!("{inner}{key:?}: {}", text(value, key, &inner)));
    format!("{{\n{}\n{indent}}}", Vec::from_iter(lines).join(",\n"))
}

#[test]
fn the_manual_has_the_description_of_the_table() {
    let (mut wanted, path) = (
        description(),
        concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/openapi.json"),
    );
    wanted.sort_all_objects();
    if std::env::var_os("BLESS").is_some() {
        return std::fs::write(path, text(&wanted, "", "") + "\n").unwrap();
    }
    let written: Value = serde_json::from_str(include_str!("../../../docs/reference/openapi.json")).unwrap();
    assert!(
        written == wanted,
        "{path} is outdated: run BLESS=1 cargo test -p bramble-management openapi"
    );
}
