//! `bramble undo`: lists the actions whose files are set aside, and takes one back.

use crate::operation::follow_to_success;
use crate::question::confirm;
use crate::terminal::{ago, size, table};
use crate::{Output, Socket};
use anyhow::{Context as _, bail};
use clap::Args;
use client::ApiClient;
use management::{RestoreNoticeKind, UndoWish, Undoable, api};
use model::{SET_ASIDE_DAYS, Timestamp};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble undo                               list what can be undone
  bramble undo 4fq                           undo that action; an ID prefix is enough
  bramble undo 4fq --volume shop_photos      undo it for one volume only
  bramble undo 4fq --delete                  delete its files for good

A restore, a put-back, the deletion of files and the removal of an app set the old files aside on their
board. Those stay for seven days, unless their room is needed. An undo can be undone too.";

/// Characters of an ID in the list.
const SHORT_ID: usize = 12;

/// The arguments of `bramble undo`.
#[derive(Args)]
pub struct Undo {
    /// The action's ID [default: list the actions].
    #[arg(conflicts_with = "json")]
    id: Option<String>,
    /// Take only this volume of the action. Can be repeated.
    #[arg(long = "volume", value_name = "VOLUME", requires = "id")]
    volumes: Vec<String>,
    /// Delete the action's files for good, which frees their room.
    #[arg(long, requires = "id")]
    delete: bool,
    /// Do not ask for confirmation.
    #[arg(long, requires = "id")]
    yes: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    socket: Socket,
}

pub(crate) async fn run(asked: Undo) -> anyhow::Result<()> {
    let api_client = &asked.socket.client()?;
    let all = api_client.call(api::undoable()).await?;
    let Some(prefix) = &asked.id else {
        return asked.output.print(&all, |all| show(all, Timestamp::now()));
    };

    let action = find(&all, prefix)?;
    let wish = UndoWish {
        id: action.id.to_string(),
        volumes: asked.volumes.clone(),
    };
    if asked.delete {
        return delete(api_client, action, &wish, asked.yes).await;
    }
    Box::pin(take_back(api_client, action, &wish, asked.yes)).await
}

fn find<'a>(all: &'a [Undoable], prefix: &str) -> anyhow::Result<&'a Undoable> {
    let mut fitting = all
        .iter()
        .filter(|action| !prefix.is_empty() && action.id.as_str().starts_with(prefix));
    let action = fitting.next().with_context(|| {
        format!("no board that answers has set files aside as {prefix}: see bramble undo")
    })?;

    if fitting.next().is_some() {
        bail!("{prefix} is ambiguous: several IDs have this prefix");
    }
    Ok(action)
}

/// The action, with the volumes that the wish chooses.
fn subject(action: &Undoable, wish: &UndoWish) -> String {
    if wish.volumes.is_empty() {
        return format!("the {}", action.title);
    }
    format!("the {} (only {})", action.title, wish.volumes.join(", "))
}

async fn take_back(
    api_client: &ApiClient,
    action: &Undoable,
    wish: &UndoWish,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    // The notices are about all of the action's volumes.
    if wish.volumes.is_empty() {
        for notice in &action.notices {
            if notice.kind == RestoreNoticeKind::NoUndo {
                bail!("{}", notice.text);
            }
            println!("{}", notice.text);
        }
    } else if action.volumes.iter().any(|name| !wish.volumes.contains(name)) {
        println!("The action's other volumes stay as they are, and may not match.");
    }
    if !is_confirmed {
        confirm(&format!("Undo {}?", subject(action, wish)))?;
    }

    let outcome = api_client.call(api::undo(wish)).await?;
    for operation in &outcome.operations {
        follow_to_success(api_client, operation).await?;
    }
    println!("Undone: {}.", subject(action, wish));

    match outcome.removed_app {
        Some(app) if wish.volumes.is_empty() => {
            Box::pin(crate::app::deploy_again(api_client, &app, is_confirmed)).await
        }
        _ => Ok(()),
    }
}

async fn delete(
    api_client: &ApiClient,
    action: &Undoable,
    wish: &UndoWish,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    if !is_confirmed {
        let files = match action.size.filter(|_| wish.volumes.is_empty()) {
            Some(amount) => format!("the files ({}, {})", amount.files, size(amount.bytes)),
            None => "the files".to_owned(),
        };
        confirm(&format!(
            "Delete {files} from before {} for good?",
            subject(action, wish)
        ))?;
    }

    api_client.call(api::delete_set_aside(wish)).await?;
    println!("The files are deleted for good.");
    Ok(())
}

fn show(all: &[Undoable], now: Timestamp) -> String {
    if all.is_empty() {
        return format!(
            "Nothing can be undone. Replaced and deleted files are listed here for {SET_ASIDE_DAYS} days."
        );
    }

    let row = |action: &Undoable| {
        let unknown = || "-".to_owned();
        [
            format!("{:.SHORT_ID$}", action.id.as_str()),
            ago(action.time, now),
            action
                .size
                .map_or_else(unknown, |amount| amount.files.to_string()),
            action.size.map_or_else(unknown, |amount| size(amount.bytes)),
            action.title.clone(),
        ]
    };
    table(
        ["ID", "WHEN", "FILES", "SIZE", "ACTION"],
        all.iter().map(row).collect(),
    )
    .join("\n")
}
