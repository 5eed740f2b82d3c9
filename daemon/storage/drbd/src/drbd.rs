//! DRBD's own commands for one volume.
//!
//! Facts that its manuals don't have, tried with version 8.4.11, the one in kernels:
//! - With `fencing=resource-and-stonith` the kernel starts the program in the module's parameter `usermode_helper` when a writer loses its
//!   peer. While there is no such program, the writer stays frozen, also when it can't reach the peer for a long time. `resume-io` lets it
//!   go on, and begins a new generation, so that the peer takes over the difference when it is back.
//! - A frozen writer that finds its peer again goes on by itself, if the peer was not written to meanwhile. If it was, the connection is
//!   refused, both sides stop looking for each other, and the writer stays frozen. To a peer that lost its power it sends only what that
//!   one had not answered, not what its card had not taken yet: the peer lacks that for ever, and counts as "up to date". So the writer's
//!   connection is ended before the leader is asked; `resume-io` then notes all of it.
//! - After a power cut a copy is "consistent", and `primary --force` makes two generations of that: the other copy is then
//!   taken for one that has nothing to do with it. Attached with `fencing=dont-care`, it is "up to date" at once.
//! - `primary --force` on a copy that is not "up to date" makes it so, and with it the copy of a peer that connects in the same moment. That
//!   peer may then take itself for the one that has everything, and the connection ends as a split brain. So no peer is looked for then.
//! - A flush without data, which is all that `fdatasync` sends after an overwrite, does not wait for the peer's card. The planner allows for
//!   that (`plan/src/volumes/last_writer.rs`).
//! - After a power cut of both boards, the copy with the flag "crashed primary" overwrites the other. If both have it, chance decides. The
//!   end of a resync clears the flag in memory, but the card keeps it until the device's next change of state, which may never come.
//! - `disconnect` asks a peer that writes to let it go, and marks its own copy as outdated. With `--force` the peer freezes.

use crate::program::{LONG_TIMEOUT, SHORT_TIMEOUT, run};
use exec::Error;
use model::{CopyState, VolumeAssignment, VolumePeer};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;

/// The program that the kernel is to start when a writer loses its peer, and before a copy gets what it lacks. There is none: then the
/// writer stays frozen, and the daemon does the rest. One that fails would keep copies from getting what they lack.
const HELPER: &str = "/nonexistent";
const HELPER_PARAMETER: &str = "/sys/module/drbd/parameters/usermode_helper";
/// All devices, in words. It is there once the kernel's part is loaded.
const DEVICES: &str = "/proc/drbd";
/// `drbdmeta` fails without it.
const LOCKS: &str = "/run/lock";
/// DRBD's devices have this major number.
pub(crate) const MAJOR: u16 = 147;
const FENCED: &str = "--fencing=resource-and-stonith";
/// A peer has two seconds to answer a ping, which Wi-Fi and busy boards need. The ping follows one or two intervals of silence, so a writer
/// notices the loss of its peer within four seconds. `timeout` (in tenths) has to stay below the interval; times `ko-count`, it gives a slow
/// card 30 seconds. A failover waits for none of these: the new writer ends the connection itself.
///
/// A resync compares checksums before it writes, as cards wear by what is written. `csums-after-crash-only` would miss a power cut of both
/// boards: it looks at the receiving side's crash flag, and the crashed writer sends.
const CONNECTION: [&str; 8] = [
    "--protocol=C",
    "--cram-hmac-alg=sha256",
    "--csums-alg=sha256",
    "--ping-int=1",
    "--ping-timeout=20",
    "--timeout=9",
    "--connect-int=3",
    "--ko-count=34",
];
/// A copy that gets what it lacks leaves most of a card's speed to containers, but not all. After a writer's power cut, each 4 MiB extent
/// in its activity log is compared: 256 are 1 GiB, or four minutes at the lowest rate.
const DISK: [&str; 6] = [
    "--al-extents=256",
    "--resync-rate=10240",
    "--c-plan-ahead=20",
    "--c-fill-target=2048",
    "--c-min-rate=4096",
    "--c-max-rate=102400",
];

