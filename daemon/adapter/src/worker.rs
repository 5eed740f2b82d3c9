//! What `docker info` on a worker shows of the cluster. The leader tells only the workers that the cluster trusts.

use crate::Adapter;
use controlapi::ClusterView;
use server::Error;
use server::backend::Facts;
use server::peers::Target;
use server::peers::calls::{self, ClusterInfo};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// For the leader's answer. The docker command asks for `/info` before many other requests.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long an answer is cached.
const MAX_AGE: Duration = Duration::from_secs(5);

/// The time of the last request, and the leader's last answer; no answer for an untrusted worker.
#[derive(Default)]
pub struct CachedClusterInfo(Mutex<Option<(Instant, Option<ClusterInfo>)>>);

impl Adapter {
    /// Adds the leader's view of the cluster. A trusted worker reports that it controls the cluster, as `docker stack deploy` requires.
    pub(crate) async fn add_cluster(&self, facts: &mut Facts) {
        let mut last = self.cluster_info.0.lock().await;
        let fresh = |(at, _): &(Instant, _)| at.elapsed() < MAX_AGE;
        if !last.as_ref().is_some_and(fresh) {
            match (timeout(TIMEOUT, self.ask_for_cluster()).await, &mut *last) {
                (Ok(Ok(cluster_info)), last) => *last = Some((Instant::now(), cluster_info)),
                // A trusted worker stays trusted while no leader answers.
                (_, Some((at, _))) => *at = Instant::now(),
                (_, None) => {}
            }
        }
        if let Some((_, Some(cluster_info))) = &*last {
            facts.control = true;
            facts.counts = (cluster_info.nodes, cluster_info.managers);
            facts.cluster.clone_from(&cluster_info.cluster);
        }
        // The page needs the cluster's passwords for a sign-in, also to take over from a lost manager.
        if self.backend.node.session_error().is_some()
            && let Some(view) = self.backend.node.complete_copy()
        {
            let copy = ClusterView {
                view,
                ..ClusterView::default()
            };
            facts.control = true;
            facts.counts = (copy.view.nodes().count(), 1);
            facts.cluster = copy.public().cluster();
        }
    }

    async fn ask_for_cluster(&self) -> Result<Option<ClusterInfo>, Error> {
        if self.backend.cluster.is_untrusted().await {
            return Ok(None);
        }
        let info = self
            .backend
            .cluster
            .peers()
            .call(Target::Leader, calls::cluster_info())
            .await?;
        Ok(Some(info.swarm))
    }
}
