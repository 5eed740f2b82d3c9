//! Steps towards the role that the managers want of this node: a pure decision.

use pki::Role;
use rpc::proto;

/// A step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Gets a certificate for the role.
    Certify(Role),
    /// Gives up the store, which was set back with its card and has missed votes since.
    GiveUp(u64),
    /// Opens the store on the disk under its number in Raft.
    Open(u64),
    /// Begins an empty store under a new number, which the other managers fill.
    Begin(u64),
    /// Waits for a new number: the store of this one was damaged.
    AwaitNumber,
    /// Removes the store: the node is no manager.
    Remove,
    /// Begins a standby's empty copy, which the manager fills.
    BeginCopy(u64),
    /// Opens the standby's copy on the disk.
    OpenCopy(u64),
    /// Removes the copy: the node is no standby, or one under another number.
    RemoveCopy,
}

/// The node's part in the quorum now.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// The number of the store on its disk.
    pub saved: Option<u64>,
    /// The number whose store was damaged.
    pub lost: Option<u64>,
    /// The number of the store that is open.
    pub open: Option<u64>,
    /// The number of its copy as a standby.
    pub standby: Option<u64>,
    /// The role of its certificate.
    pub certificate: Role,
}

/// Decides. Without a word of the managers, the node takes up the part that it had.
pub fn steps(wanted: Option<proto::Role>, now: &Part) -> Vec<Step> {
    let copy = match wanted {
        Some(role) => Some(role.standby_id).filter(|id| *id != 0 && !role.manager),
        None => now.standby,
    };
    let mut steps = Vec::new();
    if now.standby.is_some() && now.standby != copy {
        steps.push(Step::RemoveCopy);
    }
    let as_manager = Part {
        open: now.open.filter(|_| now.standby.is_none()),
        ..*now
    };
    steps.extend(steps_as_manager(wanted, &as_manager));
    match copy {
        Some(id) if now.standby != copy => steps.push(Step::BeginCopy(id)),
        Some(id) if now.open != copy => steps.push(Step::OpenCopy(id)),
        _ => {}
    }
    steps
}

fn steps_as_manager(wanted: Option<proto::Role>, now: &Part) -> Vec<Step> {
    let mut steps = Vec::new();
    match wanted {
        Some(role) if role.manager => {
            let id = role.raft_id;
            if role.set_back && now.saved == Some(id) {
                return vec![Step::GiveUp(id)];
            }
            if now.certificate == Role::Worker {
                steps.push(Step::Certify(Role::Manager));
            }
            if now.open != Some(id) {
                steps.push(if now.lost == Some(id) {
                    Step::AwaitNumber
                } else if now.saved == Some(id) {
                    Step::Open(id)
                } else {
                    Step::Begin(id)
                });
            }
        }
        Some(_) => {
            if now.open.or(now.saved).or(now.lost).is_some() {
                steps.push(Step::Remove);
            }
            if now.certificate == Role::Manager {
                steps.push(Step::Certify(Role::Worker));
            }
        }
        None => match (now.saved, now.open) {
            (Some(id), None) => steps.push(Step::Open(id)),
            (None, _) if now.lost.is_some() => steps.push(Step::AwaitNumber),
            _ => {}
        },
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_takes_the_part_that_managers_want() {
        let role = |manager, raft_id, set_back| {
            Some(proto::Role {
                manager,
                raft_id,
                set_back,
                ..proto::Role::default()
            })
        };
        let part = |saved, lost, open, certificate| Part {
            saved,
            lost,
            open,
            standby: None,
            certificate,
        };
        let (worker, manager) = (Role::Worker, Role::Manager);
        let rows = [
            (
                "a worker",
                role(false, 0, false),
                part(None, None, None, worker),
                vec![],
            ),
            (
                "promoted",
                role(true, 7, false),
                part(None, None, None, worker),
                vec![Step::Certify(manager), Step::Begin(7)],
            ),
            (
                "a manager",
                role(true, 7, false),
                part(Some(7), None, Some(7), manager),
                vec![],
            ),
            (
                "under a new number",
                role(true, 8, false),
                part(Some(7), None, Some(7), manager),
                vec![Step::Begin(8)],
            ),
            (
                "restarted",
                role(true, 7, false),
                part(Some(7), None, None, manager),
                vec![Step::Open(7)],
            ),
            (
                "restarted, alone",
                None,
                part(Some(7), None, None, manager),
                vec![Step::Open(7)],
            ),
            (
                "damaged",
                role(true, 7, false),
                part(None, Some(7), None, manager),
                vec![Step::AwaitNumber],
            ),
            (
                "damaged, alone",
                None,
                part(None, Some(7), None, manager),
                vec![Step::AwaitNumber],
            ),
            (
                "set back",
                role(true, 7, true),
                part(Some(7), None, Some(7), manager),
                vec![Step::GiveUp(7)],
            ),
            (
                "demoted",
                role(false, 0, false),
                part(Some(7), None, Some(7), manager),
                vec![Step::Remove, Step::Certify(worker)],
            ),
        ];
        for (what, wanted, now, expected) in rows {
            assert_eq!(steps(wanted, &now), expected, "{what}");
        }
    }

    #[test]
    fn a_standby_keeps_its_copy_until_the_leader_says_otherwise() {
        use Step::{Begin, BeginCopy, Certify, OpenCopy, Remove, RemoveCopy};
        let role = |raft_id, standby_id| {
            Some(proto::Role {
                manager: raft_id != 0,
                raft_id,
                standby_id,
                ..proto::Role::default()
            })
        };
        let worker = |standby, open| Part {
            saved: None,
            lost: None,
            open,
            standby,
            certificate: Role::Worker,
        };
        let standby = worker(Some(9), Some(9));
        assert_eq!(steps(role(0, 9), &worker(None, None)), [BeginCopy(9)]);
        assert_eq!(steps(role(0, 9), &standby), []);
        assert_eq!(steps(None, &standby), []);
        assert_eq!(steps(None, &worker(Some(9), None)), [OpenCopy(9)]);
        assert_eq!(steps(role(0, 8), &standby), [RemoveCopy, BeginCopy(8)]);
        assert_eq!(steps(role(0, 0), &standby), [RemoveCopy]);
        assert_eq!(
            steps(role(2, 9), &standby),
            [RemoveCopy, Certify(Role::Manager), Begin(2)]
        );
        let manager = Part {
            saved: Some(2),
            certificate: Role::Manager,
            ..worker(None, Some(2))
        };
        assert_eq!(
            steps(role(0, 9), &manager),
            [Remove, Certify(Role::Worker), BeginCopy(9)]
        );
    }
}
