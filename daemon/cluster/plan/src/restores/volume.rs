//! Plans the restore of a volume: which backup, on which board, and in place of which copy.

use super::places::{self, Found};
use super::{Chooser, Inquiry, Unplanned, choice, passed_over, second_attempt};
use management::{
    AppStatus, BackupListing, OperationSpec, Restore, RestoreNotice, RestoreNoticeKind, RestorePlan,
    VolumeWish,
};
use model::errdefs::Error;
use model::{
    AppSnapshot, LocalCopy, LocalVolume, Node, NodeState, Notice, ReplicatedVolume, Snapshot, notice,
};

/// A volume's backup.
struct Chosen<'a> {
    snapshot: Snapshot,
    /// The copy of the local volume that the snapshot was made from.
    copy: Option<&'a LocalCopy>,
    /// The newer backups that are incomplete, unless the user has chosen the snapshot.
    passed_over: Vec<AppSnapshot>,
    /// The notices about later backups with a defect.
    later: Vec<RestoreNotice>,
}

/// Chooses the backup from which single files are read.
pub(super) fn plan_files(chooser: &Chooser<'_>, name: &str) -> Result<RestorePlan, Unplanned> {
    Ok(into_plan(find(chooser, name, false)?))
}

pub(super) fn plan(chooser: &Chooser<'_>, wish: &VolumeWish) -> Result<RestorePlan, Unplanned> {
    // Without other options, the user is restoring for a service that waits for a lost copy.
    let is_for_lost_copy = !wish.replace && wish.new_name.is_none();
    let found = find(chooser, &wish.volume, is_for_lost_copy)?;
    let chosen = &found.backup;
    if wish.replace && chooser.wanted_id().is_none() {
        second_attempt::check(&chooser.input.operations, &chosen.snapshot)?;
    }

    let name = wish.name();
    let (replaced, passed_over) = if name == wish.volume {
        (chosen.copy, chosen.passed_over.clone())
    } else {
        let namesake = chooser.input.local_volume(name);
        (namesake.and_then(LocalVolume::primary), Vec::new())
    };

    let home = replaced.or(chosen.copy);
    let node = board(
        chooser,
        wish,
        home.map_or(&chosen.snapshot.host, |copy| &copy.board),
    )?;
    if let Some(copy) = replaced
        && !wish.replace
        && copy.node != node.id
        && !is_lost(chooser, copy)
    {
        check_removed(chooser, name, copy)?;
    }

    let spec = Restore {
        excluded: model::Exclusions::default(),
        snapshot: chosen.snapshot.id.clone(),
        source: wish.volume.clone(),
        volume: name.to_owned(),
        node: node.id.clone(),
        instead_of: replaced.map(|copy| copy.node.clone()),
        replace: wish.replace,
        partial: wish.partial,
        place: found.place,
        mounted: None,
        undoes: None,
        passed_over,
    };
    let mut plan = RestorePlan {
        board: Some(node.description.hostname.clone()),
        operations: vec![OperationSpec::Restore(spec)],
        ..into_plan(found)
    };

    let mismatches = chooser
        .input
        .apps
        .iter()
        .filter_map(|app| mismatch_notice(app, name));
    plan.notices.extend(mismatches);
    plan.is_partial = plan.has(RestoreNoticeKind::Mismatch);
    Ok(plan)
}

/// The notice if an app mounts the restored volume beside other data.
fn mismatch_notice(app: &AppStatus, name: &str) -> Option<RestoreNotice> {
    let saved = app.volumes.iter().filter(|volume| !volume.is_left_out);
    let mut others: Vec<String> = saved.map(|volume| volume.name.clone()).collect();
    others.remove(others.iter().position(|other| other == name)?);
    if others.is_empty() {
        return None;
    }

    let text = notice![
        Notice::app(&app.app.name),
        " also has ",
        Notice::volumes(&others),
        ", which this restore leaves as it is, and which may not match."
    ];
    Some(RestoreNotice::about(name, RestoreNoticeKind::Mismatch, text))
}

fn into_plan(found: Found<Chosen<'_>>) -> RestorePlan {
    RestorePlan {
        snapshots: vec![found.backup.snapshot],
        place: found.place,
        notices: [found.notices, found.backup.later].concat(),
        ..RestorePlan::default()
    }
}

fn find<'a>(
    chooser: &Chooser<'a>,
    name: &str,
    is_for_lost_copy: bool,
) -> Result<Found<Chosen<'a>>, Unplanned> {
    let pick = |listing: &BackupListing| match chooser.wanted_id() {
        Some(id) => pick_by_id(chooser, &listing.snapshots, name, id),
        None => pick_last(chooser, &listing.candidates(), name, is_for_lost_copy),
    };
    let mut found = places::search(chooser, chooser.wish.place, pick)?;

    let snapshot = &found.backup.snapshot;
    if chooser.wanted_id().is_none() && found.place.is_first() && !snapshot.twin {
        let local = chooser.input.local_volume(name);
        let replicated = chooser.input.replicated_volume(name);
        let second = local.and_then(|volume| volume.second_backup.as_ref());
        let second = second.or(replicated.and_then(|volume| volume.second_backup.as_ref()));

        let newer = places::newer_notice(Some(snapshot.timestamp()), second.map(|backup| backup.time));
        found.notices.extend(newer);
    }
    Ok(found)
}

