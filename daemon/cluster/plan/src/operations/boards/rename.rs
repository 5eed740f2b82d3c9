//! A board gets another host name. Its former name still names it in constraints ([`Node::is_called`]), so no task moves.

use super::{Failure, Next, Outcome, Work, check_able};
use crate::board_constraints::{self, retarget_service};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{Action, BoardStage, BoardStep, Phase, Step};
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, Node};

/// For the restart of the board's daemon.
const RENAME_LIMIT: SignedDuration = SignedDuration::from_mins(2);

/// The schemes of servers, which the location of a repository has in the place of a board's name.
const SCHEMES: [&str; 3] = ["rest", "s3", "sftp"];

pub(super) fn check(draft: &Draft<'_>, node: &Node, name: &str) -> Result<(), String> {
    if !model::is_board_name(name) {
        return Err(
            "a board's name has 1 to 63 letters, digits and hyphens, and no hyphen at its start or end"
                .to_owned(),
        );
    }
    if SCHEMES.contains(&name) {
        return Err(format!(
            "{name} names a kind of backup server: choose another name"
        ));
    }
    if node.description.hostname == name {
        return Err(format!("the board is called {name} already"));
    }

    let mut others = draft.nodes().filter(|other| other.id != node.id);
    if others.any(|other| other.description.hostname.eq_ignore_ascii_case(name)) {
        return Err(format!(
            "another board is called {name}: choose another name, or rename that board first"
        ));
    }
    // Such a service would move to this board.
    let is_pinned = |service: &model::Service| {
        board_constraints::boards(service).any(|board| board.eq_ignore_ascii_case(name))
    };
    let owner = draft
        .nodes()
        .find(|other| other.id != node.id && other.is_called(name));
    if let Some((owner, service)) = owner.zip(draft.services().into_iter().find(|service| is_pinned(service)))
    {
        return Err(format!(
            "{} was called {name}, and a constraint of {} still calls it so: change that constraint first, or choose another name",
            owner.description.hostname, service.spec.name
        ));
    }
    check_able(draft, node)
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    name: &str,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let node = work.node.clone();
    if node.description.hostname == name {
        follow_pins(draft, &node);
        return Ok(Next::Finish(Vec::new()));
    }

    if work.progress.stage == BoardStage::New {
        let step = Step::on(&node.id, Action::Board(BoardStep::Rename(name.to_owned())));
        return Ok(work.begin(BoardStage::Told, Phase::Renaming, Some(step)));
    }
    if outcome.transpose()?.is_some() {
        return Ok(Next::Phase(Phase::Renaming, None));
    }

    let why = format!(
        "{} still has its old name: a settings file of the board may override hostname in bramble.toml",
        work.name()
    );
    work.wait(draft, RENAME_LIMIT, why)
}

/// Another board may get a former name later, and must not get the services with it.
fn follow_pins(draft: &mut Draft<'_>, node: &Node) {
    let is_former = |board: &str| {
        node.former_names
            .iter()
            .any(|former| former.eq_ignore_ascii_case(board))
    };
    for service in draft.services() {
        if service.standalone.is_none() && board_constraints::boards(&service).any(is_former) {
            retarget_service(draft, &service.id, &is_former, Some(node));
        }
    }
}

/// Gives the places of backups the present names of their boards, however a board got its new name.
pub(in crate::operations) fn follow_places(draft: &mut Draft<'_>) {
    for place in BackupPlace::ALL {
        let location = draft.backup_setting(place, REPOSITORY).unwrap_or_default();
        let Some((board, folder)) = location
            .split_once(":/")
            .filter(|(board, _)| !SCHEMES.contains(board))
        else {
            continue;
        };

        let is_current = draft.nodes().any(|node| node.description.hostname == board);
        let renamed = draft.nodes().find(|node| !is_current && node.is_called(board));
        if let Some(moved) = renamed.map(|node| format!("{}:/{folder}", node.description.hostname)) {
            draft.set_backup_setting(place, REPOSITORY, Some(moved));
        }
    }
}
