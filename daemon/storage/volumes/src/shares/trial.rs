//! Mounting a source for a moment, to tell its owner what is wrong with it.

use super::server::{self, fault};
use crate::device::{self, Device};
use crate::remove::UNFINISHED;
use crate::{Volumes, anonymous_id};
use model::{ShareFault, ShareFaultKind, ShareProtocol, ShareSource, ShareTrial};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

/// The timeout for the mount and the looks at the files.
const TIMEOUT: Duration = Duration::from_secs(40);

impl Volumes {
    /// Tries a source from this board. The result lacks the board's name.
    pub async fn try_share(&self, source: ShareSource) -> ShareTrial {
        let tried = tokio::time::timeout(TIMEOUT, self.mount_for_trial(&source)).await;
        match tried.unwrap_or_else(|_| Err(server::silence(&source))) {
            Ok(trial) => {
                self.forget_refusals(&source);
                trial
            }
            Err(fault) => ShareTrial {
                fault: Some(fault),
                ..ShareTrial::default()
            },
        }
    }

    async fn mount_for_trial(&self, source: &ShareSource) -> Result<ShareTrial, ShareFault> {
        let device = self.share_device(source).await?;
        let id = anonymous_id(&self.shared.disk, &format!("{:?}", std::time::SystemTime::now()));
        // Named like a half-made volume, which the daemon's next start unmounts and removes.
        let folder = self.shared.volumes.join(format!("{UNFINISHED}{id}"));

        let source = source.clone();
        let work = move || {
            let (at, failed) = (folder.join("_data"), |error: std::io::Error| {
                fault(
                    ShareFaultKind::Other,
                    format!("making a folder for the mount failed: {error}"),
                )
            });
            std::fs::create_dir_all(&at).map_err(failed)?;
            let trial = examine(&source, &device, &at, &id);

            // Never recursively: the server's files may still be mounted there.
            let _ = device::unmount(&at)
                .and_then(|()| std::fs::remove_dir(&at))
                .and_then(|()| std::fs::remove_dir(&folder));
            trial
        };
        let done = async { self.shared.remote_threads.acquire(TIMEOUT).await?.run(work).await };
        done.await
            .map_err(|error| fault(ShareFaultKind::Other, error.to_string()))?
    }

    /// The server has accepted this source, so containers that wait for it need not pause any longer.
    fn forget_refusals(&self, source: &ShareSource) {
        let known = self.known_shares().unwrap_or_default();
        for share in known.values().filter(|share| share.source == *source) {
            if self.share_fault(&share.name).is_some() {
                self.note_share_outcome(&share.name, share.revision, None);
            }
        }
    }
}

fn examine(source: &ShareSource, device: &Device, at: &Path, id: &str) -> Result<ShareTrial, ShareFault> {
    device
        .mount_new(at)
        .map_err(|error| server::refusal(source, error))?;
    let space = nix::sys::statvfs::statvfs(at).map_err(|error| server::refusal(source, error))?;

    let probe = at.join(format!(".bramble-trial-{}", id.get(..12).unwrap_or(id)));
    let owner = std::fs::File::create_new(&probe)
        .and_then(|file| file.metadata())
        .map(|facts| facts.uid());
    let _ = std::fs::remove_file(&probe);

    Ok(ShareTrial {
        is_writable: owner.is_ok(),
        squashed_to: owner
            .ok()
            .filter(|owner| *owner != 0 && source.protocol() == ShareProtocol::Nfs),
        free_bytes: space.blocks_available().saturating_mul(space.fragment_size()),
        ..ShareTrial::default()
    })
}
