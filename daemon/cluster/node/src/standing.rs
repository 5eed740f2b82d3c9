//! Which nodes were removed and which are managers, as this node knows it. Certificates tell neither: they outlive both.

use crate::cluster_news::ClusterNews;
use crate::node::Node;
use crate::statedir::SavedMembership;
use crate::statedir::membership::Membership;
use agent::SessionState;
use manager::MAX_REMOVED;
use model::LastMessage;
use state::View;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::watch;

/// After the list of removed nodes could not be saved.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// The standing of other nodes. Read at every handshake and request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    removed: BTreeSet<String>,
    managers: BTreeSet<String>,
}

impl Standing {
    /// The standing by the freshest sources. Beside a store, a session counts only while it lasts; the disk counts where there is neither.
    pub fn of(view: Option<&View>, session: &SessionState, saved: &SavedMembership) -> Self {
        let mut known = Self::default();
        if let Some(view) = view {
            let barred = view
                .cluster_keys()
                .into_iter()
                .flat_map(|keys| keys.barred.keys());
            known.removed.extend(barred.map(ToString::to_string));
            known.managers.extend(manager::standing(view).managers);
            if !session.connected {
                return known;
            }
        }
        match &session.standing {
            Some(told) => {
                known
                    .removed
                    .extend(told.removed.iter().take(MAX_REMOVED).cloned());
                known.managers.extend(told.managers.iter().cloned());
            }
            None if view.is_none() => known.removed.extend(saved.removed.iter().cloned()),
            None => {}
        }
        // Leaders of earlier releases send only this list.
        known
            .managers
            .extend(session.managers.iter().map(|manager| manager.node.clone()));
        if known.managers.is_empty() {
            known
                .managers
                .extend(saved.managers.iter().map(|(id, _)| id.clone()));
        }
        known
    }

    pub fn is_removed(&self, id: &str) -> bool {
        self.removed.contains(id)
    }

    /// A node that knows no manager has only certificates to go by.
    pub fn is_manager(&self, id: &str) -> bool {
        self.managers.is_empty() || self.managers.contains(id)
    }
}

/// Keeps the standing up to date and the removed nodes on disk, and closes this node's connections to them.
pub(crate) async fn follow(
    node: &Node,
    membership: &Membership,
    standing: &watch::Sender<Standing>,
) -> Infallible {
    let (mut news, mut last_error) = (ClusterNews::new(node), LastMessage::default());
    loop {
        let (session, view) = news.read();
        let now = Standing::of(view.as_ref(), &session, &node.membership.borrow());
        drop(view);
        let before = standing.send_replace(now.clone());
        for removed in now.removed.difference(&before.removed) {
            node.connections.cut(removed).await;
        }
        let saved = session.standing.map_or(Ok(()), |mut told| {
            told.removed.truncate(MAX_REMOVED);
            membership.update(|saved| saved.removed = told.removed)
        });
        let error = saved.err().map(|error| format!("{error:#}"));
        match &error {
            Some(error) if last_error.is_news(error) => {
                tracing::warn!(error, "saving the list of removed nodes failed, retrying");
            }
            Some(_) => {}
            None => last_error.clear(),
        }
        tokio::select! {
            () = news.changed() => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if error.is_some() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, NodeRole};
    use rpc::proto;
    use state::Transaction;

    fn saved() -> SavedMembership {
        SavedMembership {
            removed: vec!["saved".to_owned()],
            managers: vec![("demoted".to_owned(), "10.0.0.1:2377".parse().unwrap())],
            ..SavedMembership::default()
        }
    }

    fn session(connected: bool) -> SessionState {
        SessionState {
            standing: Some(proto::Standing {
                removed: vec!["told".to_owned()],
                managers: vec!["promoted".to_owned()],
            }),
            connected,
            ..SessionState::default()
        }
    }

    #[test]
    fn a_worker_goes_by_its_disk_until_a_leader_tells_it_more() {
        let restarted = Standing::of(None, &SessionState::default(), &saved());
        assert!(
            restarted.is_removed("saved")
                && restarted.is_manager("demoted")
                && !restarted.is_manager("other")
        );
        let told = Standing::of(None, &session(true), &saved());
        assert!(told.is_removed("told") && !told.is_removed("saved"));
        assert!(told.is_manager("promoted") && !told.is_manager("demoted"));
    }

    #[test]
    fn a_manager_goes_by_its_store_and_by_a_session_that_lasts() {
        let mut manager = model::Node {
            id: "stored".into(),
            ..model::Node::default()
        };
        manager.spec.role = NodeRole::Manager;
        let mut first = Transaction::new();
        first.create(Cluster::default()).create(manager);
        let view = View::default().apply(1, &first).unwrap();
        for connected in [false, true] {
            let known = Standing::of(Some(&view), &session(connected), &saved());
            assert!(known.is_manager("stored") && !known.is_manager("demoted"));
            assert_eq!(
                [known.is_manager("promoted"), known.is_removed("told")],
                [connected; 2]
            );
        }
    }
}
