//! The boards on which an app is drawn, and the move that it is making. Pure.

use crate::app::App;
use crate::boards::Board;
use crate::cluster::ClusterState;
use management::{AppStatus, Operation, OperationSpec, OperationState};

/// An app's relation to a board.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Presence {
    Running,
    Asleep,
    /// The app runs nowhere, and the board has its data.
    Inactive,
    /// The app needs the board, which is offline.
    Waiting,
    /// The app is moving to the board.
    Arriving,
}

impl Presence {
    /// The word for users, which is also the class in the style sheet.
    pub fn word(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Asleep => "asleep",
            Self::Inactive => "inactive",
            Self::Waiting => "waiting",
            Self::Arriving => "arriving",
        }
    }
}

/// An app's place in the cluster.
#[derive(Default)]
pub(crate) struct Whereabouts<'a> {
    pub app: &'a str,
    pub status: Option<&'a AppStatus>,
    /// The host names of the boards that run the app.
    pub boards: Vec<&'a str>,
    /// The operation that moves the app, and the ID of the destination's node.
    pub transit: Option<(&'a Operation, &'a str)>,
}

impl<'a> Whereabouts<'a> {
    pub fn of(state: &'a ClusterState, app: &'a App<'_>, statuses: &'a [AppStatus]) -> Self {
        let moves = state
            .operations
            .iter()
            .filter_map(|operation| Some((operation, destination(operation, app)?)));
        Self {
            app: app.name,
            status: statuses.iter().find(|status| status.app.name == app.name),
            boards: app.boards(state),
            // An app's move has its volumes' moves as parts.
            transit: moves.min_by_key(|(operation, _)| operation.spec.app().is_none()),
        }
    }

    pub fn on(&self, board: &Board) -> Option<Presence> {
        let runs_here = self.boards.contains(&board.name.as_str());
        let mut volumes = self.status.iter().flat_map(|status| &status.volumes);
        let has_data = volumes.any(|volume| !volume.is_replicated && volume.boards.contains(&board.name));
        if board.is_offline() {
            let is_lost = self
                .status
                .is_some_and(|status| status.lost_boards.contains(&board.name));
            let has_no_other = self.boards.iter().all(|name| *name == board.name);
            (is_lost || (has_no_other && (runs_here || has_data))).then_some(Presence::Waiting)
        } else if runs_here && self.status.is_some_and(AppStatus::is_asleep) {
            Some(Presence::Asleep)
        } else if runs_here {
            Some(Presence::Running)
        } else if self.transit.is_some_and(|(_, to)| to == board.id) {
            Some(Presence::Arriving)
        } else {
            (has_data && self.boards.is_empty()).then_some(Presence::Inactive)
        }
    }
}

/// The ID of the node to which an operation is taking an app.
fn destination<'a>(operation: &'a Operation, app: &App<'_>) -> Option<&'a str> {
    if !matches!(
        operation.status.state,
        OperationState::Running | OperationState::Finishing
    ) {
        return None;
    }
    let to = match &operation.spec {
        OperationSpec::MoveApp(spec) => &spec.to,
        OperationSpec::RecoverApp(spec) => &spec.to,
        OperationSpec::Move(spec) if !spec.is_within_board() => &spec.to,
        OperationSpec::MoveReplicated(spec) => &spec.to,
        _ => return None,
    };
    let mut volumes = operation.spec.volumes().iter();
    let has_volume = volumes.any(|volume| app.members.iter().any(|member| member.object.uses(volume)));
    (has_volume || operation.spec.app() == Some(app.name)).then_some(to.as_str())
}

#[cfg(test)]
mod tests {
    use super::Presence::{Arriving, Asleep, Inactive, Running, Waiting};
    use super::*;
    use crate::boards::Level;
    use crate::operations::tests::operation;
    use management::{AppVolume, MoveApp};

    /// The app's presence on the boards a, b and off.
    fn drawn(app: &Whereabouts<'_>) -> [Option<Presence>; 3] {
        [("a", Level::Well), ("b", Level::Well), ("off", Level::Bad)].map(|(name, level)| {
            app.on(&Board {
                id: name.to_owned(),
                name: name.to_owned(),
                level,
                ..Board::default()
            })
        })
    }

    #[test]
    fn an_app_waits_only_for_a_board_that_it_needs() {
        let lost = AppStatus {
            lost_boards: vec!["off".to_owned()],
            ..AppStatus::default()
        };
        let mut asleep = AppStatus::default();
        asleep.sleep.is_asleep = true;
        for (boards, status, expected) in [
            (vec!["a", "off"], None, [Some(Running), None, None]),
            (vec!["off"], None, [None, None, Some(Waiting)]),
            (vec![], Some(&lost), [None, None, Some(Waiting)]),
            (vec!["b"], Some(&asleep), [None, Some(Asleep), None]),
        ] {
            assert_eq!(
                drawn(&Whereabouts {
                    boards,
                    status,
                    ..Whereabouts::default()
                }),
                expected
            );
        }
    }

    #[test]
    fn a_moving_app_is_on_both_boards_until_the_move_is_undone() {
        let app = App {
            name: "blog",
            members: Vec::new(),
        };
        let mut statuses = [AppStatus::default()];
        "blog".clone_into(&mut statuses[0].app.name);
        statuses[0].volumes.push(AppVolume {
            boards: vec!["a".to_owned()],
            ..AppVolume::default()
        });
        for (progress, expected) in [
            (OperationState::Running, Some(Arriving)),
            (OperationState::Undoing, None),
        ] {
            let mut moving = operation("o1", 0, progress);
            moving.spec = OperationSpec::MoveApp(MoveApp::to_board("blog", "b".into()));
            let state = ClusterState {
                operations: vec![moving],
                ..ClusterState::default()
            };
            assert_eq!(
                drawn(&Whereabouts::of(&state, &app, &statuses)),
                [Some(Inactive), expected, None]
            );
        }
    }
}
