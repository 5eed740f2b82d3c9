//! Looking at a copy: the next step depends on its state.

use super::Driver;
use crate::device::{Connection, Device};
use crate::drbd::devices;
use crate::step::{Answer, Seen};
use crate::{file_system, place};
use exec::Error;
use fsutil::threads::run_blocking;
use model::{CopyFilesState, VolumeAssignment, VolumePeer};
use std::time::Duration;
use tokio::time::Instant;

/// Between two tries to connect.
const CONNECT_INTERVAL: Duration = Duration::from_secs(3);
/// For the other board to connect, before a copy is opened without it: boards that lost their power together start at different speed.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a new volume: without the other board's files, all of it would have to be sent there.
const NEW_PEER_TIMEOUT: Duration = Duration::from_secs(30);

impl Driver {
    /// Looks at the copy; also at how much of its file system is used.
    pub(super) async fn look(
        &mut self,
        want: Option<&VolumeAssignment>,
    ) -> Result<(Seen, Option<u64>), Error> {
        let (copy, place, number) = (self.copy.clone(), self.place(), self.known.number);
        let (was_behind, was_full) = (self.behind, self.report.full);
        let incarnation = want.map(|want| want.incarnation);
        let looked = run_blocking(move || -> Result<_, Error> {
            let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
            let sectors: u64 = read(&format!("/sys/block/drbd{number}/size"))
                .trim()
                .parse()
                .unwrap_or(0);
            let (size, mounted) = (copy.size(), file_system::is_mounted(&place, number)?);
            let device = Device::find(&devices()?, number);
            let is_current = incarnation.is_none_or(|incarnation| copy.incarnation() == incarnation);
            let room = mounted.then(|| file_system::room(&place, was_full)).flatten();
            let seen = Seen {
                files: size.is_some() && is_current,
                old_files: size.is_some() && !is_current,
                behind: copy.is_behind(device, was_behind),
                incomplete: copy.is_incomplete(device),
                full: room.is_some_and(|room| room.is_full),
                file_size: size.unwrap_or(0),
                device_size: sectors * 512,
                device,
                mounted,
                ..Seen::default()
            };
            Ok((seen, room.map(|room| room.used)))
        });
        let (mut seen, used) = looked.await??;
        let device = seen.device;
        let in_step = device.is_some_and(|device| device.is_in_step());
        self.was_in_step = in_step || self.was_in_step && device.is_some();
        seen.was_in_step = self.was_in_step;
        self.stale_flags |= !in_step;
        seen.stale_flags = self.stale_flags;
        let last = self.assigned.flatten();
        seen.is_overruled =
            want.is_some_and(|want| want.files_state(last, in_step, false) == CopyFilesState::Overruled);
        if seen.is_overruled {
            (seen.files, seen.old_files) = (false, seen.files || seen.old_files);
        }
        if let Some(want) = want.filter(|want| seen.old_files && want.disk.is_some()) {
            let (state, want) = (self.shared.state.clone(), want.clone());
            seen.is_misplaced = run_blocking(move || place::is_misplaced(&state, &want)).await?;
        }
        seen.disk.clone_from(&self.files.disk);
        seen.missing_disk.clone_from(&self.files.missing_disk);
        if seen.missing_disk.is_some() {
            (seen.files, seen.old_files, seen.is_overruled) = (true, false, false);
            seen.file_size = want.map_or(0, |want| want.size);
        }
        self.behind = seen.behind;
        let frozen = device.is_some_and(|device| device.frozen);
        // An answer counts for one disconnection.
        if device.is_some_and(|device| device.peer_in_step()) || (frozen && !self.was_frozen) {
            self.answer = Answer::None;
        }
        self.was_frozen = frozen;
        self.ready &= seen.mounted;
        let peer = want.and_then(|want| want.peer.as_ref());
        seen.is_peer = self.is_connected_to(device, peer).await;
        let closed = device.is_none_or(|device| !device.primary);
        let to_open = want.is_some_and(|want| want.writer);
        self.opening = (to_open && closed).then(|| self.opening.unwrap_or_else(Instant::now));
        seen.address = self.address;
        seen.ready = self.ready;
        seen.answer = self.answer;
        let timeout = match want.is_some_and(|want| want.is_new) {
            true => NEW_PEER_TIMEOUT,
            false => PEER_TIMEOUT,
        };
        seen.waited = self.opening.is_some_and(|since| since.elapsed() > timeout);
        seen.may_connect = self
            .connected
            .is_none_or(|last| last.elapsed() > CONNECT_INTERVAL);
        Ok((seen, used))
    }

    /// True if the device was given the peer's address; also by a daemon before this one.
    async fn is_connected_to(&mut self, device: Option<Device>, peer: Option<&VolumePeer>) -> bool {
        let is_given = device.is_some_and(|device| device.connection != Connection::StandAlone);
        if is_given && self.address.is_none() {
            self.address = self.drbd.address().await;
        }
        let Some(peer) = peer else { return false };
        let other = (peer.node.clone(), peer.incarnation);
        if self.peer.is_none() && self.address == Some(peer.address) {
            self.peer = Some(other.clone());
        }
        self.peer.as_ref() == Some(&other)
    }
}
