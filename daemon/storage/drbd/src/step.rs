//! The next step of a copy, as a pure function of its desired and observed state.
//!
//! ```text
//!  files ── attached ── connected ── open (primary) ── mounted      what a writer has, from left to right
//! ```
//! The kernel freezes a writer that loses its peer. The writer resumes once the store has marked the peer's copy as outdated. If the
//! store has given the volume to another board instead, the frozen writes are discarded; none of them was acknowledged.

use crate::device::{Connection, Device, Disk};
use model::{CopyState, VolumeAssignment, VolumePeer};
use std::net::SocketAddr;

/// The message for a writer that has lost its files.
const FAILED: &str = "writing the copy to this board's card failed: only the other copy is left";

/// Observed state of a copy.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// True if its files are there.
    pub files: bool,
    /// True if those of an earlier copy are there instead.
    pub old_files: bool,
    /// True if those are not on the disk that a move names, which has room for new ones.
    pub is_misplaced: bool,
    /// The data disk that has its files; none for the card.
    pub disk: Option<String>,
    /// The same, while that disk is missing.
    pub missing_disk: Option<String>,
    /// True if these files may be newer than the other board's, unknown to managers that were restored to an earlier state.
    pub is_overruled: bool,
    /// True if the leader that sent the desired state may have been deposed.
    pub unconfirmed: bool,
    /// The size of its file and of its device, in bytes.
    pub file_size: u64,
    pub device_size: u64,
    pub device: Option<Device>,
    /// The peer's address that the device was given.
    pub address: Option<SocketAddr>,
    /// True if its connection, or its search for one, is to the peer's board, and not to one that had a copy before.
    pub is_peer: bool,
    /// True if the other copy continued without this one while it was open here, and has not fully resynced it since.
    pub behind: bool,
    /// True if its files were recreated, and have never been fully synced.
    pub incomplete: bool,
    /// True if it has been in step with the other copy since it was attached.
    pub was_in_step: bool,
    /// True if its card may still have the flag "crashed primary" of a power cut before the last resync.
    pub stale_flags: bool,
    /// True if hardly anything more can be written to its file system.
    pub full: bool,
    /// True if its file system is mounted, and if it is known to be ready for containers.
    pub mounted: bool,
    pub ready: bool,
    /// The leader's answer since the peer was seen in step.
    pub answer: Answer,
    /// True if the peer had time to connect.
    pub waited: bool,
    /// True if the last connection attempt was long enough ago: a refusing peer is not retried constantly.
    pub may_connect: bool,
}

/// The leader's answer to the question whether the peer's copy is marked as outdated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Answer {
    /// None yet.
    #[default]
    None,
    /// It is.
    Outdated,
    /// This board is no longer the writer.
    Refused,
}

/// A step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Nothing to do.
    Rest,
    /// Wait, for this reason.
    Wait(String),
    /// A permanent failure, for this reason.
    Fail(String),
    /// Makes the files of a copy that has nothing yet.
    Make,
    /// Reuses an earlier copy's files for this copy, which then needs a full sync.
    Renew,
    /// Removes an earlier copy's files, so that this copy is made on another disk. They stay for a day.
    Relocate,
    /// Preserves an earlier copy's files for the user, without using them.
    SetAside,
    /// Makes its file larger.
    GrowFile,
    /// Attaches the files to the kernel.
    Attach,
    Connect,
    Disconnect,
    /// Tells the kernel that two new copies are alike.
    SkipFirstSync,
    /// Clears a stale flag "crashed primary" on the card. With it, this copy could overwrite the writer's last writes after a power cut.
    SaveFlags,
    /// Completes a [`Step::SaveFlags`] that was interrupted.
    ResumeSync,
    OutdatePeer,
    /// Resumes frozen writes.
    Resume,
    /// Discards frozen writes.
    GiveUp,
    /// Opens the device. `alone`: without the other copy.
    Promote {
        alone: bool,
    },
    Mount,
    GrowDevice,
    Unmount,
    Demote,
}

