//! The conditions of a cluster, as a function of the store's view and the nodes' reports. Nothing here is stored.

mod alerts;
mod apps;
mod backup_age;
mod backup_scope;
mod backups;
mod boards;
mod certificates;
mod contexts;
mod data;
mod full_disks;
mod git_links;
mod held_backups;
mod image_updates;
mod local_volumes;
mod releases;
mod remote;
mod replicated_volumes;
mod room;
mod services;
mod stranded;
mod wrong_data;

pub use boards::of_boards;
pub use stranded::former_subnets;

use crate::ClusterView;
use model::{Condition, ConditionKind, NodeId, Severity, Subject, Timestamp};
use rand::Rng;

impl ClusterView {
    /// The host name of a node; its id if the node was removed.
    fn board_name(&self, id: &NodeId) -> String {
        let node = self.view.node(id);
        node.map_or_else(|| id.to_string(), |node| node.description.hostname.clone())
    }

    /// True of a node that is down or was removed.
    fn is_gone(&self, id: &NodeId) -> bool {
        self.reports.is_down(id) || self.view.node(id).is_none()
    }

    fn seconds_since(&self, time: Timestamp) -> i64 {
        self.now.as_second() - time.as_second()
    }
}

/// All conditions of a cluster, the most serious first.
pub fn all(cluster: &ClusterView, rng: &mut impl Rng) -> Vec<Condition> {
    let mut all = of_boards(cluster);
    crate::ups::unite(cluster, &mut all);
    let waits = local_volumes::waits(cluster, rng);
    // A wait for data explains why the service's task is not placed.
    let is_explained = |one: &Condition| {
        one.kind == ConditionKind::TasksFailing && waits.iter().any(|wait| wait.subject == one.subject)
    };
    all.extend(
        services::conditions(cluster)
            .into_iter()
            .filter(|one| !is_explained(one) && !crate::shares::explains(cluster, one)),
    );
    all.extend(waits);
    all.extend(room::conditions(&cluster.balance()));
    all.extend(room::failed_moves(cluster));
    all.extend(crate::board_settings::conditions(cluster));
    all.extend(apps::conditions(cluster));
    all.extend(git_links::conditions(cluster));
    all.extend(image_updates::conditions(cluster));
    all.extend(local_volumes::conditions(cluster));
    all.extend(crate::shares::conditions(cluster));
    all.extend(wrong_data::of_records(cluster));
    all.extend(replicated_volumes::conditions(cluster, rng));
    all.extend(backups::conditions(cluster));
    all.extend(backup_age::conditions(cluster));
    all.extend(held_backups::conditions(cluster));
    all.extend(releases::condition(cluster));
    all.extend(certificates::conditions(cluster));
    all.extend(contexts::conditions(cluster));
    all.extend(stranded::conditions(cluster));
    all.extend(remote::conditions(cluster));
    all.extend(alerts::conditions(cluster));
    // A rehearsal reports on its copy of an app by itself.
    all.retain(|condition| !management::is_of_rehearsal(&condition.subject.name));
    Condition::sort(&mut all);
    all
}

/// The list of one board: its `own` conditions replace the leader's older copy of them. The leader's copy of a full disk's condition stays, as it names volumes.
pub fn merge(mut own: Vec<Condition>, mut of_cluster: Vec<Condition>, own_id: &str) -> Vec<Condition> {
    for condition in own.iter_mut().filter(|one| full_disks::is_about_space(one)) {
        let is_copy = |copy: &Condition| {
            copy.kind == condition.kind && copy.subject.is_own_board(own_id) && !copy.advice.is_empty()
        };
        if let Some(at) = of_cluster.iter().position(is_copy) {
            let copy = of_cluster.remove(at);
            (condition.message, condition.advice, condition.remedy) =
                (copy.message, copy.advice, copy.remedy);
        }
    }
    of_cluster.retain(|condition| {
        !condition.subject.is_own_board(own_id)
            || matches!(
                condition.kind,
                ConditionKind::ManagerUnreachable
                    | ConditionKind::SettingsFailed
                    | ConditionKind::BoardCrowded
                    | ConditionKind::BoardUnderused
            )
    });
    own.retain(|one| !crate::ups::is_about_ups(one) || of_cluster.iter().all(|other| other.kind != one.kind));
    of_cluster.extend(own);
    Condition::sort(&mut of_cluster);
    of_cluster
}

/// The reason why a board can't show the whole cluster's conditions.
#[derive(Clone, Copy, Debug)]
pub enum Unknown {
    /// No leader answers.
    NoLeader,
    /// The board is a worker that may not ask about the cluster.
    NotTrusted,
}

impl Unknown {
    /// The condition that says so.
    pub fn condition(self) -> Condition {
        let (severity, message, advice) = match self {
            Self::NoLeader => (
                Severity::Warning,
                "no leader is reachable, so only this board's conditions are shown",
                "ask another board",
            ),
            Self::NotTrusted => (
                Severity::Hint,
                "this worker may not query the cluster, so only its own conditions are shown",
                "ask a manager",
            ),
        };
        let condition = Condition::new(ConditionKind::Incomplete, message).about(Subject::cluster());
        condition.with_severity(severity).advise(advice)
    }
}

#[cfg(test)]
mod tests;
