//! Configs that are copied into a volume, so that the program can rewrite them: see [`model::COPIED_CONFIGS_LABEL`].
//!
//! A record in the volume has the hash of each config as it was last copied. A config is copied again only when it has changed, so the
//! program's own changes outlast its tasks. The record is among the volume's files, and so follows moves and restores.
//!
//! The program controls the volume: no link in it is followed to the outside.

use crate::oci::{self, SecretMount};
use fsutil::root::{Folder, Root, split};
use model::{COPIED_CONFIGS_LABEL, ContainerSpec, Mount};
use nix::fcntl::OFlag;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, OpenOptions, Permissions};
use std::io::{ErrorKind, Read as _, Result, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Component, Path, PathBuf};

/// The name of the record.
const RECORD: &str = ".bramble-files";
/// Ends the name of a file that the program had changed, once a changed config has replaced it.
const REPLACED: &str = ".replaced";
/// The most bytes that are read of a file: no config is larger.
const MAX_SIZE: u64 = 2 << 20;

/// The hashes of configs, by their paths in the volume.
type Record = BTreeMap<PathBuf, String>;
/// The files of configs, by the folder of their volume and their paths in it.
pub(crate) type Copies = BTreeMap<PathBuf, BTreeMap<PathBuf, PathBuf>>;

/// Takes the configs that are to be copied out of a container's mounts. `volumes`: the folder of the board's volumes.
pub(crate) fn take(files: &mut Vec<SecretMount>, container: &ContainerSpec, volumes: &Path) -> Copies {
    let label = container
        .labels
        .as_ref()
        .and_then(|labels| labels.get(COPIED_CONFIGS_LABEL));
    let secrets = container
        .secrets
        .iter()
        .flatten()
        .filter_map(|used| used.file.as_ref());
    let mut copies = Copies::new();
    // The mounts of secrets come first, and a secret must not reach the card.
    let mut configs = files.split_off(secrets.count().min(files.len()));
    configs.retain(|file| {
        let is_named = label.is_some_and(|label| label.lines().any(|line| line == file.target));
        let Some((volume, path)) = place(container, &file.target).filter(|_| is_named) else {
            return true;
        };
        copies
            .entry(oci::volume_data(volumes, volume))
            .or_default()
            .insert(path, file.source.clone());
        false
    });
    files.append(&mut configs);
    copies
}

/// The writable volume that has a path of the container, and the path in that volume.
fn place<'c>(container: &'c ContainerSpec, target: &str) -> Option<(&'c str, PathBuf)> {
    let inside = |mount: &'c Mount| {
        Some((
            mount,
            Path::new(target).strip_prefix(mount.target.as_ref()?).ok()?,
        ))
    };
    let (mount, path) = container
        .mounts
        .iter()
        .flatten()
        .filter_map(inside)
        .min_by_key(|(_, path)| path.components().count())?;
    let is_whole = mount
        .volume_options
        .as_ref()
        .is_none_or(|options| options.subpath.is_none());
    let is_plain =
        path.file_name().is_some() && path.components().all(|part| matches!(part, Component::Normal(_)));
    let name = mount
        .source
        .as_deref()
        .filter(|name| model::check_volume_name(name).is_ok())?;
    (mount.kind.as_deref() == Some("volume") && mount.read_only != Some(true) && is_whole && is_plain)
        .then(|| (name, path.to_owned()))
}

/// Brings the volumes up to date with the configs. Each copy gets the owner of its config's file. Blocks.
pub(crate) fn apply(copies: &Copies) -> Result<()> {
    for (volume, files) in copies {
        let root = Root::at(volume)?;
        let top = root.folder(Path::new("/"))?;
        let stored = read(&top, RECORD.as_ref())?;
        let old: Record = stored
            .and_then(|json| serde_json::from_slice(&json).ok())
            .unwrap_or_default();
        let mut new = Record::new();
        for (path, source) in files {
            let data = fs::read(source)?;
            copy(&root, path, (&data, &fs::metadata(source)?), old.get(path))?;
            new.insert(path.clone(), hash(&data));
        }
        for (path, copied) in old.iter().filter(|(path, _)| !new.contains_key(*path)) {
            remove_unchanged(&root, path, copied)?;
        }
        if new != old {
            write(&top, RECORD.as_ref(), &serde_json::to_vec(&new)?, (0, 0, 0o644))?;
        }
    }
    Ok(())
}

