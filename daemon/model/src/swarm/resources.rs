//! Resources of nodes, and of tasks on them.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// Amounts of what tasks use up.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Resources {
    /// Processor time, in billionths of a core.
    #[serde(rename = "NanoCPUs")]
    pub nano_cpus: Option<i64>,
    /// Memory, in bytes.
    pub memory_bytes: Option<i64>,
    /// Named things that a board has some of.
    pub generic_resources: Option<Vec<GenericResource>>,
}

/// A counted or a named thing that a board has and a task may reserve.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct GenericResource {
    /// One named thing of a kind.
    pub named_resource_spec: Option<NamedResource>,
    /// A number of things of a kind.
    pub discrete_resource_spec: Option<DiscreteResource>,
}

/// One named thing of a kind.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NamedResource {
    /// The kind.
    pub kind: String,
    /// Its name.
    pub value: String,
}

/// A number of things of a kind.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DiscreteResource {
    /// The kind.
    pub kind: String,
    /// The number of them.
    pub value: i64,
}
