//! The mounts in which a task may have data on its board: local volumes by name, and folders.

use crate::template::{TemplateBoard, fields, render};
use model::{Contents, Mount, REPLICATED, Task, path_parts};

/// Paths below which every board has the same, or files of its system.
const SYSTEM_TREES: [&str; 15] = [
    "/dev",
    "/etc/localtime",
    "/etc/machine-id",
    "/etc/ssl/certs",
    "/etc/timezone",
    "/lib/modules",
    "/proc",
    "/run/bramble",
    "/run/containerd",
    "/run/dbus",
    "/run/udev",
    "/sys",
    "/usr/share/zoneinfo",
    "/var/lib/docker",
    "/var/run",
];

/// Folders that programs mount whole to look at the board. Folders below them may hold data.
const SYSTEM_FOLDERS: [&str; 4] = ["/", "/run", "/tmp", "/var/log"];

/// A mount that may hold data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataMount {
    /// The volume's name or the folder's path, with templates filled in.
    pub name: String,
    /// False if it is mounted read-only.
    pub is_writable: bool,
    /// True if the name is a template that gives each slot its own.
    pub is_of_slot: bool,
}

impl DataMount {
    /// True of a folder of the board, false of a volume.
    pub fn is_folder(&self) -> bool {
        self.name.starts_with('/')
    }
}

/// The task's mounts that may hold data. A volume that names no driver is among them, though it may be a replicated one.
pub fn data_mounts(task: &Task) -> impl Iterator<Item = DataMount> {
    let container = task.spec.container_spec.iter();
    let mounts = container.flat_map(|container| container.mounts.iter().flatten());
    mounts.filter_map(move |mount| data_mount(task, mount))
}

/// One of the task's mounts, if it may hold data.
pub fn data_mount(task: &Task, mount: &Mount) -> Option<DataMount> {
    let source = mount.source.as_deref()?;
    let mut name = source.to_owned();
    if source.contains("{{") {
        // Its user wants another one for each task, or for each board.
        if [".Task.ID", ".Task.Name", ".Node."]
            .iter()
            .any(|field| source.contains(field))
        {
            return None;
        }
        name = render(source, &fields(task, &TemplateBoard::default()), &|_, _| None).ok()?;
    }
    let name = match mount.kind.as_deref() {
        Some("volume") => Some(name).filter(|name| is_local(mount) && model::check_volume_name(name).is_ok()),
        Some("bind" | "") | None => folder(&name),
        Some(_) => None,
    };
    Some(DataMount {
        name: name?,
        is_writable: mount.read_only != Some(true),
        is_of_slot: source.contains(".Task.Slot"),
    })
}

fn is_local(mount: &Mount) -> bool {
    let options = mount.volume_options.as_ref();
    let driver = options.and_then(|options| options.driver_config.as_ref());
    let is_elsewhere = driver.is_some_and(|driver| {
        let options = driver.options.as_ref().filter(|options| !options.is_empty());
        driver.name.as_deref() == Some(REPLICATED)
            || options.map(Contents::of_options) == Some(Contents::Remote)
    });
    !is_elsewhere && !mount.is_anonymous()
}

/// The path in its plain form; none if it is a socket, or a part of the board's system.
pub fn folder(path: &str) -> Option<String> {
    let plain = format!("/{}", path_parts(path).join("/"));
    let is_system = plain.ends_with(".sock")
        || SYSTEM_FOLDERS.contains(&plain.as_str())
        || SYSTEM_TREES
            .iter()
            .any(|tree| std::path::Path::new(&plain).starts_with(tree));
    (path.starts_with('/') && !is_system).then_some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Driver, VolumeOptions};

    fn name_of(kind: &str, source: &str, device: Option<&str>) -> Option<String> {
        let driver = device.map(|device| Driver {
            options: Some([("device".to_owned(), device.to_owned())].into()),
            ..Driver::default()
        });
        let mount = Mount {
            kind: Some(kind.to_owned()),
            source: Some(source.to_owned()),
            volume_options: Some(VolumeOptions {
                driver_config: driver,
                ..VolumeOptions::default()
            }),
            ..Mount::default()
        };
        let task = Task {
            slot: Some(2),
            ..Task::default()
        };
        data_mount(&task, &mount).map(|mount| mount.name)
    }

    #[test]
    fn volumes_and_folders_of_users_hold_data() {
        assert_eq!(name_of("volume", "db", None).unwrap(), "db");
        assert_eq!(name_of("volume", "db", Some("/mnt/disk")).unwrap(), "db");
        assert_eq!(name_of("volume", "db-{{.Task.Slot}}", None).unwrap(), "db-2");
        assert_eq!(name_of("bind", "/srv//db/", None).unwrap(), "/srv/db");
        assert_eq!(name_of("bind", "/run/app", None).unwrap(), "/run/app");
        assert_eq!(name_of("bind", "/development", None).unwrap(), "/development");
    }

    #[test]
    fn servers_sockets_and_the_system_bind_no_task() {
        for source in [
            "/var/run/docker.sock",
            "/run/docker.sock",
            "/etc/localtime",
            "/dev/bus/usb",
            "/",
        ] {
            assert_eq!(name_of("bind", source, None), None, "{source}");
        }
        for source in ["", "cache-{{.Task.ID}}", "db-{{.Node.Hostname}}"] {
            assert_eq!(name_of("volume", source, None), None, "{source}");
        }
        assert_eq!(name_of("volume", "db", Some(":/export")), None);
        assert_eq!(name_of("volume", "db", Some("//nas/share")), None);
    }
}
