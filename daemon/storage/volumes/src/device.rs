//! Volumes stored externally: the local driver's options `type`, `o` and `device`, as for mount(8).

use exec::Error;
use fsutil::mounts::Mounts;
use model::Labels;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use std::io;
use std::net::IpAddr;
use std::path::Path;

/// Options of mount(8) that are flags to the kernel, with whether they set or clear it.
const FLAGS: [(&str, MsFlags, bool); 26] = [
    ("ro", MsFlags::MS_RDONLY, true),
    ("rw", MsFlags::MS_RDONLY, false),
    ("nosuid", MsFlags::MS_NOSUID, true),
    ("suid", MsFlags::MS_NOSUID, false),
    ("nodev", MsFlags::MS_NODEV, true),
    ("dev", MsFlags::MS_NODEV, false),
    ("noexec", MsFlags::MS_NOEXEC, true),
    ("exec", MsFlags::MS_NOEXEC, false),
    ("sync", MsFlags::MS_SYNCHRONOUS, true),
    ("async", MsFlags::MS_SYNCHRONOUS, false),
    ("dirsync", MsFlags::MS_DIRSYNC, true),
    ("mand", MsFlags::MS_MANDLOCK, true),
    ("nomand", MsFlags::MS_MANDLOCK, false),
    ("noatime", MsFlags::MS_NOATIME, true),
    ("atime", MsFlags::MS_NOATIME, false),
    ("nodiratime", MsFlags::MS_NODIRATIME, true),
    ("diratime", MsFlags::MS_NODIRATIME, false),
    ("relatime", MsFlags::MS_RELATIME, true),
    ("norelatime", MsFlags::MS_RELATIME, false),
    ("strictatime", MsFlags::MS_STRICTATIME, true),
    ("nostrictatime", MsFlags::MS_STRICTATIME, false),
    ("bind", MsFlags::MS_BIND, true),
    ("rbind", MsFlags::MS_BIND.union(MsFlags::MS_REC), true),
    ("private", MsFlags::MS_PRIVATE, true),
    ("rprivate", MsFlags::MS_PRIVATE.union(MsFlags::MS_REC), true),
    ("defaults", MsFlags::empty(), true),
];

/// A file system that is mounted in a volume's place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Device {
    kind: String,
    source: String,
    flags: MsFlags,
    data: Vec<String>,
}

/// Reads a volume's options.
///
/// # Errors
/// Explains what is wrong with them.
pub(super) fn read(options: &Labels) -> Result<Device, String> {
    let value = |name: &str| options.get(name).map(String::as_str).unwrap_or_default();
    let mut device = Device {
        kind: value("type").to_owned(),
        source: value("device").to_owned(),
        flags: MsFlags::empty(),
        data: Vec::new(),
    };
    for word in model::split_mount_options(value("o")) {
        match FLAGS.iter().find(|(name, ..)| *name == word) {
            Some((_, flag, true)) => device.flags.insert(*flag),
            Some((_, flag, false)) => device.flags.remove(*flag),
            None => device.data.push(word),
        }
    }
    if device.flags.contains(MsFlags::MS_BIND) && !device.source.starts_with('/') {
        return Err(format!("device {:?} is not an absolute path", device.source));
    }
    let address = device.share_server().map(|server| format!("addr={server}"));
    device.data.extend(address);
    Ok(device)
}

impl Device {
    /// The folder of the board, if this is a bind mount.
    pub fn into_folder(self) -> Option<String> {
        self.flags.contains(MsFlags::MS_BIND).then_some(self.source)
    }

    /// True with the option `ro`.
    pub fn is_read_only(&self) -> bool {
        self.flags.contains(MsFlags::MS_RDONLY)
    }

    /// The server of a Windows share (`//nas/films`) whose options name no address: the kernel does not look the name up.
    fn share_server(&self) -> Option<&str> {
        let is_address = |word: &String| word.starts_with("addr=") || word.starts_with("ip=");
        if self.kind != "cifs" || self.data.iter().any(is_address) {
            return None;
        }
        let (server, _) = self.source.strip_prefix("//")?.split_once('/')?;
        Some(server).filter(|server| !server.is_empty())
    }

