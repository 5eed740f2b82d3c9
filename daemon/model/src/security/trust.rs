//! Trusted workers, whose requests managers serve like a manager's: the cluster's setting, and its effect on a node.

use crate::settings::TRUSTED_WORKERS;
use crate::{Cluster, ClusterSpec, Node, NodeRole};
use std::fmt;

/// The workers that may use the whole Engine API through managers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TrustedWorkers {
    /// All of them, also those that joined with a worker token.
    All,
    /// Workers that joined with the join key, whose holder can become a manager anyway.
    #[default]
    JoinKey,
    /// None: Swarm's rule.
    None,
}

impl TrustedWorkers {
    /// The values that can be written, for messages.
    pub const ALLOWED: &str = "all, join-key or none";

    /// Reads `all`, `join-key` or `none`.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::All, Self::JoinKey, Self::None]
            .into_iter()
            .find(|one| one.as_str() == text)
    }

    /// The value as written in the label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::JoinKey => "join-key",
            Self::None => "none",
        }
    }

    /// The setting in a cluster's spec, or the default.
    pub fn of(spec: &ClusterSpec) -> Self {
        // An invalid value grants no trust.
        match TRUSTED_WORKERS.is_set(spec) {
            true => TRUSTED_WORKERS.get(spec).unwrap_or(Self::None),
            false => Self::default(),
        }
    }
}

impl fmt::Display for TrustedWorkers {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

impl Cluster {
    /// True if this worker may use the whole Engine API through managers.
    pub fn trusts(&self, worker: &Node) -> bool {
        match TrustedWorkers::of(&self.spec) {
            TrustedWorkers::All => true,
            TrustedWorkers::None => false,
            TrustedWorkers::JoinKey => {
                let has_key = self.keys.as_ref().is_some_and(|keys| keys.join_key.is_some());
                has_key && worker.joined_by_key()
            }
        }
    }
}

impl Node {
    /// True for managers and trusted workers. Only they get the backup key, and decide which image a name refers to.
    pub fn is_trusted_by(&self, cluster: Option<&Cluster>) -> bool {
        self.membership.role == NodeRole::Manager || cluster.is_some_and(|cluster| cluster.trusts(self))
    }

    /// The same of a node as a manager shows it. Leaders of earlier releases don't say, so the default setting is assumed.
    pub fn is_trusted(&self) -> bool {
        let membership = &self.membership;
        let by_default =
            membership.role == NodeRole::Manager || membership.by_join_key.unwrap_or(!membership.by_hand);
        membership.trusted.unwrap_or(by_default)
    }

    /// The commands by which a worker becomes trusted, for messages.
    pub fn trust_advice(&self) -> String {
        format!(
            "to trust it: bramble swarm settings trusted_workers=all, or docker node promote {}",
            self.description.hostname
        )
    }

    /// The error message for an untrusted worker, which takes no part in backups and restores.
    pub fn backup_refusal(&self) -> String {
        format!(
            "{} is a worker that the cluster does not trust, so it does not get the backup key; {}",
            self.description.hostname,
            self.trust_advice()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterKeys, Hidden};

    #[test]
    fn boards_with_the_join_key_are_trusted_unless_the_cluster_says_otherwise() {
        let cluster = |label: Option<&str>, key: bool| {
            let mut cluster = Cluster::default();
            cluster.spec.labels =
                label.map(|text| [(TRUSTED_WORKERS.label.to_owned(), text.to_owned())].into());
            cluster.keys = Some(ClusterKeys {
                join_key: key.then(|| Hidden::new("key".to_owned())),
                ..ClusterKeys::default()
            });
            cluster
        };
        let worker = |by_join_key, by_hand| {
            let mut node = Node::default();
            node.membership.by_join_key = by_join_key;
            node.membership.by_hand = by_hand;
            node
        };
        let (by_key, by_token) = (worker(Some(true), false), worker(Some(false), true));
        let demoted = worker(Some(true), true);
        let (older, older_by_token) = (worker(None, false), worker(None, true));
        for (label, key, trusted) in [
            (None, true, [true, false, true, true, false]),
            (None, false, [false; 5]),
            (Some("join-key"), true, [true, false, true, true, false]),
            (Some("all"), false, [true; 5]),
            (Some("none"), true, [false; 5]),
            (Some("maybe"), true, [false; 5]),
        ] {
            let cluster = cluster(label, key);
            let all = [&by_key, &by_token, &demoted, &older, &older_by_token];
            assert_eq!(all.map(|node| cluster.trusts(node)), trusted, "{label:?} {key}");
        }
    }
}
