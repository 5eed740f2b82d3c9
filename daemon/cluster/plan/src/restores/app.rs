//! Plans the restore of an app: which moment, at which place, and into which volumes.

use super::moment::{self, Moment};
use super::{Chooser, Inquiry, Unplanned, passed_over, places, removed_app, second_attempt, to_the_minute};
use management::{
    AppStatus, BackupListing, OperationSpec, RestoreApp, RestoreNotice, RestoreNoticeKind, RestorePlan,
};
use model::errdefs::Error;
use model::{
    AppSnapshot, BackupPlace, LocalMount, MountPoint, NodeState, Notice, Snapshot, SnapshotTag, notice,
};

/// Takes all volumes of an app back to one moment: that of the wish's snapshot, or else that of the app's
/// unfinished restore, or else the last complete moment.
pub(super) fn plan(chooser: &Chooser<'_>, name: &str) -> Result<RestorePlan, Unplanned> {
    let has_members = |app: &AppStatus| !app.services.is_empty() || !app.container_services.is_empty();
    if !chooser.app(name).is_ok_and(has_members) && removed_app::is_possible(chooser) {
        return removed_app::plan(chooser, name);
    }

    let (app, spared) = without_spared(chooser.app(name)?, &chooser.wish.without)?;
    let app = &app;
    if !app.lost_boards.is_empty() {
        return Err(Unplanned::Refused(Error::Conflict(format!(
            "{name} has lost a board: bramble app continue {name} BOARD restores it on another"
        ))));
    }
    let members = [app.services.as_slice(), app.container_services.as_slice()].concat();
    let Some(service) = members.first().cloned() else {
        return Err(Error::Conflict(format!("{name} was removed: deploy it first")).into());
    };

    // Asking for the second place is a choice of another backup, unless the restore was from there.
    let id = chooser.wanted_id();
    let place = intact_place(chooser, app);
    if let Some(unfinished) = &app.app.unfinished_restore
        && unfinished.damaged.is_empty()
        && unfinished.undoes.is_none()
        && id.is_none()
        && (place.is_first() || place == unfinished.place)
    {
        let mut spec = unfinished.clone();
        // The app may have been deployed anew.
        if !members.contains(&spec.service) {
            spec.service = service;
        }
        return repeat(chooser, spec);
    }

    // The old backups of a folder that is no longer included must not take the app back to their time.
    // What the app only reads is somebody else's work, such as the music on the family's file share.
    let saved = app
        .volumes
        .iter()
        .filter(|volume| !volume.is_left_out && !volume.is_only_read);
    let volumes: Vec<String> = saved.map(|volume| volume.name.clone()).collect();
    if volumes.is_empty()
        && app.anonymous_volumes.is_empty()
        && let Some(read) = app.volumes.iter().find(|volume| volume.is_only_read)
    {
        return Err(Error::Conflict(format!(
            "{name} only reads its volumes, so it has nothing to restore. To take a volume back: bramble \
             restore --volume {} --replace",
            read.name
        ))
        .into());
    }

    let found = places::search(chooser, place, |listing| {
        moment::choose(listing, name, &volumes, id)
    })?;
    let mut moment = found.backup;
    let is_spared = |name: &str| chooser.wish.without.iter().any(|spared| spared == name);
    moment
        .unmounted
        .retain(|one| !app.only_reads(one.subject()) && !is_spared(one.subject()));
    if let (Some(last), None) = (moment.snapshots.first(), id) {
        second_attempt::check(&chooser.input.operations, last)?;
    }

    let (snapshots, mut notices) = assign(chooser, app, &moment)?;
    notices.extend(spared);
    let is_partial = !notices.is_empty() || app.shared_written_volumes().next().is_some();

    let gaps = app.backup_gaps(&|time| format!("on {}", to_the_minute(time)));
    let gap_notice = |text| RestoreNotice::new(RestoreNoticeKind::NotRestored, text);
    notices.extend(gaps.into_iter().map(gap_notice));
    notices.extend(passed_over::notices(&moment.passed_over));
    notices.extend(found.notices);
    notices.extend(
        moment
            .snapshots
            .first()
            .and_then(|saved| removed_app::secrets_notice(chooser, name, saved)),
    );
    if found.place != chooser.wish.place && found.place == place {
        let text =
            "The backup is from the second place, as the last restore found damage at the first place.";
        notices.push(RestoreNotice::new(RestoreNoticeKind::OtherPlace, text));
    }
    if id.is_none() && found.place.is_first() {
        notices.extend(newer_at_second_place(app));
    }

    let spec = RestoreApp {
        service,
        volumes: snapshots.iter().map(|one| one.volume.clone()).collect(),
        snapshots,
        passed_over: moment.passed_over,
        place: found.place,
        ..RestoreApp::default()
    };
    Ok(RestorePlan {
        snapshots: moment.snapshots,
        place: found.place,
        operations: vec![OperationSpec::RestoreApp(spec)],
        is_partial,
        shared_volumes: app
            .shared_written_volumes()
            .map(|(name, _)| name.clone())
            .collect(),
        notices,
        ..RestorePlan::default()
    })
}

