mod copies;

use super::*;
use crate::{nodes, services};
use model::errdefs::Reason;
use model::{
    ContainerSpec, CopyState, Driver, Labels, Mount, Node, NodeRole, NodeSpec, NodeState, PluginDescription,
    Protocol, REPLICATED, Service, TaskState, VolumeCopy, VolumeOptions,
};
use plan::NodeVolumes;
use rand::SeedableRng as _;
use state::{Change, Object};

const GIB: u64 = 1 << 30;

fn spec(name: &str, options: &str) -> ReplicatedVolumeSpec {
    let pairs = options.split_whitespace().filter_map(|one| one.split_once('='));
    let options = pairs.map(|(key, value)| (key.to_owned(), value.to_owned()));
    spec::replicated_volume(name, Labels::new(), options.collect()).unwrap()
}

/// A manager and a worker, `board-1` and `board-2`, with room for 4 and 2 GiB.
fn cluster() -> (View, Reports) {
    let (mut all, mut reports) = (Transaction::new(), Reports::default());
    for (number, role) in [(1, NodeRole::Manager), (2, NodeRole::Worker)] {
        let mut node = Node {
            id: format!("n{number}").into(),
            ..Node::default()
        };
        node.spec.role = role;
        node.description.hostname = format!("board-{number}");
        node.description.protocol = Some(Protocol::CURRENT);
        node.description.engine.plugins = Some(vec![PluginDescription {
            kind: "Volume".to_owned(),
            name: REPLICATED.to_owned(),
        }]);
        let reported = NodeVolumes {
            room: (6 - 2 * number) * GIB,
            ..NodeVolumes::default()
        };
        reports.volumes.insert(node.id.clone(), reported);
        all.create(node);
    }
    (View::default().apply(1, &all).unwrap(), reports)
}

/// The same reports, with the state of a node.
fn with_state(reports: &Reports, node: &str, state: NodeState) -> Reports {
    let mut reports = reports.clone();
    reports.nodes.entry(node.into()).or_default().state = state;
    reports
}

fn edited(view: &View, node: &str, edit: impl FnOnce(&mut Node)) -> View {
    let mut node = (**view.node(&node.into()).unwrap()).clone();
    edit(&mut node);
    let mut transaction = Transaction::new();
    transaction.update(node);
    view.apply(view.index() + 1, &transaction).unwrap()
}

fn made(view: &View, reports: &Reports, spec: ReplicatedVolumeSpec) -> Result<(View, VolumeId), String> {
    let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
    let id = VolumeId::generate(&mut rng);
    let transaction = create(view, reports, &id, spec, Timestamp::UNIX_EPOCH, &mut rng)
        .map_err(|error| error.to_string())?;
    Ok((view.apply(view.index() + 1, &transaction).unwrap(), id))
}

#[test]
fn each_volume_has_a_number_and_a_secret_of_its_own() {
    let (view, reports) = cluster();
    let (view, db) = made(&view, &reports, spec("db", "size=4g")).unwrap();
    let (view, web) = made(&view, &reports, spec("web", "")).unwrap();
    let (db, web) = (view.volume(&db).unwrap(), view.volume(&web).unwrap());
    assert_ne!(db.number, web.number);
    assert!(
        [db.number, web.number]
            .iter()
            .all(|number| (1..=MAX_VOLUMES).contains(number))
    );
    assert_ne!(db.secret.reveal(), web.secret.reveal());
    assert!(db.is_new && db.writer.is_none());
    let taken = made(&view, &reports, spec("db", "")).unwrap_err();
    assert_eq!(taken, "volume db already exists");
}

#[test]
fn a_volume_that_no_board_can_hold_is_refused_with_the_most_that_there_is() {
    let (view, reports) = cluster();
    let refused = made(&view, &reports, spec("db", "size=5g")).unwrap_err();
    assert_eq!(
        refused,
        "no board has room for 5.0 GiB: the largest available space is 4.0 GiB on board-1"
    );
    let refused = made(&view, &Reports::default(), spec("db", "size=1.5t")).unwrap_err();
    assert_eq!(
        refused,
        "invalid size 1536.0 GiB for a replicated volume: the maximum is 1t"
    );
    let bare = |node: &mut Node| node.description.engine.plugins = None;
    let view = edited(&edited(&view, "n1", bare), "n2", bare);
    let refused = made(&view, &reports, spec("db", "")).unwrap_err();
    assert!(refused.contains("module drbd"), "{refused}");
}

