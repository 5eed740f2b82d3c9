//! Request bodies, whose field names may have any letter case.

use model::{CreateRequest, NodeSpec, ServiceSpec, any_case};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Checks a JSON text as the body of several requests.
pub fn check(bytes: &[u8]) -> bool {
    let (ours, theirs) = (
        any_case::from_slice::<Value>(bytes),
        serde_json::from_slice::<Value>(bytes),
    );
    assert_eq!(ours.as_ref().ok(), theirs.as_ref().ok());
    let Ok(body) = theirs else {
        return false;
    };
    let read = [
        check_as::<ServiceSpec>(&body),
        check_as::<CreateRequest>(&body),
        check_as::<NodeSpec>(&body),
    ];
    read.contains(&true)
}

fn check_as<T: DeserializeOwned + Serialize>(body: &Value) -> bool {
    let written = |read: T| serde_json::to_value(read).expect("a request can be written");
    let normal = |body: Value| {
        any_case::from_value(body)
            .map(written)
            .map_err(|error| error.to_string())
    };
    let Ok(exact) = normal(body.clone()) else {
        return false;
    };
    // The store writes the request, and reads it again with serde_json.
    let stored = serde_json::from_value(exact.clone()).expect("serde_json reads the exact names");
    assert_eq!(written(stored), exact);
    assert_eq!(normal(exact.clone()).as_ref(), Ok(&exact));
    let capitals = with_capitals(exact);
    assert_eq!(normal(capitals.clone()).map(with_capitals), Ok(capitals));
    true
}

/// The value with all keys in capital letters.
fn with_capitals(value: Value) -> Value {
    match value {
        Value::Array(list) => list.into_iter().map(with_capitals).collect(),
        Value::Object(fields) => fields
            .into_iter()
            .map(|(name, value)| (name.to_ascii_uppercase(), with_capitals(value)))
            .collect(),
        other => other,
    }
}
