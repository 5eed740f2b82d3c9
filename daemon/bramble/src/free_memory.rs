//! Memory that large work has left free goes back to the kernel. glibc keeps what was freed for each thread's next work: after a few large
//! objects that is more than the daemon itself needs, and a board has 1 GB for all its containers.

use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Pieces of at least so many bytes are the kernel's again as soon as they are free.
#[cfg(target_env = "gnu")]
const LARGE: nix::libc::c_int = 128 << 10;
/// One for each thread that always runs. glibc would make eight for each processor, and each keeps the gaps between what lives long.
#[cfg(target_env = "gnu")]
const ARENAS: nix::libc::c_int = 4;
/// A daemon without work has little to look through: some milliseconds each time.
const INTERVAL: Duration = Duration::from_secs(30);

/// Gives free memory back now and then, until `shutdown`. What is free shows nowhere else: the kernel counts it as taken.
pub async fn give_back(shutdown: CancellationToken) {
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(INTERVAL) => {}
        }
        if tokio::task::spawn_blocking(trim).await.is_err() {
            return;
        }
    }
}

/// Limits glibc's arenas, and keeps glibc from holding on to large pieces. Its thresholds are these at first, but it raises them with each larger piece that is freed: then
/// every thread may keep megabytes that `malloc_trim` does not reach. To be called before there are other threads.
#[cfg(target_env = "gnu")]
#[allow(unsafe_code, reason = "glibc's allocator has no safe interface")]
pub fn keep_limits() {
    use nix::libc::{M_ARENA_MAX, M_MMAP_THRESHOLD, M_TRIM_THRESHOLD};
    for (limit, value) in [
        (M_MMAP_THRESHOLD, LARGE),
        (M_TRIM_THRESHOLD, LARGE),
        (M_ARENA_MAX, ARENAS),
    ] {
        // SAFETY: it takes numbers, and no other thread allocates meanwhile.
        unsafe { nix::libc::mallopt(limit, value) };
    }
}

/// Gives free memory back now.
#[cfg(target_env = "gnu")]
#[allow(unsafe_code, reason = "glibc's allocator has no safe interface")]
pub fn trim() {
    // SAFETY: it takes a number, may be called at any time by any thread, and touches only pages that are free.
    unsafe { nix::libc::malloc_trim(0) };
}

/// Other allocators decide for themselves.
#[cfg(not(target_env = "gnu"))]
pub fn keep_limits() {}

#[cfg(not(target_env = "gnu"))]
pub fn trim() {}