    /// The same with `addr=NAME` as an address: the kernel knows no names.
    ///
    /// # Errors
    /// [`Error::Temporary`] if the name can't be resolved now.
    pub async fn located(mut self) -> Result<Self, Error> {
        for word in &mut self.data {
            let Some(name) = word.strip_prefix("addr=") else {
                continue;
            };
            if name.parse::<IpAddr>().is_err() {
                let failed = |error: &dyn std::fmt::Display| {
                    Error::Temporary(format!(
                        "error resolving passed in network volume address: {error}"
                    ))
                };
                let found = resolver::addresses(name).await.map_err(|error| failed(&error))?;
                let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
                let address = first.ok_or_else(|| failed(&name))?;
                *word = format!("addr={address}");
            }
        }
        Ok(self)
    }

    /// The same with this address of its server.
    pub fn at_address(mut self, address: IpAddr) -> Self {
        self.data
            .retain(|word| !word.starts_with("addr=") && !word.starts_with("ip="));
        self.data.insert(0, format!("addr={address}"));
        self
    }

    /// The same with options that its own may override: the kernel takes the last of each.
    pub fn with_defaults(mut self, options: &[&str]) -> Self {
        self.data
            .splice(..0, options.iter().map(|option| (*option).to_owned()));
        self
    }

    /// Explains why it can't be mounted. Its passwords are left out: managers keep the message, and every user of the cluster can read it.
    fn failure(&self, at: &Path, error: Errno) -> String {
        let shown = |word: &String| match word.split_once('=') {
            // Ceph calls it a secret.
            Some((name, _)) if name.starts_with("pass") || name == "secret" => format!("{name}=********"),
            _ => word.clone(),
        };
        let data: Vec<String> = self.data.iter().map(shown).collect();
        format!(
            "error while mounting volume '{0}': failed to mount local volume: mount {1}:{0}, data: {2}: {3}",
            at.display(),
            self.source,
            data.join(","),
            error.desc().to_lowercase()
        )
    }

    /// Mounts it, unless something is mounted there already.
    ///
    /// # Errors
    /// Docker's words.
    pub fn mount(&self, at: &Path) -> Result<(), String> {
        if is_mounted(at).map_err(|error| error.to_string())? {
            return Ok(());
        }
        self.mount_new(at).map_err(|error| self.failure(at, error))
    }

    /// Mounts it at a free place.
    ///
    /// # Errors
    /// The kernel's.
    pub fn mount_new(&self, at: &Path) -> Result<(), Errno> {
        let data = model::join_mount_options(&self.data);
        let source = Some(self.source.as_str());
        // The kernel takes no other flag with a bind mount: they are set once it is there.
        let first = match self.flags.contains(MsFlags::MS_BIND) {
            true => self.flags & (MsFlags::MS_BIND | MsFlags::MS_REC),
            false => self.flags - MsFlags::MS_PRIVATE,
        };
        mount(source, at, Some(self.kind.as_str()), first, Some(data.as_str()))?;
        let rest = self.flags - first - MsFlags::MS_PRIVATE;
        if !rest.is_empty() {
            let again = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | rest;
            if let Err(error) = mount(None::<&str>, at, None::<&str>, again, None::<&str>) {
                let _ = unmount(at);
                return Err(error);
            }
        }
        Ok(())
    }
}

/// True if something is mounted exactly there.
///
/// # Errors
/// If that is not known: files on a server must not be taken for the board's own.
pub(super) fn is_mounted(at: &Path) -> io::Result<bool> {
    let mounts = Mounts::read()?;
    Ok(!mounts.devices_at(at).is_empty())
}

/// Refuses to remove a folder recursively while something, such as a user's disk, is mounted in it.
pub(super) fn check_free(folder: &Path) -> io::Result<()> {
    let mounts = Mounts::read()?;
    match mounts.below(folder) {
        None => Ok(()),
        Some(place) => {
            let text =
                format!("another file system is mounted at {place}, inside the volume: unmount it first");
            Err(io::Error::new(io::ErrorKind::ResourceBusy, text))
        }
    }
}

