//! Access to the Engine API from other machines: Bramble's own, Docker has no such thing.

use crate::{Hidden, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The cluster label with the record of the web page's password. The labels of lesser roles begin like it. The Engine API shows them only to
/// administrators.
pub const WEB_PASSWORD: &str = "bramble.web_password";

/// The role of a client certificate's holder. Each may do all that the one before it may.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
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
    pub created_at: Timestamp,
    /// The time at which it expires.
    pub expires_at: Timestamp,
    /// Taken back before its time.
    #[serde(default)]
    pub revoked: bool,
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
