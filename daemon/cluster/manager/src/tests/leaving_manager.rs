//! A manager that leaves by itself.

use super::in_process::LocalTransport;
use super::two_managers::{self, NO_ELECTION};
use super::unanswered_plan::{TIMEOUT, beat, founding};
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
