use super::rename::NAME;
use super::*;
use crate::founding::{Founding, found};
use model::{
    Driver, IpamConfig, IpamOptions, NetworkAttachmentConfig, Node, PortConfig, SecretReference, Standalone,
    TaskState, VXLAN_OPTION,
};
use rand::SeedableRng as _;

const NOW: Timestamp = Timestamp::UNIX_EPOCH;

fn network(id: &str, name: &str, subnet: &str, vni: u32) -> Network {
    let mut network = Network {
        id: id.into(),
        driver_state: Some(Driver {
            name: None,
            options: Some([(VXLAN_OPTION.to_owned(), vni.to_string())].into()),
        }),
        ipam_options: Some(IpamOptions {
            driver: None,
            configs: Some(vec![IpamConfig {
                subnet: Some(subnet.to_owned()),
                ..IpamConfig::default()
            }]),
        }),
        ..Network::default()
    };
    network.spec.name = name.to_owned();
    network.spec.attachable = Some(true);
    network
}

fn container(id: &str, name: &str, network: &Network) -> (Service, Task) {
    let mut service = Service {
        id: id.into(),
        standalone: Some(Standalone::default()),
        ..Service::default()
    };
    service.spec.name = name.to_owned();
    service.spec.task_template.networks = Some(vec![NetworkAttachmentConfig {
        target: Some(network.id.to_string()),
        ..Default::default()
    }]);
    let mut task = Task {
        id: format!("{id}-task").into(),
        service_id: service.id.clone(),
        node_id: Some("before".into()),
        spec: service.spec.task_template.clone(),
        ..Task::default()
    };
    task.status.state = TaskState::Running;
    task.origin.standalone = Some(Standalone::default());
    let subnet = network.subnet().unwrap();
    let address = Ipv4Addr::from(u32::from(subnet.first()) + 7);
    task.networks_attachments = Some(vec![
        Network::default().attachment(Ipv4Addr::new(10, 0, 0, 9), subnet),
        network.attachment(address, subnet),
    ]);
    (service, task)
}

fn brought() -> JoiningBoard {
    let own = network("own-id", "own", "10.0.1.0/24", 5000);
    JoiningBoard {
        containers: vec![container("web-id", "web", &own), container("db-id", "db", &own)],
        places: [
            ("own-id".into(), Ipv4Addr::new(10, 0, 1, 2)),
            ("mesh".into(), Ipv4Addr::LOCALHOST),
        ]
        .into(),
        networks: vec![own],
        is_member: false,
    }
}

/// The same containers as a member has them that the store is too old for.
fn kept() -> JoiningBoard {
    let mut kept = JoiningBoard::default();
    for (service, mut task) in brought().containers {
        task.origin.service_name.clone_from(&service.spec.name);
        let mesh = task
            .networks_attachments
            .as_mut()
            .and_then(|held| held.first_mut());
        mesh.unwrap().network.spec.ingress = Some(true);
        kept.add_kept(task);
    }
    kept
}

/// A cluster with the boards `kitchen`, which has just joined, and `attic`, and what else is given.
fn cluster(more: &Transaction) -> View {
    let founding = Founding::new("b".to_owned(), "192.168.9.1:2377".parse().unwrap());
    let founded = found(founding, NOW, &mut rand::rngs::StdRng::seed_from_u64(1)).unwrap();
    let mut all = Transaction::new();
    for (id, name) in [("new", "kitchen"), ("other", "attic")] {
        let mut node = Node {
            id: id.into(),
            ..Node::default()
        };
        node.description.hostname = name.to_owned();
        node.membership.board_public = Some(name.to_owned());
        all.create(node);
    }
    let view = View::default().apply(1, &founded.first).unwrap();
    view.apply(2, &all).unwrap().apply(3, more).unwrap()
}

fn join(view: &View, brought: &JoiningBoard) -> Result<View, Error> {
    let transaction = adopt(view, &"new".into(), brought, NOW)?;
    Ok(view.apply(view.index() + 1, &transaction).unwrap())
}

