use super::*;
use model::{ContainerSpec, Replicated, ReplicatedJob};
use rand::SeedableRng as _;

fn web(image: &str) -> ServiceSpec {
    let mut spec = ServiceSpec {
        name: "web".into(),
        ..ServiceSpec::default()
    };
    spec.mode.replicated = Some(Replicated { replicas: Some(3) });
    spec.task_template.container_spec = Some(ContainerSpec {
        image: Some(image.into()),
        ..ContainerSpec::default()
    });
    spec
}

fn created(spec: ServiceSpec) -> (View, Service) {
    let mut rng = rand::rngs::StdRng::seed_from_u64(7);
    let (transaction, id) = create(&View::default(), spec, Timestamp::UNIX_EPOCH, &mut rng).unwrap();
    let view = View::default().apply(1, &transaction).unwrap();
    let service = (**view.service(&id).unwrap()).clone();
    (view, service)
}

fn updated(
    view: &View,
    service: &Service,
    spec: ServiceSpec,
    wanted: SpecSource,
) -> Result<(View, Service), Error> {
    let transaction = update(
        view,
        &service.id,
        service.meta.version,
        spec,
        wanted,
        Timestamp::UNIX_EPOCH,
    )?;
    let view = view.apply(view.index() + 1, &transaction).unwrap();
    let service = (**view.service(&service.id).unwrap()).clone();
    Ok((view, service))
}

#[test]
fn a_service_that_an_earlier_leader_made_is_not_made_again() {
    let (view, service) = created(web("nginx"));
    let asked = ServiceRequest {
        id: Some(service.id.clone()),
        ..web("nginx").into()
    };
    let again = create(&view, asked, Timestamp::UNIX_EPOCH, &mut rand::rng()).unwrap();
    assert_eq!(again, (Transaction::new(), service.id));
}

/// The service with an update that has come so far.
fn with_status(view: &View, mut service: Service, state: UpdateState) -> (View, Service) {
    service.update_status = Some(UpdateStatus {
        state,
        started_at: None,
        completed_at: None,
        message: String::new(),
        reason: None,
    });
    let mut transaction = Transaction::new();
    transaction.update(service.clone());
    let view = view.apply(view.index() + 1, &transaction).unwrap();
    let service = (**view.service(&service.id).unwrap()).clone();
    (view, service)
}

fn scaled(spec: ServiceSpec, replicas: u64) -> ServiceSpec {
    let mut spec = spec;
    spec.mode.replicated = Some(Replicated {
        replicas: Some(replicas),
    });
    spec
}

fn job(image: &str) -> ServiceSpec {
    let mut spec = web(image);
    spec.mode.replicated = None;
    spec.mode.replicated_job = Some(ReplicatedJob::default());
    spec
}

#[test]
fn a_service_without_a_name_gets_one() {
    let (_, service) = created(ServiceSpec {
        name: String::new(),
        ..web("nginx")
    });
    assert!(service.spec.name.contains('_'), "{}", service.spec.name);
}

#[test]
fn a_taken_name_is_refused_in_swarms_words() {
    let (view, _) = created(web("nginx"));
    let refused = create(
        &view,
        web("nginx"),
        Timestamp::UNIX_EPOCH,
        &mut rand::rngs::StdRng::seed_from_u64(1),
    );
    assert_eq!(
        refused.unwrap_err().to_string(),
        "name conflicts with an existing object: service web already exists"
    );
}

#[test]
fn another_image_is_a_new_spec_version_and_another_count_is_not() {
    let (view, service) = created(web("nginx:1"));
    let more = scaled(web("nginx:1"), 6);
    let (view, larger) = updated(&view, &service, more, SpecSource::Given).unwrap();
    assert_eq!(larger.spec_version, service.spec_version);
    let (_, newer) = updated(&view, &larger, web("nginx:2"), SpecSource::Given).unwrap();
    assert!(newer.spec_version > larger.spec_version);
}

#[test]
fn a_rollback_takes_the_previous_spec_and_another_one_goes_forth() {
    let (view, service) = created(web("nginx:1"));
    let (view, service) = updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
    let (view, service) = updated(&view, &service, ServiceSpec::default(), SpecSource::Previous).unwrap();
    assert_eq!(service.spec, web("nginx:1"));
    assert_eq!(
        service.update_status.as_ref().unwrap().state,
        UpdateState::RollbackStarted
    );
    let (_, service) = updated(&view, &service, ServiceSpec::default(), SpecSource::Previous).unwrap();
    assert_eq!(service.spec, web("nginx:2"));
}

