//! A node's installing: a bundle comes in, is checked, is written into the slot that does not run, and that slot is tried.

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
    /// The bundle is looked at: its signature, and whether it is for this board.
    Checking,
    /// The slot is being written.
    Writing {
        /// Of a hundred.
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

/// A bundle that waits to be installed: one that came in whole, and goes when this does, or one at a URL.
#[derive(Debug)]
pub struct Received {
    paths: Paths,
    facts: Facts,
    slot: Slot,
    source: Source,
    /// The only version that is wanted, if that was said.
    version: Option<String>,
    _turn: OwnedMutexGuard<()>,
}

impl Installer {
    /// Of the board with these paths. What an interrupted installation left behind is removed.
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

    /// Takes a bundle in, `announced` bytes long if that is known.
    ///
    /// # Errors
    /// [`Error::Refused`] before anything is read, if this board can't be updated now.
    pub async fn receive(
        &self,
        announced: Option<u64>,
        mut bundle: impl Stream<Item = Result<Bytes, String>> + Unpin,
    ) -> Result<Received, Error> {
        // From here on the file goes when this ends, however it ends.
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

    /// Takes a bundle at a URL. RAUC reads it from there while it writes the slot, so that it is never on the card. `version`:
    /// the only one that will do, as what is there may have changed.
    ///
    /// # Errors
    /// [`Error::Refused`] if this board can't be updated now; [`Error::Bundle`] if it is no URL.
    pub async fn stream(&self, url: &str, version: Option<String>) -> Result<Received, Error> {
        let mut received = self.begin(Source::url(url)?).await?;
        received.version = version;
        Ok(received)
    }

    /// Reads the manifest of a bundle at a URL, its signature having been found good and it being for this board.
    ///
    /// # Errors
    /// [`Error::Bundle`] if it can't be had from there, or is not for this board.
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

/// Facts of this board, which must have an image of ours.
fn imaged(paths: &Paths) -> Result<Facts, Error> {
    facts(paths).ok_or_else(|| {
        Error::Refused(
            "this board does not run Bramble's image (it has no /etc/bramble/release): its system is updated by other means".to_owned(),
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

/// Checks that this board can be updated now; gives its slot that does not run.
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
    // A restart that was noted may never have begun: the daemon can end right before it.
    if facts.outcome == TrialState::Restarting && restart::is_under_way(paths).await {
        return Err(Error::Busy(
            "this board is about to restart into an update".to_owned(),
        ));
    }
    Ok((facts, runs.other()))
}

impl Received {
    /// Checks the bundle, writes it, and restarts the board into a trial of it. `member`: the board is in a cluster, and must
    /// be in it again for the trial to be a success.
    ///
    /// # Errors
    /// [`Error::Bundle`] if it is not for this board; else what RAUC or the restart said. The slot that runs is untouched.
    pub async fn install(self, member: bool, mut tell: impl FnMut(Progress)) -> Result<(), Error> {
        tell(Progress::Checking);
        let bundle = check(&self.paths, &self.facts, &self.source).await?;
        if let Some(wanted) = &self.version
            && bundle.version.as_ref() != Some(wanted)
        {
            let found = bundle.version.as_deref().unwrap_or("none");
            return Err(Error::Bundle(format!(
                "version {wanted} was asked for, and the bundle has {found} now"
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
            let why = format!("the restart did not begin: {error}");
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
