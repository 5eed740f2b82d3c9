use super::*;
use model::NodeId;

fn want(writer: bool) -> VolumeAssignment {
    VolumeAssignment {
        size: 100,
        writer,
        state: CopyState::InStep,
        peer: Some(VolumePeer {
            node: NodeId::from("b"),
            address: "10.0.0.2:61001".parse().unwrap(),
            state: CopyState::InStep,
            incarnation: 0,
        }),
        ..VolumeAssignment::default()
    }
}

/// A copy that is in step with a peer that is there.
fn seen() -> Seen {
    Seen {
        files: true,
        file_size: 100,
        device_size: 100,
        device: Some(Device {
            connection: Connection::Connected,
            peer_disk: Disk::UpToDate,
            ..Device::alone(Disk::UpToDate)
        }),
        address: Some("10.0.0.2:61001".parse().unwrap()),
        is_peer: true,
        may_connect: true,
        ..Seen::default()
    }
}

fn with(change: impl FnOnce(&mut Device)) -> Seen {
    let mut seen = seen();
    change(seen.device.as_mut().unwrap());
    seen
}

/// An open device.
fn opened(change: impl FnOnce(&mut Device)) -> Seen {
    let mut seen = with(|device| {
        device.primary = true;
        change(device);
    });
    (seen.mounted, seen.ready) = (true, true);
    seen
}

fn lost(device: &mut Device) {
    device.connection = Connection::Connecting;
    device.peer_disk = Disk::Unknown;
}

/// The kernel does not look for the peer any more.
fn frozen(device: &mut Device) {
    lost(device);
    (device.connection, device.frozen) = (Connection::StandAlone, true);
}

fn outdated(mut want: VolumeAssignment) -> VolumeAssignment {
    want.state = CopyState::Outdated;
    want
}

fn outdated_peer(mut want: VolumeAssignment) -> VolumeAssignment {
    want.peer.as_mut().unwrap().state = CopyState::Outdated;
    want
}

#[test]
fn a_frozen_writer_goes_on_only_after_the_leaders_answer() {
    let mut frozen = opened(frozen);
    // However old the assignment is that says so.
    assert_eq!(next(&outdated_peer(want(true)), &frozen), Step::OutdatePeer);
    frozen.answer = Answer::Outdated;
    assert_eq!(next(&want(true), &frozen), Step::Resume);
    // Another board may have it, of which this one was not told yet.
    frozen.answer = Answer::Refused;
    assert_eq!(next(&want(true), &frozen), Step::OutdatePeer);
    assert_eq!(next(&want(false), &frozen), Step::GiveUp);
    // The other copy is the good one: another board is to open that, and waits until this one is closed.
    let outdated = outdated(want(true));
    assert_eq!(next(&outdated, &frozen), Step::GiveUp);
}

#[test]
fn a_writer_that_unmounts_while_its_peer_goes_may_still_ask() {
    assert_eq!(next(&want(false), &opened(frozen)), Step::OutdatePeer);
}

#[test]
fn a_frozen_writer_does_not_go_on_with_a_peer_that_may_have_lost_its_power() {
    let searching = opened(|device| {
        frozen(device);
        device.connection = Connection::Connecting;
    });
    assert_eq!(next(&want(true), &searching), Step::Disconnect);
}

#[test]
fn a_copy_is_closed_in_order_and_stays_connected() {
    let mut seen = opened(|_| {});
    assert_eq!(next(&want(false), &seen), Step::Unmount);
    seen.mounted = false;
    assert_eq!(next(&want(false), &seen), Step::Demote);
    assert_eq!(next(&want(false), &self::seen()), Step::Rest);
    let alone = with(|device| device.connection = Connection::StandAlone);
    assert_eq!(next(&want(false), &alone), Step::Connect);
}

#[test]
fn a_copy_is_opened_alone_only_with_the_leaders_answer() {
    let mut alone = with(lost);
    assert!(matches!(next(&want(true), &alone), Step::Wait(_)));
    alone.waited = true;
    assert_eq!(next(&want(true), &alone), Step::OutdatePeer);
    alone.answer = Answer::Outdated;
    assert_eq!(next(&want(true), &alone), Step::Promote { alone: true });
    // The store gave it to this board because the other one is down: nobody waits for that.
    let taken_over = with(lost);
    assert_eq!(next(&outdated_peer(want(true)), &taken_over), Step::OutdatePeer);
}

#[test]
fn a_writer_that_the_managers_gave_up_is_cut_off_first() {
    let still_open = with(|device| device.peer_primary = true);
    assert_eq!(next(&outdated_peer(want(true)), &still_open), Step::Disconnect);
    assert!(matches!(next(&want(true), &still_open), Step::Wait(_)));
}

