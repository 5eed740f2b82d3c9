//! Sends alerts and the ping. `controlapi::alerts` decides, and the crate `notifier` talks to the servers.

pub mod addresses;
mod dispatcher;
pub mod leader;
pub mod leaderless;

use crate::ClusterAccess;
use controlapi::alerts;
use futures::FutureExt as _;
use futures::future::join_all;
use model::alert::{PING, TestResult};
use server::Error;
use tokio::sync::{Mutex, Notify};

/// What the leader's loop of alerts shares with the owner's tests of the targets.
pub struct Alerts {
    cluster: ClusterAccess,
    /// Tells the loop that the owner has tested the targets, and may have repaired a target.
    tested: Notify,
    logs: Mutex<leader::Logs>,
}

impl Alerts {
    pub(crate) fn new(cluster: ClusterAccess) -> Self {
        Self {
            cluster,
            tested: Notify::new(),
            logs: Mutex::default(),
        }
    }

    /// Sends a test to the target with this name, or to all targets and the ping's server at once.
    pub async fn send_tests(&self, only: Option<&str>) -> Result<Vec<TestResult>, Error> {
        let spec = alerts::spec(&self.cluster.manager()?.merged().await?.view);
        let message = alerts::test_message(&spec);

        let mut tests = Vec::new();
        for (name, target) in &spec.targets {
            tests.push((name.as_str(), notifier::send(target, &message).boxed()));
        }
        if let Some(ping) = &spec.ping {
            tests.push((PING, notifier::ping(ping).boxed()));
        }
        tests.retain(|(name, _)| only.is_none_or(|only| only == *name));
        if tests.is_empty() {
            return Err(match only {
                Some(name) => Error::not_found(format!("alert target {name}")),
                None => {
                    Error::Conflict("alerts have no target: add one with \"bramble alert add\"".to_owned())
                }
            });
        }

        let (names, attempts): (Vec<_>, Vec<_>) = tests.into_iter().unzip();
        let outcomes = join_all(attempts).await;
        self.tested.notify_one();

        let results = names.into_iter().zip(outcomes).map(|(name, outcome)| TestResult {
            name: name.to_owned(),
            reason: outcome.as_ref().err().and_then(Error::reason),
            error: outcome.err().map(|error| error.to_string()),
        });
        Ok(results.collect())
    }
}
