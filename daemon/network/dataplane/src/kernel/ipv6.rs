//! The board's IPv6 switches and routes.
//!
//! The kernel forwards IPv6 only if `all/forwarding` is set. Setting that also makes each link a router's, which ignores router
//! advertisements and loses its default route. So the links are switched back to a host's behaviour.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use crate::Error;

const CONF: &str = "/proc/sys/net/ipv6/conf";
const FORWARDING: &str = "/proc/sys/net/ipv6/conf/all/forwarding";
const ROUTES: &str = "/proc/thread-self/net/ipv6_route";
/// The daemon's value of [`FORWARDING`]. Other programs write 1, so the value tells whose setting is in force, also after a restart.
const OURS: &str = "2";

/// Who has turned IPv6 forwarding on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forwarding {
    /// Nobody, or the kernel has no IPv6.
    Off,
    /// The daemon, for the routing mesh.
    Ours,
    /// The board's owner or another program.
    Owners,
}

/// True unless the kernel lacks IPv6, or the owner has disabled it for new links.
pub async fn is_enabled() -> bool {
    let disabled = tokio::fs::read_to_string(Path::new(CONF).join("default/disable_ipv6")).await;
    disabled.is_ok_and(|value| value.trim() == "0")
}

/// The board's routes as the kernel prints them; empty without IPv6.
pub async fn routes() -> String {
    tokio::fs::read_to_string(ROUTES).await.unwrap_or_default()
}

/// The state of forwarding.
pub async fn forwarding() -> Forwarding {
    match tokio::fs::read_to_string(FORWARDING)
        .await
        .as_deref()
        .map(str::trim)
    {
        Ok("0") | Err(_) => Forwarding::Off,
        Ok(OURS) => Forwarding::Ours,
        Ok(_) => Forwarding::Owners,
    }
}

/// Turns forwarding on, and leaves the links' behaviour as it is.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses.
pub async fn start_forwarding() -> Result<(), Error> {
    let started = tokio::task::spawn_blocking(forward_as_host).await;
    let started = started.map_err(Error::kernel("waiting for", "a thread"))?;
    started.map_err(Error::kernel("writing", FORWARDING))
}

fn forward_as_host() -> io::Result<()> {
    let has = |path: &Path, value: &str| fs::read_to_string(path).is_ok_and(|found| found.trim() == value);
    let links = fs::read_dir(CONF)?
        .flatten()
        .filter(|link| link.file_name() != "all");
    let hosts = links.map(|link| link.path());
    let hosts: Vec<PathBuf> = hosts.filter(|link| has(&link.join("forwarding"), "0")).collect();
    let listening = hosts.iter().map(|link| link.join("accept_ra"));
    let listening: Vec<PathBuf> = listening.filter(|switch| has(switch, "1")).collect();
    // Errors of single links are ignored: a link may be removed at any time.
    for switch in &listening {
        let _ = fs::write(switch, "2");
    }
    let started = fs::write(FORWARDING, OURS);
    for link in &hosts {
        let _ = fs::write(link.join("forwarding"), "0");
    }
    for switch in &listening {
        let _ = fs::write(switch, "1");
    }
    started
}

/// Turns forwarding off if the daemon has turned it on.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses.
pub async fn stop_forwarding() -> Result<(), Error> {
    if forwarding().await != Forwarding::Ours {
        return Ok(());
    }
    let stopped = tokio::fs::write(FORWARDING, "0").await;
    stopped.map_err(Error::kernel("writing", FORWARDING))
}
