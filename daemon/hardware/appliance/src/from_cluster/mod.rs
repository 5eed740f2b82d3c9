//! The settings that this board has from its cluster. [`card::from_cluster`] decides; this module keeps them, and makes them take effect.
//!
//! ```text
//!  SSH keys, time servers:  receive ──→ saved, and the services restarted
//!  all others:              check → prepare (the idle slot) → begin ──restart──→ setup uses them once → confirm keeps them, or restarts
//! ```
//! They are saved below `/data/setup`, so that `bramble setup` applies them before the network at each boot. All functions block.

mod boot_slot;
pub(crate) mod proofs;
mod trial;

pub use trial::{begin, check, prepare};

use crate::card_file::KEPT_CARD;
use crate::slots::{self, Paths, restart};
use anyhow::Context as _;
use card::Card;
use card::from_cluster::{FromCluster, TrialState, boot};
use model::board_settings::{LiveOrder, Revisions, SettingsReport, TrialReport};
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, File};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

const FOLDER: &str = "data/setup";
const FILE: &str = "data/setup/cluster.json";

/// The saved settings. A damaged file counts as none: the board then follows its card, and the leader sends the settings again.
pub(crate) fn read(root: &Path) -> FromCluster {
    let saved = atomicfile::read_json(&root.join(FILE)).unwrap_or_else(|error| {
        tracing::warn!(%error, "ignoring the saved settings of the cluster");
        None
    });
    saved.unwrap_or_default()
}

/// Changes the saved settings, and writes them only if they differ. Setup, the daemon and `bramble confirm` take turns by a lock.
pub(crate) fn update(root: &Path, change: impl FnOnce(&mut FromCluster)) -> anyhow::Result<FromCluster> {
    let folder = root.join(FOLDER);
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder);
    let held = created.and_then(|()| File::open(&folder));
    let held = held.with_context(|| format!("opening {}", folder.display()))?;
    let _held = Flock::lock(held, FlockArg::LockExclusive).map_err(|(_, error)| error)?;

    let old = read(root);
    let mut new = old.clone();
    change(&mut new);

    if new != old {
        let path = root.join(FILE);
        atomicfile::write_json(&path, &new).with_context(|| format!("writing {}", path.display()))?;
    }
    Ok(new)
}

/// Erases the settings of a cluster that the board has left for good. From its next start, it follows its card.
///
/// # Errors
/// If the file can't be removed.
pub fn forget(root: &Path) -> std::io::Result<()> {
    atomicfile::remove(&root.join(FILE))
}

/// The card's settings, as setup has read them at this boot.
pub(crate) fn own_card(root: &Path) -> Card {
    let bytes = fs::read(root.join(KEPT_CARD.trim_start_matches('/'))).unwrap_or_default();
    card::read_bytes(&bytes).card
}

/// The card's settings with those of the cluster.
pub(crate) fn in_effect(root: &Path) -> Card {
    read(root).applied_to(&own_card(root))
}

pub(crate) fn command_line(root: &Path) -> String {
    fs::read_to_string(root.join("proc/cmdline")).unwrap_or_default()
}

/// The folders of the board's radios in sysfs.
fn radios(root: &Path) -> impl Iterator<Item = PathBuf> {
    let interfaces = fs::read_dir(root.join("sys/class/net")).into_iter().flatten();
    let interfaces = interfaces.filter_map(|entry| Some(entry.ok()?.path()));
    interfaces.filter(|path| path.join("phy80211").exists())
}

/// The board's report for the leader; none on a machine without Bramble's image, whose settings are left alone.
pub fn report(root: &Path) -> Option<SettingsReport> {
    if !Paths::below(root).release().exists() {
        return None;
    }
    let (held, card, command_line) = (read(root), own_card(root), command_line(root));

    let trial = held.trial.as_ref().and_then(|trial| {
        let failure = match &trial.state {
            TrialState::Requested(_) => return None,
            TrialState::Running(_) => None,
            TrialState::Failed(reason) => Some(reason.clone()),
        };
        let operation = trial.operation.clone();
        Some(TrialReport { operation, failure })
    });
    Some(SettingsReport {
        rows: held.rows(&card, &command_line),
        own_keys: held.own_keys(&card),
        revisions: Revisions {
            boot: boot::revision(&command_line),
            ..held.tried.revisions()
        },
        trial,
    })
}

/// Makes the leader's SSH keys and time servers take effect, and saves them. `is_first`: the board has not heard from a leader since the
/// daemon started.
///
/// # Errors
/// If a file can't be written, or a service not restarted.
pub fn receive(root: &Path, order: &LiveOrder, is_first: bool) -> anyhow::Result<()> {
    let old = read(root);
    let mut new = old.clone();
    new.receive(order.clone());
    if new == old {
        return Ok(());
    }

    // A revocation takes effect even if the data partition is full. A failure leaves the saved settings old, so that a retry repeats all.
    let card = own_card(root);
    let written = crate::setup::apply_live(root, &card, &new);
    let restarted = restart_services(&Paths::below(root), &card, (&old, &new), is_first);
    written?;
    restarted?;

    update(root, |held| held.receive(order.clone())).map(drop)
}

fn restart_services(
    paths: &Paths,
    card: &Card,
    (old, new): (&FromCluster, &FromCluster),
    is_first: bool,
) -> Result<(), slots::Error> {
    let keys = |held: &FromCluster| held.applied_to(card).ssh_keys.unwrap_or_default();
    let (before, now) = (keys(old), keys(new));

    // A board that was off has accepted a revoked key since its start. Sessions of that time must not outlast the news.
    let ends_sessions = is_first && before.iter().any(|key| !now.contains(key));
    if ends_sessions && let Err(error) = restart::systemctl(paths, &["kill", "ssh.service"]) {
        tracing::warn!(%error, "ending the SSH sessions failed");
    }

    // sshd reads the keys at each login. Its unit only starts while there are keys, and a restart leaves sessions open.
    if ends_sessions || before.is_empty() != now.is_empty() {
        restart::systemctl(paths, &["restart", "ssh.service"])?;
    }
    if old.live.time_servers != new.live.time_servers {
        restart::systemctl(paths, &["try-restart", "systemd-timesyncd.service"])?;
    }
    Ok(())
}