/// The device of a volume.
#[derive(Clone, Debug)]
pub(crate) struct Drbd {
    resource: String,
    minor: String,
    /// Its file in `/dev`.
    pub path: String,
}

async fn setup(words: &[&str]) -> Result<String, Error> {
    run("drbdsetup-84", words, SHORT_TIMEOUT).await
}

/// Loads the kernel's part.
pub(crate) async fn load() -> Result<(), Error> {
    run("modprobe", &["--all", "loop", "drbd"], SHORT_TIMEOUT).await?;
    let failed = |error: std::io::Error| Error::Temporary(format!("{HELPER_PARAMETER}: {error}"));
    tokio::fs::write(HELPER_PARAMETER, HELPER).await.map_err(failed)?;
    tokio::fs::create_dir_all(LOCKS).await.map_err(failed)
}

/// True if the kernel's part is loaded.
pub(crate) fn is_loaded() -> bool {
    Path::new(DEVICES).exists()
}

/// Reads what the kernel has of all volumes.
///
/// # Errors
/// [`Error::Temporary`] if that is not known: a device that is there must not be taken for one that is not.
pub(crate) fn devices() -> Result<String, Error> {
    read(DEVICES)
}

/// A file that is not there has nothing.
fn read(path: &str) -> Result<String, Error> {
    match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(|error| Error::Temporary(format!("{path}: {error}"))),
    }
}

impl Drbd {
    pub fn new(number: u16) -> Self {
        Self {
            resource: format!("bramble-{number}"),
            minor: number.to_string(),
            path: format!("/dev/drbd{number}"),
        }
    }

    /// Writes the metadata of a new copy.
    pub async fn format(&self, metadata: &str) -> Result<(), Error> {
        self.change_metadata(metadata, "create-md").await
    }

    async fn change_metadata(&self, metadata: &str, command: &str) -> Result<(), Error> {
        let device = ["--force", &self.minor, "v08", metadata, "flex-external"];
        run("drbdmeta", &[&device[..], &[command]].concat(), LONG_TIMEOUT)
            .await
            .map(drop)
    }

    /// Gives a copy's files to the kernel, by their devices.
    pub async fn attach(&self, data: &str, metadata: &str) -> Result<(), Error> {
        // What a try before this one left.
        self.down().await;
        // Without this, a copy that was open when the power went is refused.
        self.change_metadata(metadata, "apply-al").await?;
        setup(&["new-resource", &self.resource]).await?;
        setup(&["new-minor", &self.resource, &self.minor, "0"]).await?;
        let mut words = vec!["attach", &self.minor, data, metadata, "flexible"];
        words.push("--fencing=dont-care");
        words.extend(DISK);
        setup(&words).await?;
        if !Path::new(&self.path).exists() {
            // A system without udev and devtmpfs.
            let major = MAJOR.to_string();
            run("mknod", &[&self.path, "b", &major, &self.minor], SHORT_TIMEOUT).await?;
        }
        self.fence().await
    }

    /// Has it freeze when it loses its peer. Done again before each step that relies on it: the daemon may have ended in the midst
    /// of [`Self::attach`].
    async fn fence(&self) -> Result<(), Error> {
        setup(&["disk-options", &self.minor, FENCED]).await.map(drop)
    }

    /// Takes all from the kernel that it has of the volume.
    pub async fn down(&self) {
        if let Err(error) = setup(&["down", &self.resource]).await {
            tracing::debug!(%error, "nothing to take down");
        }
    }

    pub async fn connect(&self, want: &VolumeAssignment, peer: &VolumePeer, port: u16) -> Result<(), Error> {
        self.fence().await?;
        let own = match peer.address {
            SocketAddr::V4(_) => format!("ipv4:0.0.0.0:{port}"),
            SocketAddr::V6(_) => format!("ipv6:[::]:{port}"),
        };
        let (other, secret) = (
            name(peer.address),
            format!("--shared-secret={}", want.secret.reveal()),
        );
        let mut words = vec!["connect", &self.resource, &own, &other, &secret];
        words.extend(CONNECTION);
        // Only for a copy that the store says lacks something, and whose peer lacks nothing.
        if want.state == CopyState::Outdated && peer.state == CopyState::InStep {
            words.push("--discard-my-data=yes");
        }
        setup(&words).await.map(drop)
    }

