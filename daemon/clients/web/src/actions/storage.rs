//! Actions on volumes, disks and unused images.

use super::{Context, operation, path};
use crate::boards::size;
use crate::form::{Fields, Reply};
use crate::place::{escape, link};
use crate::refusal::{Refusal, mistake};
use axum::http::Method;
use management::api;
use management::{Move, MoveReplicated, OperationSpec, Replicate, UndoWish};
use model::errdefs::{Error, Reason};
use model::{AccessRole, DiskAction, NodeId};
use serde_json::Value;

pub(super) async fn on_storage(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    match form.act() {
        "prune" => Ok(prune(context).await?),
        "undo" => Ok(undo(context, &undo_wish(form)?).await?),
        "delete-set-aside" => {
            context
                .engine
                .call(api::delete_set_aside(&undo_wish(form)?))
                .await?;
            Ok("The files are deleted for good.".into())
        }
        "move" | "replicate" => {
            let started = operation::start(context, operation_of(form)?).await;
            let field = if form.act() == "move" { "to" } else { "size" };
            started.map_err(|error| mistake(error, Some(field)))
        }
        _ => on_volume(context, form).await,
    }
}

fn undo_wish(form: &Fields) -> Result<UndoWish, Refusal> {
    Ok(UndoWish {
        id: form.required("id")?.to_owned(),
        volumes: Vec::new(),
    })
}

async fn undo(context: &Context, wish: &UndoWish) -> Result<Reply, Error> {
    let outcome = context.engine.call(api::undo(wish)).await?;

    if let Some(id) = outcome.operations.last() {
        return Ok(operation::started(id));
    }
    Ok(match outcome.removed_app {
        Some(app) => Reply::Go(
            format!(
                "The data of {} is back. Deploy the app again to use it.",
                context.names.title(&app)
            ),
            link(&["apps"]),
        ),
        None => "The files are back.".into(),
    })
}

/// The field `to` is a node's ID, and may have a slash and the name of a disk behind it.
pub(super) fn destination(form: &Fields) -> Result<(NodeId, Option<String>), Refusal> {
    let to = form.required("to")?;
    Ok(to
        .split_once('/')
        .map_or((to.into(), None), |(to, disk)| (to.into(), Some(disk.to_owned()))))
}

/// A replicated volume has no `node`.
fn operation_of(form: &Fields) -> Result<OperationSpec, Refusal> {
    let (volume, node) = (form.required("volume")?.to_owned(), form.text("node"));
    if form.act() == "replicate" {
        let size = form
            .is_set("size")
            .then(|| form.number("size", 1..=u16::MAX))
            .transpose()?;
        let (node, size) = (node.into(), size.map(|size| format!("{size}g")));
        return Ok(OperationSpec::Replicate(Replicate { volume, node, size }));
    }
    let ((to, disk), same_folders) = (destination(form)?, false);
    let mut volumes = vec![volume];
    volumes.extend(form.below("with:").map(|(name, _)| name.to_owned()));
    Ok(match node {
        "" => OperationSpec::MoveReplicated(MoveReplicated {
            volumes,
            to,
            same_folders,
            disk,
        }),
        from => OperationSpec::Move(Move {
            volumes,
            from: from.into(),
            to,
            same_folders,
            disk,
        }),
    })
}

async fn on_volume(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let volume = form.required("volume")?;
    let board = form.text("board");
    let (call, done) = match form.act() {
        "remove" => {
            let place = if board.is_empty() {
                String::new()
            } else {
                format!("{}/", escape(board))
            };
            (
                api::Call::new("DELETE", format!("/volumes/{place}{}", escape(volume))),
                "is deleted",
            )
        }
        "use" => (
            api::use_copy(volume, form.text("node")),
            "is used on this board now",
        ),
        "enlarge" => {
            let size = format!("{}g", form.number("size", 1..=u16::MAX)?);
            let wanted = serde_json::json!({ "Name": volume, "Driver": model::REPLICATED, "DriverOpts": { "size": size } });
            let created = context
                .engine
                .ask(Method::POST, "/volumes/create", Some(wanted))
                .await;
            created.map_err(|error| mistake(error, Some("size")))?;
            return Ok(format!("{} is growing.", the_volume(context, volume)).into());
        }
        "start-empty" => (api::start_empty(volume), "begins again without files"),
        "accept-outdated" => (
            api::accept_outdated(volume, board),
            "continues with the older copy",
        ),
        _ => return Err(form.unknown().into()),
    };
    let in_owners_words = |error: Error| match error.is(Reason::VolumeInUse) {
        true => Error::Conflict(format!(
            "A container still has {}, though it may have ended. Restart or remove the apps that used this \
             volume, and try again.",
            context.names.volume(volume)
        )),
        false => error,
    };
    context.engine.call(call).await.map_err(in_owners_words)?;
    Ok(Reply::Go(
        format!("{} {done}.", the_volume(context, volume)),
        link(&["storage"]),
    ))
}

/// A volume at the start of a sentence.
fn the_volume(context: &Context, volume: &str) -> String {
    context
        .names
        .say(&model::Notice::volume(volume).with_noun("The volume"))
}

/// Removes the images that nothing uses. The API keeps those of services and their rollbacks.
async fn prune(context: &Context) -> Result<Reply, Error> {
    let path = format!("/images/prune?filters={}", escape(r#"{"dangling":["false"]}"#));
    let answer = context.engine.ask(Method::POST, &path, None).await?;
    let answer: Value = serde_json::from_slice(&answer).map_err(Error::internal)?;
    Ok(
        match (
            answer["ImagesDeleted"].is_array(),
            answer["SpaceReclaimed"].as_u64(),
        ) {
            (true, Some(bytes @ 1..)) => {
                format!("Unused images are deleted, which has freed {}.", size(bytes)).into()
            }
            (true, _) => {
                "Unused images are deleted. They shared their files with images that are in use.".into()
            }
            (false, _) => "There are no unused images.".into(),
        },
    )
}

pub(super) async fn on_disk(context: &Context, node: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (action, done) = match form.act() {
        "erase" => (
            DiskAction::Erase(form.text("consent").to_owned()),
            "The disk is formatted, and in use.",
        ),
        "use" => (DiskAction::Use, "The disk is in use."),
        "adopt" => (
            DiskAction::Adopt,
            "The disk and its volumes belong to this cluster now.",
        ),
        "eject" => (DiskAction::Eject, "You can unplug the disk now."),
        "forget" => (DiskAction::Forget, "The disk is forgotten."),
        _ => return Err(form.unknown().into()),
    };
    path("nodes", node)?;
    context
        .engine
        .call(api::change_node_disk(node, form.required("disk")?, &action))
        .await?;
    Ok(done.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_has_its_disk_and_the_ticked_volumes() {
        let spec = |form: &str| operation_of(&Fields::parse(form.as_bytes()));
        let expected = Move {
            volumes: vec!["db".to_owned(), "logs".to_owned()],
            from: "a".into(),
            to: "b".into(),
            same_folders: false,
            disk: Some("card".to_owned()),
        };
        assert_eq!(
            spec("act=move&volume=db&node=a&to=b/card&with:logs=on"),
            Ok(OperationSpec::Move(expected))
        );
        assert!(matches!(
            spec("act=move&volume=db&to=b"),
            Ok(OperationSpec::MoveReplicated(_))
        ));
        assert_eq!(
            spec("act=replicate&volume=db&size=big").unwrap_err().field,
            Some("size")
        );
    }
}
