//! Plans the restore of replicated volumes whose copies are all lost. The lost volumes of an app come from one
//! moment, and return in one operation.

use super::places::{self, Found};
use super::{Chooser, ReportedVolume, Unplanned, choice, moment, passed_over};
use management::{
    AppStatus, BackupListing, LostWish, OperationSpec, RestoreLost, RestoreNotice, RestoreNoticeKind,
    RestorePlan,
};
use model::errdefs::Error;
use model::{
    AppSnapshot, NodeId, NodeState, Notice, ReplicatedVolume, Snapshot, SnapshotTag, connected_groups,
    first_names, is_being_filled, notice,
};
use std::collections::BTreeSet;

/// Lost volumes that belong together: those of an app, and of the apps that share a volume with that app.
struct Group<'a> {
    lost: Vec<&'a ReplicatedVolume>,
    apps: Vec<&'a AppStatus>,
}

impl Group<'_> {
    fn names(&self) -> Vec<String> {
        self.lost.iter().map(|volume| volume.spec.name.clone()).collect()
    }
}

/// The snapshots for a group. A volume without any backup has none.
struct Chosen {
    /// Each snapshot, with the newer snapshots that it passes over.
    snapshots: Vec<(Snapshot, Vec<AppSnapshot>)>,
    is_one_moment: bool,
}

pub(super) fn plan(chooser: &Chooser<'_>, wish: &LostWish) -> Result<RestorePlan, Unplanned> {
    let mut lost = lost(chooser)?;
    for skipped in &wish.without {
        let Some(at) = lost.iter().position(|volume| volume.spec.name == *skipped) else {
            return Err(not_lost(skipped).into());
        };
        lost.remove(at);
    }
    if lost.is_empty() && !wish.without.is_empty() {
        return Err(Error::invalid("all lost volumes are skipped, so nothing was restored").into());
    }

    let only = wish.volume.as_deref();
    let mut groups = groups(chooser, lost);
    if let Some(name) = only {
        groups.retain(|group| group.lost.iter().any(|volume| volume.spec.name == name));
        if groups.is_empty() {
            return Err(not_lost(name).into());
        }
    } else if chooser.wanted_id().is_some() {
        return Err(Error::invalid("a snapshot can only be chosen for a named volume").into());
    }

    let mut plan = RestorePlan::default();
    let mut refusal = None;
    for group in &groups {
        match find(chooser, group, only) {
            Ok(found) => add(chooser, &mut plan, group, found),
            Err(Unplanned::Refused(error)) => {
                let names = group.names();
                plan.notices
                    .extend(names.iter().map(|name| waiting_notice(name, &error.to_string())));
                refusal = refusal.or(Some(error));
            }
            Err(inquiry) => return Err(inquiry),
        }
    }

    match refusal {
        Some(error) if plan.operations.is_empty() => {
            Err(Error::from_status(error.status(), format!("nothing was restored: {error}")).into())
        }
        _ => Ok(plan),
    }
}

fn not_lost(name: &str) -> Error {
    Error::Conflict(format!(
        "{name} is no replicated volume whose copies are all lost: see docker volume inspect {name}"
    ))
}

/// The volumes whose data is only on boards that are down or removed.
fn lost<'a>(chooser: &Chooser<'a>) -> Result<Vec<&'a ReplicatedVolume>, Error> {
    let all = &chooser.input.replicated_volumes;
    let mut copies = all.iter().flat_map(|reported| &reported.volume.copies);
    if copies.any(|copy| chooser.state_of(&copy.node) == Some(NodeState::Unknown)) {
        return Err(Error::Conflict(
            "the managers have just started and are still waiting for the boards: try again in 30 seconds"
                .to_owned(),
        ));
    }

    let is_lost = |ReportedVolume { volume, reports }: &&ReportedVolume| {
        let report = |id: &NodeId| {
            let own = reports.iter().find(|(node, _)| node == id);
            own.map(|(_, report)| report)
        };
        !is_being_filled(&volume.spec.name) && volume.is_lost(|id| chooser.is_gone(id), report)
    };
    Ok(all
        .iter()
        .filter(is_lost)
        .map(|reported| &reported.volume)
        .collect())
}

