//! Requests to make a container's process, which go on when their callers give up.
//!
//! A start is dropped when its task is to end meanwhile. If containerd's request were cancelled with it, containerd would forget the
//! shim that it has just started, and each such shim keeps its memory until the board is switched off.

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// The timeout for an abandoned request, so that a volume's dead server cannot block its task's shutdown.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The containers whose requests go on without a caller, each with a token that is cancelled at the request's end.
#[derive(Clone, Default)]
pub(crate) struct Creations(Arc<Mutex<HashMap<String, CancellationToken>>>);

/// Hands a request that has no answer yet to a task of its own when it is dropped.
struct Caller<'a> {
    creations: &'a Creations,
    id: &'a str,
    request: Shared<BoxFuture<'static, Result<(), Status>>>,
}

impl Creations {
    /// Makes a container's request, which goes on if this is dropped.
    ///
    /// # Errors
    /// Those of the request.
    pub async fn request(
        &self,
        id: &str,
        request: impl Future<Output = Result<(), Status>> + Send + 'static,
    ) -> Result<(), Status> {
        let caller = Caller {
            creations: self,
            id,
            request: request.boxed().shared(),
        };
        caller.request.clone().await
    }

    /// Waits for a container's request whose caller has given up. Until then containerd says that there is no process.
    pub async fn wait(&self, id: &str) {
        let ended = self.0.lock().get(id).cloned();
        if let Some(ended) = ended {
            ended.cancelled().await;
        }
    }
}

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        let (None, Ok(runtime)) = (self.request.peek(), Handle::try_current()) else {
            return;
        };
        let (creations, id, request) = (self.creations.clone(), self.id.to_owned(), self.request.clone());
        let ended = CancellationToken::new();
        creations.0.lock().insert(id.clone(), ended.clone());
        runtime.spawn(async move {
            // What came of it is asked of containerd.
            let _ = tokio::time::timeout(TIMEOUT, request).await;
            creations.0.lock().remove(&id);
            ended.cancel();
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    /// A request that its caller has dropped, and the way to answer it.
    fn dropped(creations: &Creations) -> oneshot::Sender<()> {
        let (answer, answered) = oneshot::channel();
        let request = answered.map(|_| Ok(()));
        assert!(creations.request("c", request).now_or_never().is_none());
        answer
    }

    #[tokio::test(start_paused = true)]
    async fn a_dropped_request_goes_on_and_only_its_own_container_waits_for_it() {
        let creations = Creations::default();
        let answer = dropped(&creations);
        assert!(creations.wait("c").now_or_never().is_none());
        assert!(creations.wait("other").now_or_never().is_some());
        answer.send(()).unwrap();
        creations.wait("c").await;
        assert!(creations.0.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_dropped_request_that_hangs_is_cancelled() {
        let creations = Creations::default();
        let mut answer = dropped(&creations);
        creations.wait("c").await;
        answer.closed().await;
    }

    #[tokio::test]
    async fn nobody_waits_after_an_answer() {
        let creations = Creations::default();
        creations.request("c", async { Ok(()) }).await.unwrap();
        assert!(creations.0.lock().is_empty());
    }
}
