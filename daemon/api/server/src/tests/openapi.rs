//! The manual's OpenAPI description against the server: its routes, their roles, and the shapes of their replies.

use super::mock_backend::{MockBackend, ask_as};
use crate::builds::NoBuilds;
use crate::roles::least;
use crate::routes;
use crate::state::ApiState;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

static DESCRIPTION: LazyLock<Value> =
    LazyLock::new(|| serde_json::from_str(include_str!("../../../../docs/reference/openapi.json")).unwrap());

/// Each method and path, with its description.
fn operations() -> impl Iterator<Item = (String, &'static str, &'static Value)> {
    let paths = DESCRIPTION["paths"].as_object().unwrap();
    paths.iter().flat_map(|(path, methods)| {
        let methods = methods.as_object().unwrap().iter();
        methods.map(move |(method, operation)| (method.to_uppercase(), path.as_str(), operation))
    })
}

#[tokio::test]
async fn the_description_has_exactly_the_servers_routes_and_roles() {
    let state = ApiState::new(Arc::<MockBackend>::default(), Arc::new(NoBuilds));
    let served = verdict::routes_of(&routes::routes(state)).into_iter();
    let served = served.filter(|route| route.contains(" /bramble/"));
    let served: BTreeSet<String> = served
        .map(|route| route.replace("{*", "{").replace("ANY ", "GET "))
        .collect();
    let described: BTreeSet<String> = operations()
        .map(|(method, path, _)| format!("{method} {path}"))
        .collect();
    let unmatched: Vec<&String> = served.symmetric_difference(&described).collect();
    assert!(
        unmatched.is_empty(),
        "served or described, but not both: {unmatched:?}"
    );
    for (method, path, operation) in operations() {
        let role = least(&method.parse().unwrap(), &path.replace(['{', '}'], ""));
        assert_eq!(role.as_str(), operation["x-role"], "{method} {path}");
    }
}

/// True if a value has a schema's types, and no field that the schema lacks.
fn fits(value: &Value, schema: &Value) -> bool {
    if let Some(reference) = schema["$ref"].as_str() {
        return fits(value, DESCRIPTION.pointer(&reference[1..]).unwrap());
    }
    if let Some(choices) = schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
        return choices.iter().any(|choice| fits(value, choice));
    }
    let allows = |kind: &str| schema["type"].is_null() || schema["type"].to_string().contains(kind);
    match value {
        Value::Null => allows("null"),
        Value::Bool(_) => allows("boolean"),
        Value::Number(_) => allows("integer") || allows("number"),
        Value::String(_) => allows("string"),
        Value::Array(items) => allows("array") && items.iter().all(|item| fits(item, &schema["items"])),
        Value::Object(fields) => {
            let is_described = |(name, field): (&String, &Value)| match schema["properties"].as_object() {
                Some(known) => known.get(name).is_some_and(|schema| fits(field, schema)),
                None => fits(field, &schema["additionalProperties"]),
            };
            allows("object") && fields.iter().all(is_described)
        }
    }
}

#[tokio::test(start_paused = true)]
async fn replies_have_the_described_shapes() {
    let mut checked = 0;
    for (_, path, operation) in
        operations().filter(|(method, path, _)| method == "GET" && !path.contains('{'))
    {
        let schema = &operation["responses"]["2XX"]["content"]["application/json"]["schema"];
        let (status, _, body) = Box::pin(ask_as("admin", Arc::default(), "GET", path, "")).await;
        if status == 200 && schema.is_object() {
            assert!(
                fits(&serde_json::from_str(&body).unwrap(), schema),
                "{path}: {body}"
            );
            assert!(!fits(&7.into(), schema), "{path} allows anything");
            checked += 1;
        }
    }
    assert!(checked >= 15, "only {checked} routes have answered");
}
