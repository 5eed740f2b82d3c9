//! A manager that leaves the quorum.

use super::in_process::LocalTransport;
use super::two_managers::{self, NO_ELECTION};
use super::unanswered_plan::{TIMEOUT, beat, founding};
use crate::role_manager::reconcile;
use futures::FutureExt as _;
use model::NodeRole;
use state::Transaction;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_manager_that_steps_out_takes_its_vote_along() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    let mut status = first.status();
    let manager = two_managers::start(first, "n1");
    let left = async {
        manager.step_out(&"n2".into()).await.unwrap();
        status.wait_for(|status| status.members.len() == 1).await.unwrap();
    };
    tokio::select! {
        never = beat(&manager) => match never {},
        left = tokio::time::timeout(TIMEOUT, left) => left.in_time(),
    }
    second.close().await;
    manager.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_loops_of_a_demoted_leader_can_end_after_the_transfer() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [leader, former] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    let mut node = (**leader.view().node(&"n2".into()).unwrap()).clone();
    node.spec.role = NodeRole::Worker;
    let mut demotion = Transaction::new();
    demotion.update(node);
    leader.commit(demotion).await.unwrap();
    let is_demoted = |view: &state::View| view.nodes().any(|node| node.spec.role == NodeRole::Worker);
    former.watch().wait_for(is_demoted).await.unwrap();
    former
        .status()
        .wait_for(|status| status.members.len() == 2)
        .await
        .unwrap();

    let manager = two_managers::start(former, "n2");
    let (context, runtime) = (manager.inner.clone(), tokio::runtime::Handle::current());
    let (polled, has_yielded) = tokio::sync::oneshot::channel();
    // A loop that never yields would take the runtime's thread with it.
    std::thread::spawn(move || {
        let _entered = runtime.enter();
        polled.send(reconcile(&context).now_or_never())
    });
    tokio::time::timeout(TIMEOUT, has_yielded)
        .await
        .in_time()
        .unwrap();
    leader.close().await;
    manager.close().await;
}
