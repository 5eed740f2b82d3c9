//! Drives one copy in a loop: observe, take the next step, report.

mod assigned;
mod close;
mod data_disk;
mod look;
mod mount;

use crate::copy::{CopyFiles, EMPTY};
use crate::drbd::{self, Drbd};
use crate::file_system::unless_frozen;
use crate::known::Known;
use crate::place::Place;
use crate::shared::{DesiredCopy, Shared};
use crate::step::{Answer, Seen, Step, next};
use crate::{file_system, report};
use exec::Error;
use fsutil::threads::run_blocking;
use model::{CopyFilesState, LastMessage, NodeId, VolumeAssignment, VolumeId, VolumeReport, volume_port};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The polling interval for an idle copy: a frozen writer waits at most this long before the leader is asked.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Between two steps.
const STEP_INTERVAL: Duration = Duration::from_millis(50);
/// The delay after a failed step, or while waiting for the other board.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout for the leader's reply.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a copy is kept after a leader omits it: a lagging leader corrects its list within this time.
const LEFT_OUT_TIMEOUT: Duration = Duration::from_secs(60);
/// The interval between updates of the copy's bypass.
const BYPASS_INTERVAL: Duration = Duration::from_secs(15);
/// Failures of one kind are reported from this count on, as the first ones are usually transient.
const REPORTED: u32 = 3;

/// The driver of a copy.
pub(crate) struct Driver {
    shared: Arc<Shared>,
    wanted: watch::Receiver<DesiredCopy>,
    id: VolumeId,
    known: Known,
    drbd: Drbd,
    copy: CopyFiles,
    /// The place of `copy`.
    files: Place,
    answer: Answer,
    /// The epoch that the answer is for, and the managers that gave it.
    epoch: u64,
    forked: Option<u64>,
    /// [`CopyFiles::last_assigned`], once it was read.
    assigned: Option<Option<(u64, bool)>>,
    was_frozen: bool,
    ready: bool,
    /// When its file system was found to have errors that need manual repair.
    damaged: Option<Instant>,
    address: Option<SocketAddr>,
    /// The node of that address, and the number of its files.
    peer: Option<(NodeId, u64)>,
    /// True if the copy was behind at the last look.
    behind: bool,
    /// As in [`Seen::was_in_step`]. A new daemon does not know it, and assumes the worse.
    was_in_step: bool,
    /// As in [`Seen::stale_flags`]. A new daemon assumes the worse.
    stale_flags: bool,
    connected: Option<Instant>,
    opening: Option<Instant>,
    bypass_updated: Instant,
    failures: u32,
    /// The last error of looking at the copy or removing it.
    last_error: LastMessage,
    report: VolumeReport,
}

impl Driver {
    pub fn new(
        shared: Arc<Shared>,
        id: VolumeId,
        known: Known,
        wanted: watch::Receiver<DesiredCopy>,
    ) -> Self {
        Self {
            drbd: Drbd::new(known.number),
            copy: CopyFiles::new(&shared.copies, id.as_str()),
            files: Place::card(&shared.state),
            shared,
            wanted,
            id,
            known,
            answer: Answer::None,
            epoch: 0,
            forked: None,
            assigned: None,
            was_frozen: false,
            ready: false,
            damaged: None,
            address: None,
            peer: None,
            behind: false,
            was_in_step: false,
            stale_flags: true,
            connected: None,
            opening: None,
            bypass_updated: Instant::now(),
            failures: 0,
            last_error: LastMessage::default(),
            report: VolumeReport::default(),
        }
    }