#[test]
fn while_a_manager_runs_the_release_before_there_are_no_volumes() {
    let (view, reports) = cluster();
    let old = edited(&view, "n1", |node| node.description.protocol = Some(Protocol::V1));
    let refused = made(&old, &reports, spec("db", "")).unwrap_err();
    assert!(
        refused.starts_with("board board-1 keeps the store and runs an older release"),
        "{refused}"
    );
    // It may be a worker.
    let old = edited(&view, "n2", |node| node.description.protocol = Some(Protocol::V1));
    let promoted = |view: &View| {
        let version = view.node(&"n2".into()).unwrap().meta.version;
        let spec = NodeSpec {
            role: NodeRole::Manager,
            ..NodeSpec::default()
        };
        nodes::update(view, &"n2".into(), version, spec, Timestamp::UNIX_EPOCH)
            .map_err(|error| error.to_string())
    };
    promoted(&old).unwrap();
    let (old, _) = made(&old, &reports, spec("db", "")).unwrap();
    let refused = promoted(&old).unwrap_err();
    assert!(
        refused.starts_with("board board-2 runs an older release"),
        "{refused}"
    );
    promoted(&edited(&old, "n2", |node| {
        node.description.protocol = Some(Protocol::CURRENT)
    }))
    .unwrap();
}

#[test]
fn a_volume_grows_where_there_is_room_and_never_gets_smaller() {
    let (view, reports) = cluster();
    let (view, id) = made(&view, &reports, spec("db", "size=2g")).unwrap();
    let mut volume = (**view.volume(&id).unwrap()).clone();
    volume.copies = vec![VolumeCopy {
        node: "n2".into(),
        state: CopyState::InStep,
        ..VolumeCopy::default()
    }];
    let view = view.apply(9, Transaction::new().update(volume)).unwrap();
    let sized = |size| {
        let changed = update(&view, &reports, &id, spec("db", size), Timestamp::UNIX_EPOCH);
        changed
            .map_err(|error| error.to_string())
            .map(|change| change.changes.len())
    };
    assert_eq!(sized("size=4g"), Ok(1));
    assert_eq!(sized("size=2g"), Ok(0));
    let refused = sized("size=5g").unwrap_err();
    assert!(
        refused.starts_with("board board-2 has no room for another 3.0 GiB"),
        "{refused}"
    );
    let refused = sized("size=1g").unwrap_err();
    assert!(refused.contains("has 2.0 GiB and can't shrink"), "{refused}");
    let refused = sized("size=1.5t").unwrap_err();
    assert!(refused.contains("the maximum is 1t"), "{refused}");
}

/// A service that mounts `db`, with a driver.
fn service(driver: Option<&str>) -> Service {
    sized_service(driver, "3g")
}

fn sized_service(driver: Option<&str>, size: &str) -> Service {
    let mut service = Service {
        id: "s1".into(),
        ..Service::default()
    };
    service.spec.name = "postgres".to_owned();
    let driver = driver.map(|name| Driver {
        name: Some(name.to_owned()),
        options: Some([("size".to_owned(), size.to_owned())].into()),
    });
    let mount = Mount {
        kind: Some("volume".to_owned()),
        source: Some("db".to_owned()),
        target: Some("/data".to_owned()),
        volume_options: Some(VolumeOptions {
            driver_config: driver,
            ..VolumeOptions::default()
        }),
        ..Mount::default()
    };
    service.spec.task_template.container_spec = Some(ContainerSpec {
        mounts: Some(vec![mount]),
        ..ContainerSpec::default()
    });
    service
}

/// A task of the service that mounts `db`, on the manager.
fn task(state: TaskState) -> Task {
    let mut task = Task {
        id: "t1".into(),
        service_id: "s1".into(),
        node_id: Some("n1".into()),
        spec: service(None).spec.task_template,
        ..Task::default()
    };
    task.status.state = state;
    task
}

/// The creation of a service, or its update, with what comes of its volumes.
fn with_volumes(view: &View, reports: &Reports, service: Service) -> Result<Transaction, Error> {
    let (mut transaction, mut rng) = (Transaction::new(), rand::rngs::StdRng::seed_from_u64(1));
    match view.service(&service.id) {
        Some(_) => transaction.update(service),
        None => transaction.create(service),
    };
    add_mounted(view, reports, &mut transaction, Timestamp::UNIX_EPOCH, &mut rng)?;
    Ok(transaction)
}

#[test]
fn a_volume_comes_with_the_service_that_mounts_it_and_stays_while_it_does() {
    let (view, reports) = cluster();
    let with_volumes = |view: &View, service: Service| {
        let change = with_volumes(view, &reports, service).unwrap();
        view.apply(view.index() + 1, &change).unwrap()
    };
    assert_eq!(with_volumes(&view, service(None)).volumes().count(), 0);
    let view = with_volumes(&view, service(Some(REPLICATED)));
    let volume = view.volumes().next().unwrap();
    assert_eq!((volume.spec.name.as_str(), volume.spec.size), ("db", 3 * GIB));
    let refused = remove(&view, &reports, &volume.id).unwrap_err();
    assert_eq!(
        refused.to_string(),
        "remove db: volume is in use - [service postgres]"
    );
    let mut other = service(Some(REPLICATED));
    (other.id, other.spec.name) = ("s2".into(), "backup".to_owned());
    assert_eq!(with_volumes(&view, other).volumes().count(), 1);
}

