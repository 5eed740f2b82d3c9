//! How many connections the kernel tracks, and for how long: it drops the packets of the others.

use std::path::Path;

use crate::Error;

/// The kernel's settings for connections.
const FOLDER: &str = "/proc/sys/net/netfilter";
/// The least of each setting. The kernel chooses them by the board's memory: 1 GB gives some 7,600 connections. Each counts for two minutes
/// after its end, so sixty calls a second to a published port reach that. All of these would take some 25 MB of memory.
const LEAST: [(&str, u32); 2] = [("nf_conntrack_buckets", 16_384), ("nf_conntrack_max", 65_536)];

/// A connection that one side has closed is tracked as long as a quiet one: five days, not a minute. Each namespace has its own setting.
const HALF_CLOSED: (&str, u32) = ("nf_conntrack_tcp_timeout_close_wait", 432_000);

/// Raises the limits of the board where they are lower. There are none before the first packet filter that asks for connections.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses it, as in a network namespace other than the machine's own.
pub async fn raise_limits() -> Result<(), Error> {
    raise_limits_in(Path::new(FOLDER), &[HALF_CLOSED]).await?;
    raise_limits_in(Path::new(FOLDER), &LEAST).await
}

/// Sets the time for half-closed connections in the calling thread's namespace. A kernel that tracks no connections has no such setting.
pub fn keep_half_closed() {
    let (name, seconds) = HALF_CLOSED;
    let _ = std::fs::write(Path::new(FOLDER).join(name), seconds.to_string());
}

async fn raise_limits_in(folder: &Path, limits: &[(&str, u32)]) -> Result<(), Error> {
    for &(name, least) in limits {
        let path = folder.join(name);
        let found = tokio::fs::read_to_string(&path).await;
        let found = found.map_err(Error::kernel("reading", path.display()))?;
        if found.trim().parse::<u32>().is_ok_and(|found| found < least) {
            let written = tokio::fs::write(&path, least.to_string()).await;
            written.map_err(Error::kernel("writing", path.display()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_lower_limits_are_raised() {
        let folder = tempfile::tempdir().unwrap();
        let [buckets, connections] = LEAST.map(|(name, _)| folder.path().join(name));
        std::fs::write(&buckets, "7680\n").unwrap();
        std::fs::write(&connections, "262144\n").unwrap();
        raise_limits_in(folder.path(), &LEAST).await.unwrap();
        assert_eq!(std::fs::read_to_string(&buckets).unwrap(), "16384");
        assert_eq!(std::fs::read_to_string(&connections).unwrap(), "262144\n");
        std::fs::write(&connections, "7680\n").unwrap();
        raise_limits_in(folder.path(), &LEAST).await.unwrap();
        assert_eq!(std::fs::read_to_string(&connections).unwrap(), "65536");
    }
}
