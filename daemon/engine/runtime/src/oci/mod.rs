//! OCI runtime specs of containers.
//!
//! [`build`] is a pure function of task, image, network and board. Other functions read what it needs to know: users and groups of an
//! image, devices, and functions of the kernel. `docker inspect` reads a spec back by [`StoredSpec`]. This module must not know containerd.

mod check;
mod defaults;
mod device_rules;
mod devices;
mod host;
mod image_mounts;
mod inspect;
mod limits;
mod mounts;
mod names;
mod namespaces;
mod process;
mod seccomp;
mod sysinfo;
mod users;
mod volume_mounts;

pub use check::check;
pub use devices::{Node, device_paths, devices_of, list_devices};
pub use host::control_group;
pub use image_mounts::{MountedImage, image_part};
pub use inspect::StoredSpec;
pub use limits::usage;
pub use mounts::{DOCKERS_VOLUMES, SHM_SIZE, SecretMount, binds, find_volumes, make_sources};
pub use names::{hostname, hosts, name_of, readdressed, resolv_conf, resolvers};
pub use namespaces::{Joined, JoinedNamespaces, Other};
pub use process::{all_sets, console_size, every_capability, oom_score_adj, user};
pub use sysinfo::SysInfo;
pub(crate) use sysinfo::major_minor;
pub use users::{User, resolve_user};
pub(crate) use volume_mounts::data as volume_data;
pub use volume_mounts::{subpaths, uses};

use exec::{Error, Sandbox};
use images::ImageConfig;
use model::{ContainerSpec, MASKED_PATHS, READONLY_PATHS, Task};
use oci_spec::runtime::{Linux, LinuxDevice, Root, Spec};
use spec::HostOptions;
use spec::template::TemplateBoard;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use volumes::Use;

/// All that a container's spec is made of.
pub struct Parts<'a> {
    /// The container's task, with all templates filled in.
    pub task: &'a Task,
    /// The config of its image.
    pub image: &'a ImageConfig,
    /// The user of its first process.
    pub user: User,
    /// Its own network, if it has one.
    pub network: Option<&'a Sandbox>,
    /// Its replacement for a network of its own, if it is not on the board's.
    pub joined: &'a Joined,
    /// The board, as templates know it.
    pub board: &'a TemplateBoard,
    /// The folder of this container's `hosts`, `hostname` and `resolv.conf`.
    pub files: &'a Path,
    /// Its access to the board.
    pub options: &'a HostOptions,
    /// Devices of the board.
    pub devices: &'a [Node],
    /// Secrets and configs.
    pub secrets: &'a [SecretMount],
    /// Volumes that it uses.
    pub uses: &'a [Use],
    /// Images that it mounts.
    pub mounted_images: &'a [MountedImage],
    /// Paths of its files.
    pub places: &'a Places,
    /// The program that runs in front where a service asks for one (`--init`), if this board has it.
    pub init: Option<&'a Path>,
    /// Processes of other containers whose namespaces it shares.
    pub namespaces: JoinedNamespaces,
    /// The functions of this board's kernel.
    pub sysinfo: SysInfo,
}

/// Paths of a container's files on the board.
#[derive(Clone, Debug)]
pub struct Places {
    /// The container's id.
    pub id: String,
    /// The folder of volumes.
    pub volumes: PathBuf,
    /// The folder where parts of volumes are mounted while a container is started.
    pub subpaths: PathBuf,
}

/// Builds the spec.
///
/// # Errors
/// [`Error::Fatal`] with an explanation, for what can't be.
pub fn build(parts: &Parts<'_>) -> Result<Spec, Error> {
    let default = ContainerSpec::default();
    let container = parts.task.spec.container_spec.as_ref().unwrap_or(&default);
    let subpaths = subpaths(parts.places, container)?;
    let annotations = parts.task.host_config().and_then(|host| host.annotations.clone());
    let mut annotations: HashMap<String, String> = annotations.into_iter().flatten().collect();
    annotations.extend(subpaths.iter().map(volume_mounts::annotation));
    annotations.extend(parts.mounted_images.iter().map(MountedImage::annotation));
    let mut root = Root::default();
    root.set_path("rootfs".into())
        .set_readonly(Some(container.read_only.unwrap_or(false)));
    // Without a namespace of its own it has the board's.
    let hostname = (!namespaces::uts_of_host(parts)).then(|| hostname(parts, container));
    // The crate's defaults are a container of its own: all that they set is set here.
    let mut spec = Spec::default();
    spec.set_version("1.0.2".to_owned())
        .set_annotations(Some(annotations))
        .set_process(Some(process::process(parts, container)?))
        .set_root(Some(root))
        .set_mounts(Some(mounts::mounts(parts, container)?))
        .set_linux(Some(linux(parts, container)?))
        .set_hostname(hostname);
    Ok(spec)
}

fn linux(parts: &Parts<'_>, container: &ContainerSpec) -> Result<Linux, Error> {
    let (task, host) = (parts.task, parts.task.host_config());
    let (mut masked, mut read_only, mut seccomp) = (None, None, None);
    if !parts.options.privileged {
        let paths = |own: Option<&Vec<String>>, default: &[&str]| {
            Some(own.map_or_else(
                || default.iter().map(|path| (*path).to_owned()).collect(),
                Clone::clone,
            ))
        };
        masked = paths(host.and_then(|host| host.masked_paths.as_ref()), &MASKED_PATHS);
        read_only = paths(
            host.and_then(|host| host.readonly_paths.as_ref()),
            &READONLY_PATHS,
        );
    }
    if !parts.options.privileged || seccomp::is_custom(container) {
        seccomp = seccomp::profile(
            container,
            &process::capabilities(parts, container)?,
            parts.sysinfo.kernel,
        )?;
    }
    let mut sysctls = sysctls(parts, container);
    if let Some(domain) = host::domain(parts) {
        // runc 1.1 does not know the spec's field for it.
        sysctls.insert("kernel.domainname".to_owned(), domain.to_owned());
    }
    let propagation = mounts::root_propagation(container);
    let mut linux = Linux::default();
    linux
        .set_cgroups_path(Some(control_group(task, &parts.places.id).into()))
        .set_namespaces(Some(namespaces::namespaces(parts)))
        .set_devices(Some(parts.devices.iter().map(device).collect()))
        .set_resources(Some(limits::resources(task, parts)?))
        .set_masked_paths(masked)
        .set_readonly_paths(read_only)
        .set_seccomp(seccomp)
        .set_rootfs_propagation(propagation.map(str::to_owned))
        .set_sysctl(Some(sysctls).filter(|all| !all.is_empty()));
    Ok(linux)
}

/// Kernel settings: Docker's in a network of the container's own, then the user's.
fn sysctls(parts: &Parts<'_>, container: &ContainerSpec) -> HashMap<String, String> {
    let defaults = defaults::SYSCTLS.into_iter().filter(|_| parts.network.is_some());
    let defaults = defaults.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let wanted = container.sysctls.iter().flatten();
    defaults
        .chain(wanted.map(|(name, value)| (name.clone(), value.clone())))
        .collect()
}

fn device(node: &Node) -> LinuxDevice {
    let mut device = LinuxDevice::default();
    device
        .set_path(node.target.clone().into())
        .set_typ(device_rules::device_type(node.kind))
        .set_major(node.major)
        .set_minor(node.minor)
        .set_file_mode(Some(node.mode))
        .set_uid(Some(node.uid))
        .set_gid(Some(node.gid));
    device
}

#[cfg(test)]
mod malformed_tasks;
#[cfg(test)]
mod tests;