fn hash(data: &[u8]) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, data);
    digest
        .as_ref()
        .iter()
        .fold(String::new(), |text, byte| format!("{text}{byte:02x}"))
}

/// `copied`: the hash of the config's last copy.
fn copy(
    root: &Root,
    path: &Path,
    (data, meta): (&[u8], &fs::Metadata),
    copied: Option<&String>,
) -> Result<()> {
    let (parent, Some(name)) = split(path) else {
        return Ok(());
    };
    if copied == Some(&hash(data)) {
        return Ok(());
    }
    let missing: Vec<&Path> = parent
        .ancestors()
        .filter(|folder| root.find(folder).is_err())
        .collect();
    root.make_folders(&parent)?;
    for folder in missing {
        std::os::unix::fs::chown(root.folder(folder)?.path(), Some(meta.uid()), Some(meta.gid()))?;
    }
    let folder = root.folder(&parent)?;
    // An empty file is the mount point of an earlier task.
    let is_programs =
        |present: &Vec<u8>| !present.is_empty() && present != data && copied != Some(&hash(present));
    if read(&folder, &name)?.as_ref().is_some_and(is_programs) {
        set_aside(&folder, &name)?;
    }
    write(
        &folder,
        &name,
        data,
        (meta.uid(), meta.gid(), meta.mode() & 0o755 | 0o200),
    )
}

/// Renames the program's version of a file to `NAME.replaced`. The file that had this name gets the first free number after it.
fn set_aside(folder: &Folder, name: &OsStr) -> Result<()> {
    let is_taken = |path: &Path| match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    };

    let newest = folder.at(&suffixed(name, REPLACED));
    if is_taken(&newest)? {
        let numbered = |number: u64| folder.at(&suffixed(name, &format!("{REPLACED}.{number}")));
        let mut number = 1;
        while is_taken(&numbered(number))? {
            number += 1;
        }
        fs::rename(&newest, numbered(number))?;
    }
    fs::rename(folder.at(name), newest)
}

/// Removes the copy of a config that the container no longer has, unless the program has changed it.
fn remove_unchanged(root: &Root, path: &Path, copied: &str) -> Result<()> {
    let (parent, Some(name)) = split(path) else {
        return Ok(());
    };
    let Ok(folder) = root.folder(&parent) else {
        return Ok(());
    };
    match read(&folder, &name)?.is_some_and(|present| hash(&present) == copied) {
        true => fs::remove_file(folder.at(&name)),
        false => Ok(()),
    }
}

fn suffixed(name: &OsStr, suffix: &str) -> OsString {
    [name, suffix.as_ref()].into_iter().collect()
}

/// The beginning of a regular file; none of anything else.
fn read(folder: &Folder, name: &OsStr) -> Result<Option<Vec<u8>>> {
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW;
    let place = match OpenOptions::new()
        .read(true)
        .custom_flags(flags.bits())
        .open(folder.at(name))
    {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        place => place?,
    };
    if !place.metadata()?.is_file() {
        return Ok(None);
    }
    // By its descriptor, as the name may be a device's by now.
    let file = fs::File::open(format!(
        "/proc/self/fd/{}",
        std::os::fd::AsRawFd::as_raw_fd(&place)
    ))?;
    let mut data = Vec::new();
    file.take(MAX_SIZE).read_to_end(&mut data)?;
    Ok(Some(data))
}

