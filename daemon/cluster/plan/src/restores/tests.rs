//! The chooser on small clusters that are written down. `tests/ways_back.rs` runs its plans.

use super::*;
use management::{
    AppAnonymousVolume, AppVolume, BackupListing, ContinueWish, LostWish, OperationSpec, VolumeWish,
};
use model::{
    BackupPlace, Contents, CopyState, LocalMount, LocalVolume, ReplicatedVolume, SnapshotTag, VolumeBackup,
    VolumeCopy, VolumeReport, restoring_name,
};
use std::sync::Arc;

/// The boards `up` and `spare` answer, and the board `down` does not.
fn cluster() -> RestoreInput {
    let states = [
        ("up", NodeState::Ready),
        ("spare", NodeState::Ready),
        ("down", NodeState::Down),
    ];
    RestoreInput {
        nodes: states.map(|(name, state)| node(name, name, state)).into(),
        places: vec![BackupPlace::First],
        accepts_facts: true,
        ..RestoreInput::default()
    }
}

fn node(id: &str, name: &str, state: NodeState) -> Node {
    let mut node = Node {
        id: id.into(),
        ..Node::default()
    };
    node.description.hostname = name.to_owned();
    node.status.state = state;
    node
}

fn replicated(name: &str, nodes: &[&str]) -> ReportedVolume {
    let copies = nodes.iter().map(|node| VolumeCopy {
        node: (*node).into(),
        state: CopyState::InStep,
        ..VolumeCopy::default()
    });
    let mut volume = ReplicatedVolume {
        id: format!("{name:0<25}").into(),
        copies: copies.collect(),
        epoch: 1,
        ..ReplicatedVolume::default()
    };
    volume.spec.name = name.to_owned();

    ReportedVolume {
        volume,
        reports: Vec::new(),
    }
}

fn app(name: &str, volumes: &[&str]) -> AppStatus {
    let volume = |name: &&str| AppVolume {
        name: (*name).to_owned(),
        ..AppVolume::default()
    };
    let mut status = AppStatus {
        volumes: volumes.iter().map(volume).collect(),
        services: vec![name.into()],
        ..AppStatus::default()
    };
    status.app.name = name.to_owned();
    status
}

/// The app `shop`, whose volumes `d` and `p` are lost.
fn with_lost_shop() -> RestoreInput {
    RestoreInput {
        apps: vec![app("shop", &["d", "p"])],
        replicated_volumes: vec![replicated("d", &["down"]), replicated("p", &["down"])],
        ..cluster()
    }
}

/// Each word is a snapshot of the app `shop` from the board `up`: its volume, its moment, and `!` if it is
/// damaged.
fn listing(words: &str) -> BackupListing {
    let snapshot = |id: &str| Snapshot {
        id: id.to_owned(),
        host: "up".to_owned(),
        path: model::snapshot_path(&id[..1]),
        damaged: id.ends_with('!'),
        tags: vec![SnapshotTag::Moment.with(&id[1..2]), SnapshotTag::App.with("shop")],
        ..Snapshot::default()
    };
    BackupListing::new(words.split_whitespace().map(snapshot).collect(), None)
}

fn found(words: &str) -> Findings {
    Findings {
        listings: [(BackupPlace::First, Ok(listing(words)))].into(),
        ..Findings::default()
    }
}

fn all_lost() -> RestoreWish {
    RestoreSubject::Lost(LostWish::default()).into()
}

/// The snapshots of each operation, such as `d1+p1 x2`.
fn restores(plan: &RestorePlan) -> String {
    let ids = |operation: &OperationSpec| {
        let OperationSpec::RestoreLost(spec) = operation else {
            panic!("{operation:?}");
        };
        Vec::from_iter(spec.all().map(|one| one.snapshot.as_str())).join("+")
    };
    Vec::from_iter(plan.operations.iter().map(ids)).join(" ")
}

