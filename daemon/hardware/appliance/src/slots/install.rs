//! Installs an update on this board: receives a bundle, verifies it, writes it to the inactive slot, and boots that slot on trial.

use crate::slots::trials::{self, TrialState};
use crate::slots::{
    Error, Facts, Incoming, Paths, Slot, Source, State, facts, keep, rauc, receive, restart, states,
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
    /// True if the file stays, for other boards.
    is_kept: bool,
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

    /// The bundle that [`Received::keep`] has left; none if the daemon has restarted since.
    ///
    /// # Errors
    /// As for [`Self::receive`].
    pub async fn kept(&self) -> Result<Option<Received>, Error> {
        let mut received = self.begin(Source::File(self.paths.bundle())).await?;
        received.is_kept = true;
        Ok(tokio::fs::try_exists(self.paths.bundle())
            .await
            .unwrap_or(false)
            .then_some(received))
    }

    /// Removes that bundle, unless an installation is using it. Blocks.
    pub fn discard(&self) {
        if let Ok(_turn) = self.turn.try_lock() {
            receive::forget(&self.paths);
        }
    }

    /// True while a bundle is received or installed.
    pub fn is_busy(&self) -> bool {
        self.turn.try_lock().is_err()
    }

    /// True if the data partition has room for a bundle of this size. Blocks.
    pub fn has_room(&self, size: u64) -> bool {
        receive::room(&self.paths).is_ok_and(|room| size <= room)
    }

    /// Reboots into a trial of the slot that [`Received::write`] has given this version. Does nothing if that trial has begun before.
    ///
    /// # Errors
    /// [`Error::Refused`] if no slot has that version; otherwise the error of the reboot.
    pub async fn try_written(&self, version: &str, member: bool) -> Result<(), Error> {
        let _turn = self.turn.lock().await;
        let (paths, version) = (self.paths.clone(), Some(version.to_owned()));
        blocking(move || {
            let idle = imaged(&paths)?.running.slot.map(Slot::other);
            match keep::read::<(Slot, Option<String>)>(&paths.written()) {
                Some((slot, written)) if Some(slot) == idle && written == version => {
                    begin_trial(&paths, slot, version, member)
                }
                _ if trials::last(&paths).is_some_and(|tried| tried.version == version) => Ok(()),
                _ => Err(Error::Refused(
                    "the idle slot does not have the new system any more".to_owned(),
                )),
            }
        })
        .await
    }

    /// Runs blocking work that may write the idle slot, while no update does.
    ///
    /// # Errors
    /// [`Error::Busy`] during an update, or while a slot is on trial; otherwise the work's.
    pub async fn with_idle_slot<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let turn = self.turn.clone().try_lock_owned();
        let turn = turn.map_err(|_| Error::Busy("the idle slot is being written".to_owned()))?;
        let paths = self.paths.clone();

        blocking(move || {
            let _turn = turn;
            if imaged(&paths)?.running.trial {
                return Err(Error::Busy("the running slot is still on trial".to_owned()));
            }
            work()
        })
        .await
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
            is_kept: false,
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
    /// Makes the installation refuse any other version.
    #[must_use]
    pub fn of_version(mut self, version: &str) -> Self {
        self.version = Some(version.to_owned());
        self
    }

    /// Leaves the file on the card, for [`Installer::kept`] and for other boards. Returns false if the bundle is streamed.
    pub fn keep(mut self) -> bool {
        self.is_kept = true;
        matches!(self.source, Source::File(_))
    }

    /// Verifies the bundle.
    ///
    /// # Errors
    /// [`Error::Bundle`] if it is not for this board, or not of the required version.
    pub async fn verify(&self) -> Result<rauc::Bundle, Error> {
        let bundle = check(&self.paths, &self.facts, &self.source).await?;
        if let Some(wanted) = &self.version
            && bundle.version.as_ref() != Some(wanted)
        {
            let found = bundle.version.as_deref().unwrap_or("none");
            return Err(Error::Bundle(format!(
                "expected version {wanted}, but the bundle now has version {found}"
            )));
        }
        Ok(bundle)
    }

    /// Verifies the bundle, writes it to the idle slot, and returns its version.
    ///
    /// # Errors
    /// Those of [`Self::verify`], and RAUC's. The running slot is untouched.
    pub async fn write(&self, mut tell: impl FnMut(Progress)) -> Result<Option<String>, Error> {
        tell(Progress::Checking);
        let (version, slot) = (self.verify().await?.version, self.slot);
        tracing::info!(%slot, version, "writing an update");
        let paths = self.paths.clone();
        blocking(move || forget_written(&paths)).await?;
        rauc::install(&self.paths, &self.source, |percent, what| {
            tell(Progress::Writing {
                percent,
                what: what.to_owned(),
            });
        })
        .await?;
        let (paths, written) = (self.paths.clone(), (slot, version.clone()));
        blocking(move || {
            states::set(&paths, slot, State::Bad)?;
            keep::write(&paths.written(), &written)
        })
        .await?;
        Ok(version)
    }

    /// Writes the bundle, and reboots into a trial. `member`: the board is in a cluster, and must rejoin it for the trial to succeed.
    ///
    /// # Errors
    /// Those of [`Self::write`], and that of the reboot.
    pub async fn install(self, member: bool, mut tell: impl FnMut(Progress)) -> Result<(), Error> {
        let (version, slot, paths) = (self.write(&mut tell).await?, self.slot, self.paths.clone());
        tell(Progress::Restarting {
            slot,
            version: version.clone(),
        });
        blocking(move || begin_trial(&paths, slot, version, member)).await
    }
}

fn forget_written(paths: &Paths) -> Result<(), Error> {
    atomicfile::remove(&paths.written())
        .map(drop)
        .map_err(Error::file("removing", paths.written()))
}

fn begin_trial(paths: &Paths, slot: Slot, version: Option<String>, member: bool) -> Result<(), Error> {
    trials::begin(paths, slot, version, member)?;
    // A repeated request must not try a system again that has failed its trial.
    let restarted = forget_written(paths).and_then(|()| restart::into_trial(paths));
    if let Err(error) = &restarted {
        let why = format!("cannot reboot: {error}");
        trials::end(paths, slot, None, trials::TrialResult::Failed(why))?;
    }
    restarted
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(Error::Program(error.to_string())))
}

impl Drop for Received {
    fn drop(&mut self) {
        if !self.is_kept {
            receive::forget(&self.paths);
        }
    }
}

#[cfg(test)]
#[path = "install_tests.rs"]
mod tests;