/// The copies of a local volume that have data, the primary copy first.
fn copies(volume: Option<&LocalVolume>) -> impl Iterator<Item = &LocalCopy> {
    let primary = volume.and_then(LocalVolume::primary);
    let all = volume.into_iter().flat_map(|volume| &volume.copies);
    primary.into_iter().chain(all).filter(|copy| copy.has_data())
}

fn pick_by_id<'a>(
    chooser: &Chooser<'a>,
    all: &[Snapshot],
    name: &str,
    id: &str,
) -> Result<Chosen<'a>, Error> {
    let snapshot = choice::by_id(all, name, id)?;
    let volume = chooser.input.local_volume(name);
    let saved = copies(volume).find(|copy| copy.board == snapshot.host);

    Ok(Chosen {
        snapshot: snapshot.clone(),
        copy: saved.or(volume.and_then(LocalVolume::primary)),
        passed_over: Vec::new(),
        later: later_defects(snapshot, all),
    })
}

fn pick_last<'a>(
    chooser: &Chooser<'a>,
    all: &[Snapshot],
    name: &str,
    is_for_lost_copy: bool,
) -> Result<Chosen<'a>, Error> {
    let volume = chooser.input.local_volume(name);
    let primary = volume.and_then(LocalVolume::primary);

    // The lost copy may be a twin.
    let is_awaited = |copy: &&LocalCopy| {
        is_for_lost_copy && is_lost(chooser, copy) && (!copy.users.is_empty() || primary == Some(copy))
    };
    let copy = copies(volume).find(is_awaited).or(primary);

    let snapshot = choice::last(all, name, volume.zip(copy))?;
    if let Some((volume, copy)) = volume.zip(copy) {
        choice::check_certain(snapshot, all, volume, copy)?;
    }

    Ok(Chosen {
        snapshot: snapshot.clone(),
        copy,
        passed_over: passed_over::incomplete_after(snapshot, all),
        later: later_defects(snapshot, all),
    })
}

/// Offers the later backups of the same copy that have a defect: they may have newer files.
fn later_defects(chosen: &Snapshot, all: &[Snapshot]) -> Vec<RestoreNotice> {
    let notice = |later: &Snapshot| {
        let text = format!(
            "A later backup, from {}, is {}. To use it anyway, pass --snapshot {}",
            later.time,
            later.defect()?,
            later.short_id()
        );
        Some(RestoreNotice::about(
            later.subject(),
            RestoreNoticeKind::PassedOver,
            text,
        ))
    };

    all.iter()
        .filter(|one| passed_over::is_same_copy(one, chosen))
        .skip_while(|one| one.id != chosen.id)
        .skip(1)
        .filter_map(notice)
        .collect()
}

fn is_lost(chooser: &Chooser<'_>, copy: &LocalCopy) -> bool {
    copy.is_unavailable() || chooser.is_gone(&copy.node)
}

/// Refuses to make a twin of a copy that another board still has.
fn check_removed(chooser: &Chooser<'_>, name: &str, copy: &LocalCopy) -> Result<(), Unplanned> {
    let exists = match chooser.findings.volumes.get(name) {
        _ if name.starts_with('/') => true,
        Some(exists) => *exists,
        None => return Err(Unplanned::Needs(Inquiry::Volume(name.to_owned()))),
    };
    if !exists {
        return Ok(());
    }

    Err(Unplanned::Refused(Error::Conflict(format!(
        "volume {name} already exists on {}: restore the backup under another name (--as NAME), or in its \
         place (--replace)",
        copy.board
    ))))
}

/// The board for the restored volume. `home` is the board that has or had the volume.
fn board<'a>(chooser: &Chooser<'a>, wish: &VolumeWish, home: &str) -> Result<&'a Node, Error> {
    if let Some(volume) = chooser.input.replicated_volume(wish.name()) {
        return writer(chooser, wish, volume);
    }
    if let Some(board) = &wish.board {
        let node = chooser.board(board);
        return node.ok_or_else(|| Error::NotFound(format!("the cluster has no board {board}")));
    }

    let fallback = || chooser.board(wish.fallback_board.as_ref()?);
    let Some(node) = chooser.board(home).or_else(fallback) else {
        return Err(Error::NotFound(format!(
            "{home} is no longer in the cluster: choose a board with --board BOARD"
        )));
    };

    // If the board is lost, waiting for it is pointless.
    if node.status.state == NodeState::Down {
        return Err(Error::Conflict(format!(
            "the volume would be restored on {}, which does not answer: try again when that board is up. If \
             it is lost, choose another board with --board BOARD",
            node.description.hostname
        )));
    }
    Ok(node)
}

/// The board that has a replicated volume open. Any other board would get a local volume of the same name.
fn writer<'a>(
    chooser: &Chooser<'a>,
    wish: &VolumeWish,
    volume: &ReplicatedVolume,
) -> Result<&'a Node, Error> {
    let name = &volume.spec.name;
    if !wish.replace {
        return Err(Error::Conflict(format!(
            "volume {name} already exists: restore the backup under another name (--as NAME), or in its \
             place (--replace)"
        )));
    }

    let Some(node) = volume.writer.as_ref().and_then(|writer| chooser.node(writer)) else {
        return Err(Error::Conflict(format!(
            "{name} is a replicated volume, which is closed while no container uses it. Create a container \
             (docker create --name hold -v {name}:/data busybox), try again, and then remove the container \
             (docker rm hold)"
        )));
    };

    let board = &node.description.hostname;
    if wish.board.as_ref().is_some_and(|asked| asked != board) {
        return Err(Error::Conflict(format!(
            "{name} is a replicated volume and is open on {board}: omit --board"
        )));
    }
    Ok(node)
}
