//! Copies of volumes: outdated ones, missing ones, and those that go to other boards.

use super::*;
use model::errdefs::Reason;

fn ready_cluster() -> (View, Reports) {
    let (view, mut reports) = cluster();
    let ready = plan::NodeReport {
        state: NodeState::Ready,
        ..plan::NodeReport::default()
    };
    reports.nodes = [("n1", ready.clone()), ("n2", ready)].into_iter().collect();
    (view, reports)
}

#[test]
fn only_the_writer_outdates_the_other_copy() {
    let copy = |node: &str| VolumeCopy {
        node: node.into(),
        state: CopyState::InStep,
        ..VolumeCopy::default()
    };
    let volume = ReplicatedVolume {
        id: "v".into(),
        copies: vec![copy("n1"), copy("n2")],
        writer: Some("n1".into()),
        epoch: 3,
        generation: 5,
        ..ReplicatedVolume::default()
    };
    let view = View::default()
        .apply(1, Transaction::new().create(volume))
        .unwrap();
    let now = Timestamp::UNIX_EPOCH;
    let asked = |view: &View, node: &str, epoch| outdate_peer(view, &node.into(), &"v".into(), epoch, now);
    for (node, epoch) in [("n2", 3), ("n1", 2), ("n1", 4)] {
        assert!(
            matches!(
                asked(&view, node, epoch),
                Err(Error::Because(Reason::FailedPrecondition, _))
            ),
            "{node} {epoch}"
        );
    }
    let (change, generation) = asked(&view, "n1", 3).unwrap();
    let view = view.apply(2, &change).unwrap();
    let volume = view.volume(&"v".into()).unwrap();
    assert!(volume.is_in_step_on(&"n1".into()) && !volume.is_in_step_on(&"n2".into()));
    assert_eq!(generation, 6);
    // Again: what was reported in between must not count.
    assert_eq!(asked(&view, "n1", 3).unwrap().1, 7);
    let only = others_in_step(&view, &"n1".into()).unwrap_err().to_string();
    assert!(only.starts_with("node n1 has the only copy of volume "), "{only}");
    others_in_step(&view, &"n2".into()).unwrap();
}

#[test]
fn an_outdated_copy_is_accepted_only_while_nobody_else_has_everything() {
    let (view, _) = cluster();
    let copy = |node: &str, state, since| VolumeCopy {
        node: node.into(),
        state,
        since,
        ..VolumeCopy::default()
    };
    let lost = Timestamp::from_second(100).unwrap();
    let with = |since| {
        let mut volume = ReplicatedVolume {
            id: "v".into(),
            copies: vec![
                copy("n1", CopyState::InStep, None),
                copy("n2", CopyState::Outdated, since),
            ],
            writer: Some("n1".into()),
            epoch: 3,
            generation: 5,
            ..ReplicatedVolume::default()
        };
        volume.spec.name = "db".to_owned();
        view.apply(9, Transaction::new().create(volume)).unwrap()
    };
    let accept = |view: &View, state, board: &str| {
        let reports = with_state(&Reports::default(), "n1", state);
        let accepted = accept_outdated(view, &reports, &"v".into(), board, Timestamp::UNIX_EPOCH);
        accepted.map_err(|error| error.to_string())
    };
    let known = with(Some(lost));
    for (state, board, expected) in [
        (
            NodeState::Unknown,
            "board-2",
            "board board-1 has an up-to-date copy of volume db and is not down",
        ),
        (
            NodeState::Down,
            "board-1",
            "the copy of volume db on board board-1 is up to date",
        ),
        (NodeState::Down, "board-3", "a copy of volume db on board board-3"),
    ] {
        let refused = accept(&known, state, board).unwrap_err();
        assert!(refused.starts_with(expected), "{refused}");
    }
    let reported = |node: &str, copy| {
        let volumes = NodeVolumes {
            copies: [("v".into(), copy)].into(),
            ..NodeVolumes::default()
        };
        Reports {
            volumes: [(node.into(), volumes)].into(),
            ..Reports::default()
        }
    };
    // Its files are gone, and the store does not know it yet.
    let gone = model::VolumeReport {
        behind: true,
        ..model::VolumeReport::default()
    };
    let reports = with_state(&reported("n1", gone), "n1", NodeState::Ready);
    assert!(accept_outdated(&known, &reports, &"v".into(), "n2", lost).is_ok());
    let refused = accept(&with(None), NodeState::Down, "n2").unwrap_err();
    assert!(refused.contains("was never complete"), "{refused}");
    // It once was, but its card was replaced since.
    let remade = model::VolumeReport {
        behind: true,
        incomplete: true,
        ..model::VolumeReport::default()
    };
    let reports = with_state(&reported("n2", remade), "n1", NodeState::Down);
    let refused = accept_outdated(&known, &reports, &"v".into(), "n2", lost).unwrap_err();
    assert!(refused.to_string().contains("has lost its files"));
    let view = known
        .apply(10, &accept(&known, NodeState::Down, "Board-2").unwrap())
        .unwrap();
    let volume = view.volume(&"v".into()).unwrap();
    assert_eq!(volume.copies, [copy("n2", CopyState::InStep, None)]);
    assert!(volume.accepted && volume.writer.is_none());
    // The lost board is back after all: it has more than the one that was accepted.
    assert!(!model::GoneVolume::elsewhere(volume).is_dispensable(Some(5)));
    // The board that has it open, should it run all the same, gets no leave to write alone any more.
    assert!(outdate_peer(&view, &"n1".into(), &"v".into(), 3, lost).is_err());
}

