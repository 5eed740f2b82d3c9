//! Secrets and configs: cached in memory as managers sent them, and mounted for each task on a tmpfs of its own.

use crate::oci::SecretMount;
use bytes::Bytes;
use exec::{Error, File};
use model::{ContainerSpec, FileKey, FileTarget, Redactor, Task};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use spec::template::{self, TemplateBoard};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use tokio::sync::watch;

/// Room on a task's tmpfs beyond what its files take.
const SPARE: usize = 64 << 10;
/// The largest memory page of an ARM kernel. A file takes whole pages, which have 16 KiB with a Pi 5's own kernel.
const LARGEST_PAGE: usize = 64 << 10;

/// Secrets, configs and registry credentials that managers sent to this board.
#[derive(Default)]
pub(crate) struct SecretCache {
    files: watch::Sender<BTreeMap<FileKey, Option<File>>>,
}

impl SecretCache {
    /// Adds a file; none if managers say that there is none.
    pub fn insert(&self, key: FileKey, file: Option<File>) {
        self.files.send_modify(|files| drop(files.insert(key, file)));
    }

    /// Removes all files but these.
    pub fn retain(&self, keys: &BTreeSet<FileKey>) {
        self.files
            .send_modify(|files| files.retain(|key, _| keys.contains(key)));
    }

    /// Waits for a file: after a power cut a board has its tasks, but their secrets only arrive from a manager.
    ///
    /// # Errors
    /// [`Error::Fatal`] if managers say that there is none.
    pub async fn get(&self, key: &FileKey, name: &str) -> Result<File, Error> {
        let mut files = self.files.subscribe();
        let files = files
            .wait_for(|files| files.contains_key(key))
            .await
            .map_err(|_| Error::Cancelled)?;
        files
            .get(key)
            .cloned()
            .flatten()
            .ok_or_else(|| Error::Fatal(format!("{} {name} was removed from the cluster", kind(key))))
    }
}

fn kind(key: &FileKey) -> &'static str {
    match key {
        FileKey::Secret(_) => "secret",
        FileKey::Config(_) => "config",
        FileKey::RegistryAuth(_) => "registry credentials of service",
    }
}

/// A container's reference to a secret or a config.
struct Reference<'a> {
    key: FileKey,
    name: &'a str,
    target: &'a FileTarget,
    place: String,
}

fn references(container: &ContainerSpec) -> Vec<Reference<'_>> {
    let below = |root: &str, name: &str| match name.starts_with('/') {
        true => name.to_owned(),
        false => format!("{root}/{name}"),
    };
    let secrets = container.secrets.iter().flatten().filter_map(|used| {
        let target = used.file.as_ref()?;
        Some(Reference {
            key: FileKey::Secret(used.secret_id.clone()),
            name: &used.secret_name,
            target,
            place: below("/run/secrets", &target.name),
        })
    });
    let configs = container.configs.iter().flatten().filter_map(|used| {
        let target = used.file.as_ref()?;
        Some(Reference {
            key: FileKey::Config(used.config_id.clone()),
            name: &used.config_name,
            target,
            place: below("", &target.name),
        })
    });
    secrets.chain(configs).collect()
}

/// Lists the mounts of a container's secrets and configs, which [`mount_files`] makes.
pub(crate) fn mounts(dir: &Path, container: &ContainerSpec) -> Vec<SecretMount> {
    let numbered = references(container).into_iter().enumerate();
    numbered
        .map(|(number, reference)| SecretMount {
            source: dir.join(number.to_string()),
            target: reference.place,
        })
        .collect()
}

