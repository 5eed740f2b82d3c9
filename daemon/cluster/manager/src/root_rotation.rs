//! Carries a rotation of the certificate authority on, while this node leads.

use crate::ManagerContext;
use controlapi::authority;
use model::LastMessage;
use state::{Transaction, View};
use std::time::Duration;
use store::CommitError;

/// After something went wrong.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs while this node leads.
pub(crate) async fn reconcile(manager: &ManagerContext) {
    let (mut views, mut last_error) = (manager.store.watch(), LastMessage::default());
    loop {
        let view = views.borrow_and_update().clone();
        match take_step(manager, &view).await {
            Ok(true) => last_error.clear(),
            Ok(false) => {
                last_error.clear();
                if views.changed().await.is_err() {
                    return;
                }
            }
            Err(error) => {
                if last_error.is_news(&error) {
                    tracing::warn!(error, "rotating the certificate authority failed, retrying");
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

/// Takes the next step of a rotation; false if none is due.
async fn take_step(manager: &ManagerContext, view: &View) -> Result<bool, String> {
    let next = authority::step(view, manager.clock.now()).map_err(|error| error.to_string())?;
    let Some(next) = next else { return Ok(false) };
    let known = view.cluster().map(|cluster| &cluster.tls_info.trust_root);
    let is_rotated = known != Some(&next.tls_info.trust_root);
    let mut transaction = Transaction::new();
    transaction.update(next);
    match manager.store.commit(transaction).await {
        Ok(_) if is_rotated => tracing::info!("rotated the certificate authority"),
        // Others have changed the cluster meanwhile: the next look decides anew.
        Ok(_) | Err(CommitError::Conflict(_)) => {}
        Err(error) => return Err(error.to_string()),
    }
    Ok(true)
}
