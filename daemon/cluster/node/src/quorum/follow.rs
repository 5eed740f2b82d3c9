//! Follows the role that the managers assign to this node, and handles failures of its store.

use super::steps::{Part, Step, steps};
use super::{Quorum, files};
use crate::candidates;
use crate::copied_card;
use crate::lock;
use crate::node::changed;
use crate::statedir::set_aside::stores;
use crate::status::Status;
use anyhow::Context as _;
use appliance::conditions::Source;
use model::{Condition, ConditionKind, DiskFault, LastMessage};
use pki::Role;
use std::convert::Infallible;
use std::time::Duration;
use tokio::task::block_in_place;

/// The delay after a failure.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The message for the user until the leader has assigned a new Raft ID.
const SET_ASIDE: &str = "this manager's store was damaged and set aside (raft.damaged in the state folder); the store is copied from the other \
     managers once a majority of them is reachable";
/// The same if this board is the only manager.
const ONLY_ONE_SET_ASIDE: &str = "the store of this cluster's only manager was damaged and set aside (raft.damaged in the state folder); its tasks keep \
     running. If the cluster has a standby, switch this board off and run there: bramble takeover. To restore the cluster \
     from a backup: bramble restore --cluster PLACE. To start over without containers and \
     services, but keep the volumes: docker swarm leave --force";