/// Writes a task's secrets and configs to a tmpfs at `dir`, in place of those that are there.
///
/// # Errors
/// [`Error::Fatal`] for what can't be, [`Error::Temporary`] if the tmpfs can't be made.
pub(crate) async fn mount_files(
    secrets: &SecretCache,
    dir: &Path,
    task: &Task,
    board: &TemplateBoard,
) -> Result<(), Error> {
    let default = ContainerSpec::default();
    let container = task.spec.container_spec.as_ref().unwrap_or(&default);
    let mut files = Vec::new();
    for reference in references(container) {
        let file = secrets.get(&reference.key, reference.name).await?;
        let data = match file.template {
            true => {
                let text = std::str::from_utf8(file.data.reveal()).map_err(|_| {
                    Error::Fatal(format!(
                        "{} is a template, but is not valid UTF-8",
                        reference.name
                    ))
                })?;
                let filled =
                    fill_template(secrets, text, task, board)
                        .await
                        .map_err(|error| match error {
                            Error::Fatal(text) => {
                                Error::Fatal(format!("{} {}: {text}", kind(&reference.key), reference.name))
                            }
                            other => other,
                        })?;
                Bytes::from(filled)
            }
            false => file.data.reveal().clone(),
        };
        files.push((data, reference.target.clone()));
    }
    if files.is_empty() {
        return Ok(());
    }
    let dir = dir.to_owned();
    let written = tokio::task::spawn_blocking(move || write(&dir, &files)).await;
    written
        .map_err(|error| Error::Temporary(error.to_string()))?
        .map_err(|error| Error::Temporary(format!("mounting secrets and configs: {error}")))
}

/// Replaces the placeholders of secrets in a task's spec. The result is for the container's process, and must not be shown.
///
/// # Errors
/// [`Error::Fatal`] if a secret is gone, or is not a text.
pub(crate) async fn fill_placeholders(secrets: &SecretCache, task: &mut Task) -> Result<(), Error> {
    let Some(container) = &mut task.spec.container_spec else {
        return Ok(());
    };
    let placed: Vec<String> = template::placed_secrets(container).map(str::to_owned).collect();
    let mut values = Vec::new();
    for reference in references(container) {
        if matches!(reference.key, FileKey::Secret(_)) && placed.contains(&reference.target.name) {
            let file = secrets.get(&reference.key, reference.name).await?;
            let text = std::str::from_utf8(file.data.reveal())
                .ok()
                .filter(|text| !text.contains('\0'));
            let binary = || {
                Error::Fatal(format!(
                    "secret {} has a placeholder, but is not a text",
                    reference.name
                ))
            };
            values.push((reference.target.name.clone(), text.ok_or_else(binary)?.to_owned()));
        }
    }
    template::fill_secrets(container, &values);
    Ok(())
}

/// Finds the values of a container's secrets in texts. `dir` is its tmpfs, which has them while no manager has sent them to a new daemon.
pub(crate) async fn redactor(secrets: &SecretCache, dir: &Path, container: &ContainerSpec) -> Redactor {
    let mut redactor = Redactor::default();
    for (number, reference) in references(container).into_iter().enumerate() {
        if !matches!(reference.key, FileKey::Secret(_)) {
            continue;
        }
        let cached = secrets.files.borrow().get(&reference.key).cloned().flatten();
        let value = match cached {
            Some(file) => file.data.reveal().clone(),
            None => tokio::fs::read(dir.join(number.to_string()))
                .await
                .unwrap_or_default()
                .into(),
        };
        let placeholder = template::secret_placeholder(&reference.target.name);
        redactor.add(&String::from_utf8_lossy(&value), &placeholder);
    }
    redactor
}

/// Fills in a template; what it names of other secrets and configs must be among the task's own.
async fn fill_template(
    secrets: &SecretCache,
    text: &str,
    task: &Task,
    board: &TemplateBoard,
) -> Result<String, Error> {
    let default = ContainerSpec::default();
    let container = task.spec.container_spec.as_ref().unwrap_or(&default);
    let mut others = BTreeMap::new();
    for reference in references(container) {
        if let FileKey::Secret(_) | FileKey::Config(_) = reference.key {
            let file = secrets.get(&reference.key, reference.name).await?;
            let text = String::from_utf8_lossy(file.data.reveal()).into_owned();
            // By what the container calls it, as swarmkit has it.
            others.insert((kind(&reference.key), reference.target.name.as_str()), text);
        }
    }
    let other = |kind: &str, name: &str| others.get(&(kind, name)).cloned();
    template::render_file(text, container, &template::fields(task, board), &other)
        .map_err(|error| Error::Fatal(format!("failed to expand: {error}")))
}

