//! Installs an update on this board: receives a bundle, verifies it, writes it to the inactive slot, and boots that slot on trial.

use crate::slots::trials::{self, TrialState};
use crate::slots::{
    Error, Facts, Incoming, Paths, Slot, Source, State, facts, rauc, receive, restart, states,
};
use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use std::sync::Arc;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// An installation's progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The bundle's signature and compatibility are being verified.
    Checking,
    /// The slot is being written.
    Writing {
        /// From 0 to 100.
        percent: u8,
        /// In RAUC's words.
        what: String,
    },
    /// All is written; the board restarts into a trial.
    Restarting {
        /// Of this slot.
        slot: Slot,
        /// With this version.
        version: Option<String>,
    },
}

/// Installs bundles on this board, one at a time.
#[derive(Clone, Debug)]
pub struct Installer {
    paths: Paths,
    turn: Arc<Mutex<()>>,
}

/// A bundle ready to install: a complete upload, which is removed when this value is dropped, or a URL.
#[derive(Debug)]
pub struct Received {
    paths: Paths,
    facts: Facts,
    slot: Slot,
    source: Source,
    /// The required version, if the request named one.
    version: Option<String>,
    _turn: OwnedMutexGuard<()>,
}

impl Installer {
    /// An installer for the board with these paths. Removes leftovers of an interrupted installation.
    pub fn new(paths: Paths) -> Self {
        receive::forget(&paths);
        Self {
            paths,
            turn: Arc::default(),
        }
    }

    /// Paths of the board's files.
    pub fn paths(&self) -> &Paths {
        &self.paths
    }

    /// Receives a bundle, of `announced` bytes if the size is known.
    ///
    /// # Errors
    /// [`Error::Refused`] before anything is read, if this board cannot be updated now.
    pub async fn receive(
        &self,
        announced: Option<u64>,
        mut bundle: impl Stream<Item = Result<Bytes, String>> + Unpin,
    ) -> Result<Received, Error> {
        // From here on, dropping `received` removes the file.
        let received = self.begin(Source::File(self.paths.bundle())).await?;
        let mut incoming = Incoming::begin(&self.paths, announced).await?;
        while let Some(piece) = bundle.next().await {
            let piece = piece
                .map_err(|error| Error::Bundle(format!("receiving the bundle was interrupted: {error}")))?;
            incoming.take(&piece).await?;
        }
        let bytes = incoming.finish().await?;
        tracing::info!(bytes, "received a bundle");
        Ok(received)
    }

    /// Accepts a bundle at a URL. RAUC streams it while writing the slot, so it is never stored on the card. `version`: the required
    /// version, because the file at the URL may have changed.
    ///
    /// # Errors
    /// [`Error::Refused`] if this board cannot be updated now; [`Error::Bundle`] if the URL is invalid.
    pub async fn stream(&self, url: &str, version: Option<String>) -> Result<Received, Error> {
        let mut received = self.begin(Source::url(url)?).await?;
        received.version = version;
        Ok(received)
    }

    /// Reads the manifest of a bundle at a URL, after verifying its signature and compatibility.
    ///
    /// # Errors
    /// [`Error::Bundle`] if the bundle cannot be fetched, or is not for this board.
    pub async fn look(&self, url: &str) -> Result<rauc::Bundle, Error> {
        check(&self.paths, &imaged(&self.paths)?, &Source::url(url)?).await
    }

    async fn begin(&self, source: Source) -> Result<Received, Error> {
        let turn = self
            .turn
            .clone()
            .try_lock_owned()
            .map_err(|_| Error::Busy("an update of this board is under way".to_owned()))?;
        let (facts, slot) = ready(&self.paths).await?;
        Ok(Received {
            paths: self.paths.clone(),
            facts,
            slot,
            source,
            version: None,
            _turn: turn,
        })
    }
}

/// The facts of this board, which must run Bramble's image.
fn imaged(paths: &Paths) -> Result<Facts, Error> {
    facts(paths).ok_or_else(|| {
        Error::Refused(
            "this board does not run Bramble's image (it has no /etc/bramble/release), so bramble update \
             cannot update it"
                .to_owned(),
        )
    })
}

/// Checks that a bundle is good, and for this board.
async fn check(paths: &Paths, facts: &Facts, source: &Source) -> Result<rauc::Bundle, Error> {
    let bundle = rauc::info(paths, source).await?;
    if bundle.compatible != facts.compatible {
        return Err(Error::Bundle(format!(
            "the bundle is for {}, and this board is {}",
            bundle.compatible, facts.compatible
        )));
    }
    Ok(bundle)
}

/// Checks that this board can be updated now, and returns its inactive slot.
async fn ready(paths: &Paths) -> Result<(Facts, Slot), Error> {
    let facts = imaged(paths)?;
    let (Some(runs), None) = (facts.running.slot, &facts.impossible) else {
        return Err(Error::Refused(facts.impossible.unwrap_or_default()));
    };
    if facts.outcome == TrialState::OnTrial {
        return Err(Error::Busy(format!(
            "slot {runs} is on trial: wait until it is confirmed (bramble slot status)"
        )));
    }
    // A recorded reboot may never have started: the daemon can exit just before it.
    if facts.outcome == TrialState::Restarting && restart::is_under_way(paths).await {
        return Err(Error::Busy(
            "this board is about to restart into an update".to_owned(),
        ));
    }
    Ok((facts, runs.other()))
}

impl Received {
    /// Verifies the bundle, writes it, and reboots into a trial. `member`: the board is in a cluster, and must rejoin it for the trial to
    /// succeed.
    ///
    /// # Errors
    /// [`Error::Bundle`] if the bundle is not for this board; otherwise the error of RAUC or of the reboot. The running slot is untouched.
    pub async fn install(self, member: bool, mut tell: impl FnMut(Progress)) -> Result<(), Error> {
        tell(Progress::Checking);
        let bundle = check(&self.paths, &self.facts, &self.source).await?;
        if let Some(wanted) = &self.version
            && bundle.version.as_ref() != Some(wanted)
        {
            let found = bundle.version.as_deref().unwrap_or("none");
            return Err(Error::Bundle(format!(
                "expected version {wanted}, but the bundle now has version {found}"
            )));
        }
        let slot = self.slot;
        tracing::info!(%slot, version = bundle.version, "writing an update");
        rauc::install(&self.paths, &self.source, |percent, what| {
            tell(Progress::Writing {
                percent,
                what: what.to_owned(),
            });
        })
        .await?;
        states::set(&self.paths, slot, State::Bad)?;
        trials::begin(&self.paths, slot, bundle.version.clone(), member)?;
        tell(Progress::Restarting {
            slot,
            version: bundle.version,
        });
        let paths = self.paths.clone();
        let restarted = tokio::task::spawn_blocking(move || restart::into_trial(&paths)).await;
        let restarted = restarted.unwrap_or_else(|error| Err(Error::Program(error.to_string())));
        if let Err(error) = &restarted {
            let why = format!("cannot reboot: {error}");
            trials::end(&self.paths, slot, None, trials::TrialResult::Failed(why))?;
        }
        restarted
    }
}

impl Drop for Received {
    fn drop(&mut self) {
        receive::forget(&self.paths);
    }
}

#[cfg(test)]
#[path = "install_tests.rs"]
mod tests;
