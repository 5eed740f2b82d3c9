//! `bramble volume`: lists volumes, and moves a volume's data to another board, together with the containers that use it.

mod accept_outdated;
mod choose;
mod list;
mod moving;

pub(crate) use list::all;

use crate::{Noun, Output};
use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use client::ApiClient;
use model::{Node, REPLICATED, Volume};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble volume ls                               list the volumes, with their boards and states
  bramble volume move db board-2                  move db, and the containers that use it, to board-2
  bramble volume move app db board-2              move two volumes that one container uses
  bramble volume move db board-2 --from board-1   move board-1's db, if several boards have a volume db
  bramble volume move db board-1 --disk NAME      move db to that data disk of board-1 (bramble disk ls)
  bramble volume replicate db                     keep the data of db on two boards from now on
  bramble volume replicate db --size 8g           the same, with a larger size

Services, standalone containers and Compose projects move with their volume. They keep running while its
files are copied, and stop only while their latest changes are copied. Any failure, or Ctrl-C, rolls the move
back. The managers run the move, so it continues if this command is killed (see bramble operation ls). The
old files stay on their card or disk for a day, in the folder moved-volumes.

To move a replicated volume, the managers put a copy on the target board, and then move the services that use
it. If the volume has two copies, the other copy stays on the board that ran the services before. After
Ctrl-C, the services stay where they are.";

/// Subcommands of `bramble volume`.
#[derive(Subcommand)]
pub enum Command {
    /// List the volumes of all boards (the default).
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Use an outdated copy of a replicated volume, after the up-to-date copy is lost.
    #[command(after_help = accept_outdated::EXAMPLES, display_order = 9)]
    AcceptOutdated(accept_outdated::AcceptOutdated),
    /// Move volumes, and the containers that use them, to another board or disk.
    #[command(after_help = EXAMPLES)]
    Move(Move),
    /// Convert a local volume to a replicated volume, with its data on two boards.
    #[command(after_help = EXAMPLES)]
    Replicate(Replicate),
    /// Let services start without a volume whose board is lost.
    #[command(after_help = choose::EXAMPLES, display_order = 8)]
    StartEmpty(choose::StartEmpty),
    /// Choose which board's copy of a volume or folder to use.
    #[command(after_help = choose::EXAMPLES, display_order = 7)]
    Use(choose::Use),
}

/// `bramble volume move`
#[derive(Args)]
pub struct Move {
    /// Volumes to move.
    #[arg(required = true, value_name = "VOLUME", value_parser = volume_name)]
    volumes: Vec<String>,
    /// Destination board.
    board: String,
    /// Source board, if several boards have volumes with these names.
    #[arg(long, value_name = "BOARD")]
    from: Option<String>,
    /// Confirm that the destination has the same files in the folders that containers mount.
    #[arg(long)]
    same_folders: bool,
    /// Data disk of the destination, or "card" [default: where its new volumes go].
    #[arg(long, value_name = "DISK")]
    disk: Option<String>,
}

/// `bramble volume replicate`
#[derive(Args)]
pub struct Replicate {
    /// Local volume to convert.
    #[arg(value_parser = volume_name)]
    volume: String,
    /// Size of the new volume [default: 1.5 times the size of its files, at least 1g].
    #[arg(long)]
    size: Option<String>,
}

/// Reads the name of a volume: `db`, or `board-1/db`.
fn volume_name(text: &str) -> Result<String, String> {
    model::check_volume_name(text.rsplit('/').next().unwrap_or_default())?;
    Ok(text.to_owned())
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Command::AcceptOutdated(asked) => accept_outdated::run(api_client, &asked).await,
        Command::Ls(output) => output.print(&all(api_client).await?, |volumes| list::text(volumes)),
        Command::Move(asked) => moving::run(api_client, &asked).await,
        Command::Replicate(asked) => moving::replicate(api_client, &asked).await,
        Command::StartEmpty(asked) => choose::start_empty(api_client, &asked).await,
        Command::Use(asked) => choose::use_copy(api_client, &asked).await,
    }
}

/// The board of this name or id.
pub(crate) fn board<'a>(nodes: &'a [Node], name: &str) -> anyhow::Result<&'a Node> {
    Node::named(nodes, name).with_context(|| format!("the cluster has no board {name}: see docker node ls"))
}

