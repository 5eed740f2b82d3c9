//! A manager that its leader does not reach for a while.

use super::in_process::LocalTransport;
use super::two_managers::{self, NO_ELECTION};
use super::unanswered_plan::{TIMEOUT, beat, founding};
use verdict::InTime as _;

/// Else one that is away for a moment, and again when the leader next looks, would seem to have been away all the while.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_plans_as_soon_as_a_manager_is_out_of_reach_or_is_back() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    // The leader can go on without its vote.
    first.remove(2).await.unwrap();
    let mut status = first.status();
    status.wait_for(|status| status.members.len() == 1).await.unwrap();
    first.add_learner(two_managers::member(2)).await.unwrap();
    let manager = two_managers::start(first, "n1");
    let noted = async {
        let (mut planned, mut others) = (manager.inner.planned.subscribe(), Default::default());
        for is_away in [true, false] {
            std::mem::swap(&mut *stores.0.lock().unwrap(), &mut others);
            while manager.inner.reported.reports().unreachable_managers.is_empty() == is_away {
                planned.changed().await.unwrap();
            }
        }
    };
    tokio::select! {
        never = beat(&manager) => match never {},
        noted = tokio::time::timeout(TIMEOUT, noted) => noted.in_time(),
    }
    second.close().await;
    manager.close().await;
}
