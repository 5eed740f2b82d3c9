//! Plans the return of an app that was removed: its volumes, and then its deployment. If the cluster has
//! forgotten the app, its compose file and secrets come from a backup of the whole cluster.

use super::moment::{self, Moment};
use super::{Chooser, Unplanned, app, places, to_the_second, volume};
use management::{
    AppRecall, BackupListing, RestoreNotice, RestoreNoticeKind, RestorePlan, RestoreSubject, RestoreWish,
    VolumeWish,
};
use model::errdefs::Error;
use model::{CLUSTER_PATH, NodeState, Notice, Snapshot, SnapshotTag, is_anonymous_name, notice};

/// False without backups, and while a manager of the previous release may lead.
pub(super) fn is_possible(chooser: &Chooser<'_>) -> bool {
    chooser.input.accepts_facts && !chooser.input.places.is_empty()
}

pub(super) fn plan(chooser: &Chooser<'_>, name: &str) -> Result<RestorePlan, Unplanned> {
    let found = places::search(chooser, chooser.wish.place, |listing| {
        let moment = choose_moment(listing, name, chooser.wanted_id())?;
        let states = moment
            .snapshots
            .first()
            .map(|saved| nearest_states(listing, saved));
        Ok((moment, states.unwrap_or_default()))
    })?;
    let (moment, states) = found.backup;

    let mut plan = RestorePlan {
        place: found.place,
        redeploy: Some(name.to_owned()),
        notices: found.notices,
        ..RestorePlan::default()
    };
    for snapshot in &moment.snapshots {
        add_volume(chooser, &mut plan, snapshot)?;
    }

    let Some(first) = plan.snapshots.first() else {
        return Err(Error::Conflict(plan.sentences().join("\n")).into());
    };
    if chooser.input.installed.contains_key(name) {
        plan.notices.extend(secrets_notice(chooser, name, first));
        return Ok(plan);
    }

    let Some(nearest) = states.first() else {
        return Err(Error::NotFound(format!(
            "{name} was removed, and no backup of the whole cluster has its compose file: deploy it first"
        ))
        .into());
    };

    let time = first.timestamp();
    let text = format!(
        "Its compose file and secrets come from the nearest backup of the whole cluster that has the app; the \
         nearest is of {}. A password that was changed between that time and the data's has to be set again.",
        to_the_second(nearest.timestamp())
    );
    plan.notices
        .push(RestoreNotice::new(RestoreNoticeKind::OtherSecrets, text));

    plan.recall = Some(AppRecall {
        app: name.to_owned(),
        time,
        place: plan.place,
        states: states.into_iter().map(|state| state.id).collect(),
    });
    Ok(plan)
}

/// The snapshots' tags tell which volumes the app had.
fn choose_moment(listing: &BackupListing, name: &str, id: Option<&str>) -> Result<Moment, Error> {
    let is_own = |one: &&Snapshot| {
        !one.twin && one.volume().is_some() && one.values(SnapshotTag::App).any(|app| app == name)
    };
    let own: Vec<&Snapshot> = listing.snapshots.iter().filter(is_own).collect();

    let last = own
        .iter()
        .rfind(|one| id.map_or(one.is_whole(), |id| one.has_id(id)));
    let last = last.ok_or_else(|| {
        Error::NotFound(format!(
            "app {name} not found, also not in the backups: see bramble app ls"
        ))
    })?;

    let of_moment = own
        .iter()
        .filter(|one| one.tag(SnapshotTag::Moment) == last.tag(SnapshotTag::Moment));
    let named = of_moment
        .filter_map(|one| one.volume())
        .filter(|name| !is_anonymous_name(name));
    moment::choose(listing, name, &Vec::from_iter(named.map(str::to_owned)), id)
}

/// The backups of the whole cluster that are nearest in time to a snapshot.
fn nearest_states(listing: &BackupListing, saved: &Snapshot) -> Vec<Snapshot> {
    let mut states = listing.candidates();
    states.retain(|one| one.path == CLUSTER_PATH && one.is_whole());
    states.sort_by_key(|one| one.timestamp().duration_since(saved.timestamp()).abs());
    states.truncate(AppRecall::MAX_STATES);
    states
}

/// Adds the restore of one volume, or the reason why the volume stays as it is.
fn add_volume(chooser: &Chooser<'_>, plan: &mut RestorePlan, snapshot: &Snapshot) -> Result<(), Unplanned> {
    let (input, name) = (chooser.input, snapshot.subject());
    if is_anonymous_name(name) {
        plan.is_partial = true;
        plan.notices.push(app::homeless_notice(snapshot));
        return Ok(());
    }

    let mut mounted = input.apps.iter().flat_map(|app| {
        let has_members = !app.services.is_empty() || !app.container_services.is_empty();
        app.volumes.iter().filter(move |_| has_members)
    });
    let reason = if mounted.any(|volume| volume.name == name) {
        Some(", which another app uses,")
    } else if input.replicated_volume(name).is_some() {
        Some(", which is a replicated volume,")
    } else {
        chooser
            .wish
            .without
            .iter()
            .any(|spared| spared == name)
            .then_some("")
    };
    if let Some(reason) = reason {
        let text = notice![Notice::volume(name), reason, " stays as it is."];
        plan.is_partial = true;
        plan.notices
            .push(RestoreNotice::about(name, RestoreNoticeKind::NotRestored, text));
        return Ok(());
    }

    let ready = input
        .nodes
        .iter()
        .find(|node| node.status.state == NodeState::Ready);
    let wanted = VolumeWish {
        volume: name.to_owned(),
        replace: name.starts_with('/') || input.local_volume(name).is_some(),
        fallback_board: ready.map(|node| node.description.hostname.clone()),
        ..VolumeWish::default()
    };
    let wish = RestoreWish {
        snapshot: Some(snapshot.id.clone()),
        place: plan.place,
        ..RestoreSubject::Volume(wanted.clone()).into()
    };

    let mut own = volume::plan(
        &Chooser {
            wish: &wish,
            ..*chooser
        },
        &wanted,
    )?;
    plan.snapshots.append(&mut own.snapshots);
    plan.operations.append(&mut own.operations);
    Ok(())
}

/// The warning if an app was installed anew after a backup. Ready apps make up a password at each installation.
pub(super) fn secrets_notice(chooser: &Chooser<'_>, name: &str, saved: &Snapshot) -> Option<RestoreNotice> {
    let installed = (*chooser.input.installed.get(name)?)?;
    if installed.as_second() <= saved.timestamp().as_second() {
        return None;
    }

    let text = notice![
        "This backup is from an earlier installation of ",
        Notice::app(name),
        format!(
            ", whose passwords and other secrets may differ. To get those too, run bramble app rm {name} \
             --forget first, and then bramble restore --app {name}."
        )
    ];
    Some(RestoreNotice::new(RestoreNoticeKind::OtherSecrets, text))
}