/// A `docker stack deploy` may be repeated while its update fails: there must be something to go back to.
#[test]
fn a_rollback_undoes_the_last_update_that_changed_something() {
    let (view, service) = created(web("nginx:1"));
    let (view, service) = updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
    let (_, service) = updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
    assert_eq!(service.previous_spec, Some(web("nginx:1")));
}

/// `bramble volume move` relies on it: on the board before, the tasks would begin with an empty volume.
#[test]
fn a_rollback_leads_to_no_other_board_after_the_same_update_twice() {
    let on = |board: &str| {
        let mut spec = web("nginx");
        spec.task_template.placement = Some(model::Placement {
            constraints: Some(vec![format!("node.hostname=={board}")]),
            ..Default::default()
        });
        spec
    };
    let (view, service) = created(on("board-1"));
    let (view, service) = updated(&view, &service, on("board-2"), SpecSource::Given).unwrap();
    let (_, service) = updated(&view, &service, on("board-2"), SpecSource::Given).unwrap();
    assert_eq!(service.previous_spec, Some(on("board-2")));
}

#[test]
fn a_job_that_goes_back_runs_again_and_is_not_in_an_update() {
    let (view, service) = created(job("backup:1"));
    let (view, service) = updated(&view, &service, job("backup:2"), SpecSource::Given).unwrap();
    let (_, service) = updated(&view, &service, ServiceSpec::default(), SpecSource::Previous).unwrap();
    assert_eq!(service.update_status, None);
    assert_eq!(service.job_status.unwrap().job_iteration.index, 2);
}

/// `docker stack deploy` updates all services of a stack: it would end a backup that runs, and begin another.
#[test]
fn a_job_runs_again_if_its_tasks_change_or_by_force() {
    let (view, service) = created(job("backup:1"));
    let mut spec = job("backup:1");
    spec.labels.insert("team".to_owned(), "home".to_owned());
    let (view, service) = updated(&view, &service, spec.clone(), SpecSource::Given).unwrap();
    assert_eq!(service.job_status.as_ref().unwrap().job_iteration.index, 0);
    spec.task_template.force_update += 1;
    let (_, service) = updated(&view, &service, spec, SpecSource::Given).unwrap();
    assert_eq!(service.job_status.unwrap().job_iteration.index, 1);
}

/// The docker command would take it for the end of what it just asked for, and not wait for a scaling.
#[test]
fn how_an_earlier_update_ended_is_over_with_the_next_and_one_under_way_goes_on() {
    for (state, stays) in [
        (UpdateState::Completed, false),
        (UpdateState::RollbackCompleted, false),
        (UpdateState::Updating, true),
        (UpdateState::Paused, true),
    ] {
        let (view, service) = created(web("nginx:1"));
        let (view, service) = with_status(&view, service, state);
        let more = scaled(web("nginx:1"), 6);
        let (_, service) = updated(&view, &service, more, SpecSource::Given).unwrap();
        assert_eq!(service.update_status.is_some(), stays, "{state:?}");
    }
}

/// The example of Docker's manual: `docker service rollback` undoes the last update.
#[test]
fn a_rollback_undoes_a_scaling_also_while_an_update_goes_on() {
    for state in [UpdateState::Updating, UpdateState::Paused, UpdateState::Completed] {
        let (view, service) = created(web("nginx:1"));
        let (view, service) = updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
        let (view, service) = with_status(&view, service, state);
        let more = scaled(web("nginx:2"), 6);
        let (view, service) = updated(&view, &service, more, SpecSource::Given).unwrap();
        let (_, service) = updated(&view, &service, ServiceSpec::default(), SpecSource::Previous).unwrap();
        assert_eq!(service.spec, web("nginx:2"), "{state:?}");
    }
}

/// Docker's manual: "To restart a paused update run docker service update".
#[test]
fn an_update_that_changes_nothing_has_a_paused_one_go_on() {
    for (state, begins) in [
        (UpdateState::Paused, true),
        (UpdateState::RollbackPaused, true),
        (UpdateState::Updating, false),
    ] {
        let (view, service) = created(web("nginx:1"));
        let (view, before) = with_status(&view, service, state);
        let (_, service) = updated(&view, &before, web("nginx:1"), SpecSource::Given).unwrap();
        assert_eq!(service.update_status.is_none(), begins, "{state:?}");
        assert_eq!(service.spec_version != before.spec_version, begins, "{state:?}");
    }
}

#[test]
fn a_stale_version_is_out_of_sequence() {
    let (view, service) = created(web("nginx:1"));
    let (view, _) = updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
    assert_eq!(
        updated(&view, &service, web("nginx:3"), SpecSource::Given).unwrap_err(),
        Error::out_of_sequence()
    );
}