#[test]
fn what_a_board_had_stays_as_it_was() {
    let view = join(&cluster(&Transaction::new()), &brought()).unwrap();
    assert_eq!(
        view.network(&"own-id".into()).unwrap().spec,
        brought().networks[0].spec
    );
    let service = view.service(&"web-id".into()).unwrap();
    assert_eq!(
        (service.spec.name.as_str(), service.standalone.clone()),
        ("web", Some(Standalone::default()))
    );
    let task = view.task(&"web-id-task".into()).unwrap();
    assert_eq!(task.node_id, Some("new".into()));
    assert_eq!(
        task.spec.placement.clone().unwrap().constraints.unwrap(),
        ["node.id==new"]
    );
    // The mesh of before is gone.
    let held: Vec<_> = task.held().iter().map(|held| held.network.id.as_str()).collect();
    assert_eq!(held, ["own-id"]);
    let places = &view.node(&"new".into()).unwrap().places;
    assert_eq!(
        places.keys().map(NetworkId::as_str).collect::<Vec<_>>(),
        ["own-id"]
    );

    let again = adopt(&view, &"new".into(), &brought(), NOW).unwrap();
    assert!(again.is_empty(), "{again:?}");
}

#[test]
fn taken_names_and_subnets_are_changed() {
    let mut there = Transaction::new();
    let other = network("other-id", "own", "10.0.1.0/24", 6000);
    let (service, mut task) = container("there-id", "web", &other);
    task.node_id = Some("other".into());
    there.create(other).create(service).create(task);
    let view = join(&cluster(&there), &brought()).unwrap();
    let network = view.network(&"own-id".into()).unwrap();
    assert_eq!(network.spec.name, "own-kitchen");
    assert_eq!(network.left.as_deref(), Some(&["10.0.1.0/24".to_owned()][..]));
    let subnet = network.subnet().unwrap();
    assert!(subnet.prefix() == 24 && !subnet.overlaps("10.0.1.0/24".parse().unwrap()));
    let service = view.service(&"web-id".into()).unwrap();
    assert_eq!(
        (
            service.spec.name.as_str(),
            service.standalone.as_ref().unwrap().edition
        ),
        ("web-kitchen", 1)
    );
    assert_eq!(
        service.spec.networks()[0].aliases.as_deref(),
        Some(&["web".to_owned()][..])
    );
    assert_eq!(view.service(&"db-id".into()).unwrap().spec.name, "db");

    // The next plan gives its containers addresses there, with the same numbers.
    let mut rng = rand::rngs::StdRng::seed_from_u64(2);
    let plan = plan::plan(&view, &Default::default(), NOW, &mut rng);
    let view = view.apply(9, &plan.changes).unwrap();
    let task = view.task(&"web-id-task".into()).unwrap();
    let held = task
        .held()
        .iter()
        .find(|held| held.network.id.as_str() == "own-id")
        .unwrap();
    let wanted = Ipv4Addr::from(u32::from(subnet.first()) + 7);
    assert_eq!(held.address(), Some(wanted));
    assert_eq!(task.origin.service_name, "web-kitchen");
}

#[test]
fn a_container_that_the_store_is_too_old_for_is_listed_once_more() {
    let view = join(&cluster(&Transaction::new()), &kept()).unwrap();
    let service = view.service(&"web-id".into()).unwrap();
    let asked = brought().containers.remove(0).0.spec;
    assert_eq!(
        (&service.spec.name, service.spec.networks()),
        (&asked.name, asked.networks())
    );
    let held = |view: &View| {
        let held = view.task(&"web-id-task".into()).unwrap().held().to_vec();
        let held = held
            .iter()
            .map(|held| (held.network.id.to_string(), held.address()));
        held.collect::<Vec<_>>()
    };
    let address = Ipv4Addr::new(10, 0, 1, 7);
    assert_eq!(held(&view), [("own-id".to_owned(), Some(address))]);
    assert_eq!(view.network(&"own-id".into()).unwrap().spec.name, "own");

    // A person removes it, and its board has not ended it yet.
    let mut removal = Transaction::new();
    removal.remove((**service).clone());
    let view = view.apply(view.index() + 1, &removal).unwrap();
    let again = adopt(&view, &"new".into(), &kept(), NOW).unwrap();
    assert!(again.is_empty(), "{again:?}");
}

