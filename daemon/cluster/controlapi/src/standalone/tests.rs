use super::*;
use crate::services::{ServiceRequest, create};
use model::{ContainerSpec, Mount, Network, NetworkAttachmentConfig, Replicated};
use rand::SeedableRng as _;

fn config(network: &str) -> NetworkAttachmentConfig {
    NetworkAttachmentConfig {
        target: Some(network.to_owned()),
        ..Default::default()
    }
}

/// A cluster with the network `open`, which is attachable, and `shut`, which is not.
fn cluster() -> View {
    let mut all = Transaction::new();
    for (id, attachable) in [("open", Some(true)), ("shut", None)] {
        let mut network = Network {
            id: format!("{id}-id").into(),
            ..Network::default()
        };
        network.spec.name = id.to_owned();
        network.spec.attachable = attachable;
        all.create(network);
    }
    View::default().apply(1, &all).unwrap()
}

fn run(view: &View, name: &str, networks: &[&str]) -> Result<(View, ServiceId), Error> {
    let mut spec = ServiceSpec {
        name: name.to_owned(),
        ..ServiceSpec::default()
    };
    spec.mode.replicated = Some(Replicated { replicas: Some(1) });
    spec.task_template.container_spec = Some(ContainerSpec {
        image: Some("busybox".to_owned()),
        ..ContainerSpec::default()
    });
    spec.task_template.networks = Some(networks.iter().map(|network| config(network)).collect());
    let asked = ServiceRequest {
        standalone: Some(Standalone::default()),
        ..spec.into()
    };
    let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
    let (transaction, id) = create(view, asked, Timestamp::UNIX_EPOCH, &mut rng)?;
    Ok((view.apply(view.index() + 1, &transaction).unwrap(), id))
}

#[test]
fn only_attachable_networks_take_plain_containers() {
    let view = cluster();
    let (view, id) = run(&view, "c1", &["open"]).unwrap();
    let refused = run(&view, "c2", &["shut"]).unwrap_err();
    assert!(matches!(&refused, Error::Forbidden(text) if text.contains("shut not manually attachable")));
    let now = Timestamp::UNIX_EPOCH;
    assert!(matches!(
        connect(&view, &id, config("shut"), now),
        Err(Error::Forbidden(_))
    ));
    let again = connect(&view, &id, config("open"), now).unwrap_err();
    assert_eq!(
        again.to_string(),
        "endpoint with name c1 already exists in network open"
    );
    assert!(matches!(
        connect(&view, &id, config("none-such"), now),
        Err(Error::NotFound(_))
    ));
}

#[test]
fn containers_that_are_gone_do_not_keep_others_from_being_removed() {
    let (view, first) = run(&cluster(), "c1", &[]).unwrap();
    let (view, second) = run(&view, "c2", &[]).unwrap();
    let ids = [first, "gone".into(), second];
    let removed = view.apply(view.index() + 1, &remove_all(&view, &ids)).unwrap();
    assert_eq!(removed.services().count(), 0);
    assert!(remove_all(&removed, &ids).is_empty());
}

#[test]
fn a_volume_is_used_where_it_is() {
    let mounting = |names: &[&str]| {
        let mounts = names.iter().map(|name| Mount {
            kind: Some("volume".to_owned()),
            source: Some((*name).to_owned()),
            ..Mount::default()
        });
        let mut spec = ServiceSpec::default();
        spec.task_template.container_spec = Some(ContainerSpec {
            mounts: Some(mounts.collect()),
            ..ContainerSpec::default()
        });
        spec
    };
    let mut all = Transaction::new();
    for (id, volumes) in [("n1", &["a"][..]), ("n2", &["b", "c"])] {
        let mut node = Node {
            id: id.into(),
            ..Node::default()
        };
        node.description.volumes = Some(volumes.iter().map(|name| (*name).to_owned()).collect());
        all.create(node);
    }
    let mut other = Task {
        id: "t".into(),
        node_id: Some("n3".into()),
        spec: mounting(&["fresh"]).task_template,
        ..Task::default()
    };
    other.origin.standalone = Some(Standalone::default());
    all.create(other);
    let view = View::default().apply(1, &all).unwrap();
    for (names, given, at) in [
        (&["b"][..], None, Some("n2")),
        (&["new", "b"], None, Some("n2")),
        (&["fresh"], None, Some("n3")),
        (&["new"], None, None),
        (&["b"], Some("n1"), Some("n1")),
    ] {
        let mut spec = mounting(names);
        stay(&view, &mut spec, given.map(Into::into));
        let constraints = spec
            .task_template
            .placement
            .and_then(|placement| placement.constraints);
        let wanted = at.map(|node| vec![format!("node.id=={node}")]);
        assert_eq!(constraints, wanted, "{names:?}");
    }
}

