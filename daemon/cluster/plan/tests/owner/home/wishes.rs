//! The restores of a [`Home`]. The owner sends the wishes that the command sends, and the leader chooses.

use super::{APP, Home, VOLUMES};
use crate::simulated::node_id;
use controlapi::restores::{self, Findings, Unplanned};
use management::*;
use model::*;

impl Home {
    /// The leader's plan for a wish. Both places have the same snapshots.
    pub fn plan_restore(&self, subject: RestoreSubject) -> Result<RestorePlan, String> {
        self.plan_wish(&subject.into())
    }

    pub fn plan_wish(&self, wish: &RestoreWish) -> Result<RestorePlan, String> {
        let listing = BackupListing::new(self.listing.clone(), None);
        let findings = Findings {
            listings: BackupPlace::ALL.map(|place| (place, Ok(listing.clone()))).into(),
            ..Findings::default()
        };

        match restores::choose(&restores::input(&self.cluster()), &findings, wish) {
            Ok(plan) => Ok(plan),
            Err(Unplanned::Refused(error)) => Err(error.to_string()),
            Err(Unplanned::Needs(inquiry)) => panic!("the simulation can't answer {inquiry:?}"),
        }
    }

    /// `bramble restore --app`; none if the leader refuses, or the owner declines a part of a moment.
    pub fn last_restore(&self) -> Option<OperationSpec> {
        let mut plan = self.plan_restore(RestoreSubject::App(APP.to_owned())).ok()?;
        let restore = plan.operations.pop()?;
        (restore.volumes().len() >= VOLUMES.len()).then_some(restore)
    }

    /// `bramble app continue`.
    pub fn recovery(&self, board: usize) -> OperationSpec {
        let subject = RestoreSubject::Continue(ContinueWish {
            app: APP.to_owned(),
            to: node_id(board),
            snapshots: None,
        });
        self.plan_restore(subject).unwrap().operations.remove(0)
    }

    /// Replaces all boards that have a copy of a replicated volume.
    pub fn lose_all_copies(&mut self) {
        let view = self.simulated.view.clone();
        let has_copy = |board: &usize| {
            view.volumes()
                .any(|volume| volume.copy_on(&node_id(*board)).is_some())
        };

        let mut boards = self.simulated.boards();
        boards.retain(has_copy);
        for board in boards {
            self.simulated.replace(board);
        }
        self.pass(5);
    }

    /// `bramble restore --lost`. No program may run before all of its app's volumes are back.
    #[track_caller]
    pub fn restore_lost(&mut self) {
        for restore in self
            .plan_restore(RestoreSubject::Lost(LostWish::default()))
            .unwrap()
            .operations
        {
            assert!(!self.uses_data(), "the app runs while a volume is still lost");
            self.carry_out(&restore).unwrap();
        }
    }

    /// `bramble restore --cluster` on the running cluster, with the first snapshots of the listing.
    pub fn repeat_recovery(&mut self, snapshots: usize) -> OperationId {
        let input = bramble_plan::RecoveryInput {
            snapshots: self.listing[..snapshots].to_vec(),
            ..Default::default()
        };
        let one = &mut self.simulated;
        let spec = bramble_plan::complete_recovery(&one.view, &one.reports, input, one.now, &mut one.rng);
        self.start(&OperationSpec::RestoreCluster(spec.unwrap())).unwrap()
    }

    /// The last snapshot of a volume.
    pub fn last_snapshot(&mut self, volume: &str) -> &mut model::Snapshot {
        let is_own = |snapshot: &&mut model::Snapshot| snapshot.volume() == Some(volume) && !snapshot.twin;
        self.listing.iter_mut().rfind(is_own).unwrap()
    }
}
