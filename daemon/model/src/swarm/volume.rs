//! Volumes: what outlives containers. Their files are on boards, which know them best; their names are the cluster's.

use crate::{CopyState, Labels, Timestamp};
use serde::{Deserialize, Serialize};

/// Docker's mark of a volume that nobody gave a name.
pub const ANONYMOUS: &str = "com.docker.volume.anonymous";

/// A volume, as the API shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Volume {
    /// Its creation time.
    pub created_at: Timestamp,
    /// `local` or `replicated`.
    pub driver: String,
    /// Labels.
    pub labels: Option<Labels>,
    /// The path of its files on the board.
    pub mountpoint: String,
    /// Its name: unique on its board, and mostly in the cluster.
    pub name: String,
    /// Options of the driver.
    pub options: Option<Labels>,
    /// `local`, or `global` of a replicated one.
    pub scope: String,
    /// Fields that only members of a cluster add to Docker's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<VolumeStatus>,
    /// Only in `docker system df`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage_data: Option<VolumeUsage>,
}

impl Volume {
    /// True of one that nobody gave a name.
    pub fn is_anonymous(&self) -> bool {
        let labels = self.labels.as_ref();
        labels.is_some_and(|labels| labels.contains_key(ANONYMOUS))
    }
}

/// The place of a volume in a cluster: `Status`, which Docker's clients get in another form (`api/src/volumes/shown.rs`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeStatus {
    /// The board that has it; the one that has it open, if it is a replicated one.
    pub board: String,
    /// True if nothing is in it. Boards tell that only each other.
    #[serde(skip_serializing_if = "is_false")]
    pub empty: bool,
    /// True if a container uses it, also one that does not run. Boards tell that only each other.
    #[serde(skip_serializing_if = "is_false")]
    pub in_use: bool,
    /// True of a share, which is the same volume on all boards.
    #[serde(skip_serializing_if = "is_false")]
    pub is_share: bool,
    /// True if its board does not answer.
    #[serde(skip_serializing_if = "is_false")]
    pub away: bool,
    /// The data disk that has a local volume's files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<String>,
    /// True while that disk is missing.
    #[serde(skip_serializing_if = "is_false")]
    pub disk_missing: bool,
    /// True while it is held, as it lacks the data that the cluster expects.
    #[serde(skip_serializing_if = "is_false")]
    pub wrong_data: bool,
    /// Boards that have another volume of this name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also_on: Vec<String>,
    /// Copies of a replicated volume.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<VolumeCopyStatus>,
    /// The size of a replicated volume, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    /// Bytes of it that are used, while a board has it open.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used: Option<u64>,
    /// True while hardly anything more can be written to it.
    #[serde(skip_serializing_if = "is_false")]
    pub full: bool,
    /// The reason why a replicated volume has fewer copies than it is to have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing_copy: Option<String>,
    /// The board to which a replicated volume is being moved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moves_to: Option<String>,
    /// The reason why that has to wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub move_obstacle: Option<String>,
}

/// A copy of a replicated volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeCopyStatus {
    /// Its board.
    pub board: String,
    /// `in step` if it has everything, else `behind`.
    pub state: String,
    /// While it gets what it lacks: how much it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    /// While it is behind though it once had everything: since when.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// True if its files are of different times: it was getting what it lacks.
    #[serde(skip_serializing_if = "is_false")]
    pub mixed: bool,
    /// The reason why it can't be had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl VolumeCopyStatus {
    /// True if it has everything.
    pub fn is_in_step(&self) -> bool {
        self.state == CopyState::InStep.as_str()
    }
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde's form.
fn is_false(value: &bool) -> bool {
    !value
}

/// The size of a volume, and the number of its users.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeUsage {
    /// Its files, in bytes.
    pub size: i64,
    /// Containers that use it.
    pub ref_count: i64,
}

/// Checks the name of a volume (Docker's rule).
///
/// # Errors
/// Docker's words.
pub fn check_volume_name(name: &str) -> Result<(), String> {
    if name.len() < 2 {
        return Err(
            "volume name is too short, names should be at least two alphanumeric characters".to_owned(),
        );
    }
    let inner = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    if !name.starts_with(|c: char| c.is_ascii_alphanumeric()) || !name.chars().all(inner) || name.len() > 255
    {
        return Err(format!(
            "{name:?} includes invalid characters for a local volume name, only \"[a-zA-Z0-9][a-zA-Z0-9_.-]\" are allowed. \
             If you intended to pass a host directory, use absolute path"
        ));
    }
    Ok(())
}

/// Checks options of the local driver (Docker's rules).
///
/// # Errors
/// Docker's words.
pub fn check_volume_options(options: &Labels) -> Result<(), String> {
    const KNOWN: [&str; 4] = ["type", "o", "device", "size"];
    if let Some(other) = options.keys().find(|name| !KNOWN.contains(&name.as_str())) {
        return Err(format!("invalid option: {other:?}"));
    }
    if options.contains_key("size") {
        return Err(
            "quota size requested but no quota support: only replicated volumes have a size (driver replicated)".to_owned(),
        );
    }
    for (option, needs) in [
        ("device", "type"),
        ("type", "device"),
        ("o", "device"),
        ("o", "type"),
    ] {
        if options.contains_key(option) && !options.contains_key(needs) {
            return Err(format!("missing required option: {needs:?}"));
        }
    }
    Ok(())
}

/// True of the generated name of an anonymous volume.
pub fn is_anonymous_name(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_as_dockers() {
        for good in ["ab", "a.b-c_d", "0x"] {
            assert_eq!(check_volume_name(good), Ok(()));
        }
        for bad in ["", "a", "_ab", ".ab", "a/b", "../x", "a b", "aé"] {
            assert!(check_volume_name(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn options_come_together() {
        let check = |options: &[(&str, &str)]| {
            let owned = options
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            check_volume_options(&owned.collect())
        };
        assert_eq!(check(&[]), Ok(()));
        assert_eq!(
            check(&[("type", "tmpfs"), ("device", "tmpfs"), ("o", "size=1m")]),
            Ok(())
        );
        assert_eq!(
            check(&[("type", "tmpfs")]).unwrap_err(),
            "missing required option: \"device\""
        );
        assert_eq!(check(&[("typ", "tmpfs")]).unwrap_err(), "invalid option: \"typ\"");
        assert!(check(&[("size", "1g")]).is_err());
    }
}
