//! Containers without a network of their own: on no network at all, or on another container's.

use super::Container;
use crate::oci::{Joined, Other};
use exec::Error;
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;

/// Before another look at what could not be known.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl Container {
    /// The id of the container whose network it shares.
    pub fn shares_with(&self) -> Option<String> {
        let mut networks = self.task.spec.networks.iter().flatten();
        let named = networks
            .find_map(|network| network.container())
            .map(str::to_owned);
        named.or_else(|| self.task.origin.network_of.as_ref().map(model::container_id))
    }

    /// The network that it has instead of the usual one. A container that does not run has none to be shared: it is looked for again
    /// with each start.
    pub async fn joined(&self) -> Result<Joined, Error> {
        if let Some(id) = &self.shares_with() {
            return Ok(self.other(id).await?.map_or(Joined::Nothing, Joined::Other));
        }
        let mut networks = self.task.spec.networks.iter().flatten();
        Ok(match networks.any(|network| network.target() == "none") {
            true => Joined::Nothing,
            false => Joined::Usual,
        })
    }

    /// Checks that the container whose network it shares runs.
    ///
    /// # Errors
    /// [`Error::Fatal`] in Docker's words if it does not.
    pub async fn can_join(&self) -> Result<(), Error> {
        let Some(id) = &self.shares_with() else {
            return Ok(());
        };
        match self.other(id).await? {
            Some(_) => Ok(()),
            None => Err(Error::Fatal(format!(
                "cannot join network of a non running container: {id}"
            ))),
        }
    }

    async fn other(&self, id: &str) -> Result<Option<Other>, Error> {
        let run = self.engine.run_folder(id);
        let hostname = tokio::fs::read_to_string(run.join("hostname")).await;
        let (Some(pid), Ok(hostname)) = (self.process_of(id).await?, hostname) else {
            return Ok(None);
        };
        Ok(Some(Other {
            namespace: format!("/proc/{pid}/ns/net").into(),
            hostname: hostname.trim().to_owned(),
            folder: run,
        }))
    }

    /// Waits until the container whose network it shares runs with another one: it was started again. What runs in this one is then
    /// on a network that leads nowhere.
    pub async fn network_restarted(&self) {
        let Some(id) = &self.shares_with() else {
            return std::future::pending().await;
        };
        let transitions = self.engine.locks.get(id).transitions();
        look_until(transitions, move || self.has_lost_network(id)).await;
    }

    /// True if both run, and that container has another network than this one.
    async fn has_lost_network(&self, id: &str) -> Result<bool, Error> {
        let (Some(other), Some((_, pid))) = (self.other(id).await?, self.process().await?) else {
            return Ok(false);
        };
        let own = format!("/proc/{pid}/ns/net");
        Ok(are_different(Path::new(&own), &other.namespace))
    }
}

/// Looks after each change until `look` says yes. If it can't say, as on a busy board, it is asked again though nothing changes.
async fn look_until<F: Future<Output = Result<bool, Error>>>(
    mut changes: watch::Receiver<u64>,
    look: impl Fn() -> F,
) {
    loop {
        changes.borrow_and_update();
        let changed = match look().await {
            Ok(true) => return,
            Ok(false) => changes.changed().await,
            Err(_) => {
                let changed = tokio::time::timeout(RETRY_INTERVAL, changes.changed());
                changed.await.unwrap_or(Ok(()))
            }
        };
        if changed.is_err() {
            return std::future::pending().await;
        }
    }
}

/// True if both paths are namespaces, and not the same one. The process behind a path may have ended meanwhile.
fn are_different(one: &Path, other: &Path) -> bool {
    let both = std::fs::read_link(one).ok().zip(std::fs::read_link(other).ok());
    both.is_some_and(|(one, other)| one != other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// The container would stay on a network that leads nowhere.
    #[tokio::test(start_paused = true)]
    async fn a_look_that_failed_is_repeated_though_nothing_changes() {
        let (_changing, changes) = watch::channel(0);
        let looks = Cell::new(0);
        let look = || {
            looks.set(looks.get() + 1);
            std::future::ready(match looks.get() {
                1 => Err(Error::Temporary("its shim did not answer in time".to_owned())),
                _ => Ok(true),
            })
        };
        let found = tokio::time::timeout(Duration::from_secs(60), look_until(changes, look));
        found.await.expect("it looks again");
        assert_eq!(looks.get(), 2);
    }

    /// This one would be ended, though there is no other network that it could have.
    #[test]
    fn a_process_that_has_ended_has_no_other_network() {
        let [network, mounts, ended] =
            ["net", "mnt", "ended"].map(|name| Path::new("/proc/self/ns").join(name));
        assert!(are_different(&network, &mounts));
        assert!(!are_different(&network, &network));
        assert!(!are_different(&network, &ended) && !are_different(&ended, &network));
    }
}
