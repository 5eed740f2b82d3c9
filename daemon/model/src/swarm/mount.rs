//! Mounts of containers.

use crate::{ANONYMOUS, Driver, Labels};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// With this label in a mount's options, the volume is given to the container's user for as long as it is empty. A value such as
/// `1000:1000` names another user and group.
pub const USER_OWNED_LABEL: &str = "com.bramble.volume.user-owned";

/// The label of a volume that stands in for a folder which apps share, with the folder's path in a compose file. For a mount with this
/// label, the board creates the subpath, and the mount point in a surrounding volume.
pub const FOLDER_LABEL: &str = "com.bramble.volume.folder";

/// A label of a container: the paths, one on each line, of those of its configs that are copied into a writable volume instead of being
/// mounted. A board of an earlier release mounts them.
pub const COPIED_CONFIGS_LABEL: &str = "com.bramble.copied-configs";

/// A mount.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Mount {
    /// `bind`, `volume`, `tmpfs`, `npipe`, `cluster` or `image`.
    #[serde(rename = "Type")]
    pub kind: Option<String>,
    /// Path on the board, or a volume's name.
    pub source: Option<String>,
    /// Path in the container.
    pub target: Option<String>,
    /// True if it can't be written.
    pub read_only: Option<bool>,
    /// `default`, `consistent`, `cached` or `delegated`: no effect on Linux.
    pub consistency: Option<String>,
    /// Of a bind mount.
    pub bind_options: Option<BindOptions>,
    /// Of a volume.
    pub volume_options: Option<VolumeOptions>,
    /// Of an image.
    pub image_options: Option<ImageOptions>,
    /// Of a tmpfs.
    pub tmpfs_options: Option<TmpfsOptions>,
    /// Of a cluster volume.
    pub cluster_options: Option<BTreeMap<String, String>>,
}

impl Mount {
    /// True of a volume that was made for one container, which did not name it; also in a container that has it by `--volumes-from`,
    /// where the volume's label stands beside its name.
    pub fn is_anonymous(&self) -> bool {
        let options = self.volume_options.as_ref();
        let labels = options.and_then(|options| options.labels.as_ref());
        self.source.as_deref().unwrap_or_default().is_empty()
            || labels.is_some_and(|labels| labels.contains_key(ANONYMOUS))
    }
}

/// Of a bind mount.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BindOptions {
    /// Such as `rprivate`.
    pub propagation: Option<String>,
    /// True if mounts below the source are left out.
    pub non_recursive: Option<bool>,
    /// True if the source is made if it isn't there.
    pub create_mountpoint: Option<bool>,
    /// True if read-only leaves out mounts below.
    pub read_only_non_recursive: Option<bool>,
    /// True if read-only must hold for mounts below.
    pub read_only_force_recursive: Option<bool>,
}

/// Of a volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeOptions {
    /// True if the image's files are not copied in.
    pub no_copy: Option<bool>,
    /// Labels of the volume.
    pub labels: Option<Labels>,
    /// A folder in the volume.
    pub subpath: Option<String>,
    /// Its driver.
    pub driver_config: Option<Driver>,
}

/// Of an image mount.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageOptions {
    /// A folder in the image.
    pub subpath: Option<String>,
}

/// Of a tmpfs.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TmpfsOptions {
    /// Bytes.
    pub size_bytes: Option<i64>,
    /// Permissions.
    pub mode: Option<u32>,
    /// Mount options, each with its value if it has one.
    pub options: Option<Vec<Vec<String>>>,
}

/// Options of a tmpfs that are set or not, each with its opposite.
const TMPFS_FLAGS: [(&str, &str); 11] = [
    ("exec", "noexec"),
    ("suid", "nosuid"),
    ("dev", "nodev"),
    ("rw", "ro"),
    ("async", "sync"),
    ("atime", "noatime"),
    ("diratime", "nodiratime"),
    ("relatime", "norelatime"),
    ("strictatime", "nostrictatime"),
    ("defaults", "defaults"),
    ("dirsync", "dirsync"),
];
/// Options of a tmpfs that have a value.
const TMPFS_VALUES: [&str; 7] = ["size", "mode", "uid", "gid", "nr_inodes", "nr_blocks", "mpol"];

/// The option that an option of a tmpfs takes back; none if there is no such option.
pub fn tmpfs_opposite(option: &[String]) -> Option<&'static str> {
    match option {
        [word] => TMPFS_FLAGS.iter().find_map(|(one, other)| match word {
            word if word == one => Some(*other),
            word if word == other => Some(*one),
            _ => None,
        }),
        [name, value] => {
            let proper = |c: char| c.is_ascii_alphanumeric() || "%:-+=".contains(c);
            let known =
                TMPFS_VALUES.contains(&name.as_str()) && !value.is_empty() && value.chars().all(proper);
            known.then_some("")
        }
        _ => None,
    }
}
