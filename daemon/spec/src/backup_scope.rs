//! The container labels that choose what backups save. They list paths in the container, so they reach nothing that it does not mount.

use crate::folder;
use model::{ContainerSpec, Contents, Mount, TaskSpec, path_parts};
use std::collections::BTreeSet;

/// Lists the mount points of the shares and the board's folders that are saved.
pub const INCLUDE_LABEL: &str = "bramble.backup.include";
/// Lists the paths that are left out.
pub const EXCLUDE_LABEL: &str = "bramble.backup.exclude";
/// The longest value of either label, in bytes.
const MAX_LENGTH: usize = 2048;

/// What one container's labels choose.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupChoice {
    /// The folders by their paths on the board, and the shares and other volumes with `device` by their names.
    pub included: BTreeSet<String>,
    /// Volumes and folders, each with a pattern of [`model::Exclusions`].
    pub excluded: BTreeSet<(String, String)>,
}

impl BackupChoice {
    /// Reads a container's labels.
    ///
    /// # Errors
    /// For a path that would have no effect, or a folder that can't be saved.
    pub fn of(container: &ContainerSpec) -> Result<Self, String> {
        let mut choice = Self::default();
        for label in [INCLUDE_LABEL, EXCLUDE_LABEL] {
            let value = container.labels.as_ref().and_then(|labels| labels.get(label));
            let value = value.map_or("", String::as_str);
            if value.len() > MAX_LENGTH {
                return Err(format!("label {label}: longer than {MAX_LENGTH} bytes"));
            }
            for path in value
                .split([',', '\n'])
                .map(str::trim)
                .filter(|path| !path.is_empty())
            {
                let added = locate(container, path).and_then(|(mount, below)| match label {
                    INCLUDE_LABEL => choice.include(mount, &below),
                    _ => choice.exclude(mount, &below),
                });
                added.map_err(|problem| format!("label {label}: {path}: {problem}"))?;
            }
        }
        Ok(choice)
    }

    /// Reads labels that were checked when the service was made.
    pub fn checked(task: &TaskSpec) -> Self {
        task.container_spec
            .as_ref()
            .and_then(|container| Self::of(container).ok())
            .unwrap_or_default()
    }

    /// True if the owner wants no file of a volume or folder saved.
    pub fn excludes_all_of(&self, name: &str) -> bool {
        self.excluded.contains(&(name.to_owned(), "*".to_owned()))
    }

    fn include(&mut self, mount: &Mount, below: &[&str]) -> Result<(), String> {
        if !below.is_empty() {
            return Err("only a whole mount can be included".to_owned());
        }
        let name = name_of(mount)?;
        model::check_data_name(&name)?;
        let driver = mount
            .volume_options
            .as_ref()
            .and_then(|options| options.driver_config.as_ref());
        let options = driver.and_then(|driver| driver.options.as_ref());
        let options = options.filter(|options| model::ShareSource::of_options(options).is_none());
        if let Some((options, device)) = options.and_then(|options| Some((options, options.get("device")?))) {
            let path = folder(device).filter(|_| Contents::of_options(options) == Contents::Device);
            model::check_data_name(&path.ok_or("the volume is neither a share nor a folder of the board")?)?;
        }
        if let Some(other) = self
            .included
            .iter()
            .find(|other| **other != name && model::data_overlaps(other, &name))
        {
            return Err(format!(
                "{name} and {other} overlap: include only the outer folder"
            ));
        }
        self.included.insert(name);
        Ok(())
    }

    fn exclude(&mut self, mount: &Mount, below: &[&str]) -> Result<(), String> {
        if below.iter().any(|name| name.contains("**")) {
            return Err("** is not supported: use one * for each level of folders".to_owned());
        }
        let subpath = mount
            .volume_options
            .as_ref()
            .and_then(|options| options.subpath.as_deref());
        let mut parts = path_parts(subpath.unwrap_or_default());
        parts.extend_from_slice(below);
        parts.extend(below.is_empty().then_some("*"));
        self.excluded.insert((name_of(mount)?, parts.join("/")));
        Ok(())
    }
}

/// The innermost mount that has a path, and the rest of the path.
fn locate<'a>(container: &'a ContainerSpec, path: &'a str) -> Result<(&'a Mount, Vec<&'a str>), String> {
    let parts = path_parts(path);
    let around = container.mounts.iter().flatten().filter_map(|mount| {
        let target = path_parts(mount.target.as_deref()?);
        Some((mount, parts.strip_prefix(target.as_slice())?.to_vec()))
    });
    let innermost = around
        .min_by_key(|(_, below)| below.len())
        .filter(|_| path.starts_with('/'));
    innermost.ok_or_else(|| {
        "no volume or folder is mounted there: give an absolute path in the container".to_owned()
    })
}

fn name_of(mount: &Mount) -> Result<String, String> {
    let source = mount
        .source
        .as_deref()
        .filter(|source| !source.is_empty() && !source.contains("{{"));
    let name = source.and_then(|source| match mount.kind.as_deref() {
        Some("volume") => Some(source.to_owned()),
        Some("bind" | "") | None => folder(source),
        Some(_) => None,
    });
    name.ok_or_else(|| {
        "the mount must be a volume with a fixed name, or a folder outside the board's system".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn choice(label: &str, value: &str) -> Result<BackupChoice, String> {
        let nfs = json!({ "DriverConfig": { "Options": { "type": "nfs", "device": ":/films" } } });
        let tmpfs = json!({ "DriverConfig": { "Options": { "type": "tmpfs", "device": "tmpfs" } } });
        let mounts = json!([
            { "Type": "volume", "Source": "db", "Target": "/data", "VolumeOptions": { "Subpath": "app" } },
            { "Type": "bind", "Source": "/srv/photos/", "Target": "/data/photos" },
            { "Type": "bind", "Source": "/srv", "Target": "/all" },
            { "Type": "bind", "Source": "/etc", "Target": "/host" },
            { "Type": "volume", "Source": "films", "Target": "/films", "VolumeOptions": nfs },
            { "Type": "volume", "Source": "memory", "Target": "/memory", "VolumeOptions": tmpfs },
        ]);
        BackupChoice::of(
            &serde_json::from_value(json!({ "Labels": { label: value }, "Mounts": mounts })).unwrap(),
        )
    }

    #[test]
    fn a_path_belongs_to_its_innermost_mount() {
        assert!(
            choice(INCLUDE_LABEL, "/data/photos/")
                .unwrap()
                .included
                .contains("/srv/photos")
        );
        assert!(
            choice(INCLUDE_LABEL, "/films")
                .unwrap()
                .included
                .contains("films")
        );
        let excluded = choice(EXCLUDE_LABEL, "/data, /data/photos/*/thumbs, /films")
            .unwrap()
            .excluded;
        let excluded = Vec::from_iter(excluded.iter().map(|(name, pattern)| format!("{name} {pattern}")));
        assert_eq!(excluded, ["/srv/photos */thumbs", "db app/*", "films *"]);
    }

    #[test]
    fn paths_that_would_have_no_effect_are_refused() {
        for value in [
            "/srv/photos",
            "/data/photos/2026",
            "/host",
            "/memory",
            "/all,/data/photos",
        ] {
            assert!(choice(INCLUDE_LABEL, value).is_err(), "{value}");
        }
        for value in ["data/cache", "/data/../etc", "/data/**/cache"] {
            assert!(choice(EXCLUDE_LABEL, value).is_err(), "{value}");
        }
    }
}