#[test]
fn a_copy_with_a_part_of_the_last_changes_is_never_opened_alone() {
    for disk in [Disk::Inconsistent, Disk::Outdated] {
        let mut part = with(|device| {
            lost(device);
            device.disk = disk;
        });
        (part.waited, part.answer) = (true, Answer::Outdated);
        assert!(matches!(next(&want(true), &part), Step::Wait(_)), "{disk:?}");
    }
}

#[test]
fn a_peer_without_everything_is_outdated_before_anything_is_written() {
    let syncing = |device: &mut Device| {
        device.connection = Connection::SyncSource;
        device.peer_disk = Disk::Inconsistent;
    };
    assert_eq!(next(&want(true), &with(syncing)), Step::OutdatePeer);
    assert_eq!(next(&want(true), &opened(syncing)), Step::OutdatePeer);
}

#[test]
fn a_writer_whose_card_failed_leaves_the_other_copy_as_it_is() {
    let failed = opened(|device| device.disk = Disk::Diskless);
    assert!(matches!(next(&want(true), &failed), Step::Fail(_)));
    let alone = opened(|device| {
        lost(device);
        (device.disk, device.frozen) = (Disk::Diskless, true);
    });
    assert!(matches!(next(&want(true), &alone), Step::Fail(_)));
    assert_eq!(next(&want(false), &alone), Step::GiveUp);
    // The store knows it, so another board is to open the volume: what waits here is not waited for.
    let outdated = outdated(want(true));
    assert_eq!(next(&outdated, &alone), Step::GiveUp);
    // After a restart its old files may look good.
    let mut behind = with(lost);
    (behind.behind, behind.waited, behind.answer) = (true, true, Answer::Outdated);
    assert!(matches!(next(&want(true), &behind), Step::Wait(_)));
}

#[test]
fn new_copies_are_alike_without_being_sent() {
    let empty = with(|device| (device.disk, device.peer_disk) = (Disk::Inconsistent, Disk::Inconsistent));
    let new = VolumeAssignment {
        is_new: true,
        ..want(true)
    };
    assert_eq!(next(&new, &empty), Step::SkipFirstSync);
    // Whoever was told too late that it is not new any more opens nothing that is empty.
    assert!(matches!(next(&want(true), &empty), Step::Wait(_)));
}

#[test]
fn an_empty_copy_is_opened_alone_only_while_no_peer_can_connect() {
    let new = VolumeAssignment {
        is_new: true,
        ..want(true)
    };
    let mut empty = with(|device| {
        lost(device);
        device.disk = Disk::Inconsistent;
    });
    empty.waited = true;
    // The peer may still come while the leader is asked.
    assert_eq!(next(&new, &empty), Step::OutdatePeer);
    empty.answer = Answer::Outdated;
    assert_eq!(next(&new, &empty), Step::Disconnect);
    empty.device.as_mut().unwrap().connection = Connection::StandAlone;
    assert_eq!(next(&new, &empty), Step::Promote { alone: true });
}

#[test]
fn files_that_had_everything_are_not_replaced_by_empty_ones() {
    let gone = Seen::default();
    assert!(matches!(next(&want(false), &gone), Step::Fail(_)));
    let outdated = outdated(want(false));
    assert_eq!(next(&outdated, &gone), Step::Make);
}

#[test]
fn files_of_an_earlier_copy_get_all_from_the_other_board() {
    let outdated = outdated(want(false));
    let mut seen = Seen {
        old_files: true,
        ..Seen::default()
    };
    assert_eq!(next(&outdated, &seen), Step::Renew);
    seen.is_overruled = true;
    assert_eq!(next(&outdated, &seen), Step::SetAside);
    // A leader that others have replaced may not know that they are the good ones.
    seen.unconfirmed = true;
    assert!(matches!(next(&outdated, &seen), Step::Wait(_)));
    seen.unconfirmed = false;
    // They may be all that is left, until the store says that another copy has more.
    assert!(matches!(next(&want(true), &seen), Step::Fail(_)));
    let accepted = VolumeAssignment {
        accepted: true,
        peer: None,
        ..want(true)
    };
    assert_eq!(next(&accepted, &seen), Step::Renew);
    // The kernel may have them still.
    seen.device = self::seen().device;
    assert_eq!(next(&outdated, &seen), Step::SetAside);
    seen.device = opened(|_| {}).device;
    assert_eq!(next(&outdated, &seen), Step::Demote);
}

#[test]
fn files_leave_their_disk_only_for_a_copy_that_is_confirmed_as_outdated() {
    let mut seen = Seen {
        old_files: true,
        is_misplaced: true,
        ..Seen::default()
    };
    assert_eq!(next(&outdated(want(false)), &seen), Step::Relocate);
    assert!(matches!(next(&want(false), &seen), Step::Fail(_)));
    seen.unconfirmed = true;
    assert!(matches!(next(&outdated(want(false)), &seen), Step::Wait(_)));
}

