//! Containers for which the OCI runtime does not return, as in a folder whose server is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::watch;

/// Longer than a busy board takes to start a process.
const HANG: Duration = Duration::from_secs(30);

/// The names of the containers that hang, by id.
pub type Hung = BTreeMap<String, String>;

/// A board's containers that hang.
#[derive(Default)]
pub(crate) struct Hangs(watch::Sender<Hung>);

impl Hangs {
    pub fn of(&self, id: &str, name: &str) -> HangWatch {
        HangWatch {
            hung: self.0.clone(),
            id: id.to_owned(),
            name: name.to_owned(),
        }
    }

    pub fn ids(&self) -> BTreeSet<String> {
        self.0.borrow().keys().cloned().collect()
    }

    pub fn subscribe(&self) -> watch::Receiver<Hung> {
        self.0.subscribe()
    }
}

/// Watches the requests for one container.
#[derive(Clone)]
pub(crate) struct HangWatch {
    hung: watch::Sender<Hung>,
    pub id: String,
    name: String,
}

impl HangWatch {
    /// Waits for a request. If that takes too long, the container counts as hung until a request succeeds.
    pub async fn during<T, E>(&self, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let mut request = pin!(request);
        let answer = match tokio::time::timeout(HANG, &mut request).await {
            Ok(answer) => answer,
            Err(_) => {
                self.note();
                request.await
            }
        };
        answer.inspect(|_| self.clear())
    }

    pub fn note(&self) {
        self.hung
            .send_if_modified(|hung| hung.insert(self.id.clone(), self.name.clone()).is_none());
    }

    pub fn clear(&self) {
        self.hung.send_if_modified(|hung| hung.remove(&self.id).is_some());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    #[tokio::test(start_paused = true)]
    async fn a_hang_outlasts_its_caller_and_errors_until_a_request_succeeds() {
        let hangs = Hangs::default();
        let watch = hangs.of("id", "web");
        let given_up = tokio::time::timeout(2 * HANG, watch.during(pending::<Result<(), ()>>()));
        assert!(given_up.await.is_err());
        assert!(watch.during(ready(Err::<(), ()>(()))).await.is_err());
        assert!(hangs.ids().contains("id"));
        watch.during(ready(Ok::<(), ()>(()))).await.unwrap();
        assert!(hangs.ids().is_empty());
    }
}
