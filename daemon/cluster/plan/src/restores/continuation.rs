//! Plans how an app continues on another board, after the loss of the board that had its local volumes.
//!
//! The store records each volume's last backup, and the app's status offers those. The repository decides
//! whether they are still whole.

use super::{Chooser, Unplanned, moment, passed_over, places, to_the_minute};
use management::{
    AppStatus, ContinueWish, Operation, OperationSpec, RecoverApp, RecoveryOffer, RestoreNotice,
    RestoreNoticeKind, RestorePlan,
};
use model::errdefs::Error;
use model::{AppSnapshot, BackupPlace, Notice, Snapshot, notice};
use std::sync::Arc;

pub(super) fn plan(chooser: &Chooser<'_>, wish: &ContinueWish) -> Result<RestorePlan, Unplanned> {
    let mut status = chooser.app(&wish.app)?.clone();
    let offer = choose_offer(&status, wish, chooser.wish.place)?;

    let offered = offer.as_ref().map(RecoveryOffer::snapshots);
    let mut spec = RecoverApp {
        app: wish.app.clone(),
        to: wish.to.clone(),
        snapshots: wish.snapshots.clone().or(offered).unwrap_or_default(),
        ..RecoverApp::default()
    };
    let mut plan = RestorePlan::default();

    // Without an offer, the start of the operation is refused with the reason.
    if let Some(offer) = offer {
        plan.place = offer.place;
        check_snapshots(chooser, &offer, &mut status, &mut spec, &mut plan)?;
        plan.notices.splice(..0, loss_notices(&status, offer.place));
    }

    plan.operations.push(OperationSpec::RecoverApp(spec));
    Ok(plan)
}

fn choose_offer(
    status: &AppStatus,
    wish: &ContinueWish,
    place: BackupPlace,
) -> Result<Option<RecoveryOffer>, Error> {
    let offers = status.recovery_offers();
    if let Some(seen) = &wish.snapshots {
        return Ok(offers.into_iter().find(|offer| offer.snapshots() == *seen));
    }

    let fits = |offer: &&RecoveryOffer| place.is_first() || offer.place == place || offer.backups.is_empty();
    let offer = offers.iter().find(fits).cloned();
    if offer.is_none() && !offers.is_empty() {
        return Err(Error::Conflict(format!(
            "the second place is away, or lacks a backup of {}: omit --second",
            wish.app
        )));
    }
    Ok(offer)
}

/// Looks the offer's snapshots up, and lets an earlier moment stand in if one of them is not whole.
fn check_snapshots(
    chooser: &Chooser<'_>,
    offer: &RecoveryOffer,
    status: &mut AppStatus,
    spec: &mut RecoverApp,
    plan: &mut RestorePlan,
) -> Result<(), Unplanned> {
    let records = records(status, offer);
    if records.is_empty() {
        return Ok(());
    }

    let found = places::look(chooser, offer.place, |listing| Ok(listing.candidates()));
    let found = found.map_err(|unplanned| with_other_place(chooser, status, spec, offer, unplanned))?;
    let all = found.backup;
    plan.notices = found.notices;

    let substitutes = substitutes(chooser, spec, &records, &all);
    if !substitutes.is_empty() {
        let text = notice![
            "The last backup of ",
            Notice::app(&spec.app),
            " is damaged or missing, so an earlier backup stands in."
        ];
        plan.notices
            .push(RestoreNotice::new(RestoreNoticeKind::Defect, text));
    }

    for Record { volume, snapshot, .. } in &records {
        if let Some(substitute) = substitutes.iter().find(|one| one.volume() == Some(volume)) {
            spec.substitutes.push(passed_over::as_record(substitute));
            backdate(status, offer.place, substitute);
            plan.snapshots.push(Snapshot::clone(substitute));
            continue;
        }

        if !substitutes.is_empty() {
            let text = notice![
                "That backup lacks ",
                Notice::volume(volume),
                ", which comes from its last backup, and may not match."
            ];
            plan.notices
                .push(RestoreNotice::about(volume, RestoreNoticeKind::Mismatch, text));
            plan.is_partial = true;
        }
        if let Some(recorded) = all.iter().find(|one| one.id == *snapshot) {
            plan.snapshots.push(recorded.clone());
        } else {
            let text = notice![
                "The last backup of ",
                Notice::volume(volume),
                " is missing: see bramble backup ls."
            ];
            plan.notices
                .push(RestoreNotice::about(volume, RestoreNoticeKind::Defect, text));
        }
    }

    let newer = plan
        .snapshots
        .iter()
        .flat_map(|one| passed_over::newer_than(one, &all));
    spec.passed_over = newer.collect();
    plan.notices.extend(passed_over::notices(&spec.passed_over));
    Ok(())
}

/// A lost volume's last backup, as the store has it.
struct Record {
    volume: String,
    snapshot: String,
    is_anonymous: bool,
}

