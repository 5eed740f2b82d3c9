//! The board's identity: its name, its ssh keys and its machine id.

use super::system_files::{absent, folder, write};
use super::{BOARD, HOST_KEY, MACHINE_ID, Setup};
use crate::serial;
use anyhow::{Context as _, bail};
use card::{AUTHORIZED_KEYS, Card};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// Changes to the running system, which tests cannot make in a folder.
pub(super) trait Tools {
    /// Sets the hostname.
    fn name(&self, name: &str) -> anyhow::Result<()>;
    /// Makes a key pair.
    fn host_key(&self, to: &Path) -> anyhow::Result<()>;
}

pub(super) struct System {
    /// False when setting up another system's files: this machine then keeps its hostname.
    pub named: bool,
}

impl Tools for System {
    fn name(&self, name: &str) -> anyhow::Result<()> {
        match self.named {
            true => nix::unistd::sethostname(name).context("setting the host name"),
            false => Ok(()),
        }
    }

    fn host_key(&self, to: &Path) -> anyhow::Result<()> {
        let made = Command::new("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-C", "bramble", "-f"])
            .arg(to)
            .stdin(Stdio::null())
            .output()
            .context("running ssh-keygen")?;
        if !made.status.success() {
            bail!("ssh-keygen: {}", String::from_utf8_lossy(&made.stderr).trim());
        }
        Ok(())
    }
}

impl Setup<'_> {
    /// Detects a card cloned from another board, and regenerates the board's identity. The daemon does the same for the node's membership.
    /// The user's settings stay.
    pub(super) fn notice_another_board(&self) -> anyhow::Result<()> {
        let Some(serial) = serial::serial(self.root) else {
            return Ok(());
        };
        let path = self.path(BOARD);
        let known = fs::read_to_string(&path).unwrap_or_default();
        if known.trim() == serial {
            return Ok(());
        }
        if !known.trim().is_empty() {
            tracing::warn!(
                "this card was set up on another board: generating new SSH host keys and a machine id"
            );
            if let Some(keys) = self.path(HOST_KEY).parent() {
                atomicfile::remove_folder(keys).with_context(|| format!("removing {}", keys.display()))?;
            }
            // Takes effect at the next boot: the current ID is in use.
            let id = format!("{:032x}\n", rand::random::<u128>());
            write(&self.path(MACHINE_ID), id.as_bytes(), 0o444)?;
        }
        write(&path, format!("{serial}\n").as_bytes(), 0o600)
    }

    pub(super) fn name(&self, card: &Card) -> anyhow::Result<()> {
        self.tools.name(&card::host_name(
            card.hostname.as_deref(),
            &serial::short(self.root),
        ))
    }

    /// Generates the host key once, and only if SSH is enabled. Writes it under a temporary name, so that a power cut leaves no partial
    /// key.
    pub(super) fn host_key(&self, card: &Card) -> anyhow::Result<()> {
        let path = self.path(HOST_KEY);
        let wanted = card.ssh_keys.as_ref().is_some_and(|keys| !keys.is_empty());
        if !wanted || fs::metadata(&path).is_ok_and(|known| known.len() > 0) {
            return Ok(());
        }
        let made = (|| {
            let parent = path.parent().context("no folder")?;
            folder(parent, 0o700)?;
            let (new, new_public) = (parent.join("new"), parent.join("new.pub"));
            absent(&new)?;
            absent(&new_public)?;
            self.tools.host_key(&new)?;
            fs::File::open(&new)?.sync_all()?;
            fs::rename(&new_public, path.with_extension("pub"))?;
            fs::rename(&new, &path)?;
            fs::File::open(parent)?.sync_all()?;
            Ok(())
        })();
        made.map_err(|error: anyhow::Error| {
            error.context(format!(
                "SSH login ({AUTHORIZED_KEYS}) is unavailable: cannot generate a host key"
            ))
        })
    }
}
