//! The shares that a node gets.

use model::{Node, Protocol, Share, Task};
use state::View;
use std::collections::BTreeMap;
use std::sync::Arc;

/// All shares for a trusted node; for another, those that its tasks mount.
pub(super) fn of_node(view: &View, node: &Node) -> Vec<Share> {
    let is_trusted = node.is_trusted_by(view.cluster().map(AsRef::as_ref));
    let is_mounted = |share: &Share| {
        view.tasks_of_node(&node.id)
            .any(|task| task.spec.mounts_volume(&share.name))
    };

    let allowed = view.shares().filter(|share| is_trusted || is_mounted(share));
    allowed
        .map(|share| Share {
            declared: BTreeMap::new(),
            ..Share::clone(share)
        })
        .collect()
}

/// True of a node of the previous release, which knows no shares.
pub(super) fn lacks_shares(node: &Node) -> bool {
    node.protocol() < Protocol::V5
}

/// Puts the options of shares into a task's mounts, from which such a node creates its volumes.
pub(super) fn spell_out(view: &View, task: &mut Arc<Task>) {
    if task.spec.volumes().all(|name| view.share(name).is_none()) {
        return;
    }
    let container = Arc::make_mut(task).spec.container_spec.iter_mut();
    let mounts = container.flat_map(|container| container.mounts.iter_mut().flatten());
    for mount in mounts.filter(|mount| mount.kind.as_deref() == Some("volume")) {
        if let Some(share) = mount.source.as_deref().and_then(|name| view.share(name)) {
            let driver = mount
                .volume_options
                .get_or_insert_default()
                .driver_config
                .get_or_insert_default();
            driver.options = Some(share.source.reveal_options());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, ShareSource, Timestamp};
    use serde_json::json;
    use state::Transaction;

    fn cluster() -> (View, Arc<Task>) {
        let options = json!({ "type": "cifs", "device": "//nas/films", "o": "password=sesame" });
        let source = ShareSource::of_options(&serde_json::from_value(options).unwrap()).unwrap();
        let spec = json!({ "ContainerSpec": { "Mounts": [{ "Type": "volume", "Source": "films", "Target": "/films" }] } });
        let task = Task {
            id: "t".into(),
            node_id: Some("n".into()),
            spec: serde_json::from_value(spec).unwrap(),
            ..Task::default()
        };

        let mut changes = Transaction::new();
        for name in ["films", "tax"] {
            changes.create(Share::new(
                name,
                source.clone(),
                Labels::new(),
                Timestamp::UNIX_EPOCH,
            ));
        }
        changes.create(task.clone());
        (View::default().apply(1, &changes).unwrap(), Arc::new(task))
    }

    #[test]
    fn an_untrusted_worker_gets_only_the_passwords_of_its_tasks() {
        let mut node = Node {
            id: "n".into(),
            ..Node::default()
        };
        (node.membership.by_hand, node.membership.by_join_key) = (true, Some(false));
        let names: Vec<String> = of_node(&cluster().0, &node)
            .into_iter()
            .map(|share| share.name)
            .collect();
        assert_eq!(names, ["films"]);
    }

    #[test]
    fn a_board_of_the_previous_release_gets_the_options_with_the_task() {
        let (view, mut task) = cluster();
        spell_out(&view, &mut task);
        let mount = &json!(task.spec)["ContainerSpec"]["Mounts"][0];
        assert_eq!(
            mount["VolumeOptions"]["DriverConfig"]["Options"]["o"],
            "password=sesame"
        );
    }
}
