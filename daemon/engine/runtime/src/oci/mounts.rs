//! The mounts of a container.

use super::Parts;
use super::process::{INIT, init};
use super::volume_mounts::{data, subpath, volume_name};
use ::spec::NamespaceMode;
use exec::Error;
use model::errdefs::Reason;
use model::{BindOptions, ContainerSpec, HostConfig, Mount, TmpfsOptions};
use oci_spec::runtime as spec;
use std::path::{Path, PathBuf};

/// A secret or config as it is mounted in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretMount {
    /// Its path on the board.
    pub source: PathBuf,
    /// Its path in the container.
    pub target: String,
}

/// The folder of Docker's own volumes.
pub const DOCKERS_VOLUMES: &str = "/var/lib/docker/volumes";
/// Folders that every machine with Docker has. Services that watch its containers mount them, and would be rejected on each board.
const DOCKERS_FOLDERS: [&str; 2] = ["/var/lib/docker", "/var/lib/docker/containers"];
/// Room in `/dev/shm`, in bytes (Docker's).
pub const SHM_SIZE: u64 = 64 << 20;

/// Lists all mounts, in the order in which they are made.
///
/// # Errors
/// [`Error::Fatal`] for one that can't be, in Docker's words.
pub(super) fn mounts(parts: &Parts<'_>, container: &ContainerSpec) -> Result<Vec<spec::Mount>, Error> {
    let (mut all, mut users) = (kernels(parts), Vec::new());
    let is_taken = |place: &str| {
        let mut targets = container
            .mounts
            .iter()
            .flatten()
            .filter_map(|mount| mount.target.as_ref());
        targets.any(|target| Path::new(target) == Path::new(place))
    };
    // Names are found by these files also where a folder is mounted at /etc.
    let files = if is_taken("/etc") { &mut users } else { &mut all };
    for name in ["hosts", "hostname", "resolv.conf"] {
        let target = format!("/etc/{name}");
        if !is_taken(&target) {
            files.push(bind(parts.files.join(name), &target, &["rbind", "rprivate"]));
        }
    }
    for mount in container.mounts.iter().flatten() {
        let target = mount.target.as_deref().unwrap_or_default();
        // Over one of ours, such as /dev/shm.
        for before in [&mut all, &mut users] {
            before.retain(|known| known.destination() != Path::new(target));
        }
        users.push(one(parts, mount, target)?);
    }
    let own = parts.uses.iter().filter(|used| {
        let mut known = all.iter().chain(&users);
        !known.any(|known| known.destination() == Path::new(&used.target))
    });
    let own: Vec<spec::Mount> = own
        .map(|used| {
            bind(
                data(&parts.places.volumes, &used.name),
                &used.target,
                &["rbind", "rprivate", "rw"],
            )
        })
        .collect();
    users.extend(own);
    // Outer mounts come first, or they would hide the inner ones. Volumes that only the image asks for count too.
    users.sort_by_key(|mount| mount.destination().components().count());
    all.extend(users);
    if let Some(program) = init(parts, container)? {
        all.push(bind(program.to_owned(), INIT, &["bind", "rprivate", "ro"]));
    }
    for file in parts.secrets {
        all.push(bind(
            file.source.clone(),
            &file.target,
            &["rbind", "rprivate", "ro"],
        ));
    }
    Ok(all)
}

