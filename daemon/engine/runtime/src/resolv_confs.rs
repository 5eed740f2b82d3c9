//! Keeps the containers' `/etc/resolv.conf` in step with the board's. After a power cut, containers often start before the router has named
//! a name server and a search domain.

use crate::{Runtime, container_files, oci};
use fsutil::threads::run_blocking;
use model::{ContainerSpec, DnsConfig};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const BOARDS_FILE: &str = "/etc/resolv.conf";
/// The container's file, and its [`Source`], in its run folder.
const FILE: &str = "resolv.conf";
const SOURCE: &str = "resolv.json";

/// What a container's file was made from.
#[derive(Serialize, Deserialize)]
struct Source {
    /// The owner's settings, each of which goes before the board's.
    dns: Option<DnsConfig>,
    has_own_network: bool,
    /// The board's file.
    board: String,
}

impl Source {
    fn text(&self) -> String {
        let container = ContainerSpec {
            dns_config: self.dns.clone(),
            ..ContainerSpec::default()
        };
        oci::resolv_conf(&container, &self.board, self.has_own_network)
    }

    fn save(&self, run: &Path) -> io::Result<()> {
        atomicfile::write_unsynced(&run.join(SOURCE), &serde_json::to_vec(self)?, atomicfile::PRIVATE)
    }
}

/// The board's file, if all containers are known to have followed it. All methods block.
#[derive(Default)]
pub(crate) struct ResolvConfs(Mutex<Option<String>>);

impl ResolvConfs {
    /// Writes the file of the container with this run folder.
    pub fn create(&self, run: &Path, dns: Option<DnsConfig>, has_own_network: bool) -> io::Result<()> {
        let mut followed = self.0.lock();
        let source = Source {
            dns,
            has_own_network,
            board: fs::read_to_string(BOARDS_FILE).unwrap_or_default(),
        };
        followed.take_if(|followed| *followed != source.board);

        fs::write(run.join(FILE), source.text())?;
        source.save(run)
    }

    /// The same for a container that shares the network of an `other` one.
    pub fn copy(&self, other: &Path, run: &Path) -> io::Result<()> {
        let _unchanged = self.0.lock();
        fs::write(run.join(FILE), fs::read(other.join(FILE)).unwrap_or_default())?;
        match container_files::read::<Source>(&other.join(SOURCE))? {
            Some(source) => source.save(run),
            None => Ok(()),
        }
    }

    fn follow(&self, containers: &Path) {
        let mut followed = self.0.lock();
        let Ok(board) = fs::read_to_string(BOARDS_FILE) else {
            return;
        };
        if followed.as_ref() == Some(&board) {
            return;
        }

        for entry in fs::read_dir(containers).into_iter().flatten().flatten() {
            if let Err(error) = update(&entry.path(), &board) {
                tracing::info!(%error, folder = %entry.path().display(), "updating a container's resolv.conf failed");
            }
        }
        *followed = Some(board);
    }
}

impl Runtime {
    /// Passes a change of the board's name servers and search domains on to its containers.
    pub async fn follow_resolv_conf(&self) {
        let engine = self.engine.clone();
        // This fails only while the daemon shuts down.
        let _ = run_blocking(move || engine.resolv_confs.follow(&engine.run_folders())).await;
    }
}

/// Rewrites a container's file, unless the container has edited it. Writes in place, as the file is mounted.
fn update(run: &Path, board: &str) -> io::Result<()> {
    let Some(mut source) =
        container_files::read::<Source>(&run.join(SOURCE))?.filter(|source| source.board != board)
    else {
        return Ok(());
    };
    let old = source.text();
    board.clone_into(&mut source.board);
    let new = source.text();

    let file = File::options().read(true).write(true).open(run.join(FILE))?;
    let mut found = Vec::new();
    (&file).take(old.len() as u64 + 1).read_to_end(&mut found)?;
    if found == old.as_bytes() {
        file.write_all_at(new.as_bytes(), 0)?;
        file.set_len(new.len() as u64)?;
    }
    source.save(run)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file of a container on the board's network after the router has come.
    fn after_change(dns: Option<DnsConfig>, edit: &str) -> String {
        let run = tempfile::tempdir().unwrap();
        let source = Source {
            dns,
            has_own_network: false,
            board: "nameserver 192.168.178.100\nsearch a-long-old-domain\n".to_owned(),
        };
        source.save(run.path()).unwrap();
        fs::write(run.path().join(FILE), source.text() + edit).unwrap();

        update(run.path(), "nameserver 10.0.0.1\nsearch home\n").unwrap();
        fs::read_to_string(run.path().join(FILE)).unwrap()
    }

    #[test]
    fn a_container_follows_its_board_except_in_its_own_settings_and_edits() {
        assert_eq!(after_change(None, ""), "nameserver 10.0.0.1\nsearch home\n");

        let own_server = DnsConfig {
            nameservers: Some(vec!["9.9.9.9".to_owned()]),
            ..DnsConfig::default()
        };
        assert_eq!(
            after_change(Some(own_server), ""),
            "nameserver 9.9.9.9\nsearch home\n"
        );

        assert!(after_change(None, "# mine\n").ends_with("a-long-old-domain\n# mine\n"));
    }
}
