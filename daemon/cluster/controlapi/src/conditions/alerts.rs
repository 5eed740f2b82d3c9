//! Conditions of alerts that can't be delivered.

use crate::ClusterView;
use model::alert::PING;
use model::{Condition, ConditionKind, Subject, SubjectKind};

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let stored = crate::alerts::stored(&cluster.view).into_iter();
    stored
        .flat_map(|stored| &stored.log.failures)
        .map(|(name, failure)| {
            let message = match name.as_str() {
                PING => format!("the ping fails: {}", failure.error),
                _ => format!("alerts can't be sent to {name}: {}", failure.error),
            };
            Condition::new(ConditionKind::AlertFailed, message)
                .about(Subject::new(SubjectKind::Cluster, name, ""))
                .since(failure.since)
                .advise(format!(
                    "it is retried with backoff, or now by \"bramble alert test {name}\""
                ))
        })
}
