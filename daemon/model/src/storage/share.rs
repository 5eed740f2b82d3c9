//! Shares: volumes whose files are on a server. The cluster keeps their definitions, so every board mounts the same files under a share's name.

use crate::{Labels, Meta, ShareSource, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most shares of a cluster. Every board gets them all.
pub const MAX_SHARES: usize = 256;

/// A share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Share {
    /// Its name, which is that of a volume.
    pub name: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// Its server and options.
    pub source: ShareSource,
    /// The volume's labels.
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub labels: Labels,
    /// Differs for each source that this name has had. Boards remount a share of another revision.
    pub revision: u64,
    /// The sources that each app's volume options named when they were last looked at. Only new options change the share, so an app's old
    /// file does not undo what the owner has set since.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub declared: BTreeMap<String, Vec<ShareSource>>,
}

impl Share {
    /// A new share.
    pub fn new(name: &str, source: ShareSource, labels: Labels, now: Timestamp) -> Self {
        Self {
            name: name.to_owned(),
            meta: Meta::new(now),
            source,
            labels,
            // A board may still have the mount of an earlier share of this name.
            revision: now.as_millisecond().unsigned_abs(),
            declared: BTreeMap::new(),
        }
    }

    /// Changes its source.
    pub fn set_source(&mut self, source: ShareSource) {
        if self.source != source {
            self.source = source;
            self.revision = self.revision.wrapping_add(1);
        }
    }
}

/// The reason why a board can't use a share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareFault {
    /// What is wrong.
    pub kind: ShareFaultKind,
    /// The same as a sentence, which names the server.
    pub text: String,
}

/// The kinds of [`ShareFault`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ShareFaultKind {
    /// The server does not answer, or its name is unknown.
    Away,
    /// The server has no such export, share or folder.
    Path,
    /// The server refuses the user, the password or the board's address.
    Access,
    /// The server lacks this version of the protocol.
    Version,
    /// Anything else, such as an option that the kernel does not know.
    #[default]
    #[serde(other)]
    Other,
}

/// The outcome of mounting a share on one board for a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareTrial {
    /// The board's name.
    pub board: String,
    /// Set if the mount has failed.
    pub fault: Option<ShareFault>,
    /// Set if the board was not asked, or did not answer: the reason.
    pub skipped: Option<String>,
    /// True if root can create a file there.
    pub is_writable: bool,
    /// The user that owns root's new files, if an NFS server replaces root (`root_squash`).
    pub squashed_to: Option<u32>,
    /// The free space, in bytes.
    pub free_bytes: u64,
}
