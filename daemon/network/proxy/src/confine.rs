//! Takes the daemon's privileges and files from the proxy's process, before it reads a byte of a client.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd::{Gid, Uid, chroot, setgroups, setresgid, setresuid};
use std::io;
use std::path::Path;

/// The proxy's user and group. The compose loader uses 65378.
const USER: u32 = 65379;

/// Confines this process, which must have one thread. `folder` must be writable, and stays as it is.
pub fn confine(folder: &Path) -> io::Result<()> {
    // The daemon's own score would have the kernel kill every app before a proxy that clients have bloated.
    std::fs::write("/proc/self/oom_score_adj", "0")?;
    // Nobody can create a file in a folder that has been removed.
    let root = folder.join(format!("proxy-root-{}", std::process::id()));
    std::fs::create_dir_all(&root)?;
    std::env::set_current_dir(&root)?;
    std::fs::remove_dir(&root)?;
    chroot(".")?;
    let (user, group) = (Uid::from_raw(USER), Gid::from_raw(USER));
    setgroups(&[])?;
    setresgid(group, group, group)?;
    setresuid(user, user, user)?;
    // The usual 1,024 descriptors would run out before the pools' limits apply, and the internet could lock out the LAN.
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
    setrlimit(Resource::RLIMIT_NPROC, 0, 0)?;
    Ok(nix::sys::prctl::set_no_new_privs()?)
}