/// The app without the volumes that the user leaves as they are, and a notice for each of those.
fn without_spared(app: &AppStatus, spared: &[String]) -> Result<(AppStatus, Vec<RestoreNotice>), Error> {
    let mut app = app.clone();
    let mut notices = Vec::new();

    for name in spared {
        let Some(at) = app.volumes.iter().position(|volume| volume.name == *name) else {
            return Err(Error::NotFound(format!("{} has no volume {name}", app.app.name)));
        };
        app.volumes.remove(at);
        app.shared_volumes.retain(|(shared, _)| shared != name);

        let text = Notice::volume(name).and(" stays as it is, and may not match the app's other data.");
        notices.push(RestoreNotice::about(name, RestoreNoticeKind::Mismatch, text));
    }

    let has_data = app
        .volumes
        .iter()
        .any(|one| !one.is_left_out && !one.is_only_read);
    if !spared.is_empty() && !has_data && app.anonymous_volumes.is_empty() {
        return Err(Error::invalid(
            "all of the app's data stays as it is, so there is nothing to restore",
        ));
    }
    Ok((app, notices))
}

/// The place of the wish, or the second place if the app waits because of damage at the first.
fn intact_place(chooser: &Chooser<'_>, app: &AppStatus) -> BackupPlace {
    let is_first_damaged = app
        .app
        .damaged_restore()
        .is_some_and(|mark| mark.place.is_first());
    let has_second = chooser.input.places.contains(&BackupPlace::Second);
    if is_first_damaged && has_second && chooser.wanted_id().is_none() {
        return BackupPlace::Second;
    }
    chooser.wish.place
}

/// Repeats an unfinished restore.
fn repeat(chooser: &Chooser<'_>, spec: RestoreApp) -> Result<RestorePlan, Unplanned> {
    let pick = |listing: &BackupListing| {
        let is_first = |saved: &&Snapshot| {
            let first = spec.snapshots.first();
            first.is_some_and(|first| saved.id.starts_with(&first.snapshot))
        };
        listing.snapshots.iter().find(is_first).cloned().ok_or_else(|| {
            Error::NotFound(
                "the backup of the unfinished restore is gone: see bramble backup ls, and choose another \
                 with --snapshot ID"
                    .to_owned(),
            )
        })
    };
    let found = places::look(chooser, spec.place, pick)?;

    Ok(RestorePlan {
        snapshots: vec![found.backup],
        place: found.place,
        operations: vec![OperationSpec::RestoreApp(spec)],
        notices: found.notices,
        ..RestorePlan::default()
    })
}

fn newer_at_second_place(app: &AppStatus) -> Option<RestoreNotice> {
    let saved = |place| {
        let backups = app.volumes.iter().filter_map(|volume| volume.backup_at(place));
        backups.map(|backup| backup.time).min()
    };
    places::newer_notice(saved(BackupPlace::First), saved(BackupPlace::Second))
}

/// Gives each snapshot of a moment its volume and board. Each notice names a volume that is not restored.
fn assign(
    chooser: &Chooser<'_>,
    app: &AppStatus,
    moment: &Moment,
) -> Result<(Vec<AppSnapshot>, Vec<RestoreNotice>), Unplanned> {
    let mut snapshots = Vec::new();
    let mut notices = Vec::new();
    for snapshot in &moment.snapshots {
        match target(chooser, app, moment, snapshot)? {
            Some(assigned) => snapshots.push(assigned),
            None => notices.push(homeless_notice(snapshot)),
        }
    }
    if snapshots.is_empty() {
        let sentences: Vec<String> = notices.into_iter().map(|notice| notice.text).collect();
        return Err(Error::Conflict(sentences.join("\n")).into());
    }

    for volume in &app.volumes {
        let name = &volume.name;
        let board = volume.boards.first().and_then(|board| chooser.board(board));
        match snapshots.iter_mut().find(|one| one.volume == *name) {
            Some(assigned) => assigned.node = board.map(|node| node.id.clone()).unwrap_or_default(),
            None if volume.is_only_read => {}
            None if name.starts_with('/') && volume.last_backup.is_none() => {}
            None => {
                let text = notice![
                    "The backup does not have ",
                    Notice::volume(name),
                    ", which stays as it is."
                ];
                notices.push(RestoreNotice::about(name, RestoreNoticeKind::NotRestored, text));
            }
        }
    }

    notices.extend(moment.unmounted.iter().map(unmounted_notice));
    Ok((snapshots, notices))
}