/// Decides what a copy that the board is to keep needs next.
pub(crate) fn next(want: &VolumeAssignment, seen: &Seen) -> Step {
    let Some(device) = &seen.device else {
        return without_device(want, seen);
    };
    if device.frozen {
        return match seen.answer {
            // The other copy is the good one, whatever the store says. Once that says so too, another board opens it.
            _ if device.disk == Disk::Diskless => match want.writer && want.state == CopyState::InStep {
                true => Step::Fail(FAILED.to_owned()),
                false => Step::GiveUp,
            },
            Answer::Outdated => Step::Resume,
            Answer::Refused if !want.writer || want.state == CopyState::Outdated => Step::GiveUp,
            // The kernel would resume by itself when the peer returns, even a peer that lost unsynced writes in a power cut. After the
            // leader's answer, the peer gets those writes with the resync.
            _ if device.connection == Connection::Connecting => Step::Disconnect,
            _ => Step::OutdatePeer,
        };
    }
    // One that is open goes on with the other copy's files.
    let no_data = device.disk == Disk::Diskless && !(device.primary && device.is_connected());
    if (!want.writer || no_data || seen.old_files)
        && let Some(step) = close(seen, device)
    {
        return step;
    }
    if no_data || seen.old_files {
        return without_device(want, seen);
    }
    let step = match (want.writer, device.primary) {
        (false, _) => connect(want, seen, device).unwrap_or(Step::Rest),
        (true, false) => open(want, seen, device),
        (true, true) => keep_open(want, seen, device),
    };
    match step {
        Step::Rest | Step::Wait(_) | Step::GrowDevice if device.paused => Step::ResumeSync,
        // A writer's flags are saved when it closes the device.
        Step::Rest if !want.writer && seen.stale_flags && device.is_in_step() => Step::SaveFlags,
        // Last: a card without room for more must not keep the volume from being opened.
        Step::Rest | Step::GrowDevice if seen.file_size < want.size => Step::GrowFile,
        step => step,
    }
}

/// The next step of a copy that is to be removed; `None` once it is fully detached from the kernel.
pub(crate) fn next_of_removed(seen: &Seen) -> Option<Step> {
    let device = seen.device.as_ref()?;
    if device.frozen {
        return Some(Step::GiveUp);
    }
    close(seen, device)
}

fn without_device(want: &VolumeAssignment, seen: &Seen) -> Step {
    if let Some(disk) = &seen.missing_disk {
        return Step::Fail(format!(
            "its files are on {disk}, which is missing: see bramble disk ls"
        ));
    }
    let step = match (seen.files, seen.old_files) {
        (true, _) => Step::Attach,
        // These are the only files left, and a user has accepted them; managers restored to an earlier state know them under another
        // number.
        (false, true) if want.accepted => Step::Renew,
        // Replacing an up-to-date copy with an empty one would lose all data.
        (false, _) if want.state == CopyState::InStep && !want.is_new => {
            Step::Fail("its files are gone from this board's card".to_owned())
        }
        (false, true) if seen.is_overruled => Step::SetAside,
        (false, true) if seen.is_misplaced => Step::Relocate,
        (false, true) => Step::Renew,
        (false, false) => Step::Make,
    };
    match step {
        Step::Renew | Step::Relocate | Step::SetAside if seen.unconfirmed => Step::Wait(
            "a majority of managers has not confirmed yet that this copy is to be overwritten".to_owned(),
        ),
        step => step,
    }
}

fn close(seen: &Seen, device: &Device) -> Option<Step> {
    match (seen.mounted, device.primary) {
        (true, _) => Some(Step::Unmount),
        (false, true) => Some(Step::Demote),
        (false, false) => None,
    }
}