/// Lazily unmounts whatever is mounted there, so that a dead server does not block; pending writes are sent later, if ever (as in Docker).
pub(super) fn unmount(at: &Path) -> io::Result<()> {
    while is_mounted(at)? {
        umount2(at, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW)?;
    }
    Ok(())
}

/// Puts the mount at `from` in place of whatever is mounted at `to`.
pub(super) fn move_mount(from: &Path, to: &Path) -> io::Result<()> {
    // The last reference to a mount of a dead server blocks, and must not do so while nothing is mounted at `to`.
    let _old = hold(to);
    unmount(to)?;
    // The kernel moves no mount whose parent is shared.
    let bound = mount(
        Some(from),
        to,
        None::<&str>,
        MsFlags::MS_BIND | MsFlags::MS_REC,
        None::<&str>,
    );
    unmount(from)?;
    Ok(bound?)
}

/// Fails the requests that wait for the server of a mount. The mount stays.
pub(super) fn cancel_requests(at: &Path) {
    // A forced unmount cancels the requests first, and then fails if the mount is busy.
    if let Ok(_busy) = hold(at) {
        let _ = umount2(at, MntFlags::MNT_FORCE | MntFlags::UMOUNT_NOFOLLOW);
    }
}

/// A reference to a mount, which asks its server nothing.
fn hold(at: &Path) -> nix::Result<std::os::fd::OwnedFd> {
    nix::fcntl::open(
        at,
        OFlag::O_PATH | OFlag::O_CLOEXEC,
        nix::sys::stat::Mode::empty(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(kind: &str, o: &str, device: &str) -> Device {
        let pairs = [("type", kind), ("o", o), ("device", device)];
        let owned = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        read(&Labels::from(owned)).unwrap()
    }

    #[test]
    fn flags_are_told_from_what_the_file_system_reads() {
        let nfs = of("nfs", "addr=nas,rw,nolock,soft,noatime", ":/srv");
        assert_eq!(nfs.flags, MsFlags::MS_NOATIME);
        assert_eq!(nfs.data, ["addr=nas", "nolock", "soft"]);
        assert!(of("none", "rbind,ro", "/srv").flags.contains(MsFlags::MS_REC));
        let bad = [("o", "bind"), ("device", "srv")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert!(read(&Labels::from(bad)).is_err());
    }

    #[test]
    fn a_windows_share_is_at_the_server_that_its_device_names() {
        let data = |o: &str, device: &str| of("cifs", o, device).data;
        assert_eq!(data("guest", "//nas.local/films"), ["guest", "addr=nas.local"]);
        assert_eq!(data("guest", "//nas/films/new"), ["guest", "addr=nas"]);
        for address in ["addr=10.0.0.7", "ip=10.0.0.7"] {
            assert_eq!(data(address, "//nas/films"), [address]);
        }
        assert!(of("none", "bind", "//srv/films").data.is_empty());
    }

    #[test]
    fn a_failure_shows_no_password() {
        let share = of(
            "cifs",
            "username=pi,password=secret,pass=secret,vers=3.0",
            "//10.0.0.7/films",
        );
        let text = share.failure(Path::new("/v"), Errno::EACCES);
        assert!(!text.contains("secret"), "{text}");
        assert!(
            text.contains("username=pi,password=********,pass=********,vers=3.0"),
            "{text}"
        );
        let ceph = of("ceph", "name=admin,secret=hunter22", "10.0.0.7:/films");
        let text = ceph.failure(Path::new("/v"), Errno::EACCES);
        assert!(text.contains("name=admin,secret=********"), "{text}");
    }

    #[tokio::test]
    async fn an_address_stays_as_it_is() {
        let nfs = of("nfs", "addr=10.0.0.7", ":/srv");
        assert_eq!(nfs.clone().located().await, Ok(nfs));
    }
}