    /// Ends the connection, or the search for one. A peer that writes freezes.
    pub async fn disconnect(&self) -> Result<(), Error> {
        let shown = setup(&["show", &self.resource]).await?;
        match addresses(&shown) {
            Some((own, other)) => setup(&["disconnect", &own, &other, "--force"]).await.map(drop),
            None => Ok(()),
        }
    }

    /// The peer's address that it was given.
    pub async fn address(&self) -> Option<SocketAddr> {
        let shown = setup(&["show", &self.resource]).await.ok()?;
        let (_, other) = addresses(&shown)?;
        other.split_once(':')?.1.parse().ok()
    }

    pub async fn skip_first_sync(&self) -> Result<(), Error> {
        setup(&["new-current-uuid", &self.minor, "--clear-bitmap"])
            .await
            .map(drop)
    }

    pub async fn promote(&self, alone: bool) -> Result<(), Error> {
        self.fence().await?;
        let mut words = vec!["primary", &self.minor];
        if alone {
            words.push("--force");
        }
        setup(&words).await.map(drop)
    }

    pub async fn demote(&self) -> Result<(), Error> {
        setup(&["secondary", &self.minor]).await.map(drop)
    }

    pub async fn resume(&self) -> Result<(), Error> {
        setup(&["resume-io", &self.minor]).await.map(drop)
    }

    /// Makes the kernel write its flags to the card, by a change of state that has no other effect on copies in step.
    pub async fn save_flags(&self) -> Result<(), Error> {
        setup(&["pause-sync", &self.minor]).await?;
        self.resume_sync().await
    }

    pub async fn resume_sync(&self) -> Result<(), Error> {
        setup(&["resume-sync", &self.minor]).await.map(drop)
    }

    pub async fn detach(&self) -> Result<(), Error> {
        setup(&["detach", &self.minor, "--force"]).await.map(drop)
    }

    /// Makes it as large as both copies' files. `alone`: there is no other copy.
    pub async fn grow(&self, alone: bool) -> Result<(), Error> {
        let mut words = vec!["resize", &self.minor];
        if alone {
            words.push("--assume-peer-has-space");
        }
        // Both files are empty there.
        words.push("--assume-clean");
        setup(&words).await.map(drop)
    }
}

fn name(address: SocketAddr) -> String {
    match address {
        SocketAddr::V4(_) => format!("ipv4:{address}"),
        SocketAddr::V6(_) => format!("ipv6:{address}"),
    }
}

/// Finds the own and the other address in the output of `drbdsetup show`.
fn addresses(shown: &str) -> Option<(String, String)> {
    let after = |begin: &str| {
        let (_, rest) = shown.split_once(begin)?;
        let (_, rest) = rest.split_once("address")?;
        let (address, _) = rest.split_once(';')?;
        let (family, address) = address.trim().split_once(' ')?;
        Some(format!("{family}:{}", address.trim()))
    };
    Some((after("_this_host")?, after("_remote_host")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_can_not_be_read_is_not_taken_for_nothing() {
        assert_eq!(read("/nonexistent/drbd"), Ok(String::new()));
        // A folder is no text.
        assert!(read("/").is_err());
    }

    #[test]
    fn addresses_are_found_in_what_the_kernel_has() {
        let shown = "resource a {\n    _remote_host {\n        address\t\t\tipv4 127.0.0.1:7020;\n    }\n    _this_host {\n        \
                     address\t\t\tipv4 0.0.0.0:7010;\n        volume 0 {\n        }\n    }\n}\n";
        let found = addresses(shown).unwrap();
        assert_eq!(
            found,
            ("ipv4:0.0.0.0:7010".to_owned(), "ipv4:127.0.0.1:7020".to_owned())
        );
        // Without a connection there is no address.
        assert_eq!(
            addresses("resource a {\n    _this_host {\n        volume 0 {\n        }\n    }\n}\n"),
            None
        );
    }
}
