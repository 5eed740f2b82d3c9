//! Turns a step into the request for its backup job.

use controlapi::ClusterView;
use management::{BackupScope, BackupStep, Operation, OperationSpec, Save, StepRepository};
use model::settings::backup::{REPOSITORY, SCHEDULE, key_and_access};
use model::{BackupPlace, ClusterMark, Hidden, Keep, OperationId, SnapshotTag};
use server::Error;
use server::backend::backups::{BackupAction, BackupRequest};

/// The repository of a step, with its secrets.
pub(crate) fn repository_of(
    cluster: &ClusterView,
    operation: &Operation,
    step: &BackupStep,
) -> Result<StepRepository, Error> {
    let view = &cluster.view;
    let place = match step {
        BackupStep::Check { place, .. } | BackupStep::Relocate { place, .. } => *place,
        _ => operation.spec.backup_place(),
    };
    let at = |place| {
        let secret = view.backup_place(place)?;
        let (key, access) = key_and_access(&secret.spec).unwrap_or_default();
        Some(StepRepository {
            location: Hidden::new(REPOSITORY.get(&secret.spec).unwrap_or_default()),
            key: Hidden::new(key),
            access: Hidden::new(access),
            tags: Vec::new(),
            spare: None,
        })
    };
    let own = at(place).ok_or_else(|| Error::NotFound("backups are no longer set up".to_owned()))?;

    let is_restore = matches!(
        step,
        BackupStep::Restore { .. } | BackupStep::Stage(_) | BackupStep::PutBack(_)
    );
    let other = BackupPlace::ALL
        .into_iter()
        .find(|other| is_restore && *other != place);

    let mark = view.cluster().map(|cluster| ClusterMark::of(cluster));
    let reason = match &operation.spec {
        OperationSpec::Backup(spec) => (!spec.nightly).then_some("by-hand"),
        _ => Some("before-update"),
    };
    let tags = mark
        .iter()
        .flat_map(ClusterMark::tags)
        .chain(reason.map(|reason| SnapshotTag::Reason.with(reason)));
    Ok(StepRepository {
        tags: tags.collect(),
        spare: other.and_then(at).map(Box::new),
        ..own
    })
}

/// The request for a step's job. For a step that is not a single job, it only names the repository.
pub(super) fn for_step(
    repository: &StepRepository,
    operation: &OperationId,
    step: &BackupStep,
) -> BackupRequest {
    let common = BackupRequest {
        repository: repository.location.reveal().clone(),
        key: repository.key.clone(),
        access: repository.access.clone(),
        tags: repository.tags.clone(),
        queue: true,
        ..BackupRequest::default()
    };
    match step {
        BackupStep::SaveTogether(_)
        | BackupStep::LoadImage(..)
        | BackupStep::Relocate { .. }
        | BackupStep::Stage(_)
        | BackupStep::PutBack(_) => common,
        BackupStep::Save(share) => BackupRequest {
            images: share.volumes.is_empty(),
            ..for_share(common, share)
        },
        BackupStep::SaveCluster => BackupRequest {
            action: BackupAction::Cluster,
            ..common
        },
        BackupStep::Check { share, .. } => BackupRequest {
            action: BackupAction::Check,
            share: *share,
            ..common
        },
        BackupStep::Forget(days) => BackupRequest {
            action: BackupAction::Forget,
            days: *days,
            ..common
        },
        BackupStep::Restore { restore, staged } => BackupRequest {
            action: BackupAction::Restore,
            snapshot: restore.snapshot.clone(),
            path: model::snapshot_path(&restore.source),
            volume: restore.volume.clone(),
            replace: restore.replace,
            partial: restore.partial,
            scope: BackupScope {
                excluded: [(restore.volume.clone(), restore.excluded.clone())].into(),
                ..BackupScope::default()
            },
            operation: staged.then(|| operation.clone()),
            ..common
        },
    }
}

/// The request to save one board's volumes.
pub(super) fn for_share(common: BackupRequest, share: &Save) -> BackupRequest {
    BackupRequest {
        action: BackupAction::Save,
        volumes: share.volumes.clone(),
        twins: share.twins.clone(),
        pause: !share.live,
        apps: share.apps.clone(),
        done: share.done.clone(),
        scope: share.scope.clone(),
        reading: share.reading.clone(),
        ..common
    }
}

/// Adds what the removal of old snapshots has to know from the store.
pub(super) fn with_retention(request: BackupRequest, cluster: &ClusterView) -> BackupRequest {
    let view = &cluster.view;
    let first = view.backup_place(BackupPlace::First);
    let schedule = first.and_then(|secret| SCHEDULE.get(&secret.spec));
    let keep = first.and_then(|secret| Keep::of(&secret.spec));
    let Keep { days, weeks, months } = keep.unwrap_or(Keep::daily(request.days));
    let zone = schedule
        .as_ref()
        .and_then(|schedule| schedule.strip_prefix("CRON_TZ=")?.split(' ').next());
    // What a volume shows as its last backup must stay there, however old it is.
    let local = view
        .local_volumes()
        .flat_map(|volume| [&volume.last_backup, &volume.second_backup]);
    let replicated = view
        .volumes()
        .flat_map(|volume| [&volume.last_backup, &volume.second_backup]);
    let mut protected = controlapi::apps::protected_snapshots(view);
    protected.extend(
        local
            .chain(replicated)
            .flatten()
            .map(|backup| backup.snapshot.clone()),
    );

    let of_undos = controlapi::restores::undo::needed_snapshots(view, &cluster.reports);
    protected.extend(of_undos.into_iter().map(str::to_owned));

    BackupRequest {
        days,
        weeks,
        months,
        zone: zone.unwrap_or_default().to_owned(),
        cluster: view.cluster().map(|cluster| ClusterMark::of(cluster)),
        protected,
        ..request
    }
}
