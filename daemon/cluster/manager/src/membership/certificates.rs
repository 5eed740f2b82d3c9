//! Certificates for nodes, signed by whoever leads.

use crate::Manager;
use controlapi::authority;
use model::errdefs::Error;
use model::{Cluster, Node, NodeId, Timestamp};
use pki::{Role, Subject};
use state::View;

/// The role in a node's certificate.
pub(super) fn wanted_role(node: &Node) -> Role {
    match node.has_manager_rights() {
        true => Role::Manager,
        false => Role::Worker,
    }
}

impl Manager {
    /// A new identity for this manager itself, signed with the root's key that its store holds; none if the store does not
    /// know it as a manager (any more).
    ///
    /// # Errors
    /// If the store's keys can't be used.
    pub fn sign_own(&self) -> Result<Option<pki::Identity>, pki::Error> {
        let view = self.inner.store.view();
        let known = view.node(&self.inner.me);
        let Some(node) = known.filter(|node| wanted_role(node) == Role::Manager) else {
            return Ok(None);
        };
        let Some(cluster) = view.cluster() else {
            return Ok(None);
        };
        let (key, csr) = pki::new_key()?;
        let subject = subject(cluster, &node.id, Role::Manager);
        let (chain, root) = authority::sign(cluster, &csr, &subject, self.inner.clock.now())?;
        pki::Identity::new(&chain, &key, &root).map(Some)
    }
}

fn subject(cluster: &Cluster, node: &NodeId, role: Role) -> Subject {
    Subject {
        node_id: node.to_string(),
        role,
        cluster_id: cluster.id.to_string(),
    }
}

/// The root to trust and the certificate, both PEM.
pub(super) fn sign(
    view: &View,
    csr: &str,
    node: &NodeId,
    role: Role,
    now: Timestamp,
) -> Result<(String, String), Error> {
    let cluster = founded(view)?;
    let signed = authority::sign(cluster, csr, &subject(cluster, node, role), now);
    let (chain, root) = signed.map_err(|error| Error::invalid(error.to_string()))?;
    Ok((root, chain))
}

/// The cluster, once its founder has written it down.
pub(super) fn founded(view: &View) -> Result<&Cluster, Error> {
    let cluster = view.cluster().map(|cluster| &**cluster);
    cluster.ok_or_else(|| Error::Unavailable("the cluster is being founded".to_owned()))
}