#[test]
fn each_change_is_another_edition() {
    let now = Timestamp::UNIX_EPOCH;
    let (view, id) = run(&cluster(), "c1", &[]).unwrap();
    let view = view
        .apply(3, &connect(&view, &id, config("open"), now).unwrap())
        .unwrap();
    let view = view.apply(4, &rename(&view, &id, "c2", now).unwrap()).unwrap();
    let service = view.service(&id).unwrap();
    assert_eq!(service.standalone.as_ref().unwrap().edition, 2);
    assert_eq!(networks_of(&view, &id), ["bridge", "open-id"]);
    let view = view
        .apply(5, &disconnect(&view, &id, "open-id", false, now).unwrap())
        .unwrap();
    assert_eq!(networks_of(&view, &id), ["bridge"]);
    let refused = disconnect(&view, &id, "open-id", false, now).unwrap_err();
    assert_eq!(
        refused.to_string(),
        "container c2 is not connected to network open"
    );
}

#[test]
fn a_container_keeps_the_name_of_a_network_that_was_removed() {
    let now = Timestamp::UNIX_EPOCH;
    let (view, id) = run(&cluster(), "c1", &["open"]).unwrap();
    let removed = crate::networks::remove(&view, &"open-id".into()).unwrap();
    let view = view.apply(3, &removed).unwrap();
    let lost = |view: &View| {
        let standalone = view.service(&id).unwrap().standalone.clone();
        standalone.unwrap().lost_networks
    };
    assert_eq!(lost(&view), ["open"]);
    assert!(networks_of(&view, &id).is_empty());
    let taken_out = disconnect(&view, &id, "open", false, now).unwrap();
    assert!(lost(&view.apply(4, &taken_out).unwrap()).is_empty());
}

#[test]
fn containers_that_are_more_than_a_transaction_holds_lose_a_network_in_steps() {
    let mut view = cluster();
    for name in ["c1", "c2"] {
        let (next, id) = run(&view, name, &["open"]).unwrap();
        let mut service = (**next.service(&id).unwrap()).clone();
        let labels = &mut service.spec.labels;
        labels.insert("large".to_owned(), "x".repeat(900_000));
        let index = next.index() + 1;
        view = next.apply(index, Transaction::new().update(service)).unwrap();
    }
    let mut steps = 0;
    while view.network(&"open-id".into()).is_some() {
        let step = crate::networks::remove(&view, &"open-id".into()).unwrap();
        view = view.apply(view.index() + 1, &step).unwrap();
        steps += 1;
    }
    assert_eq!(steps, 2);
}

fn networks_of(view: &View, id: &ServiceId) -> Vec<String> {
    let networks = view.service(id).unwrap().spec.networks().iter();
    networks.map(|config| config.target().to_owned()).collect()
}

#[test]
fn a_container_leaves_its_boards_network_for_another_one() {
    let now = Timestamp::UNIX_EPOCH;
    let (view, id) = run(&cluster(), "c1", &[]).unwrap();
    let refused = disconnect(&view, &id, "bridge", false, now)
        .unwrap_err()
        .to_string();
    assert!(refused.contains("no other network than bridge"), "{refused}");
    let again = connect(&view, &id, config("bridge"), now).unwrap_err();
    assert_eq!(
        again.to_string(),
        "endpoint with name c1 already exists in network bridge"
    );
    let view = view
        .apply(3, &connect(&view, &id, config("open"), now).unwrap())
        .unwrap();
    let view = view
        .apply(4, &disconnect(&view, &id, "bridge", false, now).unwrap())
        .unwrap();
    assert_eq!(networks_of(&view, &id), ["open-id"]);
    let view = view
        .apply(5, &connect(&view, &id, config("bridge"), now).unwrap())
        .unwrap();
    assert_eq!(networks_of(&view, &id), ["open-id", "bridge"]);
}

/// The requests of Terraform's provider, and then a disconnect from the last network.
#[test]
fn a_container_that_has_left_bridge_stays_out_of_it() {
    let now = Timestamp::UNIX_EPOCH;
    for endpoint in [None, Some("default"), Some("bridge")] {
        let (view, id) = run(&cluster(), "c1", &[]).unwrap();
        let mut request = model::CreateRequest::default();
        let named = &mut request.networking_config.endpoints_config;
        named.extend(endpoint.map(|name| (name.to_owned(), None)));
        let mut service = (**view.service(&id).unwrap()).clone();
        service.standalone.as_mut().unwrap().request = Some(Box::new(request));
        let created = view.apply(3, Transaction::new().update(service)).unwrap();
        let leave = |view: &View, network: &str| {
            let left = disconnect(view, &id, network, true, now).unwrap();
            view.apply(view.index() + 1, &left).unwrap()
        };
        let join = |view: &View| {
            let joined = connect(view, &id, config("open"), now).unwrap();
            view.apply(view.index() + 1, &joined).unwrap()
        };
        for moved in [join(&leave(&created, "bridge")), leave(&join(&created), "bridge")] {
            assert_eq!(networks_of(&moved, &id), ["open-id"]);
            let refused = disconnect(&leave(&moved, "open-id"), &id, "bridge", true, now);
            assert_eq!(
                refused.unwrap_err().to_string(),
                "container c1 is not connected to the network bridge"
            );
        }
    }
}

