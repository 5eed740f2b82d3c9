//! Conditions of services whose specs put their data at risk.

use crate::ClusterView;
use model::{Condition, ConditionKind, LocalCopy, Service};

pub(super) fn several_writers(service: &Service) -> Option<Condition> {
    let volumes = Some(spec::shared_volumes(&service.spec)).filter(|volumes| !volumes.is_empty())?;
    let condition = Condition::new(ConditionKind::SeveralWriters, spec::several_writers(&volumes));
    Some(condition.advise(spec::WRITERS_ADVICE))
}

/// A volume that the service's last update has taken from its program, for as long as the volume exists and no service mounts it.
pub(super) fn left_behind(cluster: &ClusterView, service: &Service) -> Option<Condition> {
    let (view, before) = (&cluster.view, spec::data_places(service.previous_spec.as_ref()?));
    let is_left = |name: &String| {
        let is_local = view.local_volumes().any(|volume| {
            volume.name == *name && !volume.is_folder() && volume.copies.iter().any(LocalCopy::has_data)
        });
        (is_local || view.volumes().any(|volume| volume.spec.name == *name))
            && !view
                .services()
                .any(|other| other.spec.task_template.mounts_volume(name))
    };
    let left = spec::other_data(&before, &service.spec)
        .into_iter()
        .find(|one| is_left(&one.before))?;
    let advice = format!(
        "\"docker service rollback {}\" gives them back, \"docker volume rm {}\" deletes them",
        service.spec.name, left.before
    );
    Some(Condition::new(ConditionKind::DataLeftBehind, left.notice()).advise(advice))
}