fn records(status: &AppStatus, offer: &RecoveryOffer) -> Vec<Record> {
    let named = offer.backups.iter().map(|(name, backup)| Record {
        volume: name.clone(),
        snapshot: backup.snapshot.clone(),
        is_anonymous: false,
    });

    let anonymous = status.anonymous_volumes.iter().map(|one| &one.volume);
    let anonymous = anonymous.filter(|volume| volume.is_lost).filter_map(|volume| {
        Some(Record {
            volume: volume.name.clone(),
            snapshot: volume.backup_at(offer.place)?.snapshot.clone(),
            is_anonymous: true,
        })
    });
    named.chain(anonymous).collect()
}

/// The snapshots of an earlier moment that stand in for the recorded snapshots; empty if those will do.
fn substitutes<'s>(
    chooser: &Chooser<'_>,
    spec: &RecoverApp,
    records: &[Record],
    all: &'s [Snapshot],
) -> Vec<&'s Snapshot> {
    let whole = |id: &str| all.iter().find(|one| one.id == id && one.is_whole());
    let names = |records: &[&Record]| Vec::from_iter(records.iter().map(|record| record.volume.clone()));
    if !chooser.input.accepts_facts {
        return Vec::new();
    }

    // A failed attempt has restored some volumes from its substitutes, so the rest must come from those too.
    if let Some((_, earlier)) = unfinished_substitution(&chooser.input.operations, &spec.app)
        && spec.snapshots.iter().all(|id| earlier.snapshots.contains(id))
    {
        let is_lost = |one: &&AppSnapshot| records.iter().any(|record| record.volume == one.volume);
        let rest = earlier.substitutes.iter().filter(is_lost);
        if let Some(rest) = rest.map(|one| whole(&one.snapshot)).collect() {
            return rest;
        }
    }

    // An earlier moment may have had other anonymous volumes, so the named volumes are tried alone too.
    let with_anonymous = Vec::from_iter(records);
    let named = Vec::from_iter(records.iter().filter(|record| !record.is_anonymous));
    [with_anonymous, named]
        .iter()
        .filter(|records| records.iter().any(|record| whole(&record.snapshot).is_none()))
        .find_map(|records| moment::last_whole(all, &names(records)))
        .unwrap_or_default()
}

/// An app's last continuation, if that had substitutes and was not completed.
pub(crate) fn unfinished_substitution<'a>(
    operations: impl IntoIterator<Item = &'a Arc<Operation>>,
    app: &str,
) -> Option<(&'a Operation, &'a RecoverApp)> {
    let attempts = operations
        .into_iter()
        .filter_map(|operation| match &operation.spec {
            OperationSpec::RecoverApp(spec) if spec.app == app => Some((&**operation, spec)),
            _ => None,
        });

    let (last, spec) = attempts.max_by_key(|(operation, _)| operation.meta.created_at)?;
    (!last.status.state.is_committed() && !spec.substitutes.is_empty()).then_some((last, spec))
}

/// Adds the way to the second place to the error of a first place that can't be read.
fn with_other_place(
    chooser: &Chooser<'_>,
    status: &AppStatus,
    spec: &RecoverApp,
    offer: &RecoveryOffer,
    unplanned: Unplanned,
) -> Unplanned {
    let has_other = offer.place.is_first() && status.recovery_offers().len() > 1;
    match (unplanned, chooser.node(&spec.to)) {
        (Unplanned::Refused(error), Some(to)) if has_other => Unplanned::Refused(Error::Invalid(format!(
            "{error}. The second place has backups too: bramble app continue {} {} --second",
            spec.app, to.description.hostname
        ))),
        (unplanned, _) => unplanned,
    }
}

/// Gives a volume's record the time of a substitute, so that the notices name what is really lost.
fn backdate(status: &mut AppStatus, place: BackupPlace, substitute: &Snapshot) {
    let anonymous = status.anonymous_volumes.iter_mut().map(|one| &mut one.volume);
    let mut volumes = status.volumes.iter_mut().chain(anonymous);
    let Some(volume) = volumes.find(|volume| substitute.volume() == Some(&volume.name)) else {
        return;
    };

    let record = match place {
        BackupPlace::First => &mut volume.last_backup,
        BackupPlace::Second => &mut volume.second_backup,
    };
    if let Some(record) = record {
        record.time = substitute.timestamp();
    }
}

fn loss_notices(status: &AppStatus, place: BackupPlace) -> Vec<RestoreNotice> {
    let offers = status.recovery_offers();
    let offer = offers.iter().find(|offer| offer.place == place);
    let sentences = offer.map(|offer| status.recovery_loss(offer, &to_the_minute));

    let notice = |text| RestoreNotice::new(RestoreNoticeKind::Discarded, text);
    sentences.into_iter().flatten().map(notice).collect()
}
