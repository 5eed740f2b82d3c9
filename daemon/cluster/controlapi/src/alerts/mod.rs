//! Alerts: which conditions are sent, when, and in what words.
//!
//! ```text
//!  conditions ──→ rules ──→ log ──→ message for each target that lacks news ──→ the crate `notifier`
//!                            ↑──────────────── delivered, or failed ──────────────────┘
//! ```
//! The log is no queue of messages. It has the state of each alert, and the targets that lack this state. Whatever a target lacks goes
//! into one message, so an outage of any length ends with one message.

mod delivery;
mod leaderless;
mod message;
mod requests;
mod rules;

pub use delivery::{Receipt, record_delivery, record_failure};
pub use leaderless::{Leadership, without_leader};
pub use message::{message, test_message};
pub use requests::AlertChange;
pub use rules::{Observation, Timers};

use model::alert::{
    AlertFallback, AlertLog, AlertSpec, AlertStatus, Alerting, PING, PingStatus, TargetStatus,
};
use model::{Hidden, Node, NodeRole, Subject};
use state::View;
use url::Url;

/// The number of workers that get the targets' secrets, to send an alert if all managers are lost.
const SENDING_WORKERS: usize = 2;

/// The stored settings and log, if alerts were ever set up.
pub fn stored(view: &View) -> Option<&Alerting> {
    view.alerting(Alerting::ID).map(|alerting| &**alerting)
}

/// The settings, with the cluster's own name unless they have another.
pub fn spec(view: &View) -> AlertSpec {
    let mut spec = stored(view).map(|stored| stored.spec.clone()).unwrap_or_default();
    if spec.name.is_empty() {
        let name = view.cluster().and_then(|cluster| {
            let title = model::settings::NAME.get(&cluster.spec);
            title.map(|title| title.0).or_else(|| cluster.spec.name.clone())
        });
        spec.name = name.unwrap_or_default();
    }
    spec
}

/// The stored log.
pub fn log(view: &View) -> AlertLog {
    stored(view).map(|stored| stored.log.clone()).unwrap_or_default()
}

/// The settings for the boards that send an alert while there is no leader; none without a target.
pub fn fallback(view: &View) -> Option<AlertFallback> {
    stored(view).filter(|stored| !stored.spec.targets.is_empty())?;
    let cluster = view.cluster()?;
    let may_send = |node: &&Node| node.is_trusted_by(Some(cluster));
    let nodes = view.nodes().map(|node| &**node).filter(may_send);
    let (managers, workers): (Vec<&Node>, Vec<&Node>) =
        nodes.partition(|node| node.membership.role == NodeRole::Manager);
    let senders = managers
        .into_iter()
        .chain(workers.into_iter().take(SENDING_WORKERS));
    Some(AlertFallback {
        spec: AlertSpec {
            ping: None,
            ..spec(view)
        },
        senders: senders.map(Subject::board).collect(),
        may_be_saved: cluster.spec.encryption_config.auto_lock_managers != Some(true),
    })
}

/// The alerts without their secrets.
pub(crate) fn status(view: &View) -> AlertStatus {
    let (spec, mut log) = (spec(view), log(view));
    log.alerts
        .retain(|alert| alert.resolved_at.is_none() || !alert.unsent.is_empty());
    let targets = spec.targets.into_iter().map(|(name, target)| TargetStatus {
        kind: target.kind,
        server: server(&target.url),
        to: target.to,
        unsent: log
            .alerts
            .iter()
            .filter(|alert| alert.unsent.contains(&name))
            .count(),
        failure: log.failures.get(&name).cloned(),
        name,
    });
    AlertStatus {
        name: spec.name,
        wait_seconds: spec.wait_seconds,
        targets: targets.collect(),
        ping: spec.ping.map(|ping| PingStatus {
            server: server(&ping.url),
            interval_seconds: ping.interval_seconds,
            failure: log.failures.get(PING).cloned(),
        }),
        alerts: log.alerts,
    }
}

/// The part of a URL that is no secret.
fn server(url: &Hidden<String>) -> String {
    let Ok(url) = Url::parse(url.reveal()) else {
        return String::new();
    };
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}://{}{port}", url.scheme(), url.host_str().unwrap_or_default())
}

#[cfg(test)]
mod tests;