fn groups<'a>(chooser: &Chooser<'a>, mut lost: Vec<&'a ReplicatedVolume>) -> Vec<Group<'a>> {
    let mounts = |app: &AppStatus, name: &str| app.volumes.iter().any(|volume| volume.name == name);
    let share_a_volume = |one: &&AppStatus, other: &&AppStatus| {
        let mut saved = one.volumes.iter().filter(|volume| !volume.is_left_out);
        saved.any(|volume| mounts(other, &volume.name))
    };

    let mut groups = Vec::new();
    for apps in connected_groups(chooser.input.apps.iter().collect(), share_a_volume) {
        let is_mounted =
            |volume: &mut &ReplicatedVolume| apps.iter().any(|app| mounts(app, &volume.spec.name));
        let own: Vec<&ReplicatedVolume> = lost.extract_if(.., is_mounted).collect();
        if !own.is_empty() {
            groups.push(Group { lost: own, apps });
        }
    }

    // The owner may have removed an app, to deploy it again after the restore.
    let were_saved_together = |one: &&ReplicatedVolume, other: &&ReplicatedVolume| {
        !former_apps(chooser, one).is_disjoint(&former_apps(chooser, other))
    };
    for lost in connected_groups(lost, were_saved_together) {
        let apps = Vec::new();
        groups.push(Group { lost, apps });
    }
    groups
}

/// The apps that used a volume at its last backup, as far as the places have been listed.
fn former_apps<'a>(chooser: &Chooser<'a>, volume: &ReplicatedVolume) -> BTreeSet<&'a str> {
    let listings = chooser.findings.listings.values().flatten();
    let is_own = |snapshot: &&Snapshot| snapshot.volume() == Some(&volume.spec.name);
    let last = listings.filter_map(|listing| listing.snapshots.iter().rfind(is_own));
    last.flat_map(|snapshot| snapshot.values(SnapshotTag::App))
        .collect()
}

/// Prefers a whole moment at either place to snapshots that don't match.
fn find(chooser: &Chooser<'_>, group: &Group<'_>, only: Option<&str>) -> Result<Found<Chosen>, Unplanned> {
    let place = chooser.wish.place;
    let names = group.names();
    if let Some((name, id)) = only.zip(chooser.wanted_id()) {
        return places::search(chooser, place, |listing| pick_by_id(listing, &names, name, id));
    }

    match places::search(chooser, place, |listing| pick_moment(listing, &names)) {
        Err(Unplanned::Refused(_)) => places::search(chooser, place, |listing| pick_each(listing, &names)),
        found => found,
    }
}

/// The volumes that have any backup.
fn saved(all: &[Snapshot], names: &[String]) -> Vec<String> {
    let is_saved = |name: &&String| all.iter().any(|snapshot| snapshot.volume() == Some(name));
    names.iter().filter(is_saved).cloned().collect()
}

fn with_newer(snapshots: Vec<&Snapshot>, all: &[Snapshot]) -> Vec<(Snapshot, Vec<AppSnapshot>)> {
    let pair = |snapshot: &Snapshot| (snapshot.clone(), passed_over::newer_than(snapshot, all));
    snapshots.into_iter().map(pair).collect()
}

fn pick_moment(listing: &BackupListing, names: &[String]) -> Result<Chosen, Error> {
    let all = listing.candidates();
    let Some(snapshots) = moment::last_whole(&all, &saved(&all, names)) else {
        let names = first_names(names);
        return Err(Error::NotFound(format!(
            "there is no complete backup of {names} at one moment"
        )));
    };

    Ok(Chosen {
        snapshots: with_newer(snapshots, &all),
        is_one_moment: true,
    })
}

/// Takes each volume's last backup by itself.
fn pick_each(listing: &BackupListing, names: &[String]) -> Result<Chosen, Error> {
    let all = listing.candidates();
    let found = names.iter().map(|name| choice::last(&all, name, None));
    found.clone().reduce(Result::or).transpose()?;

    let snapshots: Vec<&Snapshot> = found.flatten().collect();
    Ok(Chosen {
        is_one_moment: snapshots.len() == 1,
        snapshots: with_newer(snapshots, &all),
    })
}

/// Takes the user's snapshot of one volume, and the other volumes from the same moment.
fn pick_by_id(listing: &BackupListing, names: &[String], name: &str, id: &str) -> Result<Chosen, Error> {
    let all = &listing.snapshots;
    let wanted = choice::by_id(all, name, id)?;
    let moment = wanted.tag(SnapshotTag::Moment);
    let names = saved(all, names);

    let mut snapshots = vec![wanted];
    let mut is_one_moment = true;
    for other in names.iter().filter(|other| *other != name) {
        let is_match = |one: &&Snapshot| {
            let is_of_moment = moment.is_some() && one.tag(SnapshotTag::Moment) == moment;
            is_of_moment && one.volume() == Some(other) && !one.twin
        };

        if let Some(snapshot) = all.iter().find(is_match) {
            snapshots.push(snapshot);
        } else if moment::last_whole(all, &names).is_some() {
            return Err(Error::Conflict(format!(
                "{other} is lost too, and has no backup of that moment: choose another backup of \
                 {name}"
            )));
        } else {
            snapshots.push(choice::last(all, other, None)?);
            is_one_moment = false;
        }
    }

    let pair = |snapshot: &Snapshot| (snapshot.clone(), passed_over::incomplete_after(snapshot, all));
    Ok(Chosen {
        snapshots: snapshots.into_iter().map(pair).collect(),
        is_one_moment,
    })
}

