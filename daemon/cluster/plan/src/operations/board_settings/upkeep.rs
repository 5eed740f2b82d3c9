//! Keeps the boards at the stored settings: a board that was off, is new, or has rolled back tries them by an operation of its own.

use super::{can_restart, due_boards, order_for};
use crate::draft::{Draft, Subject};
use crate::operations::{begin_automatic, check_spec};
use management::{ApplySettings, OperationSpec};
use model::board_settings::{BoardSettings, Settings};
use model::{NodeId, UPDATING};

pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    draft.edit_board_settings(|draft, settings| {
        follow_nodes(draft, settings);
        forget_old_trials(draft, settings);
    });

    let failures = &draft.board_settings().failures;
    let mut due = due_boards(draft, None);
    due.retain(|node| !failures.contains_key(&node.id));

    for node in &due {
        if node.spec.labels.contains_key(UPDATING) || !can_restart(draft, node) {
            continue;
        }

        let spec = OperationSpec::ApplySettings(ApplySettings {
            node: Some(node.id.clone()),
        });
        if let Ok(title) = check_spec(draft, &spec) {
            return begin_automatic(draft, spec, title, "the board lacks settings of the cluster");
        }
    }
    if !due.is_empty() {
        draft.retry(Subject::Volumes);
    }
}

/// The exceptions of a removed node go to the same board with a new card, or to the board that has taken its name. Otherwise they end.
fn follow_nodes(draft: &Draft<'_>, settings: &mut BoardSettings) {
    settings
        .exceptions
        .retain(|_, own| own.settings != Settings::default());

    let ids: Vec<NodeId> = settings.exceptions.keys().cloned().collect();
    for id in ids {
        if let Some(node) = draft.node(&id) {
            // Refreshes the name and the machine.
            settings.of_mut(Some(node));
            continue;
        }

        let Some(old) = settings.exceptions.remove(&id) else {
            continue;
        };
        let successor = draft.nodes().find(|node| {
            let is_same_machine = old.machine.is_some() && node.description.machine == old.machine;
            (is_same_machine || node.description.hostname == old.name)
                && node.is_trusted_by(draft.cluster().map(AsRef::as_ref))
                && !settings.exceptions.contains_key(&node.id)
        });
        if let Some(successor) = successor {
            *settings.of_mut(Some(successor)) = old.settings;
        }
    }
}

fn forget_old_trials(draft: &Draft<'_>, settings: &mut BoardSettings) {
    // A restored store has no operations.
    settings.proposal.take_if(|proposal| {
        let operation = draft.operation(&proposal.operation);
        operation.is_none_or(|operation| operation.status.state.has_ended())
    });

    settings.failures.retain(|id, failure| {
        draft.node(id).is_some_and(|node| {
            let order = order_for(draft, node, None);
            let is_confirmed = !order.is_due_on(node) && !super::is_on_trial(node);
            !is_confirmed && order.settings.revisions() == failure.revisions
        })
    });
}
