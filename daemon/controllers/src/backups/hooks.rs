//! The commands that containers' labels have for the times before and after their volumes are saved.

use super::pause::Users;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

pub(super) const BEFORE: &str = "bramble.backup.pre";
const AFTER: &str = "bramble.backup.post";

/// The hooks of one moment. They run in a task of their own, so that a backup can free the board's slot during a long dump: a restore
/// may be waiting with its app stopped. The post hooks follow the pre hooks even if this value is dropped.
pub(super) struct Hooks {
    saved: oneshot::Sender<()>,
    task: JoinHandle<Vec<String>>,
}

impl Hooks {
    /// Runs the pre hooks once those of an earlier moment have ended, and returns their failures.
    pub async fn begin(users: &Users, volumes: &[String]) -> (Self, Vec<String>) {
        let turn = users.hooks.clone().lock_owned().await;
        let (users, volumes) = (users.clone(), volumes.to_vec());
        let ((prepared, failures), (saved, end)) = (oneshot::channel(), oneshot::channel());
        let task = tokio::spawn(async move {
            let _turn = turn;
            prepared.send(users.run(BEFORE, &volumes).await).ok();
            end.await.ok();
            users.run(AFTER, &volumes).await
        });
        (
            Self { saved, task },
            failures
                .await
                .unwrap_or_else(|error| vec![format!("{BEFORE}: {error}")]),
        )
    }

    /// Runs the post hooks, and returns their failures.
    pub async fn end(self) -> Vec<String> {
        drop(self.saved);
        self.task
            .await
            .unwrap_or_else(|error| vec![format!("{AFTER}: {error}")])
    }
}
