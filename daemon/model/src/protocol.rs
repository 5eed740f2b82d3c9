//! The version of the protocol between nodes.
//!
//! A release works with nodes of its own version and of the two neighbouring ones, so a cluster is updated board by board. Code that depends on
//! what another node can do compares that node's version; there are no capability flags.
//!
//! A release gets the next version when it adds a call, a message or a store format that other nodes rely on. That release deletes the code
//! for the version before the previous one. Code that reads stored state stays.

use crate::{Condition, ConditionKind, Node, NodeDescription};
use serde::{Deserialize, Serialize};

/// The output of `bramble --version` before the commit. `image/lib/bundle.sh` searches the daemon's binary for the part in brackets.
pub const VERSION_LINE: &str = concat!(env!("CARGO_PKG_VERSION"), " (node protocol 5)");
/// The engine label with the version of Bramble's image. A board with another system lacks it.
pub const SYSTEM_LABEL: &str = "bramble.system";
/// The engine label of a board whose system is on trial, and may be rolled back.
pub const TRIAL_LABEL: &str = "bramble.trial";
/// The engine label that says why a board cannot be updated at all.
pub const UPDATE_IMPOSSIBLE_LABEL: &str = "bramble.update.impossible";
/// The engine label that says why a board's last update failed.
pub const UPDATE_FAILED_LABEL: &str = "bramble.update.failed";
/// The engine label with the version whose trial has failed.
pub const UPDATE_FAILED_VERSION_LABEL: &str = "bramble.update.failed.version";
/// The URL of the latest release's bundle: an engine label from a board's image, and a label of the cluster that overrides it.
pub const RELEASES_URL: &str = "bramble.releases.url";

/// A version of the protocol between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Protocol(pub u32);

impl Protocol {
    /// All releases before 97078229, whose nodes send no version.
    pub const V1: Self = Self(1);
    /// Release 97078229, with the store formats up to 9.
    pub const V2: Self = Self(2);
    /// Release 04db3721. Adds apps, and the operations on a whole app; backups at one moment across boards, rehearsals, the restore of a cluster and system updates: store format 10.
    pub const V3: Self = Self(3);
    /// Release 5eaef471. Adds backup steps that outlive their connection, incomplete operations and the removal of an app: store format 11.
    pub const V4: Self = Self(4);
    /// Adds the plan of a restore, and store format 12. Relies on every node to have what version 4 added.
    pub const V5: Self = Self(5);
    /// The version of this release.
    pub const CURRENT: Self = Self::V5;

    /// The version in a message's field, which is 0 if the sender has none.
    pub fn announced(field: u32) -> Self {
        Self(field).max(Self::V1)
    }

    /// True if nodes of the two versions can be in one cluster.
    pub fn works_with(self, other: Self) -> bool {
        self.0.abs_diff(other.0) <= 1
    }

    /// Explains why a node of this version can't work under a leader of version `cluster`; `None` if it can.
    pub fn mismatch(self, cluster: Self) -> Option<Condition> {
        if self.works_with(cluster) {
            return None;
        }
        let (age, advice) = match self < cluster {
            true => (
                "old",
                "install the cluster's release on the board (for a member: bramble update)",
            ),
            false => (
                "new",
                "update the cluster one release at a time (bramble update), or install the cluster's release on the board",
            ),
        };
        let message = format!(
            "the board's release (protocol {self}) is too {age} for the cluster (protocol {cluster})"
        );
        Some(Condition::new(ConditionKind::Incompatible, message).advise(advice))
    }

    /// The version in the key `build` of an update bundle's manifest: `protocol-2`.
    pub fn of_bundle(build: &str) -> Option<Self> {
        build.strip_prefix("protocol-")?.parse().ok().map(Self)
    }
}

impl std::fmt::Display for Protocol {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl NodeDescription {
    /// The node's version. A node that has had no session yet counts as the oldest.
    pub fn protocol(&self) -> Protocol {
        self.protocol.unwrap_or(Protocol::V1)
    }

    /// True while the board may roll back to the release in its other slot, whose version is unknown.
    pub fn is_on_trial(&self) -> bool {
        self.engine.label(TRIAL_LABEL).is_some()
    }
}

impl Node {
    /// See [`NodeDescription::protocol`].
    pub fn protocol(&self) -> Protocol {
        self.description.protocol()
    }

    /// False if its release is too far from this one. Such a node gets no session, and must not be asked to remove anything.
    pub fn is_compatible(&self) -> bool {
        self.protocol().works_with(Protocol::CURRENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbouring_versions_work_together() {
        let explanation = |node| Protocol(node).mismatch(Protocol(2)).map(|one| one.text());
        assert_eq!([1, 2, 3].map(explanation), [None, None, None]);
        let (old, new) = (explanation(0).unwrap(), explanation(4).unwrap());
        assert!(
            old.contains("(protocol 0) is too old for the cluster (protocol 2); install"),
            "{old}"
        );
        assert!(
            new.contains("(protocol 4) is too new for the cluster (protocol 2); update"),
            "{new}"
        );
    }

    #[test]
    fn releases_that_send_no_version_are_too_old() {
        let description: NodeDescription = serde_json::from_str(r#"{"BrambleRenumbers":true}"#).unwrap();
        for protocol in [description.protocol(), Protocol::announced(0)] {
            let explanation = protocol.mismatch(Protocol::CURRENT).unwrap().text();
            assert!(explanation.contains("(protocol 1) is too old"), "{explanation}");
        }
    }

    #[test]
    fn only_the_last_release_works_beside_this_release() {
        assert!(Protocol::V4.works_with(Protocol::CURRENT));

        let explanation = Protocol::V3.mismatch(Protocol::CURRENT).unwrap().text();
        assert!(explanation.contains("(protocol 3) is too old"), "{explanation}");
    }

    #[test]
    fn the_version_line_names_the_current_version() {
        assert!(VERSION_LINE.ends_with(&format!("(node protocol {})", Protocol::CURRENT)));
    }
}
