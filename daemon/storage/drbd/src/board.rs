//! This board's prerequisites for holding copies: kernel, programs and space.

use crate::drbd;
use crate::program::{PROGRAMS, SHORT_TIMEOUT, find, run};
use crate::removed;
use std::path::Path;

/// A tenth of the data partition is left to images, logs and the store.
const LEFT: u64 = 10;

/// The reason why this board can't hold copies, and what to do.
pub(crate) async fn missing() -> Option<String> {
    let lacking = PROGRAMS.iter().find(|(program, _)| find(program).is_none());
    if let Some((program, package)) = lacking {
        return Some(format!("{program} is not installed: apt-get install {package}"));
    }
    let namespace = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/net")).ok();
    if namespace("self") != namespace("1") {
        return Some(
            "the daemon runs in a network namespace, which the kernel module drbd does not support"
                .to_owned(),
        );
    }
    if !drbd::is_loaded()
        && run("modprobe", &["--dry-run", "drbd"], SHORT_TIMEOUT)
            .await
            .is_err()
    {
        return Some("this board's kernel has no drbd module".to_owned());
    }
    None
}

/// The bytes that more copies may take. Makes their folder: not at the start, which must not fail on a full card.
pub(crate) fn room(copies: &Path) -> u64 {
    if std::fs::create_dir_all(copies).is_err() {
        return 0;
    }
    let Ok(facts) = nix::sys::statvfs::statvfs(copies) else {
        return 0;
    };
    let left = facts.blocks() / LEFT;
    let available = facts.blocks_available().saturating_sub(left) * facts.fragment_size();
    available + removed::size(copies)
}
