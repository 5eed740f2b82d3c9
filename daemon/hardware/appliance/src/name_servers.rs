//! Fallback name servers, for the time in which the cluster's own name server is down.
//!
//! A router that names the cluster's Pi-hole as the LAN's name server names it to the boards too. They would then be unable to report its
//! loss, or to pull its image. The fallback is only in force while that server is silent, so it sees no queries otherwise.

use crate::slots::{Error, Paths, restart};
use std::net::IpAddr;

/// The name servers that the LAN or the card has given the board, without the `fallback`. Blocks.
pub fn configured(paths: &Paths, fallback: &[IpAddr]) -> Vec<IpAddr> {
    let text = std::fs::read_to_string(paths.name_servers()).unwrap_or_default();
    let address = |line: &str| {
        line.strip_prefix("nameserver ")?
            .split('%')
            .next()?
            .trim()
            .parse()
            .ok()
    };
    // resolved lists an address once, so a server of the LAN that is a fallback too can't be told apart while the fallback is in force.
    let is_in_force = paths.resolved_override().exists();
    text.lines()
        .filter_map(address)
        .filter(|server| !(is_in_force && fallback.contains(server)))
        .collect()
}

/// Has systemd-resolved ask these servers too. Returns true if that is a change. Blocks.
///
/// # Errors
/// If resolved's settings can't be changed.
pub fn set_fallback(paths: &Paths, servers: &[IpAddr]) -> Result<bool, Error> {
    let path = paths.resolved_override();
    let listed: Vec<String> = servers.iter().map(IpAddr::to_string).collect();
    let wanted = (!servers.is_empty()).then(|| format!("[Resolve]\nDNS={}\n", listed.join(" ")));
    if std::fs::read_to_string(&path).ok() == wanted {
        return Ok(false);
    }
    let changed = match wanted {
        Some(text) => path
            .parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| std::fs::write(&path, text)),
        None => std::fs::remove_file(&path),
    };
    changed.map_err(Error::file("writing", &path))?;
    restart::systemctl(paths, &["reload", "systemd-resolved.service"]).map(|()| true)
}