#[test]
fn an_outdated_copy_is_opened_if_a_person_has_accepted_it() {
    let accepted = VolumeAssignment {
        accepted: true,
        peer: None,
        ..want(true)
    };
    let mut seen = with(|device| {
        (device.connection, device.peer_disk) = (Connection::StandAlone, Disk::Unknown);
        device.disk = Disk::Inconsistent;
    });
    seen.behind = true;
    assert_eq!(next(&accepted, &seen), Step::Promote { alone: true });
    let not_accepted = VolumeAssignment {
        accepted: false,
        ..accepted
    };
    assert!(matches!(next(&not_accepted, &seen), Step::Wait(_)));
}

#[test]
fn a_peer_that_has_moved_is_looked_for_at_its_new_address() {
    let mut moved = with(lost);
    moved.address = Some("10.0.0.9:61001".parse().unwrap());
    assert_eq!(next(&want(false), &moved), Step::Disconnect);
    // A connection that works is left alone.
    let mut works = seen();
    works.address = None;
    assert_eq!(next(&want(false), &works), Step::Rest);
}

#[test]
fn two_outdated_copies_do_not_change_each_other() {
    let outdated = outdated(outdated_peer(want(false)));
    assert_eq!(next(&outdated, &seen()), Step::Disconnect);
    let alone = with(|device| device.connection = Connection::StandAlone);
    assert_eq!(next(&outdated, &alone), Step::Rest);
}

#[test]
fn a_board_that_has_no_copy_any_more_is_left() {
    for (writer, mut connected) in [(false, seen()), (true, seen()), (true, opened(|_| {}))] {
        connected.is_peer = false;
        assert_eq!(next(&want(writer), &connected), Step::Disconnect);
    }
    // What it has is all that is left.
    let mut failed = opened(|device| device.disk = Disk::Diskless);
    failed.is_peer = false;
    assert!(matches!(next(&want(true), &failed), Step::Fail(_)));
}

#[test]
fn a_card_without_room_for_more_does_not_keep_a_volume_closed() {
    let larger = VolumeAssignment {
        size: 200,
        ..want(true)
    };
    assert_eq!(next(&larger, &seen()), Step::Promote { alone: false });
    let mut detached = seen();
    detached.device = None;
    assert_eq!(next(&larger, &detached), Step::Attach);
    let larger = VolumeAssignment {
        writer: false,
        ..larger
    };
    assert_eq!(next(&larger, &seen()), Step::GrowFile);
}

#[test]
fn a_volume_grows_file_first_and_device_when_both_copies_have_room() {
    let larger = VolumeAssignment {
        size: 200,
        ..want(true)
    };
    let mut seen = opened(|_| {});
    assert_eq!(next(&larger, &seen), Step::GrowFile);
    seen.file_size = 200;
    assert_eq!(next(&larger, &seen), Step::GrowDevice);
    seen.device_size = 200;
    assert_eq!(next(&larger, &seen), Step::Rest);
}

#[test]
fn what_was_given_up_is_closed_and_attached_again() {
    let given_up = |device: &mut Device| {
        device.connection = Connection::StandAlone;
        (device.disk, device.peer_disk) = (Disk::Diskless, Disk::Unknown);
    };
    let mut seen = opened(given_up);
    assert_eq!(next(&want(false), &seen), Step::Unmount);
    // Also if this board is to be the writer again by then.
    assert_eq!(next(&want(true), &seen), Step::Unmount);
    seen.mounted = false;
    assert_eq!(next(&want(true), &seen), Step::Demote);
    assert_eq!(next(&want(true), &with(given_up)), Step::Attach);
}

#[test]
fn a_copy_that_is_not_wanted_is_closed_then_gone() {
    let frozen = opened(|device| device.frozen = true);
    assert_eq!(next_of_removed(&frozen), Some(Step::GiveUp));
    assert_eq!(next_of_removed(&opened(|_| {})), Some(Step::Unmount));
    assert_eq!(next_of_removed(&seen()), None);
}

#[test]
fn a_copy_that_was_resynced_saves_its_flags() {
    let stale = |seen| Seen {
        stale_flags: true,
        ..seen
    };
    assert_eq!(next(&want(false), &stale(seen())), Step::SaveFlags);
    let resyncing =
        with(|device| (device.connection, device.disk) = (Connection::SyncTarget, Disk::Inconsistent));
    assert_eq!(next(&want(false), &stale(resyncing)), Step::Rest);
    assert_eq!(next(&want(true), &stale(opened(|_| {}))), Step::Rest);
}

#[test]
fn a_resync_never_stays_paused() {
    let paused = with(|device| {
        (device.connection, device.disk) = (Connection::SyncTarget, Disk::Inconsistent);
        device.paused = true;
    });
    for writer in [false, true] {
        assert_eq!(next(&want(writer), &paused), Step::ResumeSync);
    }
}
