//! Names the volumes that a service's image declares. Each task would otherwise get an empty anonymous volume.
//!
//! The names are those that a deployment gives, so the app's next deployment keeps the volumes.

use crate::{LabelOptions, data_places};
use model::{Mount, MountPoint, STACK_LABEL, ServiceSpec, VolumeOptions, path_parts};

/// The most volumes of one image that get names.
pub const MAX_IMAGE_VOLUMES: usize = 32;
/// The longest path that gets a volume, so that the volume's name stays a valid file name.
const MAX_PATH: usize = 128;

/// True if the volumes of the service's image are data: the service keeps other data, or `is_deployed` as a
/// part of an app. Other services get anonymous volumes, as in Docker.
pub fn keeps_image_volumes(spec: &ServiceSpec, is_deployed: bool) -> bool {
    let is_cache = LabelOptions::checked(&spec.labels).volume_affinity == Some(false);
    !spec.is_job() && !is_cache && (is_deployed || !data_places(spec).is_empty())
}

/// The mounts that a spec lacks for the paths that its image declares.
pub fn missing_image_volumes(spec: &ServiceSpec, declared: &[String]) -> Vec<Mount> {
    let mut missing: Vec<Mount> = Vec::new();
    for path in declared.iter().take(MAX_IMAGE_VOLUMES) {
        let target = path.trim_end_matches('/');
        let is_valid = target.starts_with('/')
            && target.len() <= MAX_PATH
            && !target.contains(char::is_control)
            && !target.contains("{{");
        let is_there =
            |mount: &Mount| path_parts(mount.target.as_deref().unwrap_or_default()) == path_parts(target);
        if !is_valid || mounts(spec).chain(&missing).any(is_there) {
            continue;
        }

        let labels = spec
            .stack()
            .map(|app| [(STACK_LABEL.to_owned(), app.to_owned())].into());
        missing.push(Mount {
            kind: Some("volume".to_owned()),
            source: Some(volume_name(spec, target)),
            target: Some(target.to_owned()),
            volume_options: labels.map(|labels| VolumeOptions {
                labels: Some(labels),
                ..VolumeOptions::default()
            }),
            ..Mount::default()
        });
    }
    missing
}

/// The mounts of a spec that have the names of [`missing_image_volumes`].
pub fn named_image_volumes(spec: &ServiceSpec) -> impl Iterator<Item = &Mount> {
    mounts(spec).filter(|mount| {
        let name = mount.target.as_deref().map(|target| volume_name(spec, target));
        name.is_some() && mount.source == name
    })
}

fn mounts(spec: &ServiceSpec) -> impl Iterator<Item = &Mount> {
    let container = spec.task_template.container_spec.iter();
    container.flat_map(|container| container.mounts.iter().flatten())
}

/// As under Compose, each replica has a volume of its own.
fn volume_name(spec: &ServiceSpec, target: &str) -> String {
    let point = MountPoint {
        member: spec.name.clone(),
        target: target.to_owned(),
    };
    let has_replicas = spec.replicas().is_some_and(|replicas| replicas > 1);
    let slot = if has_replicas { "-{{.Task.Slot}}" } else { "" };
    format!("{}{slot}", point.volume_name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn service(replicas: u64, mounts: &serde_json::Value) -> ServiceSpec {
        let spec = json!({
            "Name": "shop_db",
            "Mode": { "Replicated": { "Replicas": replicas } },
            "TaskTemplate": { "ContainerSpec": { "Mounts": mounts } },
        });
        serde_json::from_value(spec).unwrap()
    }

    #[test]
    fn only_valid_paths_without_a_mount_get_a_volume() {
        let mounts = json!([
            { "Type": "volume", "Source": "rows", "Target": "/db/data" },
            { "Type": "tmpfs", "Target": "/cache" },
        ]);
        let declared = [
            "/db/data/",
            "/cache",
            "/db",
            "/db/",
            "relative",
            "/",
            "/{{.Node.ID}}",
        ]
        .map(str::to_owned);
        let names = |replicas| {
            let missing = missing_image_volumes(&service(replicas, &mounts), &declared);
            Vec::from_iter(missing.into_iter().filter_map(|mount| mount.source))
        };

        assert_eq!(names(1), ["shop_db-db"]);
        assert_eq!(names(2), ["shop_db-db-{{.Task.Slot}}"]);
    }

    #[test]
    fn a_service_without_data_keeps_anonymous_volumes_unless_it_is_deployed() {
        let stateless = service(1, &json!([]));
        assert!(!keeps_image_volumes(&stateless, false) && keeps_image_volumes(&stateless, true));
    }
}