/// Adds a group's operation and notices to the plan.
fn add(chooser: &Chooser<'_>, plan: &mut RestorePlan, group: &Group<'_>, found: Found<Chosen>) {
    if plan.snapshots.is_empty() {
        plan.place = found.place;
    }

    let mut notices = found.notices;
    let mut restores = Vec::new();
    for volume in &group.lost {
        let name = &volume.spec.name;
        let mut chosen = found.backup.snapshots.iter();
        let Some((snapshot, newer)) = chosen.find(|(snapshot, _)| snapshot.volume() == Some(name)) else {
            notices.push(waiting_notice(name, "it has no backup"));
            continue;
        };

        notices.extend(passed_over::notices(newer));
        plan.snapshots.push(snapshot.clone());
        restores.push(RestoreLost {
            volume: name.clone(),
            lost: volume.id.clone(),
            snapshot: snapshot.id.clone(),
            place: found.place,
            passed_over: newer.clone(),
            ..RestoreLost::default()
        });
    }

    let mismatches = mismatch_notices(group, found.backup.is_one_moment);
    plan.is_partial |= !mismatches.is_empty();
    notices.extend(mismatches);
    notices.extend(newer_files_notices(chooser, &group.lost));
    for notice in notices {
        if !plan.notices.contains(&notice) {
            plan.notices.push(notice);
        }
    }

    // A manager of the previous release knows only restores of single volumes.
    if chooser.input.accepts_facts && restores.len() > 1 {
        let others = restores.split_off(1);
        restores[0].others = others;
    }
    plan.operations
        .extend(restores.into_iter().map(OperationSpec::RestoreLost));
}

fn waiting_notice(name: &str, reason: &str) -> RestoreNotice {
    let text = notice![Notice::volume(name), " keeps waiting for its boards: ", reason];
    RestoreNotice::about(name, RestoreNoticeKind::NotRestored, text)
}

/// Names the data of a group's apps that will not be of the restored moment.
fn mismatch_notices(group: &Group<'_>, is_one_moment: bool) -> Vec<RestoreNotice> {
    let names = group.names();
    let mut sentences = Vec::new();
    if !is_one_moment {
        sentences.push(notice![
            "No complete backup has ",
            Notice::volumes(&names),
            " at one moment. Each comes from its own last backup, and they may not match."
        ]);
    }

    let volumes = group.apps.iter().flat_map(|app| &app.volumes);
    let others = volumes.filter(|volume| !volume.is_left_out && !names.contains(&volume.name));
    let others: BTreeSet<String> = others.map(|volume| volume.name.clone()).collect();
    if !others.is_empty() {
        sentences.push(notice![
            "The data in ",
            Notice::volumes(&Vec::from_iter(others)),
            " is not restored, and may not match."
        ]);
    }

    let notice = |text| RestoreNotice::new(RestoreNoticeKind::Mismatch, text);
    sentences.into_iter().map(notice).collect()
}

/// Warns of boards that may have newer data than the backups: managers cannot tell a lost board from a board
/// that is switched off.
fn newer_files_notices(chooser: &Chooser<'_>, lost: &[&ReplicatedVolume]) -> Vec<RestoreNotice> {
    let copies = lost.iter().flat_map(|volume| &volume.copies);
    let holders = copies
        .filter(|copy| !copy.has_nothing(None))
        .filter_map(|copy| chooser.node(&copy.node));

    let mut silent = BTreeSet::new();
    for node in holders.filter(|node| node.status.state == NodeState::Down) {
        // If another node has this name, the board has a new card.
        let name = node.description.hostname.as_str();
        if chooser.board(name).is_some_and(|meant| meant.id == node.id) {
            silent.insert(name);
        }
    }

    let mut sentences = Vec::new();
    if !silent.is_empty() {
        sentences.push(format!(
            "Offline boards may have newer files: {}. If one of them can be switched on or repaired, do that \
             instead. After the restore, its files are only kept on that board, for you to copy by hand.",
            Vec::from_iter(silent).join(", ")
        ));
    }
    if lost.iter().any(|volume| volume.forked.is_some()) {
        sentences.push(
            "The managers resumed from an earlier state. Other boards may have kept newer files: docker info \
             on those boards lists them."
                .to_owned(),
        );
    }

    let notice = |text| RestoreNotice::new(RestoreNoticeKind::NewerFiles, text);
    sentences.into_iter().map(notice).collect()
}