#[test]
fn a_restored_volume_takes_the_place_of_a_lost_one_and_of_no_other() {
    let (view, reports) = cluster();
    let (view, lost) = made(&view, &reports, spec("db", "size=2g")).unwrap();
    let (view, new) = made(&view, &reports, spec("restored", "size=2g")).unwrap();
    let copy = VolumeCopy {
        node: "n2".into(),
        state: CopyState::InStep,
        ..VolumeCopy::default()
    };
    let mut old = (**view.volume(&lost).unwrap()).clone();
    (old.copies, old.epoch) = (vec![copy], 1);
    old.spec.labels.insert("use".to_owned(), "test".to_owned());
    let mut all = Transaction::new();
    all.update(old).create(service(Some(REPLICATED)));
    all.create(model::Cluster {
        keys: Some(model::ClusterKeys::default()),
        ..model::Cluster::default()
    });
    let view = view.apply(9, &all).unwrap();
    let replaced = |view: &View, state| {
        let reports = with_state(&reports, "n2", state);
        let replaced = replace_lost(view, &reports, &lost, &new, Timestamp::UNIX_EPOCH);
        let view = view.apply(view.index() + 1, &replaced.map_err(|error| error.to_string())?);
        Ok::<_, String>(view.unwrap())
    };
    let refused = replaced(&view, NodeState::Unknown).unwrap_err();
    assert!(refused.starts_with("volume db is not lost"), "{refused}");
    let refused = |reports: &Reports| {
        let ready = with_state(reports, "n2", NodeState::Ready);
        replace_lost(&view, &ready, &lost, &new, Timestamp::UNIX_EPOCH).unwrap_err()
    };
    // Its board has not said yet what it has.
    assert!(matches!(refused(&reports), Error::Conflict(_)));
    let mut told = reports.clone();
    let copies = &mut told.volumes.entry("n2".into()).or_default().copies;
    copies.insert(lost.clone(), model::VolumeReport::default());
    assert!(matches!(
        refused(&told),
        Error::Because(Reason::FailedPrecondition, _)
    ));
    let mut open = (**view.volume(&new).unwrap()).clone();
    open.writer = Some("n1".into());
    let open = view.apply(10, Transaction::new().update(open)).unwrap();
    assert!(replaced(&open, NodeState::Down).unwrap_err().contains("in use"));

    let after = replaced(&view, NodeState::Down).unwrap();
    let volumes: Vec<_> = after.volumes().collect();
    assert_eq!(volumes.len(), 1);
    assert_eq!((&volumes[0].id, volumes[0].spec.name.as_str()), (&new, "db"));
    assert_eq!(volumes[0].spec.labels["use"], "test");
    // The lost board keeps what it has, should it come back.
    assert!(after.cluster_keys().unwrap().removed_volumes.is_empty());
    // Again.
    assert!(
        replaced(&after, NodeState::Down)
            .unwrap_err()
            .ends_with("not found")
    );
}