fn kernels(parts: &Parts<'_>) -> Vec<spec::Mount> {
    let shm_size = format!("size={}", parts.options.shm_size.unwrap_or(SHM_SIZE));
    // A privileged container may change the kernel's settings.
    let system = if parts.options.privileged { "rw" } else { "ro" };
    let asked = parts.task.host_config().and_then(HostConfig::writable_cgroups);
    let groups = match asked {
        Some(true) => "rw",
        Some(false) => "ro",
        None => system,
    };
    let mount = |at: &str, kind: &str, options: &[&str]| mounted(at, kind, kind.into(), options);
    let mut all = vec![
        mount("/proc", "proc", &["nosuid", "noexec", "nodev"]),
        mount(
            "/dev",
            "tmpfs",
            &["nosuid", "strictatime", "mode=755", "size=65536k"],
        ),
        mount(
            "/dev/pts",
            "devpts",
            &[
                "nosuid",
                "noexec",
                "newinstance",
                "ptmxmode=0666",
                "mode=0620",
                "gid=5",
            ],
        ),
        mount("/sys", "sysfs", &["nosuid", "noexec", "nodev", system]),
        mount("/sys/fs/cgroup", "cgroup", &[groups, "nosuid", "noexec", "nodev"]),
    ];
    if parts.options.ipc == NamespaceMode::Host {
        all.extend(["/dev/mqueue", "/dev/shm"].map(|path| bind(path.into(), path, &["rbind", "rprivate"])));
        return all;
    }
    all.push(mount("/dev/mqueue", "mqueue", &["nosuid", "noexec", "nodev"]));
    if let Some(shared) = &parts.namespaces.shm {
        let options = ["rbind", "rprivate", "nosuid", "noexec", "nodev"];
        all.push(bind(shared.clone(), "/dev/shm", &options));
    } else if parts.options.ipc != NamespaceMode::Disabled {
        let options = ["nosuid", "noexec", "nodev", "mode=1777", &shm_size];
        all.push(mounted("/dev/shm", "tmpfs", "shm".into(), &options));
    }
    all
}

fn bind(source: PathBuf, target: &str, options: &[&str]) -> spec::Mount {
    mounted(target, "bind", source, options)
}

fn mounted(target: &str, kind: &str, source: PathBuf, options: &[&str]) -> spec::Mount {
    let options = options.iter().map(|option| (*option).to_owned());
    let mut mount = spec::Mount::default();
    mount
        .set_destination(target.into())
        .set_typ(Some(kind.to_owned()))
        .set_source(Some(source))
        .set_options(Some(options.collect()));
    mount
}

fn one(parts: &Parts<'_>, mount: &Mount, target: &str) -> Result<spec::Mount, Error> {
    let source = mount.source.as_deref().unwrap_or_default();
    let read_only = mount.read_only.unwrap_or(false);
    let read = if read_only { "ro" } else { "rw" };
    match mount.kind.as_deref() {
        Some("bind") => {
            let options = mount.bind_options.clone().unwrap_or_default();
            bound(parts, source, target, read_only, &options)
        }
        Some("volume") => {
            let name = volume_name(&parts.places.id, source, target);
            model::check_volume_name(&name).map_err(Error::Fatal)?;
            let folder = match subpath(parts.places, mount)? {
                Some(subpath) => subpath.place,
                None => data(&parts.places.volumes, &name),
            };
            Ok(bind(folder, target, &["rbind", "rprivate", read]))
        }
        Some("image") => {
            let place = super::image_part(parts.places, mount).place;
            Ok(bind(place, target, &["rbind", "rprivate", "ro"]))
        }
        Some("tmpfs") => {
            let options = tmpfs(&mount.tmpfs_options.clone().unwrap_or_default(), read)?;
            let mut mount = mounted(target, "tmpfs", "tmpfs".into(), &[]);
            mount.set_options(Some(options));
            Ok(mount)
        }
        other => Err(Error::Fatal(format!(
            "mount type '{}' is not supported",
            other.unwrap_or_default()
        ))),
    }
}

fn bound(
    parts: &Parts<'_>,
    source: &str,
    target: &str,
    read_only: bool,
    options: &BindOptions,
) -> Result<spec::Mount, Error> {
    let invalid = |why: &str| Error::Fatal(format!("invalid mount config for type \"bind\": {why}"));
    if !source.starts_with('/') {
        return Err(invalid(&format!(
            "invalid mount path: '{source}' mount path must be absolute"
        )));
    }
    let propagation = propagation(options);
    let recursion = if options.non_recursive.unwrap_or(false) {
        "bind"
    } else {
        "rbind"
    };
    let mut read = if read_only { "ro" } else { "rw" };
    // As Docker does: what is mounted below a read-only source can't be written either, where the kernel can do so.
    if read_only && recursion == "rbind" && !options.read_only_non_recursive.unwrap_or(false) {
        if parts.sysinfo.has_recursive_read_only() {
            read = "rro";
        } else if options.read_only_force_recursive.unwrap_or(false) {
            return Err(invalid(
                "this board's kernel can't make mounts recursively read-only: Linux 5.12 or later is required",
            ));
        }
    }
    Ok(bind(source.into(), target, &[recursion, propagation, read]))
}