impl Quorum {
    /// Takes on each role that the managers give this board.
    pub async fn follow_role(&self, status: &Status) -> Infallible {
        copied_card::wait_for_leader_contact(&self.node).await;
        let mut session_state = self.session.subscribe();
        let mut generation = self.generation.subscribe();
        let mut managers = self.manager.subscribe();
        let mut last_error = LastMessage::default();
        loop {
            session_state.mark_unchanged();
            generation.mark_unchanged();
            managers.mark_unchanged();
            let followed = self.follow().await;
            self.report_fault(followed.as_ref().err().and_then(disk_fault));
            if let Err(error) = followed {
                let text = format!("{error:#}");
                if last_error.is_news(&text) {
                    tracing::warn!(error = text, "switching to the assigned role failed, retrying");
                }
                status.explain(Some(Condition::new(ConditionKind::NotReady, text)));
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            status.explain(None);
            last_error.clear();
            tokio::select! {
                () = changed(&mut session_state) => {}
                () = changed(&mut generation) => {}
                // A user's command has closed and reopened the store. If reopening failed, it is retried here.
                Ok(()) = managers.changed() => {}
                () = self.copy_diverges() => self.discard_diverged_copy().await,
                never = self.follow_hangs() => match never {},
                fault = self.failed() => {
                    tracing::warn!("this manager's store is closed until the disk works again");
                    status.explain(Some(fault.condition()));
                    self.report_fault(Some(fault));
                    {
                        let _turn = self.turn().await;
                        self.close().await;
                    }
                    // Back off: each attempt writes to a disk that has no room.
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }

    fn report_fault(&self, fault: Option<DiskFault>) {
        let condition = fault.as_ref().map(DiskFault::condition);
        self.node.conditions.set(Source::Store, condition);
    }

    /// Reports a hung disk under the store for as long as it hangs. The store stays open: the hardware watchdog asks it whether to
    /// restart the board.
    async fn follow_hangs(&self) -> Infallible {
        let Some(mut hang) = self.store().map(|store| store.hang()) else {
            match std::future::pending::<Infallible>().await {}
        };
        loop {
            let fault = hang.borrow_and_update().clone();
            self.report_fault(fault);
            changed(&mut hang).await;
        }
    }

    /// Returns once the disk has failed under the store that is open here.
    async fn failed(&self) -> DiskFault {
        match self.store() {
            Some(store) => store.failed().await,
            None => std::future::pending().await,
        }
    }

    async fn follow(&self) -> anyhow::Result<()> {
        let _turn = self.turn().await;
        self.give_way().await?;
        // Read only now: the previous holder of the turn may have invalidated the role.
        let wanted = self.node.session_state.borrow().role;
        let saved = self.membership.get();
        let is_sole_successor = saved.is_sole_successor(self.me().as_str());
        let wanted = wanted.filter(|role| !is_sole_successor || Some(role.raft_id) == saved.raft_id);
        let now = Part {
            saved: saved.raft_id,
            lost: saved.lost,
            open: self.raft_numbers.borrow().open,
            standby: saved.standby_id,
            certificate: self.credentials.identity().role(),
        };
        for step in steps(wanted, &now) {
            self.take(step).await?;
        }
        Ok(())
    }

    async fn take(&self, step: Step) -> anyhow::Result<()> {
        let state = &self.node.board.state;
        match step {
            Step::Certify(role) => {
                let renewed = self.renewal.renew().await;
                renewed.with_context(|| match role {
                    Role::Manager => "a manager's certificate",
                    Role::Worker => "a worker's certificate",
                })?;
                Ok(())
            }
            Step::GiveUp(raft_id) => {
                tracing::warn!(
                    raft_id,
                    "the store on this card is older than this manager's votes: replacing it with the other managers' store"
                );
                self.close().await;
                // The managers respond with a new Raft ID.
                self.set_store_aside(raft_id, stores::SET_BACK)
            }
            Step::Open(raft_id) => {
                self.close().await;
                self.reopen(raft_id).await
            }
            Step::Begin(raft_id) => {
                self.close().await;
                block_in_place(|| files::remove(state))?;
                self.membership.update(|saved| {
                    saved.raft_id = Some(raft_id);
                    saved.lost = None;
                })?;
                let store = self.open(raft_id, self.node.address()).await?;
                self.start(store, raft_id);
                Ok(())
            }
            Step::AwaitNumber => {
                self.close().await;
                anyhow::bail!(explain_set_aside(&candidates::managers_by_id(&self.node)))
            }
            Step::BeginCopy(raft_id) => self.begin_copy(raft_id).await,
            Step::OpenCopy(raft_id) => self.open_copy(raft_id).await,
            Step::RemoveCopy => self.remove_copy().await,
            Step::Remove => {
                tracing::info!("this node is no longer a manager");
                self.close().await;
                block_in_place(|| files::remove(state))?;
                self.membership.update(|saved| {
                    saved.raft_id = None;
                    saved.lost = None;
                })?;
                self.report_raft_number(None);
                block_in_place(|| lock::off(state, &self.credentials))
            }
        }
    }

    /// Opens this board's store. A damaged or missing store is set aside and reported to the managers: a node that has lost its votes
    /// needs a new Raft ID, or it could vote twice.
    pub(super) async fn reopen(&self, raft_id: u64) -> anyhow::Result<()> {
        let state = &self.node.board.state;
        // `node.json` is beside the store: if it is missing too, the whole disk is.
        if !block_in_place(|| state.join("node.json").exists()) {
            let what = format!("{} is empty: is it mounted?", state.display());
            return Err(store::OpenError::Disk(DiskFault::Failing(what)).into());
        }
        let opened = if block_in_place(|| store::exists(&files::dir(state)))? {
            self.open(raft_id, self.node.address()).await
        } else {
            Err(store::OpenError::Corrupt("the store's file is missing".to_owned()).into())
        };
        if let Err(error) = &opened
            && let Some(store::OpenError::Corrupt(_)) = error.downcast_ref()
        {
            tracing::error!(
                error = format!("{error:#}"),
                raft_id,
                "setting the damaged store aside"
            );
            self.set_store_aside(raft_id, stores::DAMAGED)?;
            block_in_place(|| {
                fsutil::repairs::record(state, "the manager's store was damaged, and was set aside")
            });
        }
        self.start(opened?, raft_id);
        Ok(())
    }

    /// Sets the store aside under `name`, and tells the managers that its Raft ID is invalid.
    fn set_store_aside(&self, raft_id: u64, name: &str) -> anyhow::Result<()> {
        block_in_place(|| files::set_aside(&self.node.board.state, name))?;
        self.membership.update(|saved| {
            saved.raft_id = None;
            saved.lost = Some(raft_id);
        })?;
        self.report_raft_number(None);
        Ok(())
    }

    /// If another manager has forced a new cluster, this board's quorum is obsolete: its store is set aside, and it asks the new quorum
    /// for its role.
    async fn give_way(&self) -> anyhow::Result<()> {
        let Some(store) = self.node.store() else {
            return Ok(());
        };
        let reported = self.generation.borrow().of(store.me());
        let view = store.view();
        // A store that the new quorum has only started to fill does not know its generation yet.
        if view.cluster().is_none() {
            return Ok(());
        }
        let saved = self.membership.get();
        if reported <= saved.generation.max(manager::generation(&view)) {
            return Ok(());
        }
        tracing::warn!(
            "another board took over or forced a new cluster, so this manager's store is set aside: bramble membership lists it"
        );
        let standbys = store.status().borrow().standbys.clone();
        self.close().await;
        block_in_place(|| files::set_aside(&self.node.board.state, stores::SUPERSEDED))?;
        self.membership.update(|saved| {
            saved.raft_id = None;
            saved.generation = reported;
        })?;
        // The new quorum may already have assigned a Raft ID, which it sends only once: invalidate only the old ID.
        self.session.invalidate_role(saved.raft_id);
        self.session.expect_managers(standbys);
        Ok(())
    }
}

/// Explains what becomes of a manager whose store was damaged. `others`: the other managers.
fn explain_set_aside(others: &[String]) -> &'static str {
    match others.is_empty() {
        true => ONLY_ONE_SET_ASIDE,
        false => SET_ASIDE,
    }
}

/// The disk's part in an error.
fn disk_fault(error: &anyhow::Error) -> Option<DiskFault> {
    match error.downcast_ref()? {
        store::OpenError::Disk(fault) => Some(fault.clone()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_manager_is_not_told_to_wait_for_others() {
        assert!(explain_set_aside(&[]).contains("bramble restore --cluster"));
        assert!(explain_set_aside(&["n2".to_owned()]).contains("from the other managers"));
    }
}
