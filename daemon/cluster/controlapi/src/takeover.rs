//! A takeover by a standby, or by a manager without a quorum: when it is refused, and what continues.

use crate::standby::only_manager;
use model::{NodeId, ReplicatedVolume, TakeoverStatus, Timestamp};
use state::View;

/// The refusal on a board without a complete copy.
const NO_STANDBY: &str = "This board is no standby: it has no complete copy of the cluster's store. Only a cluster with one manager and \
                          without autolock has a standby, which is a trusted worker with the manager's release.";

/// What a standby knows of its manager's life.
#[derive(Clone, Copy, Debug, Default)]
pub struct Contact {
    /// The time of the manager's last message since the copy was opened.
    pub last: Option<Timestamp>,
    /// True if the manager's daemon talks to this board.
    pub is_alive: bool,
    /// True if some machine answers at the manager's address.
    pub answers: bool,
}

/// True if the view is a complete copy for the standby with this Raft ID. The entry that says so follows all entries that the copy lacked.
pub fn is_complete(view: &View, me: &NodeId, raft_id: u64) -> bool {
    let membership = view.node(me).map(|node| &node.membership);
    membership.is_some_and(|membership| membership.standby && membership.standby_id == Some(raft_id))
}

/// What a takeover by `me` would do. `copy`: its complete copy of the store, if it has one.
pub fn status(copy: Option<&View>, me: &NodeId, contact: Contact) -> TakeoverStatus {
    let Some((view, manager)) = copy.and_then(|view| Some((view, only_manager(view)?))) else {
        return TakeoverStatus {
            refusal: Some(NO_STANDBY.to_owned()),
            ..TakeoverStatus::default()
        };
    };
    let name = &manager.description.hostname;
    let mut status = TakeoverStatus {
        standby: true,
        manager: name.clone(),
        last_contact: contact.last,
        forceable: contact.answers && !contact.is_alive,
        ..TakeoverStatus::default()
    };
    if contact.is_alive {
        status.refusal = Some(format!(
            "The manager {name} is running. To make this board the manager: docker node promote, then docker node demote {name}."
        ));
    } else if contact.answers {
        status.refusal = Some(format!(
            "A machine answers at the address of {name}, so its containers may be running. Switch {name} off first. If another \
             machine has that address now: bramble takeover --force."
        ));
    }
    if contact.last.is_none() {
        status.outdated.push(format!(
            "This board has not heard {name} since it started. If {name} kept running while this board was off, the changes and \
             writes of that time are missing here."
        ));
    }
    for volume in view
        .volumes()
        .filter(|volume| volume.copy_on(&manager.id).is_some())
    {
        let mut others = volume.copies.iter().filter(|copy| copy.node != manager.id);
        if others.any(|copy| volume.is_in_step_on(&copy.node)) {
            status.volumes.push(volume.spec.name.clone());
        } else {
            status.left_behind.push(volume.spec.name.clone());
            status.outdated.extend(outdated_copy(view, volume, me));
        }
    }
    status.left_behind.extend(local_volumes_on(view, &[&manager.id]));
    status.volumes.sort();
    status.left_behind.sort();
    status
}

/// What a takeover by a manager would do. `voters`: the managers, each with true if it answers. `is_led`: a leader answers.
pub fn by_manager(view: &View, voters: &[(NodeId, bool)], is_led: bool) -> TakeoverStatus {
    let known = crate::last_known::of(view, voters, Timestamp::default());
    if is_led || known.needed == 0 {
        let refusal = "This board is no standby but a manager, and its cluster has a quorum: no takeover is needed. For a \
                       board that is gone for good, run bramble board replace NAME.";
        return TakeoverStatus {
            refusal: Some(refusal.to_owned()),
            ..TakeoverStatus::default()
        };
    }

    let silent = voters.iter().filter(|(_, answers)| !answers);
    let missing: Vec<&NodeId> = silent.map(|(id, _)| id).collect();
    let mut status = TakeoverStatus {
        manager: known.missing_names(),
        outdated: vec![format!(
            "Changes to the cluster that only {} had are lost.",
            known.missing_names()
        )],
        missing: known.missing,
        left_behind: local_volumes_on(view, &missing),
        ..TakeoverStatus::default()
    };

    for volume in view.volumes() {
        let mut others = volume.copies.iter().filter(|copy| !missing.contains(&&copy.node));
        let list = if others.any(|copy| volume.is_in_step_on(&copy.node)) {
            &mut status.volumes
        } else {
            &mut status.left_behind
        };
        list.push(volume.spec.name.clone());
    }
    status.volumes.sort();
    status.left_behind.sort();
    status
}

/// The names of the local volumes whose files are only on one of these boards.
fn local_volumes_on(view: &View, boards: &[&NodeId]) -> Vec<String> {
    let found = view.local_volumes().filter(|volume| {
        let only = volume.chosen_copy().or_else(|| {
            let mut with_data = volume.copies.iter().filter(|copy| copy.has_data());
            with_data.next().filter(|_| with_data.next().is_none())
        });
        only.is_some_and(|copy| boards.contains(&&copy.node))
    });
    found.map(|volume| volume.name.clone()).collect()
}

/// The sentence on this board's copy of a volume, if that was complete once.
fn outdated_copy(view: &View, volume: &ReplicatedVolume, me: &NodeId) -> Option<String> {
    let since = volume.copy_on(me)?.since?.strftime("%Y-%m-%d %H:%M UTC");
    let (name, board) = (&volume.spec.name, &view.node(me)?.description.hostname);
    Some(format!(
        "This board's copy of volume {name} lacks what was written since {since}. It stays closed until you run: bramble volume \
         accept-outdated {name} --board {board}"
    ))
}

