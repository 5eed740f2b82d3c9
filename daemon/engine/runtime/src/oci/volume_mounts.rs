//! The volumes that a container mounts, and parts of them.

use super::Places;
use exec::Error;
use fsutil::subpath::Subpath;
use images::ImageConfig;
use model::{ContainerSpec, Mount};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use volumes::{Use, anonymous_id};

/// Begins the annotation that names what is mounted from a place that is gone once the container runs.
const ANNOTATION: &str = "bramble.subpath:";

/// The annotation of a part of a volume, for [`subpath_source`].
pub(crate) fn annotation(subpath: &Subpath) -> (String, String) {
    let whole = subpath.data.join(&subpath.path);
    (
        format!("{ANNOTATION}{}", subpath.place.display()),
        whole.display().to_string(),
    )
}

/// Returns the path that the annotations of a container's spec name for this place.
pub(crate) fn subpath_source<'a>(annotations: &'a HashMap<String, String>, place: &str) -> Option<&'a str> {
    annotations
        .get(&format!("{ANNOTATION}{place}"))
        .map(String::as_str)
}

/// Lists the parts of volumes that a container mounts.
///
/// # Errors
/// [`Error::Fatal`] for a path that can't be inside.
pub fn subpaths(places: &Places, container: &ContainerSpec) -> Result<Vec<Subpath>, Error> {
    let volumes = container.mounts.iter().flatten();
    let volumes = volumes.filter(|mount| mount.kind.as_deref() == Some("volume"));
    let inside = volumes.filter_map(|mount| subpath(places, mount).transpose());
    inside.collect()
}

pub(crate) fn subpath(places: &Places, mount: &Mount) -> Result<Option<Subpath>, Error> {
    let options = mount.volume_options.as_ref();
    let path = options.and_then(|options| options.subpath.as_deref());
    let Some(path) = path.filter(|path| !path.is_empty()) else {
        return Ok(None);
    };
    let target = mount.target.as_deref().unwrap_or_default();
    let name = volume_name(&places.id, mount.source.as_deref().unwrap_or_default(), target);
    model::check_volume_name(&name).map_err(Error::Fatal)?;
    let data = data(&places.volumes, &name);
    if path.starts_with('/') || path.split('/').any(|part| part == "..") {
        return Err(Error::Fatal(format!(
            "cannot access path {}: subpath must be a relative path within the volume",
            data.join(path).display()
        )));
    }
    Ok(Some(Subpath {
        data,
        path: path.to_owned(),
        place: places.subpaths.join(anonymous_id(&places.id, target)),
    }))
}

/// The folder of a volume's files.
pub(crate) fn data(volumes: &Path, name: &str) -> PathBuf {
    volumes.join(name).join("_data")
}

/// A volume that the task names, or one of its own.
pub(crate) fn volume_name(id: &str, source: &str, target: &str) -> String {
    match source {
        "" => anonymous_id(id, target),
        name => name.to_owned(),
    }
}

/// Lists the volumes that a container uses: those that the service mounts, and one for each place that its image calls a volume.
///
/// # Errors
/// [`Error::Fatal`] for a name that can't be, in Docker's words.
pub fn uses(id: &str, image: &ImageConfig, container: &ContainerSpec) -> Result<Vec<Use>, Error> {
    let (mut all, mut targets) = (Vec::new(), Vec::new());
    for mount in container.mounts.iter().flatten() {
        let target = mount.target.clone().unwrap_or_default();
        targets.push(target.trim_end_matches('/').to_owned());
        if mount.kind.as_deref() != Some("volume") {
            continue;
        }
        let source = mount.source.clone().unwrap_or_default();
        let anonymous = mount.is_anonymous();
        if !source.is_empty() {
            model::check_volume_name(&source)
                .map_err(|text| Error::Fatal(format!("create {source}: {text}")))?;
        }
        let options = mount.volume_options.clone().unwrap_or_default();
        let driver = options.driver_config.unwrap_or_default();
        let is_replicated = driver.name.as_deref() == Some(model::REPLICATED);
        let others = |name: &String| !is_replicated && !matches!(name.as_str(), "" | "local");
        if let Some(name) = driver.name.filter(others) {
            return Err(Error::Fatal(format!(
                "error looking up volume plugin {name}: plugin {name:?} not found"
            )));
        }
        all.push(Use {
            name: volume_name(id, &source, &target),
            target,
            anonymous,
            no_copy: options.no_copy.unwrap_or(false),
            subpath: options.subpath.filter(|path| !path.is_empty()),
            owner: None,
            labels: options.labels.filter(|labels| !labels.is_empty()),
            // Those of a replicated volume are the cluster's business.
            options: driver
                .options
                .filter(|options| !is_replicated && !options.is_empty()),
            is_replicated,
        });
    }
    for target in image.config.volumes.iter().flatten().map(|(target, _)| target) {
        if target.starts_with('/') && !targets.iter().any(|known| known == target.trim_end_matches('/')) {
            all.push(Use {
                name: anonymous_id(id, target),
                target: target.clone(),
                anonymous: true,
                ..Use::default()
            });
        }
    }
    Ok(all)
}
