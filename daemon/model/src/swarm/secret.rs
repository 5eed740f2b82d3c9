//! Secrets: small things that only tasks may read.

use crate::{Hidden, Labels, Meta, SecretId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Secret {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: SecretId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: SecretSpec,
}

/// The user's specification.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SecretSpec {
    /// Its name, unique among secrets.
    pub name: String,
    /// Labels.
    pub labels: Option<Labels>,
    /// The payload in base 64.
    pub data: Option<Hidden<String>>,
    /// The driver that the payload comes from, if not from here.
    pub driver: Option<crate::Driver>,
    /// The template driver of the payload.
    pub templating: Option<crate::Driver>,
}
