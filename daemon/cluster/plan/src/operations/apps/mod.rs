//! Operations on a whole app. Each but the removal consists of operations on volumes, which begin one after another.
//!
//! ```text
//!  pending: the parts are listed → each part, as an operation of its own → commit: the services' constraints follow
//! ```
//! A part that is done stays done if a later one fails. The same command then continues with the rest.

mod moving;
pub(super) mod protect;
mod recover;
pub(super) mod remove;
pub(super) mod switch;

use super::{Failure, Next, add_note, check_spec};
use crate::apps::data::{self, AppData};
use crate::draft::Draft;
use management::{FailureKind, Operation, OperationParts, OperationSpec, OperationState, Phase};
use model::{Notice, Service, notice};
use state::Format;
use std::sync::Arc;

/// An app that has members.
struct Target {
    name: String,
    members: Vec<Arc<Service>>,
    data: AppData,
}

impl Target {
    fn find(draft: &Draft<'_>, name: &str) -> Result<Self, String> {
        let members = draft.members_of(name);
        match members.is_empty() {
            true => Err(format!("app {name} not found: see bramble app ls")),
            false => Ok(Self {
                name: name.to_owned(),
                data: data::of(draft, &members),
                members,
            }),
        }
    }

    fn services(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.members.iter().filter(|member| member.standalone.is_none())
    }
}

/// The title and the parts of an operation, each of which could begin now.
fn plan(draft: &Draft<'_>, spec: &OperationSpec) -> Result<(Notice, Vec<OperationSpec>), String> {
    let app = Target::find(draft, spec.app().unwrap_or_default())?;
    let (title, parts) = match spec {
        OperationSpec::MoveApp(spec) => moving::plan(draft, &app, spec)?,
        OperationSpec::ProtectApp(spec) => protect::plan(draft, &app, spec)?,
        OperationSpec::RecoverApp(spec) => recover::plan(draft, &app, spec)?,
        _ => return Err("this operation has no parts".to_owned()),
    };
    parts
        .iter()
        .try_for_each(|part| check_spec(draft, part).map(drop))?;
    Ok((title, parts))
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &OperationSpec) -> Result<Notice, String> {
    super::check_managers(draft, Format::Apps)?;
    plan(draft, spec).map(|(title, _)| title)
}

pub(super) fn next(draft: &mut Draft<'_>, operation: &mut Operation) -> Result<Next, Failure> {
    let spec = operation.spec.clone();
    let app = Target::find(draft, spec.app().unwrap_or_default())?;
    if operation.status.parts.is_none() {
        let (_, remaining) = plan(draft, &spec)?;
        operation.status.parts = Some(Box::new(OperationParts {
            remaining,
            ..OperationParts::default()
        }));
        if let OperationSpec::ProtectApp(_) = spec {
            protect::unbind(draft, operation, &app);
        }
    }
    if let Some(phase) = run_parts(draft, operation)? {
        return Ok(enter(operation, phase));
    }
    match &spec {
        OperationSpec::MoveApp(spec) => moving::commit(draft, &app, spec),
        OperationSpec::RecoverApp(spec) => recover::commit(draft, operation, &app, spec),
        _ => protect::await_copies(draft, operation, &app),
    }
}

pub(super) fn enter(operation: &Operation, phase: Phase) -> Next {
    match operation.status.phase == phase {
        true => Next::Wait,
        false => Next::Phase(phase, None),
    }
}

pub(super) fn parts_of<'d>(
    draft: &'d Draft<'_>,
    operation: &'d Operation,
) -> impl Iterator<Item = &'d Arc<Operation>> {
    let is_part = |part: &&Arc<Operation>| part.parent.as_ref() == Some(&operation.id);
    draft.operations().filter(is_part)
}

/// Takes over the result of a part that has ended.
pub(super) fn collect(operation: &mut Operation, part: &Operation) -> Result<(), Failure> {
    for note in &part.status.notes {
        add_note(&mut operation.status, part.status.mentions.notice(note));
    }
    match (part.status.state, &part.status.error) {
        (_, Some(error)) => {
            let kind = part.status.error_kind.unwrap_or(FailureKind::Step);
            return Err(Failure::new(
                kind,
                notice![part.notice(), ": ", part.status.mentions.notice(error)],
            ));
        }
        (OperationState::Done, None) => add_note(&mut operation.status, part.notice().and(": done")),
        (_, None) => return Err(format!("{} was cancelled", part.title).into()),
    }
    Ok(())
}

/// Follows the parts, and begins the next once the others have ended or wait for it. Returns their phase; none once all parts are done.
pub(super) fn run_parts(draft: &mut Draft<'_>, operation: &mut Operation) -> Result<Option<Phase>, Failure> {
    if operation
        .current_part()
        .is_some_and(|id| draft.operation(id).is_none())
    {
        return Err("the record of its last part is gone: repeat the command"
            .to_owned()
            .into());
    }
    let begun: Vec<Arc<Operation>> = parts_of(draft, operation).cloned().collect();
    let (ended, open): (Vec<_>, Vec<_>) = begun.iter().partition(|part| part.status.state.has_ended());
    ended.iter().try_for_each(|part| collect(operation, part))?;
    let bytes = ended.iter().map(|part| part.status.bytes);
    operation.status.bytes = bytes.fold(0, u64::saturating_add).max(operation.status.bytes);
    let parts = operation.status.parts.get_or_insert_default();
    let active = open.iter().find(|part| !switch::is_waiting(part));
    parts.current = active.map(|part| part.id.clone());
    if let Some(part) = active {
        return Ok(Some(part.status.phase));
    }
    if parts.remaining.is_empty() {
        return Ok((!open.is_empty()).then_some(Phase::Stopping));
    }
    let spec = parts.remaining.remove(0);
    begin_part(draft, operation, spec)?;
    Ok(Some(Phase::Pending))
}

/// Begins an operation as the current part of another.
pub(super) fn begin_part(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: OperationSpec,
) -> Result<(), String> {
    let title = check_spec(draft, &spec)?;
    let mut part = Operation::new(draft.new_operation_id(), spec, title, draft.now);
    part.parent = Some(operation.id.clone());
    operation.status.parts.get_or_insert_default().current = Some(part.id.clone());
    draft.set_operation(part);
    Ok(())
}

/// True of a part whose operation has failed or was cancelled.
pub(super) fn is_abandoned(draft: &Draft<'_>, part: &Operation) -> bool {
    let is_running = |id| {
        draft
            .operation(id)
            .is_some_and(|parent| parent.status.state == OperationState::Running)
    };
    part.parent.as_ref().is_some_and(|parent| !is_running(parent))
}

/// True while one of an operation's parts has not ended.
pub(super) fn has_open_part(draft: &Draft<'_>, operation: &Operation) -> bool {
    parts_of(draft, operation).any(|part| !part.status.state.has_ended())
}
