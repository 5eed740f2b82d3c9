//! The images that a container mounts, in its spec.

use super::Places;
use fsutil::subpath::Subpath;
use model::Mount;
use std::collections::HashMap;
use std::path::PathBuf;
use volumes::anonymous_id;

/// Begins the annotation that names the image behind a mount's source, which is gone once the container runs.
const ANNOTATION: &str = "bramble.image:";

/// An image that a container mounts.
#[derive(Clone, Debug)]
pub struct MountedImage {
    /// The name that the mount gives.
    pub name: String,
    /// The id that the name had when the container was created.
    pub id: String,
    /// The mount's source.
    pub place: PathBuf,
}

impl MountedImage {
    pub(super) fn annotation(&self) -> (String, String) {
        (
            format!("{ANNOTATION}{}", self.place.display()),
            format!("{} {}", self.id, self.name),
        )
    }
}

/// The id and the name of the image that a spec's annotations name for a mount's source.
pub(super) fn image_at<'a>(
    annotations: &'a HashMap<String, String>,
    place: &str,
) -> Option<(&'a str, &'a str)> {
    annotations.get(&format!("{ANNOTATION}{place}"))?.split_once(' ')
}

/// The part of an image that a mount asks for.
pub fn image_part(places: &Places, mount: &Mount) -> Subpath {
    let place = places.subpaths.join(anonymous_id(
        &places.id,
        mount.target.as_deref().unwrap_or_default(),
    ));
    let path = mount
        .image_options
        .as_ref()
        .and_then(|options| options.subpath.clone());
    Subpath {
        data: place.with_extension("image"),
        path: path
            .filter(|path| !path.is_empty())
            .unwrap_or_else(|| ".".to_owned()),
        place,
    }
}
