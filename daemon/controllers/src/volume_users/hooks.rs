//! The commands that containers' labels have for the times before and after their volumes are saved.

use super::Users;
use model::{LocalState, container_labels};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

pub(crate) const BEFORE: &str = "bramble.backup.pre";
const AFTER: &str = "bramble.backup.post";
/// The timeout for one container's command.
const TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// The same while a share of the container is away: the command may wait for that server, and other apps' backups for the command.
const TIMEOUT_WITHOUT_SHARE: Duration = Duration::from_secs(60);

/// The hooks of one moment. They run in a task of their own, so that a backup can free the board's slot during a long dump: a restore
/// may be waiting with its app stopped. The post hooks follow the pre hooks even if this value is dropped.
pub(crate) struct Hooks {
    saved: oneshot::Sender<()>,
    task: JoinHandle<Vec<String>>,
}

impl Hooks {
    /// Runs the pre hooks once those of an earlier moment have ended, and returns their failures.
    pub async fn begin(users: &Users, volumes: &[String]) -> (Self, Vec<String>) {
        let turn = users.hooks.clone().lock_owned().await;
        let users = users.clone();
        let volumes = volumes.to_vec();
        let (prepared, failures) = oneshot::channel();
        let (saved, end) = oneshot::channel();

        let task = tokio::spawn(async move {
            let _turn = turn;
            prepared.send(run(&users, BEFORE, &volumes).await).ok();
            end.await.ok();
            run(&users, AFTER, &volumes).await
        });

        let failures = failures
            .await
            .unwrap_or_else(|error| vec![format!("{BEFORE}: {error}")]);
        (Self { saved, task }, failures)
    }

    /// Runs the post hooks, and returns their failures.
    pub async fn end(self) -> Vec<String> {
        drop(self.saved);
        self.task
            .await
            .unwrap_or_else(|error| vec![format!("{AFTER}: {error}")])
    }
}

/// Runs a label's command, once in each running container that uses the volumes. Returns the failures.
async fn run(users: &Users, label: &str, volumes: &[String]) -> Vec<String> {
    let living = match users.living(volumes).await {
        Ok(living) => living,
        Err(error) => return vec![error.to_string()],
    };

    let mut failures = Vec::new();
    for container in living.iter().filter(|one| one.state == LocalState::Running) {
        let Some(line) = container_labels(&container.task).remove(label) else {
            continue;
        };
        let is_at_risk = super::lacks_share(&users.volumes, container);
        let timeout = if is_at_risk {
            TIMEOUT_WITHOUT_SHARE
        } else {
            TIMEOUT
        };
        if let Err(error) = users.containers.run_line(container, &line, timeout).await {
            failures.push(format!("container {}: {label}: {error}", container.task.name()));
        }
    }
    failures
}
