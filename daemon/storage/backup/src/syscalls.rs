//! The system calls for which this crate needs `unsafe`.

#![allow(
    unsafe_code,
    reason = "rustix has no cachestat, fanotify or file handles, and is built without its mount API"
)]

use nix::errno::Errno;
use nix::libc::{self, c_long};
use std::fs::File;
use std::io::Result;
use std::ops::Range;
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::ptr::null;

/// The same on all supported architectures; libc lacks the constant for most.
const SYS_CACHESTAT: c_long = 451;
/// `FSOPEN_CLOEXEC` and `FSMOUNT_CLOEXEC`.
const MOUNT_CLOEXEC: c_long = 1;
const FSCONFIG_CMD_CREATE: c_long = 6;
const MAX_HANDLE_BYTES: usize = 128;
/// An unused argument of `syscall`, which reads each argument as a long.
const UNUSED: c_long = 0;

fn argument(descriptor: RawFd) -> c_long {
    descriptor.into()
}

/// The larger of two counts in a non-empty range of a file: dirty pages, and pages under writeback.
pub(crate) fn count_dirty_pages(file: &File, range: &Range<u64>) -> Result<u64> {
    let (range, mut counts) = ([range.start, range.end - range.start], [0_u64; 5]);
    let file = argument(file.as_raw_fd());
    // SAFETY: the arrays have the layouts of `cachestat_range` and `cachestat`, and outlive the call.
    Errno::result(unsafe {
        libc::syscall(SYS_CACHESTAT, file, range.as_ptr(), counts.as_mut_ptr(), UNUSED)
    })?;
    let [_cached, dirty, writeback, ..] = counts;
    Ok(dirty.max(writeback))
}

/// Mounts tracefs without a mount point. The mount ends when its last file is closed.
pub(crate) fn mount_tracefs() -> Result<OwnedFd> {
    // SAFETY: the only pointer is to a static string, and both descriptors are new, so nothing else owns them.
    unsafe {
        let opened = Errno::result(libc::syscall(
            libc::SYS_fsopen,
            c"tracefs".as_ptr(),
            MOUNT_CLOEXEC,
        ))?;
        let _context = OwnedFd::from_raw_fd(opened as RawFd);
        Errno::result(libc::syscall(
            libc::SYS_fsconfig,
            opened,
            FSCONFIG_CMD_CREATE,
            UNUSED,
            UNUSED,
            UNUSED,
        ))?;
        let mount = Errno::result(libc::syscall(libc::SYS_fsmount, opened, MOUNT_CLOEXEC, UNUSED))?;
        Ok(OwnedFd::from_raw_fd(mount as RawFd))
    }
}

/// Creates a non-blocking fanotify group whose events have the file's handle, its folder's handle and its name.
pub(crate) fn fanotify_group() -> Result<OwnedFd> {
    let flags = libc::FAN_CLOEXEC | libc::FAN_NONBLOCK | libc::FAN_REPORT_FID | libc::FAN_REPORT_DFID_NAME;
    // SAFETY: the call takes no pointer, and its descriptor is new, so nothing else owns it.
    unsafe {
        Ok(OwnedFd::from_raw_fd(Errno::result(libc::fanotify_init(
            flags, 0,
        ))?))
    }
}

/// Subscribes a fanotify group to these events on a folder's whole file system.
pub(crate) fn mark_file_system(group: &OwnedFd, folder: &File, events: u64) -> Result<()> {
    let flags = libc::FAN_MARK_ADD | libc::FAN_MARK_FILESYSTEM;
    // SAFETY: a null path is allowed, and stands for the descriptor itself.
    Errno::result(unsafe {
        libc::fanotify_mark(group.as_raw_fd(), flags, events, folder.as_raw_fd(), null())
    })?;
    Ok(())
}

/// The bytes by which the file system identifies a file.
pub(crate) fn file_handle(file: &File) -> Result<Vec<u8>> {
    #[repr(C)]
    struct Handle {
        length: u32,
        _kind: i32,
        bytes: [u8; MAX_HANDLE_BYTES],
    }
    let mut handle = Handle {
        length: MAX_HANDLE_BYTES as u32,
        _kind: 0,
        bytes: [0; MAX_HANDLE_BYTES],
    };
    let mut mount: libc::c_int = 0;
    // SAFETY: `handle` is a `file_handle` with as much room as it declares, and all pointers outlive the call.
    Errno::result(unsafe {
        libc::name_to_handle_at(
            file.as_raw_fd(),
            c"".as_ptr(),
            (&raw mut handle).cast(),
            &raw mut mount,
            libc::AT_EMPTY_PATH,
        )
    })?;
    Ok(handle
        .bytes
        .iter()
        .take(handle.length as usize)
        .copied()
        .collect())
}
