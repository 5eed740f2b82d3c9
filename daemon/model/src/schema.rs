//! The schemas of Docker's objects in the OpenAPI description.

use crate::{ConfigSpec, NetworkSpec, Secret, SecretSpec, ServiceSpec};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

/// Docker's own description has the fields of these.
macro_rules! of_docker {
    ($($object:ident),*) => {$(
        impl JsonSchema for $object {
            fn schema_name() -> Cow<'static, str> {
                stringify!($object).into()
            }
            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "object", "description": concat!("The Docker Engine API's ", stringify!($object), ".") })
            }
        }
    )*};
}
of_docker!(ConfigSpec, NetworkSpec, Secret, SecretSpec, ServiceSpec);