/// The volume that gets a snapshot; none if the app has no place for an anonymous volume any more.
fn target(
    chooser: &Chooser<'_>,
    app: &AppStatus,
    moment: &Moment,
    snapshot: &Snapshot,
) -> Result<Option<AppSnapshot>, Unplanned> {
    let board = chooser.board(&snapshot.host);
    let saved = AppSnapshot {
        node: board.map(|node| node.id.clone()).unwrap_or_default(),
        ..passed_over::as_record(snapshot)
    };
    if app.volumes.iter().any(|volume| volume.name == saved.volume) {
        return Ok(Some(saved));
    }

    // Of several replicas' volumes, none is the service's.
    let tag = snapshot.tag(SnapshotTag::Anonymous);
    let has_same_tag = |other: &&Snapshot| other.tag(SnapshotTag::Anonymous) == tag;
    let is_single = moment.snapshots.iter().filter(has_same_tag).count() == 1;

    match tag.and_then(MountPoint::parse) {
        Some(point) if is_single && app.containers.contains(&point.member) => {
            let is_there = |mount: &LocalMount| mount.kind == "volume" && mount.target == point.target;
            in_container(chooser, std::slice::from_ref(&point.member), &saved, is_there)
        }
        Some(point) if is_single => Ok(in_service(chooser, app, saved, point)),
        // Backups of earlier releases have no mount points, so a container must still have the volume.
        _ => in_container(chooser, &app.containers, &saved, |mount| {
            mount.name == saved.volume
        }),
    }
}

/// Restores an anonymous volume into the volume that a service has at that path today, or into a new named
/// volume there.
fn in_service(
    chooser: &Chooser<'_>,
    app: &AppStatus,
    saved: AppSnapshot,
    point: MountPoint,
) -> Option<AppSnapshot> {
    let mut services = chooser.input.services.iter();
    let service = services.find(|one| one.spec.name == point.member && app.services.contains(&one.id))?;
    let source = Some(saved.volume.clone());

    let containers = service.spec.task_template.container_spec.iter();
    let mut mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    let today = mounts.find(|mount| mount.target.as_ref() == Some(&point.target) && !mount.is_anonymous());
    if let Some(mount) = today {
        let is_volume =
            |name: &String| !name.starts_with('/') && app.volumes.iter().any(|one| one.name == *name);
        return Some(AppSnapshot {
            volume: mount.source.clone().filter(is_volume)?,
            source,
            ..saved
        });
    }

    let tasks = chooser.input.tasks.iter();
    let wanted = tasks.filter(|task| task.service_id == service.id && task.is_wanted());
    let mut nodes = wanted
        .filter_map(|task| task.node_id.as_ref())
        .chain([&saved.node]);
    let node = nodes.find(|node| chooser.state_of(node) == Some(NodeState::Ready))?;

    Some(AppSnapshot {
        volume: point.volume_name(),
        mounted: Some(point),
        source,
        node: node.clone(),
        ..saved
    })
}

/// Restores an anonymous volume into the first mount of these standalone containers that `fits`.
fn in_container(
    chooser: &Chooser<'_>,
    containers: &[String],
    saved: &AppSnapshot,
    fits: impl Fn(&LocalMount) -> bool,
) -> Result<Option<AppSnapshot>, Unplanned> {
    for name in containers {
        let Some(container) = chooser.findings.mounts.get(name) else {
            return Err(Unplanned::Needs(Inquiry::Mounts(name.clone())));
        };

        if let Some(mount) = container.mounts.iter().find(|mount| fits(mount)) {
            return Ok(Some(AppSnapshot {
                source: (mount.name != saved.volume).then(|| saved.volume.clone()),
                volume: mount.name.clone(),
                node: container.node.clone(),
                ..saved.clone()
            }));
        }
    }
    Ok(None)
}

pub(super) fn homeless_notice(snapshot: &Snapshot) -> RestoreNotice {
    let name = snapshot.subject();
    let text = format!(
        "An anonymous volume has no place in the app. To get its files: bramble restore --volume {name} \
         --snapshot {} --as NAME",
        snapshot.short_id()
    );
    RestoreNotice::about(name, RestoreNoticeKind::NotRestored, text)
}

fn unmounted_notice(snapshot: &Snapshot) -> RestoreNotice {
    let name = snapshot.subject();
    let text = Notice::volume(name).and(format!(
        " is not among the app's data now, and stays as it is. To take it back too: bramble restore \
         --volume {name} --snapshot {} --replace",
        snapshot.short_id()
    ));
    RestoreNotice::about(name, RestoreNoticeKind::NotRestored, text)
}