#[test]
fn a_volume_is_released_once_the_last_task_of_a_removed_service_has_ended() {
    let (view, reports) = cluster();
    let (view, id) = made(&view, &reports, spec("db", "")).unwrap();
    let is_being_released = |view: &View| is_being_released(view, &reports, &id);
    let remove = |view: &View| remove(view, &reports, &id);
    assert!(!is_being_released(&view));
    let with = |state| view.apply(3, Transaction::new().create(task(state))).unwrap();
    let left = with(TaskState::Running);
    assert!(is_being_released(&left) && remove(&left).is_err());
    let used = left.apply(4, Transaction::new().create(service(None))).unwrap();
    assert!(!is_being_released(&used), "whoever uses it goes on");
    let ended = with(TaskState::Shutdown);
    assert!(!is_being_released(&ended) && remove(&ended).is_ok());
}

#[test]
fn a_removed_container_of_a_board_that_is_down_uses_no_volume() {
    let (view, reports) = cluster();
    let (view, id) = made(&view, &reports, spec("db", "")).unwrap();
    let mut task = task(TaskState::Running);
    task.origin.standalone = Some(model::Standalone::default());
    let left = view.apply(3, Transaction::new().create(task)).unwrap();
    // A new leader knows nothing of a board before that has missed its heartbeats.
    for (state, can_go) in [
        (None, false),
        (Some(NodeState::Ready), false),
        (Some(NodeState::Down), true),
    ] {
        let reports = state.map_or(reports.clone(), |state| with_state(&reports, "n1", state));
        assert_eq!(is_being_released(&left, &reports, &id), !can_go, "{state:?}");
        assert_eq!(remove(&left, &reports, &id).is_ok(), can_go, "{state:?}");
    }
}

#[test]
fn a_volume_grows_when_its_service_names_a_larger_size() {
    let (view, reports) = cluster();
    let size_after = |there: &str, before: &str, now: &str| {
        let (view, _) = made(&view, &reports, spec("db", &format!("size={there}"))).unwrap();
        let old = sized_service(Some(REPLICATED), before);
        let view = view
            .apply(view.index() + 1, Transaction::new().create(old))
            .unwrap();
        let change = with_volumes(&view, &reports, sized_service(Some(REPLICATED), now)).unwrap();
        change.changes.iter().find_map(|change| match change {
            Change::Update(Object::Volume(volume)) => Some(volume.spec.size / GIB),
            _ => None,
        })
    };
    assert_eq!(size_after("2g", "2g", "3g"), Some(3));
    assert_eq!(size_after("2g", "3g", "2g"), None);
    // The service is scaled, say.
    assert_eq!(size_after("2g", "3g", "3g"), None);
}

#[test]
fn a_service_gets_no_empty_volume_in_the_place_of_a_local_one() {
    let (view, reports) = cluster();
    let local = edited(&view, "n2", |node| {
        node.description.volumes = Some(vec!["db".to_owned()])
    });
    let refused = with_volumes(&local, &reports, service(Some(REPLICATED)));
    let refused = refused.unwrap_err().to_string();
    assert!(
        refused.starts_with("board board-2 has a local volume db"),
        "{refused}"
    );
    assert!(refused.contains("bramble volume replicate db"), "{refused}");
}

#[test]
fn a_replicated_volume_has_one_name_for_all_tasks() {
    let (view, reports) = cluster();
    let mut asked = service(Some(REPLICATED));
    let container = asked.spec.task_template.container_spec.as_mut().unwrap();
    container.mounts.as_mut().unwrap()[0].source = Some("db-{{.Task.Slot}}".to_owned());
    let refused = |view: &View| with_volumes(view, &reports, asked.clone()).err();
    let text = refused(&view).unwrap().to_string();
    assert!(text.contains("db-{{.Task.Slot}} can't be a template"), "{text}");
    // One that an earlier release has taken can be scaled down, say.
    let there = view.apply(2, Transaction::new().create(asked.clone())).unwrap();
    assert!(refused(&there).is_none());
}