    /// Drives the copy until the board no longer has to keep it, and its files are gone.
    pub async fn run(mut self) {
        loop {
            if self.locate().await.is_err() {
                return;
            }
            let wanted = self.wanted.borrow_and_update().clone();
            let pause = match wanted {
                DesiredCopy::Keep {
                    assignment,
                    confirmed,
                } => self.keep(&assignment, confirmed).await,
                DesiredCopy::LeftOut(gone) => {
                    self.close_unused().await;
                    tokio::select! {
                        _ = self.wanted.changed() => continue,
                        () = tokio::time::sleep(LEFT_OUT_TIMEOUT) => {}
                    }
                    // An order from a leader that no longer answers is not enough.
                    if self.shared.leader().is_none() {
                        continue;
                    }
                    match self.remove(gone.as_deref()).await {
                        Ok(()) => {
                            if self.shared.forget(&self.id, &self.wanted).await {
                                return;
                            }
                            STEP_INTERVAL
                        }
                        Err(error) => {
                            if self.last_error.is_news(&error.to_string()) {
                                tracing::warn!(volume = self.known.name, %error, "removing a copy failed, retrying");
                            }
                            RETRY_INTERVAL
                        }
                    }
                }
                DesiredCopy::Off => return self.switch_off().await,
            };
            tokio::select! {
                changed = self.wanted.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    fn place(&self) -> PathBuf {
        self.shared.volumes.join(&self.known.name)
    }

    async fn keep(&mut self, want: &VolumeAssignment, confirmed: bool) -> Duration {
        let last = self.last_assigned().await;
        if !confirmed && last.is_some_and(|(generation, _)| want.generation < generation) {
            // Others have replaced this leader, or it does not know yet what most managers have decided.
            return LOOK_INTERVAL;
        }
        self.known.name.clone_from(&want.name);
        if (want.epoch, want.forked) != (self.epoch, self.forked) {
            self.answer = Answer::None;
        }
        (self.epoch, self.forked) = (want.epoch, want.forked);
        if self.shared.is_device_left(&self.id, self.known.number) {
            self.report = report::report(want, &Seen::default(), None, None, &self.report);
            let wait = Step::Wait("a removed volume still occupies its device".to_owned());
            let mount = report::mount(want, &Seen::default(), &wait, None);
            self.shared.publish(&want.id, mount, self.report.clone());
            return RETRY_INTERVAL;
        }
        let (seen, used) = match self.look(Some(want)).await {
            Ok((seen, used)) => {
                self.last_error.clear();
                let unconfirmed = !confirmed;
                (Seen { unconfirmed, ..seen }, used)
            }
            Err(error) => {
                if self.last_error.is_news(&error.to_string()) {
                    tracing::warn!(volume = want.name, %error, "inspecting a copy failed, retrying");
                }
                return RETRY_INTERVAL;
            }
        };
        let in_step = seen.device.is_some_and(|device| device.is_in_step());
        if seen.missing_disk.is_some() {
            if let Err(error) = self.release_disk(&seen).await {
                tracing::debug!(volume = want.name, %error, "releasing a missing disk failed, retrying");
            }
        } else if seen.files && want.files_state(last, in_step, seen.ready) == CopyFilesState::Assigned {
            self.save_assigned(want).await;
        }
        let step = next(want, &seen);
        if matches!(step, Step::Rest | Step::GrowDevice) && self.bypass_updated.elapsed() > BYPASS_INTERVAL {
            self.bypass_updated = Instant::now();
            self.copy.update_bypass();
        }
        let taken = self.take(&step, want).await;
        let error = match (&step, &taken) {
            (Step::Fail(text), _) => Some(text.clone()),
            (_, Err(error)) => Some(error.to_string()),
            _ => None,
        };
        self.report_step(want, &seen, used, &step, error);
        match (step, taken) {
            (_, Err(_)) | (Step::GrowDevice, _) => RETRY_INTERVAL,
            (Step::Rest | Step::Wait(_) | Step::Fail(_), _) => LOOK_INTERVAL,
            _ => STEP_INTERVAL,
        }
    }

    /// Tells this board's containers and the leader what was seen, and what came of the step.
    fn report_step(
        &mut self,
        want: &VolumeAssignment,
        seen: &Seen,
        used: Option<u64>,
        step: &Step,
        error: Option<String>,
    ) {
        self.failures = error.as_ref().map_or(0, |_| self.failures.saturating_add(1));
        if let Some(error) = error.as_ref().filter(|_| self.failures == REPORTED) {
            tracing::warn!(
                volume = want.name,
                error,
                "preparing a copy of a volume failed, retrying"
            );
        }
        // The step may have begun to close it.
        let after = Seen {
            ready: seen.ready && self.ready,
            ..seen.clone()
        };
        let mount = report::mount(want, &after, step, error.as_deref());
        // Ignore small changes, so that watchers are not woken by every file written.
        let used = used.filter(|used| {
            let before = self.report.used;
            before.is_none_or(|before| before.abs_diff(*used) > want.size / 100)
        });
        if seen.ready && seen.full && !self.report.full {
            tracing::warn!(
                volume = want.name,
                "a replicated volume is full: enlarge it with docker volume create --driver replicated --opt size=SIZE"
            );
        }
        // A leader that does not answer is no fault of this board's.
        let error = error.filter(|_| self.failures >= REPORTED && *step != Step::OutdatePeer);
        self.report = report::report(want, seen, used, error, &self.report);
        self.shared.publish(&want.id, mount, self.report.clone());
    }

    async fn take(&mut self, step: &Step, want: &VolumeAssignment) -> Result<(), Error> {
        match step {
            Step::Rest | Step::Wait(_) | Step::Fail(_) => Ok(()),
            Step::Make => {
                self.choose_place(want).await?;
                self.assigned = Some(Some(EMPTY));
                self.copy.make(want.size, want.incarnation, &self.drbd).await
            }
            Step::Renew => {
                tracing::info!(
                    volume = want.name,
                    "starting a full resync of this copy from the other board"
                );
                (self.address, self.peer) = (None, None);
                self.drbd.down().await;
                self.copy.renew(want.incarnation, &self.drbd).await
            }
            Step::Relocate => {
                tracing::info!(
                    volume = want.name,
                    disk = want.disk,
                    "making this copy anew on another disk"
                );
                (self.address, self.peer) = (None, None);
                self.drbd.down().await;
                self.copy.set_aside().await?;
                self.assigned = Some(Some(EMPTY));
                Ok(())
            }
            Step::SetAside => {
                tracing::warn!(
                    volume = want.name,
                    "the managers continued from an earlier state, with another board's copy: keeping the local files, which may \
                     be newer"
                );
                (self.address, self.peer) = (None, None);
                self.drbd.down().await;
                self.copy.keep(&self.known.name, false).await?;
                self.assigned = Some(Some(EMPTY));
                Ok(())
            }
            Step::GrowFile => {
                let (copy, size) = (self.copy.clone(), want.size);
                let grown = run_blocking(move || copy.grow(size)).await?;
                grown.map_err(|error| Error::Temporary(format!("growing a copy's file: {error}")))?;
                self.copy.refresh().await
            }
            Step::Attach => {
                (self.address, self.peer) = (None, None);
                drbd::load().await?;
                let (data, metadata) = self.copy.attach().await?;
                self.drbd.attach(&data, &metadata).await
            }
            Step::Connect => {
                let Some(peer) = &want.peer else { return Ok(()) };
                (self.connected, self.address) = (Some(Instant::now()), Some(peer.address));
                self.peer = Some((peer.node.clone(), peer.incarnation));
                let port = volume_port(self.known.number);
                self.drbd.connect(want, peer, port).await
            }
            Step::Disconnect => {
                (self.address, self.peer) = (None, None);
                self.drbd.disconnect().await
            }
            Step::SkipFirstSync => self.drbd.skip_first_sync().await,
            Step::SaveFlags => {
                self.drbd.save_flags().await?;
                self.stale_flags = false;
                Ok(())
            }
            Step::ResumeSync => self.drbd.resume_sync().await,
            Step::OutdatePeer => self.outdate_peer(want).await,
            Step::Resume => {
                tracing::info!(
                    volume = want.name,
                    "the other copy is marked outdated: resuming frozen writes"
                );
                self.drbd.resume().await
            }
            Step::GiveUp => self.give_up("another board has taken over this volume").await,
            Step::Promote { alone } => {
                if want.accepted {
                    let copy = self.copy.clone();
                    run_blocking(move || copy.accept()).await??;
                    self.behind = false;
                }
                self.drbd.promote(*alone).await
            }
            Step::Mount => self.mount(want).await,
            Step::GrowDevice => {
                self.drbd.grow(want.peer.is_none()).await?;
                // Programs write meanwhile: should the device freeze, the leader has to be asked.
                tokio::spawn(file_system::grow_open(self.known.number, want.name.clone()));
                Ok(())
            }
            Step::Unmount => {
                self.ready = false;
                unless_frozen(self.known.number, file_system::unmount(&self.place())).await
            }
            Step::Demote => self.drbd.demote().await,
        }
    }

    async fn outdate_peer(&mut self, want: &VolumeAssignment) -> Result<(), Error> {
        let silent = || {
            Error::Temporary(
                "no manager is reachable, so the other copy may be newer than this one".to_owned(),
            )
        };
        let leader = self.shared.leader().ok_or_else(silent)?;
        let asked = tokio::time::timeout(LEADER_TIMEOUT, leader.outdate_peer(&want.id, want.epoch)).await;
        let answer = asked.map_err(|_| silent())?;
        self.answer = match &answer {
            Ok(_) => Answer::Outdated,
            Err(Error::Temporary(_)) => self.answer,
            Err(_) => Answer::Refused,
        };
        self.note_lead(answer?).await;
        Ok(())
    }
}
