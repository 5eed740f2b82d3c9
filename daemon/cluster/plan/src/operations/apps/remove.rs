//! The removal of an app.
//!
//! ```text
//!  stopping, until no service waits for its dependants → removing: the leader deletes the app's objects
//! ```
//! A removal claims nothing: `docker stack rm` can't be refused either, so every rule copes with services that are gone.

use crate::draft::Draft;
use crate::operations::{Failure, Next, Outcome, check_release, stops};
use management::{Action, Operation, Phase, RemoveApp, Step};

/// The longest name of an app, in bytes.
const MAX_NAME: usize = 255;

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RemoveApp) -> Result<String, String> {
    check_release(draft)?;
    if !(1..=MAX_NAME).contains(&spec.app.len()) || spec.app.contains(char::is_control) {
        return Err(format!(
            "the name of an app must have 1 to {MAX_NAME} printable characters"
        ));
    }
    Ok(format!("remove {}", spec.app))
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: RemoveApp,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.phase == Phase::Removing {
        return Ok(outcome
            .transpose()?
            .map_or(Next::Wait, |_| Next::Finish(Vec::new())));
    }
    let members = draft.members_of(&spec.app);
    if members
        .iter()
        .any(|member| stops::awaits_dependants(draft, member))
    {
        return Ok(super::enter(operation, Phase::Stopping));
    }
    Ok(Next::Phase(
        Phase::Removing,
        Some(Step::on_leader(Action::RemoveApp(spec))),
    ))
}