#[test]
fn the_last_removed_volumes_are_remembered() {
    let (view, reports) = cluster();
    let keys = model::ClusterKeys {
        removed_volumes: vec![VolumeId::from("before"); REMEMBERED],
        ..model::ClusterKeys::default()
    };
    let cluster = model::Cluster {
        keys: Some(keys),
        ..model::Cluster::default()
    };
    let view = view.apply(2, Transaction::new().create(cluster)).unwrap();
    let (view, id) = made(&view, &reports, spec("db", "")).unwrap();
    let removal = remove(&view, &reports, &id).unwrap();
    let view = view.apply(view.index() + 1, &removal).unwrap();
    let keys = view.cluster().unwrap().keys.as_ref().unwrap();
    assert!(view.volume(&id).is_none());
    assert_eq!(keys.removed_volumes.len(), REMEMBERED);
    assert_eq!(keys.removed_volumes.last(), Some(&id));
}

/// A leader that hung may still have a try of a request that another one has long answered.
#[test]
fn a_late_try_does_not_bring_back_a_volume_that_was_removed() {
    let (view, reports) = cluster();
    let cluster = model::Cluster {
        keys: Some(model::ClusterKeys::default()),
        ..model::Cluster::default()
    };
    let view = view.apply(2, Transaction::new().create(cluster)).unwrap();
    let (view, id) = made(&view, &reports, spec("db", "")).unwrap();
    let again = |view: &View| {
        let mut rng = rand::rngs::StdRng::seed_from_u64(1);
        let now = Timestamp::UNIX_EPOCH;
        create(view, &reports, &id, spec("db", ""), now, &mut rng)
    };
    assert!(again(&view).unwrap().is_empty(), "it is there");
    let removal = remove(&view, &reports, &id).unwrap();
    let view = view.apply(view.index() + 1, &removal).unwrap();
    assert!(matches!(
        again(&view),
        Err(Error::Because(Reason::AlreadyExists, _))
    ));
    assert!(made(&view, &reports, spec("db", "")).is_ok(), "another one");
}

/// The same cluster, where volumes are replicated unless another driver is named.
fn usually_replicated(view: &View) -> View {
    let mut cluster = model::Cluster::default();
    let label = (
        model::settings::VOLUME_DRIVER.label.to_owned(),
        REPLICATED.to_owned(),
    );
    cluster.spec.labels = Some([label].into());
    view.apply(view.index() + 1, Transaction::new().create(cluster))
        .unwrap()
}

#[test]
fn a_volume_without_a_driver_is_what_the_cluster_says() {
    let (view, reports) = cluster();
    let view = usually_replicated(&view);
    let volumes_of = |view: &View, service: Service| {
        let change = with_volumes(view, &reports, service).unwrap();
        change.changes.len() - 1
    };
    let volumes = |view: &View| volumes_of(view, service(None));
    assert_eq!(volumes(&view), 1);
    let mut global = service(None);
    global.spec.mode.global = Some(model::Empty {});
    assert_eq!(volumes_of(&view, global), 0, "each board has one of its own");
    let local = edited(&view, "n2", |node| {
        node.description.volumes = Some(vec!["db".to_owned()])
    });
    assert_eq!(volumes(&local), 0, "a local one of this name stays what it is");
}

/// As `docker stack deploy` sends a volume that has `driver_opts` alone.
#[test]
fn a_size_without_a_driver_is_for_a_replicated_volume() {
    let (view, reports) = cluster();
    let asked = |size: &str| {
        let mut spec = sized_service(Some(""), size).spec;
        spec.mode.replicated = Some(model::Replicated { replicas: Some(1) });
        spec.task_template.container_spec.as_mut().unwrap().image = Some("postgres".to_owned());
        spec
    };
    let (now, mut rng) = (Timestamp::UNIX_EPOCH, rand::rngs::StdRng::seed_from_u64(1));
    let refused = services::create(&view, asked("2g"), now, &mut rng).unwrap_err();
    assert!(
        refused
            .to_string()
            .contains("only replicated volumes have a size")
    );

    let view = usually_replicated(&view);
    let mut global = asked("2g");
    global.mode = model::ServiceMode {
        global: Some(model::Empty {}),
        ..model::ServiceMode::default()
    };
    assert!(services::create(&view, global, now, &mut rng).is_err());
    let (mut made, id) = services::create(&view, asked("2g"), now, &mut rng).unwrap();
    add_mounted(&view, &reports, &mut made, now, &mut rng).unwrap();
    let view = view.apply(view.index() + 1, &made).unwrap();
    let size = |view: &View| view.volumes().next().unwrap().spec.size / GIB;
    assert_eq!(size(&view), 2);

    let version = view.service(&id).unwrap().meta.version;
    let given = services::SpecSource::Given;
    let mut larger = services::update(&view, &id, version, asked("3g"), given, now).unwrap();
    add_mounted(&view, &reports, &mut larger, now, &mut rng).unwrap();
    assert_eq!(size(&view.apply(view.index() + 1, &larger).unwrap()), 3);
}
