//! Reports on a copy, to managers and to containers that wait for it. Pure.

use crate::device::{Connection, Device, Disk};
use crate::step::{Seen, Step};
use exec::VolumeMount;
use model::{VolumeAssignment, VolumeReport};

/// Makes the report of a copy. `before`: the last one.
pub(crate) fn report(
    want: &VolumeAssignment,
    seen: &Seen,
    used: Option<u64>,
    error: Option<String>,
    before: &VolumeReport,
) -> VolumeReport {
    let device = seen.device.as_ref();
    let primary = device.is_some_and(|device| device.primary);
    // A writer that is about to open says nothing yet: "new" ends with the first report that it is open.
    let open = if want.writer {
        seen.ready
    } else {
        seen.mounted || primary
    };
    // The store may not know this: a board that was shutting down let the writer continue, and no manager answered the writer.
    let is_older = device.is_some_and(|device| matches!(device.disk, Disk::Inconsistent | Disk::Outdated))
        || !seen.files;
    VolumeReport {
        id: want.id.clone(),
        epoch: match open == want.writer {
            true => want.epoch,
            false => before.epoch,
        },
        generation: want.generation,
        open,
        // Not if that is a board that had a copy before.
        peer_in_step: seen.is_peer && device.is_some_and(Device::peer_in_step),
        behind: seen.behind || (is_older && !want.is_new),
        peer_failed: seen.is_peer && device.is_some_and(Device::peer_failed),
        mixed: !want.is_new && device.is_some_and(|device| device.disk == Disk::Inconsistent),
        incomplete: !want.is_new && (seen.incomplete || !seen.files && !seen.old_files),
        restarted: !seen.was_in_step,
        // Only the up-to-date copy reports this, about its peer.
        percent: device
            .filter(|device| device.connection == Connection::SyncSource)
            .map(|device| device.percent.unwrap_or(0)),
        used: used.or(before.used).filter(|_| open),
        full: open && seen.full,
        failed_to_open: !seen.ready && (before.failed_to_open || want.writer && error.is_some()),
        disk: seen.disk.clone(),
        error,
    }
}

/// The state of a volume's mount, for a container that is waiting for it.
pub(crate) fn mount(want: &VolumeAssignment, seen: &Seen, step: &Step, error: Option<&str>) -> VolumeMount {
    if seen.ready {
        return VolumeMount::Mounted;
    }
    let reason = match (step, error) {
        (_, Some(error)) => error,
        (Step::Wait(reason) | Step::Fail(reason), None) => reason,
        (_, None) if !want.writer => "the managers have not assigned it to this board yet",
        (Step::OutdatePeer, None) => "asking the leader to mark the other copy outdated",
        _ => "it is being opened",
    };
    VolumeMount::Waiting(format!("waiting for volume {}: {reason}", want.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn want(writer: bool) -> VolumeAssignment {
        VolumeAssignment {
            name: "db".to_owned(),
            epoch: 7,
            generation: 3,
            writer,
            ..VolumeAssignment::default()
        }
    }

    #[test]
    fn an_epoch_counts_once_it_is_carried_out() {
        let before = VolumeReport {
            epoch: 6,
            ..VolumeReport::default()
        };
        let mut seen = Seen::default();
        let made = report(&want(true), &seen, None, None, &before);
        assert_eq!((made.epoch, made.open), (6, false));
        (seen.mounted, seen.ready) = (true, true);
        let made = report(&want(true), &seen, Some(5), None, &before);
        assert_eq!((made.epoch, made.open, made.used), (7, true, Some(5)));
        // Told to close, and not done yet.
        let made = report(&want(false), &seen, None, None, &before);
        assert_eq!((made.epoch, made.open), (6, true));
        let made = report(&want(false), &Seen::default(), None, None, &before);
        assert_eq!((made.epoch, made.open, made.used), (7, false, None));
    }

    #[test]
    fn a_board_that_failed_to_open_a_volume_says_so_until_it_can() {
        let failed = |writer, seen: &Seen, error: Option<&str>, before: &VolumeReport| {
            report(&want(writer), seen, None, error.map(str::to_owned), before)
        };
        let mut seen = Seen::default();
        let never = failed(false, &seen, Some("its card is full"), &VolumeReport::default());
        assert!(!never.failed_to_open);
        let once = failed(true, &seen, Some("its file system has errors"), &never);
        assert!(once.failed_to_open);
        assert!(failed(false, &seen, None, &once).failed_to_open);
        (seen.mounted, seen.ready) = (true, true);
        assert!(!failed(true, &seen, None, &once).failed_to_open);
    }

    #[test]
    fn a_container_that_waits_says_for_what() {
        let step = Step::Wait("40 % in step".to_owned());
        let told = mount(&want(true), &Seen::default(), &step, None);
        assert_eq!(
            told,
            VolumeMount::Waiting("waiting for volume db: 40 % in step".to_owned())
        );
    }

    #[test]
    fn a_copy_without_files_says_so_unless_there_were_never_any() {
        let behind = |want: &VolumeAssignment, seen: &Seen| {
            report(want, seen, None, None, &VolumeReport::default()).behind
        };
        let mut seen = Seen::default();
        assert!(behind(&want(false), &seen));
        let new = VolumeAssignment {
            is_new: true,
            ..want(false)
        };
        assert!(!behind(&new, &seen));
        seen.files = true;
        assert!(!behind(&want(false), &seen));
        seen.behind = true;
        assert!(behind(&want(false), &seen));
    }

    #[test]
    fn a_copy_with_nothing_to_go_on_with_is_incomplete() {
        let incomplete = |want: &VolumeAssignment, seen: &Seen| {
            report(want, seen, None, None, &VolumeReport::default()).incomplete
        };
        let gone = Seen::default();
        assert!(incomplete(&want(false), &gone));
        let new = VolumeAssignment {
            is_new: true,
            ..want(false)
        };
        assert!(!incomplete(&new, &gone));
        // They may be of an earlier time, but they were whole then.
        let old = Seen {
            old_files: true,
            ..Seen::default()
        };
        assert!(!incomplete(&want(false), &old));
        let made = Seen {
            files: true,
            incomplete: true,
            ..Seen::default()
        };
        assert!(incomplete(&want(false), &made));
    }

    #[test]
    fn a_device_that_lacks_something_says_so_whatever_the_store_has() {
        let behind = |disk| {
            let seen = Seen {
                files: true,
                device: Some(Device::alone(disk)),
                ..Seen::default()
            };
            report(&want(false), &seen, None, None, &VolumeReport::default()).behind
        };
        assert!(behind(Disk::Outdated) && behind(Disk::Inconsistent));
        assert!(!behind(Disk::UpToDate));
    }
}
