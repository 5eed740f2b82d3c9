//! The other managers' word that this one leads.
//!
//! A leader that was cut off takes itself for the leader until it hears of another one. By its old store, a node would remove containers that
//! were made since, and leave networks that others have come to use.

use crate::ManagerContext;
use futures::future::{BoxFuture, FutureExt as _, Shared};
use std::time::Duration;

/// Between two questions whether this manager leads.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Ends once most managers have confirmed that this one leads. All parts of a session wait for the same one.
pub(super) type Confirmation<'a> = Shared<BoxFuture<'a, ()>>;

/// Begins with a session: after the confirmation, this manager's view has all that the node has ever been told.
pub(super) fn confirmation(inner: &ManagerContext) -> Confirmation<'_> {
    let confirmed = async move {
        while inner.store.read().await.is_err() {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    confirmed.boxed().shared()
}
