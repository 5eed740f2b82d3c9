//! Cutting a mount off from a server that is away.
//!
//! The kernel retries a write for ever, and even a killed program waits for that write. It would hold up a drain, and the board's shutdown.

use super::server;
use super::smb_refusal;
use crate::{Volumes, device};
use fsutil::mounts::Mounts;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::ShareProtocol;
use rustix::fs::{AtFlags, StatxFlags, statx};
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// The time that a killed program has to exit before its shares' servers are checked.
const EXIT_TIME: Duration = Duration::from_secs(1);
/// The additional time that it gets once a share was cut off.
const RELEASE_TIME: Duration = Duration::from_secs(45);
/// The timeout for [`shut_down`].
const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);

impl Volumes {
    /// Waits for the `exit` of a killed container, and cuts off those of its shares whose server is away. None after the timeout.
    pub async fn exit_despite_shares<T>(
        &self,
        container: &str,
        timeout: Duration,
        exit: impl Future<Output = T>,
    ) -> Option<T> {
        let give_up = async {
            let (begun, mut limit) = (Instant::now(), timeout);
            while begun.elapsed() < limit {
                tokio::time::sleep(EXIT_TIME).await;
                let names = self.shares_of(container).await;
                if join_all(names.iter().map(|name| self.cut_off_if_away(name)))
                    .await
                    .contains(&true)
                {
                    limit = timeout + RELEASE_TIME;
                }
            }
        };

        tokio::select! {
            biased;
            ended = exit => Some(ended),
            () = Box::pin(give_up) => None,
        }
    }

    async fn cut_off_if_away(&self, name: &str) -> bool {
        let (Ok(found), Some(address)) = (self.look_at_share(name).await, self.mounted_address(name).await)
        else {
            return false;
        };
        let is_away = server::connect(&found.share.source, address).await.is_err();
        if is_away {
            self.cut_off(name).await;
        }
        is_away
    }

    /// Fails the requests that wait for a share's server. Other programs on the share get errors too, so they restart once the server is back.
    pub(super) async fn cut_off(&self, name: &str) {
        self.note_cut_off(name);

        // Not on the threads for servers: all of them may be waiting for this one.
        let (this, volume) = (self.clone(), name.to_owned());
        let cancelled = run_blocking(move || shut_down(&this.data(&volume)));
        let _ = tokio::time::timeout(CANCEL_TIMEOUT, cancelled).await;

        let Some(server) = self.smb_server(name).await else {
            return;
        };
        for other in self.watched_shares() {
            if self.smb_server(&other).await == Some(server) {
                self.note_cut_off(&other);
            }
        }
        self.refuse_smb(server);
    }

    fn note_cut_off(&self, name: &str) {
        if !self.edit_share_state(name, |state| std::mem::replace(&mut state.is_broken, true)) {
            tracing::warn!(
                share = name,
                "cancelling the requests to a share whose server is away"
            );
        }
    }

    /// The server of a mounted SMB share.
    async fn smb_server(&self, name: &str) -> Option<SocketAddr> {
        let source = self.look_at_share(name).await.ok()?.share.source;
        let port = source
            .port()
            .filter(|_| source.protocol() == ShareProtocol::Smb)?;
        Some(SocketAddr::new(self.mounted_address(name).await?, port))
    }

    /// Has the kernel's connections to a server refused for a while, unless that is under way.
    fn refuse_smb(&self, server: SocketAddr) {
        if !self.shared.shares.refused.lock().insert(server) {
            return;
        }
        let this = self.clone();
        tokio::spawn(async move {
            if let Err(error) = smb_refusal::refuse(server).await {
                tracing::warn!(%server, %error, "cancelling the requests to an SMB server failed");
            }
            this.shared.shares.refused.lock().remove(&server);
        });
    }

    /// True while a new mount of this server would be refused too.
    pub(super) fn is_refused(&self, server: SocketAddr) -> bool {
        self.shared.shares.refused.lock().contains(&server)
    }
}

/// Has the kernel fail the requests of a mount for good. The mount stays in its place. Blocks.
pub(super) fn shut_down(at: &Path) {
    let Ok(mounts) = Mounts::read() else {
        return;
    };
    let Some((kind, device)) = mounts.kind_at(at).zip(mounts.devices_at(at).pop()) else {
        return;
    };

    let done = match kind {
        "nfs" | "nfs4" => std::fs::write(format!("/sys/fs/nfs/{device}/shutdown"), "1"),
        "cifs" | "smb3" => shut_down_smb(at, device),
        _ => Err(io::ErrorKind::Unsupported.into()),
    };
    // Such as NFS before Linux 6.5. This fails only the requests that wait now, so a program's exit needs several calls.
    if done.is_err() {
        device::cancel_requests(at);
    }
}

#[allow(
    unsafe_code,
    reason = "ioctls have no safe form: this one passes an int that lives for the call"
)]
fn shut_down_smb(at: &Path, device: &str) -> io::Result<()> {
    const WITHOUT_FLUSH: u32 = 2;
    nix::ioctl_read!(cifs_ioc_shutdown, b'X', 125, u32);

    // ext4 obeys the same ioctl, and the folder is the card's if the share has just been unmounted.
    let top = File::open(at)?;
    let facts = statx(
        &top,
        "",
        AtFlags::EMPTY_PATH | AtFlags::STATX_DONT_SYNC,
        StatxFlags::empty(),
    )?;
    if format!("{}:{}", facts.stx_dev_major, facts.stx_dev_minor) != device {
        return Ok(());
    }

    let mut flags = WITHOUT_FLUSH;
    // SAFETY: the descriptor is open while `top` lives, and the kernel reads one int.
    unsafe { cifs_ioc_shutdown(top.as_raw_fd(), &raw mut flags) }?;
    Ok(())
}
