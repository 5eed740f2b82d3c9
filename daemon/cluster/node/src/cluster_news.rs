//! The two sources of a member's knowledge of its cluster: its session, and on a manager its store.

use crate::node::{Node, changed};
use agent::SessionState;
use manager::Manager;
use state::View;
use tokio::sync::watch;

/// Follows both sources.
pub(crate) struct ClusterNews {
    session: watch::Receiver<SessionState>,
    manager: watch::Receiver<Option<Manager>>,
    views: Option<watch::Receiver<View>>,
}

impl ClusterNews {
    pub fn new(node: &Node) -> Self {
        Self {
            session: node.session_state.clone(),
            manager: node.manager.clone(),
            views: None,
        }
    }

    /// The session's state, and the store's view once that has the cluster.
    pub fn read(&mut self) -> (SessionState, Option<View>) {
        self.views = self
            .manager
            .borrow_and_update()
            .as_ref()
            .map(|manager| manager.store().watch());
        let view = self.views.as_mut().map(|views| views.borrow_and_update().clone());
        let session = self.session.borrow_and_update().clone();
        (session, view.filter(|view| view.cluster().is_some()))
    }

    /// Waits until either source has changed since it was read.
    pub async fn changed(&mut self) {
        let store = async {
            match &mut self.views {
                Some(views) => changed(views).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = changed(&mut self.session) => {}
            () = changed(&mut self.manager) => {}
            () = store => {}
        }
    }
}