/// `docker stack deploy` reads all services of a stack, and then updates one after the other.
#[test]
fn the_progress_of_an_update_does_not_conflict_with_the_next_one() {
    let (view, service) = created(web("nginx:1"));
    let (view, _) = with_status(&view, service.clone(), UpdateState::Completed);
    updated(&view, &service, web("nginx:2"), SpecSource::Given).unwrap();
}

#[test]
fn what_cannot_be_is_refused() {
    let refused = |change: &dyn Fn(&mut ServiceSpec)| {
        let mut spec = web("nginx");
        change(&mut spec);
        validate::service(&spec).unwrap_err().to_string()
    };
    let container = |spec: &mut ServiceSpec| spec.task_template.container_spec.take().unwrap();
    for (text, change) in [
        (
            "DNS name",
            &(|spec: &mut ServiceSpec| spec.name = "bad name".into()) as &dyn Fn(&mut ServiceSpec),
        ),
        ("63 characters", &|spec| spec.name = "a".repeat(64)),
        ("image reference", &|spec| {
            spec.task_template.container_spec = Some(ContainerSpec::default())
        }),
        ("ContainerSpec", &|spec| drop(container(spec))),
        ("only one service mode", &|spec| {
            spec.mode.global = Some(model::Empty {})
        }),
        ("operator", &|spec| {
            spec.task_template.placement = Some(model::Placement {
                constraints: Some(vec!["node.role".into()]),
                ..Default::default()
            });
        }),
        ("dns.home is not an ip address", &|spec| {
            let dns = model::DnsConfig {
                nameservers: Some(vec!["10.0.0.1".into(), "dns.home".into()]),
                ..Default::default()
            };
            let container = spec.task_template.container_spec.as_mut().unwrap();
            container.dns_config = Some(dns);
        }),
        ("can't be used with dnsrr mode", &|spec| {
            spec.endpoint_spec = Some(model::EndpointSpec {
                mode: Some(model::EndpointMode::Dnsrr),
                ports: Some(vec![model::PortConfig {
                    target_port: 80,
                    ..Default::default()
                }]),
            });
        }),
        ("bigger than 1", &|spec| {
            spec.update_config = Some(model::UpdateConfig {
                max_failure_ratio: model::Ratio(2.0),
                ..Default::default()
            });
        }),
    ] {
        assert!(refused(change).contains(text), "{text}: {}", refused(change));
    }
}

#[test]
fn renaming_and_another_mode_are_refused() {
    let (view, service) = created(web("nginx"));
    let renamed = ServiceSpec {
        name: "other".into(),
        ..web("nginx")
    };
    assert!(matches!(
        updated(&view, &service, renamed, SpecSource::Given),
        Err(Error::Unimplemented(_))
    ));
    let mut global = web("nginx");
    global.mode = model::ServiceMode {
        global: Some(model::Empty {}),
        ..Default::default()
    };
    assert!(matches!(
        updated(&view, &service, global, SpecSource::Given),
        Err(Error::Unimplemented(_))
    ));
}

#[test]
fn a_login_stays_with_its_registry_through_updates_and_rollbacks() {
    let (mut view, mut service) = created(web("nginx"));
    // No image stands for a rollback.
    for (image, sent, expected) in [
        (Some("a.lan/app:1"), Some("a"), Some("a")),
        (Some("a.lan/other:2"), None, Some("a")),
        (Some("a.lan:5000/app"), None, None),
        (None, None, Some("a")),
        (None, Some("new a"), None),
        (Some("a.lan/app:3"), None, Some("new a")),
        (Some("b.lan/app"), Some("b"), Some("b")),
        (None, None, Some("new a")),
        (Some("nginx"), None, None),
        (Some("b.lan/app"), None, None),
    ] {
        let asked = ServiceRequest {
            registry_auth: sent.map(|login| Hidden::new(login.to_owned())),
            ..web(image.unwrap_or_default()).into()
        };
        let wanted = image.map_or(SpecSource::Previous, |_| SpecSource::Given);
        let (id, version) = (service.id.clone(), service.meta.version);
        let transaction = update(&view, &id, version, asked, wanted, Timestamp::UNIX_EPOCH).unwrap();
        view = view.apply(view.index() + 1, &transaction).unwrap();
        service = (**view.service(&id).unwrap()).clone();
        let login = service
            .registry_auth
            .as_ref()
            .map(|login| login.reveal().as_str());
        assert_eq!(login, expected, "{image:?} {sent:?}");
        let cluster = crate::ClusterView {
            view: view.clone(),
            ..Default::default()
        };
        assert_eq!(cluster.public().services()[0].previous_registry_auth, None);
    }
}