#[track_caller]
fn refusal(planned: Result<RestorePlan, Unplanned>) -> String {
    match planned {
        Err(Unplanned::Refused(error)) => error.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn lost_volumes_return_by_app() {
    let mut input = with_lost_shop();
    input.apps.push(app("wiki", &["w"]));
    input.replicated_volumes.push(replicated("w", &["down"]));
    let findings = found("d1 p1 w1 p2 w2");

    let plan = choose(&input, &findings, &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1+p1 w2");
    assert!(plan.has(RestoreNoticeKind::PassedOver) && !plan.is_partial);

    input.accepts_facts = false;
    let plan = choose(&input, &findings, &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1 p1 w2");
}

#[test]
fn the_lost_volumes_of_a_removed_app_return_together() {
    let mut input = with_lost_shop();
    input.apps.clear();

    let plan = choose(&input, &found("d1 p1 p2"), &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1+p1");
}

#[test]
fn a_mismatch_that_cannot_be_avoided_is_named() {
    let plan = choose(&with_lost_shop(), &found("d1 p1! d2! p2"), &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1+p2");
    assert!(plan.has(RestoreNoticeKind::Mismatch) && plan.is_partial);

    let mut input = with_lost_shop();
    input.replicated_volumes[1] = replicated("p", &["up"]);
    let plan = choose(&input, &found("d1 p1"), &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1");
    assert!(plan.has(RestoreNoticeKind::Mismatch));
}

#[test]
fn a_volume_without_a_backup_keeps_waiting() {
    let plan = choose(&with_lost_shop(), &found("d1!"), &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1!");
    assert!(plan.has(RestoreNoticeKind::NotRestored) && plan.has(RestoreNoticeKind::Defect));

    let refused = refusal(choose(&with_lost_shop(), &found(""), &all_lost()));
    assert!(refused.starts_with("nothing was restored"), "{refused}");
}

#[test]
fn a_lost_volume_can_be_skipped() {
    let planned = |skipped: &str| {
        let wish = LostWish {
            volume: None,
            without: vec![skipped.to_owned()],
        };
        choose(
            &with_lost_shop(),
            &found("d1 p1"),
            &RestoreSubject::Lost(wish).into(),
        )
    };

    let plan = planned("p").unwrap();
    assert_eq!(restores(&plan), "d1");
    assert!(plan.has(RestoreNoticeKind::Mismatch));
    assert!(refusal(planned("typo")).contains("typo is no replicated volume"));
}

#[test]
fn a_later_backup_from_another_board_is_offered() {
    let mut findings = Findings::default();
    let mut moved = listing("d1 d2!");
    moved.snapshots[1].host = "spare".to_owned();
    findings.listings.insert(BackupPlace::First, Ok(moved));

    let plan = choose(
        &cluster(),
        &findings,
        &RestoreSubject::Files("d".to_owned()).into(),
    )
    .unwrap();
    assert_eq!(plan.snapshots[0].id, "d1");
    assert!(plan.has(RestoreNoticeKind::PassedOver));
}

#[test]
fn an_app_continues_with_its_anonymous_volume_of_the_same_moment() {
    let lost = |name: &str| AppVolume {
        name: name.to_owned(),
        is_lost: true,
        last_backup: Some(VolumeBackup {
            snapshot: format!("{name}2"),
            ..VolumeBackup::default()
        }),
        ..AppVolume::default()
    };
    let mut input = cluster();
    input.apps.push(AppStatus {
        volumes: vec![lost("d")],
        anonymous_volumes: vec![AppAnonymousVolume {
            volume: lost("a"),
            ..AppAnonymousVolume::default()
        }],
        ..app("shop", &[])
    });
    let wish = RestoreSubject::Continue(ContinueWish {
        app: "shop".to_owned(),
        ..ContinueWish::default()
    });

    for (listed, expected, is_mismatch) in [
        ("d1 a1 d2 a2", "d2 a2", false),
        ("d1 a1 d2", "d1 a1", false),
        ("d1 a1 a2", "d1 a1", false),
        ("d1 a2", "d1 a2", true),
    ] {
        let plan = choose(&input, &found(listed), &wish.clone().into()).unwrap();
        let ids = Vec::from_iter(plan.snapshots.iter().map(|snapshot| snapshot.id.as_str()));
        assert_eq!(ids.join(" "), expected, "{listed}");
        assert_eq!(plan.has(RestoreNoticeKind::Mismatch), is_mismatch, "{listed}");
    }
}

#[test]
fn a_chosen_snapshot_brings_its_moment() {
    let wish = |id: &str| RestoreWish {
        snapshot: Some(id.to_owned()),
        ..RestoreSubject::Lost(LostWish {
            volume: Some("p".to_owned()),
            without: Vec::new(),
        })
        .into()
    };
    let findings = found("d1 p1 d2 p2 d3! p3 p4");

    let plan = choose(&with_lost_shop(), &findings, &wish("p1")).unwrap();
    assert_eq!(restores(&plan), "d1+p1");

    let plan = choose(&with_lost_shop(), &findings, &wish("p3")).unwrap();
    assert_eq!(restores(&plan), "d3!+p3");
    assert!(plan.has(RestoreNoticeKind::Defect));

    let refused = refusal(choose(&with_lost_shop(), &findings, &wish("p4")));
    assert!(refused.contains("d is lost too"), "{refused}");
}

#[test]
fn the_second_place_is_listed_only_if_the_first_lacks_the_backup() {
    let mut input = with_lost_shop();
    input.places.push(BackupPlace::Second);
    let needs = |place| Err(Unplanned::Needs(Inquiry::Listing(place)));
    assert_eq!(
        choose(&input, &Findings::default(), &all_lost()),
        needs(BackupPlace::First)
    );
    assert!(choose(&input, &found("d1 p1"), &all_lost()).is_ok());

    let mut findings = found("d2! p2");
    assert_eq!(choose(&input, &findings, &all_lost()), needs(BackupPlace::Second));

    findings
        .listings
        .insert(BackupPlace::Second, Ok(listing("d1 p1")));
    let plan = choose(&input, &findings, &all_lost()).unwrap();
    assert_eq!(
        (restores(&plan).as_str(), plan.place),
        ("d1+p1", BackupPlace::Second)
    );
    assert!(plan.has(RestoreNoticeKind::OtherPlace));
}

#[test]
fn only_volumes_without_a_board_are_lost() {
    let mut input = cluster();
    let mut on_new_card = replicated("w", &["down", "spare"]);
    let report = VolumeReport {
        incomplete: true,
        ..VolumeReport::default()
    };
    on_new_card.reports.push(("spare".into(), report));
    let being_filled = restoring_name(&format!("{:0<25}", "d").into());
    input.replicated_volumes = vec![
        replicated("d", &["down", "removed"]),
        replicated("p", &["down", "up"]),
        on_new_card,
        replicated(&being_filled, &["down"]),
    ];

    let findings = found("d1 p1 w1");
    let plan = choose(&input, &findings, &all_lost()).unwrap();
    assert_eq!(restores(&plan), "d1+w1");
    assert!(!plan.has(RestoreNoticeKind::NotRestored));

    input.nodes[0].status.state = NodeState::Unknown;
    assert!(refusal(choose(&input, &findings, &all_lost())).contains("try again"));
}

#[test]
fn boards_that_may_have_newer_files_are_named() {
    let mut input = with_lost_shop();
    let is_warned = |input: &RestoreInput| {
        let plan = choose(input, &found("d1 p1"), &all_lost()).unwrap();
        plan.has(RestoreNoticeKind::NewerFiles)
    };
    assert!(is_warned(&input));

    input.nodes.push(node("new-card", "down", NodeState::Ready));
    assert!(!is_warned(&input));

    input.replicated_volumes[0].volume.forked = Some(3);
    assert!(is_warned(&input));
}

fn restore_d(replace: bool, board: Option<&str>) -> RestoreWish {
    let wish = VolumeWish {
        volume: "d".to_owned(),
        replace,
        board: board.map(str::to_owned),
        fallback_board: Some("spare".to_owned()),
        ..VolumeWish::default()
    };
    RestoreSubject::Volume(wish).into()
}

#[test]
fn a_volume_returns_to_its_board_unless_that_is_down_or_removed() {
    let mut input = cluster();
    let planned = |input: &RestoreInput| choose(input, &found("d1"), &restore_d(false, None));
    assert_eq!(planned(&input).unwrap().board.unwrap(), "up");

    input.nodes[0].status.state = NodeState::Down;
    assert!(refusal(planned(&input)).contains("--board"));

    input.nodes.remove(0);
    assert_eq!(planned(&input).unwrap().board.unwrap(), "spare");
}

#[test]
fn the_restore_of_one_volume_names_the_other_data_of_its_app() {
    for (volumes, is_partial) in [(&["d", "p"][..], true), (&["d"], false), (&["p", "w"], false)] {
        let mut input = cluster();
        input.apps.push(app("shop", volumes));

        let plan = choose(&input, &found("d1 p1"), &restore_d(true, None)).unwrap();
        assert_eq!(plan.has(RestoreNoticeKind::Mismatch), is_partial, "{volumes:?}");
    }
}

#[test]
fn the_boards_decide_whether_a_volume_still_exists() {
    let mut volume = LocalVolume {
        name: "d".to_owned(),
        chosen: Some("up".into()),
        ..LocalVolume::default()
    };
    volume.copy_entry(&"up".into(), "up").contents = Contents::Files;
    let mut input = cluster();
    input.local_volumes.push(Arc::new(volume));

    let wish = restore_d(false, Some("spare"));
    let mut findings = found("d1");
    let inquiry = Unplanned::Needs(Inquiry::Volume("d".to_owned()));
    assert_eq!(choose(&input, &findings, &wish), Err(inquiry));

    findings.volumes.insert("d".to_owned(), true);
    assert!(refusal(choose(&input, &findings, &wish)).contains("already exists on up"));

    findings.volumes.insert("d".to_owned(), false);
    assert_eq!(choose(&input, &findings, &wish).unwrap().board.unwrap(), "spare");
}

#[test]
fn a_replicated_volume_is_restored_where_it_is_open() {
    let mut input = cluster();
    input.replicated_volumes.push(replicated("d", &["up", "spare"]));
    let planned =
        |input: &RestoreInput, replace, board| choose(input, &found("d1"), &restore_d(replace, board));
    assert!(refusal(planned(&input, false, None)).contains("--replace"));
    assert!(refusal(planned(&input, true, None)).contains("docker create --name hold -v d:/data"));

    input.replicated_volumes[0].volume.writer = Some("spare".into());
    assert_eq!(planned(&input, true, None).unwrap().board.unwrap(), "spare");
    assert!(refusal(planned(&input, true, Some("up"))).contains("open on spare"));
}

#[test]
fn a_containers_anonymous_volume_gets_the_backup_of_its_predecessor() {
    let [old, new] = ["a", "b"].map(|digit| digit.repeat(64));
    let mut input = cluster();
    input.apps.push(AppStatus {
        containers: vec!["till".to_owned()],
        ..app("shop", &[])
    });

    let mut saved = listing("a1");
    saved.snapshots[0].path = model::snapshot_path(&old);
    saved.snapshots[0]
        .tags
        .push(SnapshotTag::Anonymous.with("till=/data"));
    let mut findings = Findings::default();
    findings.listings.insert(BackupPlace::First, Ok(saved));

    let wish = RestoreSubject::App("shop".to_owned()).into();
    let inquiry = Unplanned::Needs(Inquiry::Mounts("till".to_owned()));
    assert_eq!(choose(&input, &findings, &wish), Err(inquiry));

    let mounts = vec![LocalMount {
        kind: "volume".to_owned(),
        name: new.clone(),
        target: "/data".to_owned(),
        ..LocalMount::default()
    }];
    let node = "spare".into();
    findings
        .mounts
        .insert("till".to_owned(), ContainerMounts { node, mounts });

    let plan = choose(&input, &findings, &wish).unwrap();
    let [OperationSpec::RestoreApp(spec)] = &plan.operations[..] else {
        panic!("{plan:?}");
    };
    assert_eq!(
        (&spec.volumes, &spec.snapshots[0].source),
        (&vec![new], &Some(old))
    );
    assert_eq!(spec.snapshots[0].node.as_str(), "spare");
}