/// The most that a tmpfs with these files may take. It takes no memory that is not written to.
fn tmpfs_size(files: &[(Bytes, FileTarget)]) -> usize {
    let whole_pages = |(data, _): &(Bytes, FileTarget)| data.len().next_multiple_of(LARGEST_PAGE);
    files.iter().map(whole_pages).sum::<usize>() + SPARE
}

fn write(dir: &Path, files: &[(Bytes, FileTarget)]) -> std::io::Result<()> {
    unmount(dir)?;
    std::fs::create_dir_all(dir)?;
    let size = tmpfs_size(files);
    let mut flags = MsFlags::MS_NODEV | MsFlags::MS_NOSUID;
    flags.set(
        MsFlags::MS_NOEXEC,
        files.iter().all(|(_, target)| target.mode & 0o111 == 0),
    );
    let options = format!("size={size},mode=0700");
    // Kernels from 6.4 on keep it out of the swap as well.
    let unswapped = format!("{options},noswap");
    let at = |options: &str| mount(Some("tmpfs"), dir, Some("tmpfs"), flags, Some(options));
    at(&unswapped).or_else(|_| at(&options))?;
    for (number, (data, target)) in files.iter().enumerate() {
        let path = dir.join(number.to_string());
        std::fs::write(&path, data)?;
        let number = |text: &str| text.parse::<u32>().unwrap_or(0);
        std::os::unix::fs::chown(&path, Some(number(&target.uid)), Some(number(&target.gid)))?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(target.mode & 0o7777))?;
    }
    Ok(())
}

/// Unmounts and removes a task's tmpfs; one that is not there is gone already.
pub(crate) fn unmount(dir: &Path) -> std::io::Result<()> {
    while let Ok(()) = umount2(dir, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW) {}
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Hidden, SecretReference};

    fn file(text: &str) -> Option<File> {
        Some(File {
            data: Hidden::new(Bytes::copy_from_slice(text.as_bytes())),
            template: false,
            registry: None,
        })
    }

    #[tokio::test]
    async fn a_file_is_waited_for_unless_it_was_removed() {
        let secrets = SecretCache::default();
        let (key, other) = (FileKey::Secret("a".into()), FileKey::Secret("b".into()));
        let (got, ()) = tokio::join!(secrets.get(&key, "a"), async {
            secrets.insert(key.clone(), file("x"))
        });
        assert_eq!(Some(got.unwrap()), file("x"));
        secrets.insert(other.clone(), None);
        assert!(matches!(secrets.get(&other, "b").await, Err(Error::Fatal(_))));
        secrets.retain(&BTreeSet::from([other]));
        assert!(secrets.files.borrow().get(&key).is_none());
    }

    #[test]
    fn many_small_files_have_room_whatever_the_kernels_pages() {
        let files = vec![(Bytes::from_static(b"x"), FileTarget::default()); 20];
        for page in [4 << 10, 16 << 10, 64 << 10] {
            assert!(tmpfs_size(&files) >= files.len() * page, "{page}");
        }
    }

    #[test]
    fn secrets_are_below_their_folder_and_configs_at_the_root() {
        let target = |name: &str| {
            Some(FileTarget {
                name: name.to_owned(),
                ..FileTarget::default()
            })
        };
        let container = ContainerSpec {
            secrets: Some(vec![
                SecretReference {
                    file: target("key"),
                    ..SecretReference::default()
                },
                SecretReference {
                    file: target("/etc/key"),
                    ..SecretReference::default()
                },
            ]),
            configs: Some(vec![model::ConfigReference {
                file: target("conf"),
                ..model::ConfigReference::default()
            }]),
            ..ContainerSpec::default()
        };
        let targets: Vec<_> = mounts(Path::new("/x"), &container)
            .into_iter()
            .map(|mount| mount.target)
            .collect();
        assert_eq!(targets, ["/run/secrets/key", "/etc/key", "/conf"]);
    }
}
