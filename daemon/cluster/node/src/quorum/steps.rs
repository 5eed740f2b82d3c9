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
    /// The role of its certificate.
    pub certificate: Role,
}

/// Decides. Without a word of the managers, the node takes up the part that it had.
pub fn steps(wanted: Option<proto::Role>, now: &Part) -> Vec<Step> {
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
            })
        };
        let part = |saved, lost, open, certificate| Part {
            saved,
            lost,
            open,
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
}