/// Resolves the volumes that the user named. Returns their names, and the name of their board.
async fn find(
    api_client: &ApiClient,
    names: &[String],
    from: Option<&str>,
) -> anyhow::Result<(Vec<String>, String)> {
    let mut found: Vec<String> = Vec::new();
    let mut board: Option<String> = None;
    for plain in names {
        let name = match from {
            Some(from) => format!("{from}/{plain}"),
            None => plain.clone(),
        };
        let volume = match (show(api_client, &name).await, from) {
            (Err(error), Some(from)) => {
                let named = show(api_client, plain).await.ok();
                return Err(not_of_board(error, named.as_ref(), from));
            }
            (shown, _) => shown?,
        };
        let (plain, its_board) = meant(&volume, &name)?;
        if let Some(other) = board.as_ref().filter(|other| **other != its_board) {
            bail!(
                "{plain} is on {its_board}, but {} is on {other}: move them separately",
                found[0]
            );
        }
        board = Some(its_board);
        if !found.contains(&plain) {
            found.push(plain);
        }
    }
    Ok((found, board.context("no volume was specified")?))
}

pub(crate) async fn show(api_client: &ApiClient, name: &str) -> anyhow::Result<Volume> {
    Ok(api_client.get(&format!("/volumes/{name}")).await?)
}

/// The error for a volume that a board does not have. `named`: the volume that has the name in the cluster.
fn not_of_board(error: anyhow::Error, named: Option<&Volume>, board: &str) -> anyhow::Error {
    match named.filter(|volume| volume.driver == REPLICATED) {
        Some(Volume { name, .. }) => anyhow::anyhow!(
            "{name} is a replicated volume: the managers know which boards have its data, so leave out \
             --from {board}"
        ),
        None => error,
    }
}

/// The name and board of the volume that was requested as `name`, if the name is unambiguous and the volume can be moved.
fn meant(volume: &Volume, name: &str) -> anyhow::Result<(String, String)> {
    let status = volume.status.clone().unwrap_or_default();
    if status.is_share {
        bail!("{name} is a share: its files are on a server, and every board can mount it");
    }
    if volume.driver != "local" {
        bail!("{name} is already a {} volume", volume.driver);
    }
    if status.away {
        bail!(
            "{name} is on {}, which does not answer: try again when that board is up",
            status.board
        );
    }
    if !status.also_on.is_empty() && !name.contains('/') {
        bail!(
            "several boards have a volume {name}: {}, {}. Choose one, for example with --from {}",
            status.board,
            status.also_on.join(", "),
            status.board
        );
    }
    let plain = volume.name.rsplit('/').next().unwrap_or_default();
    Ok((plain.to_owned(), status.board))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeStatus;

    #[test]
    fn a_name_that_no_volume_can_have_is_refused_at_once() {
        for name in ["db", "board-1/db"] {
            assert_eq!(volume_name(name).unwrap(), name);
        }
        assert!(volume_name("my db").unwrap_err().contains("invalid characters"));
    }

    #[test]
    fn a_replicated_volume_is_moved_without_naming_its_board() {
        let volume = |driver: &str| Volume {
            name: "db".to_owned(),
            driver: driver.to_owned(),
            ..Volume::default()
        };
        let said = |named: Option<&Volume>| {
            let error = anyhow::anyhow!("get board-1/db: no such volume");
            not_of_board(error, named, "board-1").to_string()
        };
        assert!(said(Some(&volume(REPLICATED))).ends_with("leave out --from board-1"));
        for other in [None, Some(&volume("local"))] {
            assert_eq!(said(other), "get board-1/db: no such volume");
        }
    }

    #[test]
    fn a_volume_must_be_clear_and_there() {
        let status = VolumeStatus {
            board: "board-1".to_owned(),
            ..VolumeStatus::default()
        };
        let volume = |status: VolumeStatus| Volume {
            name: "db".to_owned(),
            driver: "local".to_owned(),
            status: Some(status),
            ..Volume::default()
        };
        let said = |volume: Volume, name: &str| match meant(&volume, name) {
            Ok((name, board)) => format!("{name} on {board}"),
            Err(error) => error.to_string(),
        };
        assert_eq!(said(volume(status.clone()), "db"), "db on board-1");
        let twins = volume(VolumeStatus {
            also_on: vec!["board-3".to_owned()],
            ..status.clone()
        });
        assert!(
            said(twins.clone(), "db")
                .ends_with("board-1, board-3. Choose one, for example with --from board-1")
        );
        assert_eq!(said(twins, "board-1/db"), "db on board-1");
        let away = volume(VolumeStatus { away: true, ..status });
        assert!(said(away.clone(), "db").contains("board-1, which does not answer"));
        let replicated = Volume {
            driver: "replicated".to_owned(),
            ..away
        };
        assert!(said(replicated, "db").contains("is already a replicated volume"));
    }
}