/// A volume after the takeover from `manager`. If the manager has it open and another copy is in step, that copy can be opened at once:
/// the user has given the manager up, so the wait for the last writer is pointless.
pub fn without_writer(mut volume: ReplicatedVolume, manager: &NodeId, now: Timestamp) -> ReplicatedVolume {
    let has_written = volume.writer.as_ref().or(volume.closing.as_ref()) == Some(manager);
    let mut others = volume.copies.iter().filter(|copy| copy.node != *manager);
    if has_written && others.any(|copy| volume.is_in_step_on(&copy.node)) {
        (volume.writer, volume.closing) = (None, None);
        volume.epoch += 1;
        volume.generation += 1;
        for copy in volume.copies.iter_mut().filter(|copy| copy.node == *manager) {
            copy.fall_behind(now);
        }
    }
    volume
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::standby::tests::Pair;
    use model::{Contents, CopyState, LocalVolume, VolumeCopy};
    use state::Transaction;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;
    const SILENT: Contact = Contact {
        last: Some(NOW),
        is_alive: false,
        answers: false,
    };

    /// A volume that is open on `a`, with copies that are in step.
    fn volume(name: &str, nodes: &[&str]) -> ReplicatedVolume {
        let copy = |node: &&str| VolumeCopy {
            node: (*node).into(),
            state: CopyState::InStep,
            ..VolumeCopy::default()
        };
        let mut volume = ReplicatedVolume {
            id: name.into(),
            copies: nodes.iter().map(copy).collect(),
            writer: Some("a".into()),
            ..ReplicatedVolume::default()
        };
        volume.spec.name = name.to_owned();
        volume
    }

    #[test]
    fn a_copy_is_complete_once_it_says_so_itself() {
        let (view, me) = (Pair::with_standby().view(), "b".into());
        assert!(is_complete(&view, &me, 7));
        assert!(!is_complete(&view, &me, 8), "an earlier copy was complete");
        assert!(!is_complete(&Pair::new().view(), &me, 7));
        assert!(!is_complete(&View::default(), &me, 7));
    }

    #[test]
    fn only_a_silent_manager_is_taken_over_from() {
        let (view, me) = (Pair::with_standby().view(), "b".into());
        // Refused without flags, with `force`, and with `accept-outdated`.
        let refused = |copy, contact| {
            let status = status(copy, &me, contact);
            [(false, false), (true, false), (false, true)]
                .map(|(force, accept)| status.obstacle(force, accept).is_some())
        };
        let answering = Contact {
            answers: true,
            ..SILENT
        };
        let alive = Contact {
            is_alive: true,
            ..answering
        };
        assert_eq!(refused(Some(&view), SILENT), [false; 3]);
        assert_eq!(refused(Some(&view), answering), [true, false, true]);
        assert_eq!(refused(Some(&view), alive), [true; 3]);
        assert_eq!(refused(Some(&view), Contact::default()), [true, true, false]);
        assert_eq!(refused(None, SILENT), [true; 3]);
    }

    #[test]
    fn the_user_is_told_which_volumes_continue() {
        let mut behind = volume("behind", &["a", "b"]);
        behind.copies[1].fall_behind(NOW);
        let mut all = Transaction::new();
        all.create(behind)
            .create(volume("db", &["a", "b"]))
            .create(volume("single", &["a"]));
        for (name, node) in [("photos", "a"), ("music", "b")] {
            let mut local = LocalVolume {
                name: name.to_owned(),
                ..LocalVolume::default()
            };
            local.copy_entry(&node.into(), node).contents = Contents::Files;
            all.create(local);
        }
        let view = Pair::with_standby().view().apply(2, &all).unwrap();
        let status = status(Some(&view), &"b".into(), SILENT);
        assert_eq!(status.volumes, ["db"]);
        assert_eq!(status.left_behind, ["behind", "photos", "single"]);
        assert!(matches!(&*status.outdated, [one] if one.ends_with("accept-outdated behind --board b")));
    }

    #[test]
    fn the_manager_loses_a_volume_only_to_a_copy_that_is_in_step() {
        let after = without_writer(volume("db", &["a", "b"]), &"a".into(), NOW);
        assert_eq!((after.writer.as_ref(), after.epoch), (None, 1));
        assert!(after.is_in_step_on(&"b".into()) && !after.is_in_step_on(&"a".into()));
        let mut behind = volume("db", &["a", "b"]);
        behind.copies[1].fall_behind(NOW);
        let mut open_here = volume("db", &["a", "b"]);
        open_here.writer = Some("b".into());
        for unchanged in [behind, open_here, volume("db", &["a"])] {
            assert_eq!(without_writer(unchanged.clone(), &"a".into(), NOW), unchanged);
        }
    }

    #[test]
    fn a_manager_takes_over_only_without_a_quorum_and_with_consent() {
        let status = |answering: usize, is_led| {
            let ids = ["a", "b", "c"].into_iter().enumerate();
            let voters: Vec<(NodeId, bool)> = ids.map(|(at, id)| (id.into(), at < answering)).collect();
            by_manager(&View::default(), &voters, is_led)
        };
        assert!(status(2, false).obstacle(true, true).is_some());
        assert!(status(1, true).obstacle(true, true).is_some());

        let alone = status(1, false);
        assert!(alone.pledge().starts_with("b and c must be switched off"));
        assert!(alone.obstacle(true, false).is_some());
        assert_eq!(alone.obstacle(false, true), None);
    }
}