#[test]
fn a_container_that_comes_back_leaves_others_what_they_have_by_now() {
    let mut there = Transaction::new();
    let own = brought().networks.remove(0);
    let (service, mut task) = container("there-id", "web", &own);
    task.node_id = Some("other".into());
    there.create(own).create(service).create(task);
    let view = join(&cluster(&there), &kept()).unwrap();
    let spec = &view.service(&"web-id".into()).unwrap().spec;
    assert_eq!(spec.name, "web-kitchen");
    // Else half of those who look for `web` would get this one.
    assert_eq!(spec.networks()[0].aliases, None);

    let mut rng = rand::rngs::StdRng::seed_from_u64(3);
    let plan = plan::plan(&view, &Default::default(), NOW, &mut rng);
    let view = view.apply(view.index() + 1, &plan.changes).unwrap();
    let address = |task: &str| {
        let held = view.task(&task.into()).unwrap().held();
        let own = held.iter().find(|held| held.network.id.as_str() == "own-id");
        own.and_then(|own| own.address())
    };
    assert_eq!(address("there-id-task"), Some(Ipv4Addr::new(10, 0, 1, 7)));
    assert!(address("web-id-task").is_some());
    assert_ne!(address("web-id-task"), address("there-id-task"));
}

#[test]
fn a_name_is_the_wanted_one_or_has_the_board_s_appended() {
    let long = "x".repeat(255);
    let shortened = format!("{}-pi-1-local", "x".repeat(NAME));
    for (wanted, taken, expected) in [
        ("web", &[""][..], "web"),
        ("web", &["web"], "web-pi-1-local"),
        ("web", &["web", "web-pi-1-local"], "web-pi-1-local-2"),
        (long.as_str(), &[long.as_str()], shortened.as_str()),
    ] {
        assert_eq!(
            free_name(wanted, "pi-1.local", |name| taken.contains(&name)),
            expected
        );
    }
}

#[test]
fn what_is_not_the_board_s_own_is_refused() {
    type Change = fn(&mut JoiningBoard);
    let mut there = Transaction::new();
    let shared = network("shared", "shared", "10.0.9.0/24", 6000);
    let (service, mut task) = container("there-id", "there", &shared);
    task.node_id = Some("other".into());
    let mut publisher = Service {
        id: "publisher".into(),
        ..Service::default()
    };
    let port = PortConfig {
        target_port: 80,
        published_port: Some(8080),
        ..PortConfig::default()
    };
    publisher.spec.name = "publisher".to_owned();
    publisher.spec.endpoint_spec.get_or_insert_default().ports = Some(vec![port]);
    there
        .create(shared)
        .create(service)
        .create(task)
        .create(publisher);
    let view = cluster(&there);
    let rows: [(&str, Change); 9] = [
        ("no network shared", |all| {
            let configs = &mut all.containers[0].0.spec.task_template.networks;
            configs.as_mut().unwrap()[0].target = Some("shared".to_owned());
        }),
        ("a different network", |all| all.networks[0].id = "shared".into()),
        ("not created by docker run", |all| {
            all.containers[0].0.standalone = None
        }),
        ("ID is already in use", |all| {
            all.containers[0].0.id = "there-id".into();
            all.containers[0].1.service_id = "there-id".into();
        }),
        ("secrets", |all| {
            let spec = &mut all.containers[0].1.spec.container_spec;
            spec.get_or_insert_default().secrets = Some(vec![SecretReference::default()]);
        }),
        ("secrets", |all| {
            let spec = &mut all.containers[0].0.spec.task_template.container_spec;
            spec.get_or_insert_default().secrets = Some(vec![SecretReference::default()]);
        }),
        ("'8080' is already in use", |all| {
            let port = PortConfig {
                target_port: 80,
                published_port: Some(8080),
                ..PortConfig::default()
            };
            let endpoint = &mut all.containers[0].0.spec.endpoint_spec;
            endpoint.get_or_insert_default().ports = Some(vec![port]);
        }),
        ("must have 8 to 29 bits", |all| {
            all.networks[0] = network("own-id", "own", "10.0.7.0/31", 5000);
        }),
        ("subnet 10.0.9.0/24 is already in use", |all| {
            all.networks[0] = network("own-id", "own", "10.0.9.0/24", 5000);
            all.networks[0].spec.ipam_options = all.networks[0].ipam_options.clone();
        }),
    ];
    for (expected, change) in rows {
        let mut all = brought();
        change(&mut all);
        let refused = adopt(&view, &"new".into(), &all, NOW).unwrap_err().to_string();
        assert!(refused.contains(expected), "{expected}: {refused}");
    }
}

#[test]
fn a_task_that_waits_for_a_node_is_not_taken_over() {
    let mut there = Transaction::new();
    there.create(Task {
        id: "web-id-task".into(),
        service_id: "of-a-user".into(),
        ..Task::default()
    });
    let refused = join(&cluster(&there), &brought()).unwrap_err().to_string();
    assert!(refused.contains("ID is already in use"), "{refused}");
}