#[test]
fn a_volume_says_why_its_second_copy_is_missing() {
    let (view, reports) = ready_cluster();
    let missing_by = |reports: &Reports, view: &View, options: &str| {
        let copy = VolumeCopy {
            node: "n1".into(),
            ..VolumeCopy::default()
        };
        let volume = ReplicatedVolume {
            spec: spec("db", options),
            copies: vec![copy],
            ..ReplicatedVolume::default()
        };
        missing_copy(view, reports, &volume).unwrap_or_default()
    };
    let missing = |view: &View, options: &str| missing_by(&reports, view, options);
    assert_eq!(missing(&view, "size=2g"), "", "board-2 is about to get it");
    assert_eq!(missing(&view, "size=3g copies=1"), "");
    assert_eq!(
        missing(&view, "size=3g"),
        "no other board has room for 3.0 GiB: the largest available space is 2.0 GiB on board-2"
    );
    let drained = edited(&view, "n2", |node| {
        node.spec.availability = model::Availability::Drain
    });
    assert!(missing(&drained, "size=2g").starts_with("no other board that can hold a copy is up"));
    let bare = edited(&view, "n2", |node| node.description.engine.plugins = None);
    assert_eq!(
        missing(&bare, "size=2g"),
        "no other board can hold replicated volumes"
    );
    let mut hot = reports.clone();
    hot.nodes.entry("n2".into()).or_default().unfit = Some(model::Unfit {
        ailment: model::Ailment::Hot,
        text: "hot: 82 °C; no new tasks".to_owned(),
    });
    assert_eq!(
        missing_by(&hot, &view, "size=2g"),
        "board-2 is unhealthy (hot: 82 °C; no new tasks)"
    );
}

#[test]
fn a_volume_is_renamed_while_it_is_closed_and_nobody_mounts_it() {
    let (view, reports) = cluster();
    let (view, id) = made(&view, &reports, spec("db.new", "")).unwrap();
    let (view, _) = made(&view, &reports, spec("web", "")).unwrap();
    let renamed = |view: &View, name: &str| {
        let renamed = update(view, &reports, &id, spec(name, ""), Timestamp::UNIX_EPOCH);
        renamed.map_err(|error| error.to_string())
    };
    assert_eq!(renamed(&view, "web").unwrap_err(), "volume web already exists");
    let odd = ReplicatedVolumeSpec {
        name: "/".to_owned(),
        ..spec("db.new", "")
    };
    assert!(update(&view, &reports, &id, odd, Timestamp::UNIX_EPOCH).is_err());
    let mut open = (**view.volume(&id).unwrap()).clone();
    open.writer = Some("n1".into());
    let open = view.apply(9, Transaction::new().update(open)).unwrap();
    assert!(renamed(&open, "db").unwrap_err().contains("in use"));
    let view = view.apply(9, &renamed(&view, "db").unwrap()).unwrap();
    assert_eq!(view.volume(&id).unwrap().spec.name, "db");
}

#[test]
fn a_volume_is_moved_only_where_it_can_be_with_all_that_uses_it() {
    let (view, reports) = ready_cluster();
    let (view, id) = made(&view, &reports, spec("db", "size=2g copies=1")).unwrap();
    let changed = |view: &View, change: &dyn Fn(&mut ReplicatedVolume)| {
        let mut volume = (**view.volume(&id).unwrap()).clone();
        change(&mut volume);
        let mut transaction = Transaction::new();
        transaction.update(volume);
        view.apply(view.index() + 1, &transaction).unwrap()
    };
    let view = changed(&view, &|volume| {
        volume.copies = vec![VolumeCopy {
            node: "n1".into(),
            state: CopyState::InStep,
            ..VolumeCopy::default()
        }];
    });
    let moved = |view: &View, board: &str| {
        let mut rng = rand::rngs::StdRng::seed_from_u64(1);
        let change = move_to(view, &reports, &id, board, Timestamp::UNIX_EPOCH, &mut rng);
        let view = view.apply(view.index() + 1, &change.map_err(|error| error.to_string())?);
        Ok::<_, String>(view.unwrap().volume(&id).unwrap().move_to.clone())
    };
    assert_eq!(moved(&view, "Board-2"), Ok(Some("n2".into())));
    let under_way = changed(&view, &|volume| volume.move_to = Some("n2".into()));
    assert_eq!(moved(&under_way, ""), Ok(None));

    let refused = |view: &View, says: &str| {
        let refused = moved(view, "board-2").unwrap_err();
        assert!(refused.contains(says), "{refused}");
    };
    assert_eq!(moved(&view, "board-3").unwrap_err(), "board board-3 not found");
    let larger = changed(&view, &|volume| volume.spec.size = 3 * GIB);
    refused(
        &larger,
        "board-2 has no room for 3.0 GiB: only 2.0 GiB is available",
    );
    let drained = edited(&view, "n2", |node| {
        node.spec.availability = model::Availability::Drain
    });
    refused(&drained, "board-2 does not accept tasks");
    let mut task = task(TaskState::New);
    task.origin.service_name = "web".to_owned();
    task.origin.standalone = Some(model::Standalone::default());
    let used = view.apply(view.index() + 1, Transaction::new().create(task));
    refused(&used.unwrap(), "container web uses the volume and can't move");
}
