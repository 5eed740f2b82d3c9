//! This board's prerequisites for holding copies: kernel, programs and space.

use crate::drbd;
use crate::program::{PROGRAMS, SHORT_TIMEOUT, run};
use crate::removed;
use fsutil::program::find;
use fsutil::space::Space;
use std::path::Path;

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
    // Not the folders above it: a data disk may just have been unmounted.
    if std::fs::create_dir(copies).is_err() && !copies.is_dir() {
        return 0;
    }
    let Some(space) = Space::of(copies) else {
        return 0;
    };
    space.free.saturating_sub(space.headroom()) + removed::size(copies)
}