/// The propagation of mounts between the board and the container.
fn propagation(options: &BindOptions) -> &str {
    let named = options.propagation.as_deref().filter(|text| !text.is_empty());
    named.unwrap_or("rprivate")
}

/// The propagation that the root needs for the mounts' to have an effect; none if the default will do.
pub(super) fn root_propagation(container: &ContainerSpec) -> Option<&'static str> {
    let binds = container
        .mounts
        .iter()
        .flatten()
        .filter_map(|mount| mount.bind_options.as_ref());
    let all: Vec<&str> = binds.map(propagation).collect();
    let has = |part: &str| all.iter().any(|known| known.ends_with(part));
    match (has("shared"), has("slave")) {
        (true, _) => Some("rshared"),
        (false, true) => Some("rslave"),
        (false, false) => None,
    }
}

/// Docker's options of a tmpfs; the later ones count.
fn tmpfs(tmpfs: &TmpfsOptions, read: &str) -> Result<Vec<String>, Error> {
    let mut options: Vec<String> = ["noexec", "nosuid", "nodev", read].map(str::to_owned).into();
    options.extend(
        tmpfs
            .size_bytes
            .filter(|size| *size > 0)
            .map(|size| format!("size={size}")),
    );
    options.extend(
        tmpfs
            .mode
            .filter(|mode| *mode != 0)
            .map(|mode| format!("mode={mode:o}")),
    );
    for option in tmpfs.options.iter().flatten() {
        let text = option.join("=");
        let Some(opposite) = model::tmpfs_opposite(option) else {
            return Err(Error::Fatal(format!("invalid tmpfs option: {text}")));
        };
        options.retain(|known| known != opposite && *known != text);
        // runc has no options for the defaults.
        if !matches!(text.as_str(), "exec" | "suid" | "dev" | "defaults") {
            options.push(text);
        }
    }
    Ok(options)
}

/// Lets a container that mounts the folder of Docker's volumes have this board's, which look the same: managing tools show them.
pub fn find_volumes(container: &mut ContainerSpec, volumes: &Path) {
    let mounts = container.mounts.iter_mut().flatten();
    for mount in mounts.filter(|mount| mount.kind.as_deref() == Some("bind")) {
        let source = Path::new(mount.source.as_deref().unwrap_or_default());
        if let Ok(below) = source.strip_prefix(DOCKERS_VOLUMES) {
            // Without a slash at the end.
            let source: PathBuf = volumes.join(below).components().collect();
            mount.source = Some(source.display().to_string());
        }
    }
}

/// True if a container mounts folders of the board.
pub fn binds(container: &ContainerSpec) -> bool {
    let mut mounts = container.mounts.iter().flatten();
    mounts.any(|mount| mount.kind.as_deref() == Some("bind"))
}

fn is_dockers(source: &Path) -> bool {
    DOCKERS_FOLDERS.iter().any(|known| source == Path::new(known))
}

/// Creates the bind mount sources that should be created, and reports missing ones. Mounts of files are marked as read-only without
/// recursion: nothing can be mounted below a file, and crun before 1.16 fails on `rro` there.
///
/// # Errors
/// [`Reason::MissingBindSource`], with Docker's message.
pub fn make_sources(container: &mut ContainerSpec) -> Result<(), Error> {
    let mounts = container.mounts.iter_mut().flatten();
    for mount in mounts.filter(|mount| mount.kind.as_deref() == Some("bind")) {
        let source = mount.source.as_deref().unwrap_or_default();
        if let Ok(found) = std::fs::metadata(source) {
            if !found.is_dir() {
                mount.bind_options.get_or_insert_default().read_only_non_recursive = Some(true);
            }
            continue;
        }
        let options = mount.bind_options.clone().unwrap_or_default();
        let missing = || {
            Error::Because(
                Reason::MissingBindSource,
                format!("invalid mount config for type \"bind\": bind source path does not exist: {source}"),
            )
        };
        let is_to_be_made = options.create_mountpoint.unwrap_or(false) || is_dockers(Path::new(source));
        if !source.starts_with('/') || !is_to_be_made {
            return Err(missing());
        }
        std::fs::create_dir_all(source).map_err(|error| Error::Fatal(format!("{source}: {error}")))?;
    }
    Ok(())
}