/// So Watchtower makes a container anew that was moved from its board's network to another one.
#[test]
fn a_container_that_was_made_in_another_network_comes_back_to_that_alone() {
    let now = Timestamp::UNIX_EPOCH;
    let (view, id) = run(&cluster(), "c1", &["open"]).unwrap();
    let mut request = model::CreateRequest::default();
    let named = &mut request.networking_config.endpoints_config;
    named.insert("open".to_owned(), None);
    let mut service = (**view.service(&id).unwrap()).clone();
    service.standalone.as_mut().unwrap().request = Some(Box::new(request));
    let view = view.apply(3, Transaction::new().update(service)).unwrap();
    let taken_out = disconnect(&view, &id, "open-id", false, now).unwrap();
    let view = view.apply(4, &taken_out).unwrap();
    let view = view
        .apply(5, &connect(&view, &id, config("open"), now).unwrap())
        .unwrap();
    assert_eq!(networks_of(&view, &id), ["open-id"]);
}

#[test]
fn limits_that_are_not_named_stay() {
    let (view, id) = run(&cluster(), "c1", &[]).unwrap();
    let limited = |view: &View, nano_cpus, memory_bytes| {
        let limits = model::Limits {
            nano_cpus,
            memory_bytes,
            pids: None,
        };
        let wanted = StandaloneChange {
            restart: None,
            resources: Some(model::ResourceRequirements {
                limits: Some(limits),
                ..Default::default()
            }),
            ..StandaloneChange::default()
        };
        change(view, &id, &wanted, Timestamp::UNIX_EPOCH)
    };
    let view = view
        .apply(4, &limited(&view, Some(500_000_000), None).unwrap())
        .unwrap();
    let view = view
        .apply(5, &limited(&view, None, Some(64 << 20)).unwrap())
        .unwrap();
    let resources = view.service(&id).unwrap().spec.task_template.resources.clone();
    let limits = resources.unwrap().limits.unwrap();
    assert_eq!(
        (limits.nano_cpus, limits.memory_bytes),
        (Some(500_000_000), Some(64 << 20))
    );
    assert!(limited(&view, None, Some(1)).is_err());
    let swap = |both| {
        let resources = model::ResourceRequirements {
            swap_bytes: Some(both),
            ..Default::default()
        };
        let wanted = StandaloneChange {
            resources: Some(resources),
            ..StandaloneChange::default()
        };
        change(&view, &id, &wanted, Timestamp::UNIX_EPOCH)
    };
    assert!(swap(32 << 20).is_err());
    let view = view.apply(6, &swap(80 << 20).unwrap()).unwrap();
    let resources = view.service(&id).unwrap().spec.task_template.resources.clone();
    assert_eq!(resources.unwrap().swap_bytes, Some(16 << 20));
}

#[test]
fn the_limit_of_memory_and_swap_goes_with_that_of_memory() {
    let limited = |memory: i64, swap_bytes| model::ResourceRequirements {
        limits: Some(model::Limits {
            memory_bytes: Some(memory),
            ..Default::default()
        }),
        swap_bytes,
        ..Default::default()
    };
    let (view, id) = run(&cluster(), "c1", &[]).unwrap();
    let mut service = (**view.service(&id).unwrap()).clone();
    service.spec.task_template.resources = Some(limited(64 << 20, Some(16 << 20)));
    service.standalone.as_mut().unwrap().request = Some(Box::default());
    let view = view.apply(3, Transaction::new().update(service)).unwrap();
    let mut wanted = StandaloneChange {
        resources: Some(limited(128 << 20, None)),
        ..StandaloneChange::default()
    };
    wanted.host_config.memory = 128 << 20;
    let changed = change(&view, &id, &wanted, Timestamp::UNIX_EPOCH).unwrap();
    let view = view.apply(4, &changed).unwrap();
    let standalone = view.service(&id).unwrap().standalone.clone().unwrap();
    assert_eq!(standalone.request.unwrap().host_config.memory_swap, 144 << 20);
}

#[test]
fn a_name_is_taken_once_by_services_and_containers() {
    let (view, id) = run(&cluster(), "c1", &[]).unwrap();
    let (view, _) = run(&view, "c2", &[]).unwrap();
    for refused in [
        run(&view, "c1", &[]).map(drop).unwrap_err(),
        rename(&view, &id, "c2", Timestamp::UNIX_EPOCH)
            .map(drop)
            .unwrap_err(),
    ] {
        assert!(
            refused
                .to_string()
                .starts_with("Conflict. The container name \"/c"),
            "{refused}"
        );
    }
}

#[test]
fn a_name_conflict_has_dockers_words() {
    let (view, _) = run(&cluster(), "c1", &[]).unwrap();
    let refused = run(&view, "c1", &[]).unwrap_err();
    assert!(
        refused.to_string().contains("is already in use by container"),
        "{refused}"
    );
}