/// Replaces a file atomically. `atomicfile` would follow a link at its temporary name.
fn write(folder: &Folder, name: &OsStr, data: &[u8], (uid, gid, mode): (u32, u32, u32)) -> Result<()> {
    let temporary = folder.at(&suffixed(name, ".bramble-new"));
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).open(&temporary)?;
    file.write_all(data)?;
    fchown(&file, Some(uid), Some(gid))?;
    file.set_permissions(Permissions::from_mode(mode))?;
    file.sync_all()?;
    fs::rename(temporary, folder.at(name))?;
    fs::File::open(folder.path())?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    struct Site {
        volume: tempfile::TempDir,
        configs: tempfile::TempDir,
    }

    impl Site {
        fn new() -> Self {
            Self {
                volume: tempfile::tempdir().unwrap(),
                configs: tempfile::tempdir().unwrap(),
            }
        }

        fn start(&self, configs: &[(&str, &str)]) {
            let files = configs.iter().enumerate().map(|(number, (path, text))| {
                let source = self.configs.path().join(number.to_string());
                fs::write(&source, text).unwrap();
                (PathBuf::from(path), source)
            });
            apply(&Copies::from([(self.volume.path().to_owned(), files.collect())])).unwrap();
        }

        fn at(&self, path: &str) -> PathBuf {
            self.volume.path().join(path)
        }

        fn text(&self, path: &str) -> Option<String> {
            fs::read_to_string(self.at(path)).ok()
        }
    }

    #[test]
    #[ignore = "needs root"]
    fn a_programs_changes_stay_until_the_config_changes_and_are_kept_aside_then() {
        let site = Site::new();
        site.start(&[("in/a", "1"), ("b", "1"), ("c", "1"), ("d", "1")]);
        for path in ["in/a", "d"] {
            fs::write(site.at(path), "changed").unwrap();
        }
        site.start(&[("in/a", "1"), ("b", "1")]);
        assert_eq!(
            ["in/a", "c", "d"].map(|path| site.text(path)),
            [Some("changed".into()), None, Some("changed".into())]
        );
        site.start(&[("in/a", "2"), ("b", "2")]);
        let texts = ["in/a", "in/a.replaced", "b", "b.replaced"].map(|path| site.text(path));
        assert_eq!(
            texts,
            [Some("2".into()), Some("changed".into()), Some("2".into()), None]
        );
    }

    #[test]
    #[ignore = "needs root"]
    fn every_replaced_version_of_the_program_is_kept() {
        let site = Site::new();
        site.start(&[("a", "first")]);
        for (written, config) in [("spring", "second"), ("summer", "third"), ("autumn", "fourth")] {
            fs::write(site.at("a"), written).unwrap();
            site.start(&[("a", config)]);
        }

        let names = ["a.replaced.1", "a.replaced.2", "a.replaced", "a"];
        assert_eq!(
            names.map(|name| site.text(name).unwrap_or_default()),
            ["spring", "summer", "autumn", "fourth"]
        );
    }

    #[test]
    #[ignore = "needs root"]
    fn links_in_the_volume_lead_nowhere_else() {
        let (site, outside) = (Site::new(), tempfile::tempdir().unwrap());
        let file = outside.path().join("file");
        fs::write(&file, "untouched").unwrap();
        for link in ["a", "a.bramble-new", RECORD] {
            std::os::unix::fs::symlink(&file, site.at(link)).unwrap();
        }
        site.start(&[("a", "1")]);
        assert_eq!(
            (site.text("a"), fs::read_to_string(file).unwrap()),
            (Some("1".into()), "untouched".into())
        );
    }

    #[test]
    fn only_named_configs_in_writable_volumes_are_copied() {
        let targets = [
            "/data/key",
            "/data/a",
            "/data/in/b",
            "/data/fixed/c",
            "/data/../d",
            "/e",
            "/data/unnamed",
        ];
        let volume = |name: &str, target: &str, read_only: bool| json!({ "Type": "volume", "Source": name, "Target": target, "ReadOnly": read_only });
        let container = json!({
            "Labels": { COPIED_CONFIGS_LABEL: targets[..6].join("\n") },
            "Secrets": [{ "File": { "Name": targets[0] } }],
            "Mounts": [volume("outer", "/data", false), volume("inner", "/data/in", false), volume("fixed", "/data/fixed", true)],
        });
        let mount = |target: &str| SecretMount {
            source: PathBuf::new(),
            target: target.to_owned(),
        };
        let mut files = targets.map(mount).to_vec();
        let copies = take(
            &mut files,
            &serde_json::from_value(container).unwrap(),
            Path::new("/v"),
        );
        let copied: Vec<PathBuf> = copies
            .iter()
            .flat_map(|(volume, files)| files.keys().map(|path| volume.join(path)))
            .collect();
        assert_eq!(
            copied,
            ["/v/inner/_data/b", "/v/outer/_data/a"].map(PathBuf::from)
        );
        assert_eq!(files.len(), targets.len() - 2);
    }
}
