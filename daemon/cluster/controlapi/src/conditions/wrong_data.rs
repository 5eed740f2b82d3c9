//! The condition of data that has failed the check at the mount.

use crate::ClusterView;
use crate::wrong_data::last_backups;
use management::App;
use model::{Condition, ConditionKind, Mismatch, NodeId, RemedyAction, Subject};
use spec::BackupChoice;
use state::View;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A volume or folder that a board holds.
pub(super) struct HeldData<'a> {
    pub name: &'a str,
    pub node: &'a NodeId,
    /// The board, as commands name it.
    pub board: &'a str,
    pub mismatch: Mismatch,
    /// True if another card explains the mismatch.
    pub has_other_card: bool,
}

impl HeldData<'_> {
    pub fn condition(&self, cluster: &ClusterView) -> Condition {
        let (name, is_absent) = (self.name, self.mismatch == Mismatch::Absent);
        let predicate = self.mismatch.predicate(name, &cluster.board_name(self.node));
        let app = only_app(&cluster.view, name).filter(|_| !self.has_other_card);

        let mut choices = Vec::new();
        if name.starts_with('/') && self.mismatch != Mismatch::Older {
            choices.push("if its disk is missing, mount the disk, and the programs start".to_owned());
        } else if is_absent && !self.has_other_card {
            choices.push("a repair of the file system may have moved its folder to lost+found".to_owned());
        }
        if !last_backups(&cluster.view, name).is_empty() {
            choices.push(Mismatch::restoration(name, app));
        }
        choices.push(self.mismatch.acceptance(name, self.board));

        let message = format!("it {predicate}, so no program may use it");
        let node = if is_absent { "" } else { self.node.as_str() };
        Condition::new(ConditionKind::WrongData, message)
            .advise(choices.join("; "))
            .offer(RemedyAction::AcceptData, node)
    }
}

/// The app whose other data has to go back with this data. Of shared data, no app is the only one.
fn only_app<'v>(view: &'v View, name: &str) -> Option<&'v str> {
    let has_saved = |app: &&Arc<App>| app.anonymous_backups.iter().any(|one| one.name == name);
    if let Some(app) = view.apps().find(has_saved) {
        return Some(&app.name);
    }

    let users = view.services().filter(|service| {
        let template = &service.spec.task_template;
        template.mounts_volume(name) || BackupChoice::checked(template).included.contains(name)
    });
    let stacks: BTreeSet<Option<&str>> = users.map(|service| service.spec.stack()).collect();
    stacks.first().copied().flatten().filter(|_| stacks.len() == 1)
}

/// The included folders, anonymous volumes and replicated volumes that are held.
pub(super) fn of_records(cluster: &ClusterView) -> Vec<Condition> {
    let mut all = Vec::new();
    for record in cluster.view.mark_records() {
        for (node, expected) in &record.boards {
            let Some(mismatch) = expected.mismatch.filter(|_| is_needed(cluster, &record.name)) else {
                continue;
            };

            let held = HeldData {
                name: &record.name,
                node,
                board: &cluster.board_name(node),
                mismatch,
                has_other_card: false,
            };
            all.push(held.condition(cluster).about(Subject::volume(&record.name)));
        }
    }
    all
}

/// The owner may delete the folder of an app that is removed.
fn is_needed(cluster: &ClusterView, name: &str) -> bool {
    let mut mounts = cluster.view.tasks().flat_map(|task| spec::data_mounts(task));
    !name.starts_with('/')
        || super::backup_scope::included(&cluster.view).contains(name)
        || mounts.any(|mount| model::data_contains(name, &mount.name))
}
