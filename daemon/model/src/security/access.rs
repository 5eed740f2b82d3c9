//! Access to the Engine API from other machines: Bramble's own, Docker has no such thing.

use crate::{Hidden, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The role of a client certificate's holder. Each may do all that the one before it may.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum AccessRole {
    /// Look at everything but secrets, tokens and keys.
    #[default]
    View,
    /// Make, change and remove services and what stacks are made of.
    Deploy,
    /// Everything.
    Admin,
}

impl AccessRole {
    /// All of them, the least first.
    pub const ALL: [Self; 3] = [Self::View, Self::Deploy, Self::Admin];

    /// As users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Deploy => "deploy",
            Self::Admin => "admin",
        }
    }

    /// The role that users write so.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

impl std::fmt::Display for AccessRole {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A client certificate that was given out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Grant {
    /// Names the certificate: part of its serial number.
    #[serde(rename = "ID")]
    pub id: String,
    /// Its holder's name.
    pub name: String,
    /// Its holder's role.
    pub role: AccessRole,
    /// The time at which it was given out.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub created_at: Timestamp,
    /// The time at which it expires.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub expires_at: Timestamp,
    /// Taken back before its time.
    #[serde(default)]
    pub revoked: bool,
}

/// A request for a client certificate.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ContextRequest {
    /// The name of its holder.
    pub name: String,
    /// The role of its holder.
    pub role: AccessRole,
    /// Its lifetime.
    pub days: u64,
}

/// The credentials of a new client.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct ClientCredentials {
    /// The cluster's record of the certificate.
    pub grant: Grant,
    /// The root of the boards' certificates, PEM.
    pub root: String,
    /// The client's certificate, PEM.
    pub certificate: String,
    /// The client's key, PEM. The cluster does not keep it.
    pub key: Hidden<String>,
}

/// A client of the Engine API within the daemon. Its requests carry this value, in place of a connection's identity.
#[derive(Clone, Copy, Debug)]
pub struct InProcess {
    /// The role of the user on whose behalf it asks.
    pub role: AccessRole,
    /// Its name in the history, such as `the web page`.
    pub name: &'static str,
}

/// The certificate authority for this: one of its own, so that no node's certificate opens the Engine API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct AccessKeys {
    /// The root certificate, PEM.
    pub certificate: String,
    /// Its key, PEM.
    pub key: Hidden<String>,
    /// Certificates given out that have not expired, by id.
    pub grants: BTreeMap<String, Grant>,
}