/// Looks for the peer where it is now.
fn connect(want: &VolumeAssignment, seen: &Seen, device: &Device) -> Option<Step> {
    // While no copy is up to date, a user has to choose one: neither may overwrite the other.
    let has_source = |peer: &&VolumePeer| [want.state, peer.state].contains(&CopyState::InStep);
    let peer = want.peer.as_ref().filter(has_source);
    // The managers don't know yet where its board is.
    let unknown = |peer: &VolumePeer| peer.address.ip().is_unspecified();
    // While its address can't be read, a connection that works is left alone.
    let is_other = !seen.is_peer && seen.address.is_some();
    match (peer, device.connection) {
        (Some(peer), Connection::StandAlone | Connection::Connecting) if unknown(peer) => None,
        (None, Connection::StandAlone) => None,
        (None, _) => Some(Step::Disconnect),
        (Some(_), Connection::StandAlone) => seen.may_connect.then_some(Step::Connect),
        (Some(peer), Connection::Connecting) if seen.address != Some(peer.address) => Some(Step::Disconnect),
        // That board no longer has a copy of the volume. A diskless device keeps using the files there.
        (Some(_), _) if is_other && device.disk != Disk::Diskless => Some(Step::Disconnect),
        (Some(_), _) => None,
    }
}

fn open(want: &VolumeAssignment, seen: &Seen, device: &Device) -> Step {
    let connect = connect(want, seen, device);
    let wait = |text: &str| connect.clone().unwrap_or(Step::Wait(text.to_owned()));
    let peer = want.peer.as_ref().map(|peer| peer.state);
    if device.is_connected() && connect == Some(Step::Disconnect) {
        return Step::Disconnect;
    }
    if want.state != CopyState::InStep {
        return wait("this board's copy is not up to date yet");
    }
    if device.is_connected() && device.peer_primary {
        // The managers assigned the volume to this board because they can't reach the other. Once disconnected, the other board
        // acknowledges no more writes.
        return match peer {
            Some(CopyState::InStep) => wait("another board has it open"),
            _ => Step::Disconnect,
        };
    }
    let is_empty = want.is_new && device.disk == Disk::Inconsistent;
    if device.is_connected() {
        return match (device.disk, device.peer_disk) {
            (Disk::UpToDate, Disk::UpToDate) => Step::Promote { alone: false },
            (Disk::Inconsistent, Disk::Inconsistent) if is_empty => Step::SkipFirstSync,
            (Disk::UpToDate, _) => outdated_or(seen, Step::Promote { alone: false }),
            (_, Disk::Diskless) if is_empty => outdated_or(seen, Step::Promote { alone: true }),
            _ => Step::Wait(match device.percent {
                Some(percent) => format!("{percent} % in step"),
                None => "its copies are being compared".to_owned(),
            }),
        };
    }
    let lacks_some = seen.behind || (device.disk < Disk::Consistent && !is_empty);
    if lacks_some && !want.accepted {
        return wait(
            "this board's copy is missing the latest changes: the board with the other copy must come back",
        );
    }
    // The kernel would call a peer up to date that connects while this copy is forced to be so.
    let step = match device.disk < Disk::UpToDate && device.connection == Connection::Connecting {
        true => Step::Disconnect,
        false => Step::Promote { alone: true },
    };
    match peer {
        None => step,
        Some(CopyState::InStep) if !seen.waited => wait("the board with the other copy does not answer yet"),
        Some(_) => outdated_or(seen, step),
    }
}

/// Takes a step that needs the peer's copy to be marked as outdated.
fn outdated_or(seen: &Seen, step: Step) -> Step {
    match seen.answer {
        Answer::Outdated => step,
        _ => Step::OutdatePeer,
    }
}

fn keep_open(want: &VolumeAssignment, seen: &Seen, device: &Device) -> Step {
    if let Some(step) = connect(want, seen, device) {
        return step;
    }
    // The kernel does not wait for a peer that is there without having everything.
    let is_whole = device.disk == Disk::UpToDate;
    if want.peer.is_some() && is_whole && !device.peer_in_step() && seen.answer != Answer::Outdated {
        return Step::OutdatePeer;
    }
    if !seen.ready {
        return Step::Mount;
    }
    if device.disk == Disk::Diskless {
        return Step::Fail(FAILED.to_owned());
    }
    let can_grow = want.peer.is_none() || device.peer_in_step();
    match seen.device_size < want.size && can_grow {
        true => Step::GrowDevice,
        false => Step::Rest,
    }
}

#[cfg(test)]
mod tests;
