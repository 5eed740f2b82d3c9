//! A container's stored spec, as `docker inspect` shows it.

use crate::oci::image_mounts::image_at;
use crate::oci::process::INIT;
use crate::oci::volume_mounts::subpath_source;
use model::LocalMount;
use oci_spec::runtime::Mount;
use serde::Deserialize;
use std::collections::HashMap;
use std::path::Path;

/// The parts of a stored spec that are shown. The rest is not read: most of a spec is seccomp's profile, which takes long to parse a
/// thousand times.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct StoredSpec {
    /// Its first process.
    pub process: StoredProcess,
    /// The host name inside.
    pub hostname: String,
    mounts: Vec<Mount>,
    annotations: HashMap<String, String>,
}

/// The first process of a stored spec.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct StoredProcess {
    args: Vec<String>,
    /// Environment variables, `NAME=value`.
    pub env: Vec<String>,
    /// The folder that it starts in.
    pub cwd: String,
    /// True if it has a terminal.
    pub terminal: bool,
}

impl StoredProcess {
    /// The program and its arguments, without the init process in front of them: Docker does not show it.
    pub fn args(&self) -> &[String] {
        match self.args.as_slice() {
            [init, separator, rest @ ..] if init == INIT && separator == "--" => rest,
            args => args,
        }
    }
}

impl StoredSpec {
    /// Reads a spec; an empty one if it can't be read.
    pub fn read(spec: &[u8]) -> Self {
        serde_json::from_slice(spec).unwrap_or_default()
    }

    /// Lists the user's mounts; secrets, and those that every container has, are left out (Docker's way). `run` is the container's run
    /// folder, `volumes` that of volumes.
    pub fn mounts(&self, run: &Path, volumes: &Path) -> Vec<LocalMount> {
        let shown = |mount| self.shown(mount, run, volumes);
        self.mounts.iter().filter_map(shown).collect()
    }

    fn shown(&self, mount: &Mount, run: &Path, volumes: &Path) -> Option<LocalMount> {
        let target = mount.destination().display().to_string();
        let source = mount.source().clone().unwrap_or_default().display().to_string();
        if let Some((id, name)) = image_at(&self.annotations, &source) {
            return Some(LocalMount {
                kind: "image".to_owned(),
                name: name.to_owned(),
                source: id.to_owned(),
                target,
                ..LocalMount::default()
            });
        }
        let source = subpath_source(&self.annotations, &source).map_or(source.clone(), str::to_owned);
        let own = Path::new(&source).starts_with(run) || target == INIT;
        let volume = Path::new(&source).strip_prefix(volumes).ok();
        let name = volume.and_then(|below| below.components().next());
        let kind = match (mount.typ().as_deref(), &name) {
            (Some("bind"), Some(_)) => "volume",
            (Some("bind"), None) if !own => "bind",
            (Some("tmpfs"), _) if !["/dev", "/dev/shm", "/run"].contains(&target.as_str()) => "tmpfs",
            _ => return None,
        };
        let name = name.map(|name| name.as_os_str().to_string_lossy().into_owned());
        let mut options = mount.options().iter().flatten();
        // "rro" is read-only with all that is mounted below.
        let read_only = options
            .clone()
            .any(|option| matches!(option.as_str(), "ro" | "rro"));
        let spreads = |option: &&String| {
            let mut words = ["private", "shared", "slave"].iter();
            words.any(|word| option.ends_with(word))
        };
        let propagation = options.find(spreads).filter(|_| kind == "bind");
        Some(LocalMount {
            kind: kind.to_owned(),
            name: name.unwrap_or_default(),
            source: if kind == "tmpfs" { String::new() } else { source },
            target,
            writable: !read_only,
            propagation: propagation.cloned().unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(spec: &serde_json::Value) -> StoredSpec {
        StoredSpec::read(spec.to_string().as_bytes())
    }

    #[test]
    fn only_the_users_mounts_are_shown() {
        let spec = read(&json!({ "mounts": [
            { "destination": "/proc", "type": "proc", "source": "proc", "options": [] },
            { "destination": "/dev/shm", "type": "tmpfs", "source": "tmpfs", "options": [] },
            { "destination": "/etc/hosts", "type": "bind", "source": "/run/b/containers/1/hosts", "options": ["rbind"] },
            { "destination": "/data", "type": "bind", "source": "/var/volumes/v/_data", "options": ["rbind", "rprivate", "ro"] },
            { "destination": "/h", "type": "bind", "source": "/srv", "options": ["rbind", "rslave", "rw"] },
            { "destination": "/r", "type": "bind", "source": "/srv", "options": ["rbind", "rprivate", "rro"] },
            { "destination": "/t", "type": "tmpfs", "source": "tmpfs", "options": ["rw"] },
        ]}));
        let found = spec.mounts(Path::new("/run/b/containers/1"), Path::new("/var/volumes"));
        let shown: Vec<_> = found
            .iter()
            .map(|m| (m.kind.as_str(), m.name.as_str(), m.target.as_str(), m.writable))
            .collect();
        assert_eq!(
            shown,
            [
                ("volume", "v", "/data", false),
                ("bind", "", "/h", true),
                ("bind", "", "/r", false),
                ("tmpfs", "", "/t", true)
            ]
        );
        assert_eq!(found[1].propagation, "rslave");
    }

    #[test]
    fn the_init_process_is_not_shown_and_the_rest_is_not_read() {
        let spec = read(&json!({
            "hostname": "a",
            "process": { "args": [INIT, "--", "b"], "terminal": true },
            "linux": { "seccomp": "of a later release" },
        }));
        assert_eq!(
            (spec.hostname.as_str(), spec.process.args()),
            ("a", &["b".to_owned()][..])
        );
        assert!(spec.process.terminal);
        assert!(StoredSpec::read(b"{").process.args().is_empty());
    }
}
