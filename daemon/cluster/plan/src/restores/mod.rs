//! The chooser of backups: a wish to bring data back becomes a plan, with snapshots, operations and notices.
//!
//! ```text
//!  wish ─┬─ volume: a volume, or its files ── choice: the snapshot of one copy
//!        ├─ removed_app: its volumes, and its file and secrets
//!        ├─ undo: the files that a restore has replaced
//!        ├─ app: all volumes of an app ───┐
//!        ├─ lost: replicated volumes ─────┼─ moment: the snapshots of one moment
//!        └─ continuation: a lost board ───┘
//!  all of them use places (first or second), and passed_over (newer snapshots that are kept)
//! ```
//! The store knows neither the snapshots of a repository nor the mounts of a container. The chooser returns
//! an [`Inquiry`] for such a fact, and its caller chooses again with the answer. So a place that is away
//! delays only the restores that need that place.

mod app;
mod choice;
pub(crate) mod continuation;
mod input;
mod lost;
mod moment;
pub mod outlook;
mod passed_over;
mod places;
mod removed_app;
pub(crate) mod second_attempt;
#[cfg(test)]
mod tests;
pub mod undo;
mod volume;

pub use input::{ContainerMounts, Findings, Inquiry, ReportedVolume, RestoreInput};

use management::{AppStatus, RestoreNotice, RestoreNoticeKind, RestorePlan, RestoreSubject, RestoreWish};
use model::errdefs::Error;
use model::{Node, NodeId, NodeState, Notice, Snapshot, Timestamp, notice};

/// The reason why there is no plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unplanned {
    /// The choice depends on the answer to this inquiry.
    Needs(Inquiry),
    /// The wish can't be granted.
    Refused(Error),
}

impl From<Error> for Unplanned {
    fn from(error: Error) -> Self {
        Self::Refused(error)
    }
}

/// Chooses the backups for a wish.
///
/// # Errors
/// If `findings` lacks a fact, or no backup fits the wish.
pub fn choose(
    input: &RestoreInput,
    findings: &Findings,
    wish: &RestoreWish,
) -> Result<RestorePlan, Unplanned> {
    let chooser = Chooser {
        input,
        findings,
        wish,
    };
    let mut plan = match &wish.subject {
        RestoreSubject::Volume(wanted) => volume::plan(&chooser, wanted),
        RestoreSubject::Files(name) => volume::plan_files(&chooser, name),
        RestoreSubject::App(name) => app::plan(&chooser, name),
        RestoreSubject::Lost(wanted) => lost::plan(&chooser, wanted),
        RestoreSubject::Continue(wanted) => continuation::plan(&chooser, wanted),
        RestoreSubject::Undo(wanted) => undo::plan(&chooser, wanted),
    }?;

    // No way back takes a defective or shrunken snapshot silently.
    for snapshot in &plan.snapshots {
        plan.notices.extend(defect_notice(snapshot));

        let loss = input.held.loss_notice(snapshot);
        let kind = RestoreNoticeKind::AfterLoss;
        plan.notices
            .extend(loss.map(|text| RestoreNotice::about(snapshot.subject(), kind, text)));
    }
    Ok(plan)
}

/// The arguments of one choice.
struct Chooser<'a> {
    input: &'a RestoreInput,
    findings: &'a Findings,
    wish: &'a RestoreWish,
}

impl<'a> Chooser<'a> {
    /// The ID of the snapshot that the user has chosen, or a prefix of that ID.
    fn wanted_id(&self) -> Option<&'a str> {
        self.wish.snapshot.as_deref()
    }

    fn app(&self, name: &str) -> Result<&'a AppStatus, Error> {
        let found = self.input.apps.iter().find(|status| status.app.name == name);
        found.ok_or_else(|| Error::NotFound(format!("app {name} not found: see bramble app ls")))
    }

    fn node(&self, id: &NodeId) -> Option<&'a Node> {
        self.input.nodes.iter().find(|node| node.id == *id)
    }

    /// The node that a person means by a board's name.
    fn board(&self, name: &str) -> Option<&'a Node> {
        Node::named(&self.input.nodes, name)
    }

    /// The state of a node; none if the node has left the cluster.
    fn state_of(&self, id: &NodeId) -> Option<NodeState> {
        self.node(id).map(|node| node.status.state)
    }

    /// True of a node that is down, or has left the cluster.
    fn is_gone(&self, id: &NodeId) -> bool {
        self.state_of(id).is_none_or(|state| state == NodeState::Down)
    }
}

fn defect_notice(snapshot: &Snapshot) -> Option<RestoreNotice> {
    let name = snapshot.subject();
    let text = notice![
        "The backup of ",
        Notice::volume(name),
        format!(" from {} is {}", snapshot.time, snapshot.defect()?),
        ". See bramble backup ls for other backups"
    ];
    Some(RestoreNotice::about(name, RestoreNoticeKind::Defect, text))
}

fn to_the_second(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

fn to_the_minute(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M UTC").to_string()
}
