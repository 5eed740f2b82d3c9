//! Transactions take effect whole or not at all, and versions guard every object.

use crate::{Conflict, Format, Key, Transaction, View, read_view, write_view};
use model::{Availability, LocalVolume, Node, NodeRole, Protocol, Service, Task, Version};
use proptest::prelude::*;
use std::sync::Arc;

fn service(id: &str, name: &str) -> Service {
    let mut service = Service {
        id: id.into(),
        ..Service::default()
    };
    service.spec.name = name.into();
    service
}

fn task(id: &str, service: &str, node: Option<&str>) -> Task {
    Task {
        id: id.into(),
        service_id: service.into(),
        node_id: node.map(Into::into),
        ..Task::default()
    }
}

fn with(objects: impl FnOnce(&mut Transaction) -> &mut Transaction) -> Transaction {
    let mut transaction = Transaction::new();
    objects(&mut transaction);
    transaction
}

#[test]
fn a_stale_update_is_refused_and_nothing_of_its_transaction_happens() {
    let view = View::default()
        .apply(1, &with(|t| t.create(service("a", "web"))))
        .unwrap();
    let first = (**view.service(&"a".into()).unwrap()).clone();
    let view = view.apply(2, &with(|t| t.update(first.clone()))).unwrap();
    let refused = view.apply(3, &with(|t| t.create(service("b", "db")).update(first)));
    assert_eq!(refused, Err(Conflict::Stale(Key::Service("a".into()))));
    assert_eq!(view.services().count(), 1);
    assert_eq!(view.service(&"a".into()).unwrap().meta.version.index, 2);
}

#[test]
fn a_nodes_spec_has_a_version_of_its_own() {
    let node = |view: &View| (**view.node(&"n".into()).unwrap()).clone();
    let first = Node {
        id: "n".into(),
        ..Node::default()
    };
    let view = View::default().apply(1, &with(|t| t.create(first))).unwrap();
    let mut seen = node(&view);
    seen.status.addr = Some("10.0.0.1".to_owned());
    let view = view.apply(2, &with(|t| t.update(seen))).unwrap();
    let version = |index| Version { index };
    assert!(node(&view).has_spec_of(version(1)) && node(&view).has_spec_of(version(2)));
    assert!(!node(&view).has_spec_of(version(3)));
    let mut drained = node(&view);
    drained.spec.availability = Availability::Drain;
    let view = view.apply(3, &with(|t| t.update(drained))).unwrap();
    assert!(node(&view).has_spec_of(version(3)) && !node(&view).has_spec_of(version(2)));
}

#[test]
fn a_name_is_given_once() {
    let view = View::default()
        .apply(1, &with(|t| t.create(service("a", "web"))))
        .unwrap();
    let refused = view.apply(2, &with(|t| t.create(service("b", "web"))));
    assert_eq!(refused, Err(Conflict::NameTaken("web".into())));
}

#[test]
fn removing_needs_the_version_too() {
    let view = View::default()
        .apply(1, &with(|t| t.create(service("a", "web"))))
        .unwrap();
    let refused = view.apply(2, &with(|t| t.remove(service("a", "web"))));
    assert_eq!(refused, Err(Conflict::Stale(Key::Service("a".into()))));
    let current = (**view.service(&"a".into()).unwrap()).clone();
    assert!(view.apply(2, &with(|t| t.remove(current))).unwrap().is_empty());
}

#[test]
fn a_snapshot_comes_back_equal() {
    let view = View::default()
        .apply(
            1,
            &with(|t| t.create(service("a", "web")).create(task("t", "a", Some("n")))),
        )
        .unwrap();
    let mut bytes = Vec::new();
    write_view(&view, &mut bytes).unwrap();
    assert_eq!(read_view(&mut bytes.as_slice(), &View::default()).unwrap(), view);
}

/// A store may have a hundred megabytes, and for a moment a manager has the view before and the one of a snapshot.
#[test]
fn a_snapshot_shares_what_the_view_before_has_as_well() {
    let objects = with(|t| {
        t.create(service("a", "web"))
            .create(service("b", "db"))
            .create(task("t", "a", Some("n")))
    });
    let before = View::default().apply(1, &objects).unwrap();
    let changed = (**before.service(&"b".into()).unwrap()).clone();
    let view = before.apply(2, &with(|t| t.update(changed))).unwrap();
    let mut bytes = Vec::new();
    write_view(&view, &mut bytes).unwrap();
    let read = read_view(&mut bytes.as_slice(), &before).unwrap();
    assert_eq!(read, view);
    let shared = |id: &str| {
        let [one, other] = [&read, &before].map(|view| view.service(&id.into()).unwrap());
        Arc::ptr_eq(one, other)
    };
    assert!(shared("a") && !shared("b"));
    let [one, other] = [&read, &before].map(|view| view.task(&"t".into()).unwrap());
    assert!(Arc::ptr_eq(one, other));
}

