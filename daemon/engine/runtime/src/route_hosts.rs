//! The routes' names in the `/etc/hosts` of containers on the board's network, which have no DNS server of the cluster.

use crate::Runtime;
use fsutil::threads::run_blocking;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// An empty file in the run folder of each such container.
const MARKER: &str = "has-route-hosts";
/// Ends each line of a route. All other lines are the user's.
const COMMENT: &str = " # bramble route";
/// A container can write to its file. A file of this size is left alone.
const MAX_SIZE: u64 = 1 << 20;

/// The addresses and names. All methods block.
#[derive(Default)]
pub(crate) struct RouteHosts(Mutex<Vec<(IpAddr, String)>>);

impl RouteHosts {
    /// True if the container with this run folder gets the names.
    pub fn serves(folder: &Path) -> bool {
        folder.join(MARKER).exists()
    }

    /// Gives the names to the container with this run folder, from now on.
    pub fn serve(&self, folder: &Path) -> io::Result<()> {
        fs::write(folder.join(MARKER), "")?;
        update(folder, &self.0.lock());
        Ok(())
    }

    fn set(&self, containers: &Path, new: Vec<(IpAddr, String)>) {
        let mut hosts = self.0.lock();
        *hosts = new;
        for entry in fs::read_dir(containers).into_iter().flatten().flatten() {
            if Self::serves(&entry.path()) {
                update(&entry.path(), &hosts);
            }
        }
    }
}

impl Runtime {
    /// Replaces the routes' addresses and names in all containers on the board's network.
    pub async fn set_route_hosts(&self, hosts: Vec<(IpAddr, String)>) {
        let engine = self.engine.clone();
        // This fails only while the daemon shuts down.
        let _ = run_blocking(move || engine.route_hosts.set(&engine.run_folders(), hosts)).await;
    }
}

fn update(folder: &Path, hosts: &[(IpAddr, String)]) {
    if let Err(error) = rewrite(&folder.join("hosts"), hosts) {
        tracing::info!(%error, folder = %folder.display(), "writing the routes' names to /etc/hosts failed");
    }
}

/// Writes in place, as the file is mounted, and never empties the file: a program may read it meanwhile.
fn rewrite(path: &Path, hosts: &[(IpAddr, String)]) -> io::Result<()> {
    let (file, mut old) = (File::options().read(true).write(true).open(path)?, String::new());
    if (&file).take(MAX_SIZE).read_to_string(&mut old)? as u64 == MAX_SIZE {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let new = with_routes(&old, hosts);
    if new != old {
        file.write_all_at(new.as_bytes(), 0)?;
        file.set_len(new.len() as u64)?;
    }
    Ok(())
}

/// A name that the user's lines have keeps its address.
fn with_routes(text: &str, hosts: &[(IpAddr, String)]) -> String {
    let own: Vec<&str> = text.lines().filter(|line| !line.ends_with(COMMENT)).collect();
    let is_taken = |name: &str| {
        let entries = own.iter().filter_map(|line| line.split('#').next());
        entries
            .flat_map(str::split_whitespace)
            .any(|word| word.eq_ignore_ascii_case(name))
    };
    let free = hosts.iter().filter(|(_, name)| !is_taken(name));
    let added = free.map(|(address, name)| format!("{address}\t{name}{COMMENT}\n"));
    own.iter().map(|line| format!("{line}\n")).chain(added).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_come_and_go_beside_the_users_lines() {
        let own = "127.0.0.1\tlocalhost # not b.internal\n10.0.0.7\tA.internal\n";
        let hosts = ["a.internal", "b.internal"].map(|name| (IpAddr::from([10, 0, 0, 50]), name.to_owned()));
        let text = with_routes(own, &hosts);
        assert_eq!(text, format!("{own}10.0.0.50\tb.internal # bramble route\n"));
        assert_eq!(with_routes(&text, &hosts), text);
        assert_eq!(with_routes(&text, &[]), own);
    }
}