/// The release before has no table of replicated volumes: until there is one, it reads what this one writes.
#[test]
fn without_volumes_a_snapshot_is_as_the_release_before_wrote_it() {
    let bytes = serde_json::to_string(&View::default().advanced(7)).unwrap();
    let before = r#"{"index":7,"cluster":null,"nodes":{},"services":{},"tasks":{},"networks":{},"secrets":{},"configs":{}}"#;
    assert_eq!(bytes, before);
}

proptest! {
    /// Whatever tasks come, move to a node and go: both indexes say what the table says.
    #[test]
    fn indexes_follow_the_table(steps in prop::collection::vec((0..6u8, 0..3u8, 0..3u8, 0..3u8), 0..60)) {
        let mut view = View::default();
        for (index, (id, service, node, verb)) in steps.into_iter().enumerate() {
            let (id, service) = (id.to_string(), service.to_string());
            let mut new = task(&id, &service, (node > 0).then_some(node.to_string().as_str()));
            if let Some(old) = view.task(&new.id) {
                new.meta.version = old.meta.version;
            }
            let transaction = with(|t| match verb { 0 => t.create(new), 1 => t.update(new), _ => t.remove(new) });
            view = view.apply(index as u64 + 1, &transaction).unwrap_or(view);
            for task in view.tasks() {
                prop_assert!(view.tasks_of_service(&task.service_id).any(|t| t.id == task.id));
                if let Some(node) = &task.node_id {
                    prop_assert!(view.tasks_of_node(node).any(|t| t.id == task.id));
                }
            }
            prop_assert_eq!(view.tasks_of_service.values().map(|ids| ids.len()).sum::<usize>(), view.tasks().count());
            prop_assert_eq!(
                view.tasks_of_node.values().map(|ids| ids.len()).sum::<usize>(),
                view.tasks().filter(|task| task.node_id.is_some()).count()
            );
        }
    }
}

#[test]
fn later_kinds_wait_until_every_manager_reads_them() {
    let mut manager = Node {
        id: "old".into(),
        ..Node::default()
    };
    manager.spec.role = NodeRole::Manager;
    let view = View::default().apply(1, &with(|t| t.create(manager))).unwrap();
    assert!(view.manager_before(Format::First).is_none());
    let mut updated = (**view.manager_before(Format::Operations).unwrap()).clone();
    updated.description.protocol = Some(Protocol::CURRENT);
    let view = view.apply(2, &with(|t| t.update(updated))).unwrap();
    assert!(view.manager_before(Format::Operations).is_none());

    let volume = with(|t| t.create(LocalVolume::default()));
    assert_eq!(
        (view.format(), volume.format()),
        (Format::First, Format::Operations)
    );
    let view = view.apply(3, &volume).unwrap();
    assert!(!view.format().is_read_by(&Node::default()));
    let mut snapshot = Vec::new();
    write_view(&view, &mut snapshot).unwrap();
    assert_eq!(read_view(&snapshot[..], &View::default()).unwrap(), view);
}

#[test]
fn a_store_with_a_range_of_ports_is_not_read_by_an_earlier_release() {
    let mut service = Service::default();
    service.endpoint.ports = Some(vec![model::PortConfig {
        following: 100,
        ..model::PortConfig::default()
    }]);
    let created = with(|t| t.create(service));
    let view = View::default().apply(1, &created).unwrap();
    assert_eq!([created.format(), view.format()], [Format::PortRanges; 2]);
    let mut earlier = Node::default();
    earlier.description.protocol = Some(Protocol::V1);
    assert!(!view.format().is_read_by(&earlier));
}

#[test]
fn a_manager_on_trial_keeps_newer_formats_out_of_the_store() {
    let mut manager = Node::default();
    manager.description.protocol = Some(Protocol::CURRENT);
    let formats = [Format::First, Format::ReplicatedVolumes, Format::Operations];
    assert_eq!(formats.map(|format| format.is_read_by(&manager)), [true; 3]);
    manager.description.engine.labels = Some([(model::TRIAL_LABEL.to_owned(), "true".to_owned())].into());
    assert_eq!(
        formats.map(|format| format.is_read_by(&manager)),
        [true, false, false]
    );
}
