//! `bramble disk`: lists the boards' disks, and takes them into use as data disks.

use crate::question::ask;
use crate::terminal::{show_progress, size, table};
use crate::{Noun, Output};
use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use client::ApiClient;
use management::api;
use model::{DataDisk, DiskAction, DiskList, DiskState};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble disk ls                         list the disks of all boards, with their content and health
  bramble disk use home-2:sda             show what is on that disk, ask, erase it, and use it for volumes
  bramble disk use home-2:sda --adopt     take over a data disk of another cluster, with its volumes
  bramble disk eject disk-3f2a9c1b        stop its containers, so that it can be unplugged
  bramble disk forget disk-3f2a9c1b       give up a disk that is gone for good

New volumes of a board go to its data disk, unless that disk has backups. To move a volume to a disk:
  bramble volume move db home-2 --disk disk-3f2a9c1b

A data disk can be plugged into any board of its cluster: its volumes and their services follow it.";

/// Subcommands of `bramble disk`.
#[derive(Subcommand)]
pub enum Command {
    /// List the disks of all boards.
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Erase a disk and use it for volumes, or use an ejected or failed data disk again.
    #[command(after_help = EXAMPLES)]
    Use(Use),
    /// Stop the containers that use a disk, and unmount it.
    #[command(after_help = EXAMPLES)]
    Eject(Named),
    /// Give up a disk that is gone for good.
    #[command(after_help = EXAMPLES)]
    Forget(Named),
}

/// A disk on the command line.
#[derive(Args)]
pub struct Named {
    /// Name of a data disk, or BOARD:DEVICE.
    disk: String,
}

/// `bramble disk use`
#[derive(Args)]
pub struct Use {
    #[command(flatten)]
    named: Named,
    /// Erase without a prompt, if the disk still has this code. The prompt shows the code.
    #[arg(long, value_name = "CODE")]
    erase: Option<String>,
    /// Keep the volumes of another cluster's data disk, and make it a disk of this cluster.
    #[arg(long, conflicts_with = "erase")]
    adopt: bool,
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    let all = list(api_client).await?;
    match command {
        Command::Ls(output) => output.print(&all, show)?,
        Command::Use(asked) => take_into_use(api_client, find(&all, &asked.named.disk)?, &asked).await?,
        Command::Eject(named) => {
            let disk = find(&all, &named.disk)?;
            act(api_client, disk, DiskAction::Eject, "stopping its containers").await?;
            println!(
                "{} can be unplugged. Its services wait until it is plugged into a board again.",
                disk.id()
            );
        }
        Command::Forget(named) => {
            let disk = find(&all, &named.disk)?;
            act(api_client, disk, DiskAction::Forget, "forgetting it").await?;
            println!("{} has forgotten {}.", disk.board, disk.id());
            for volume in &disk.volumes {
                println!(
                    "  {volume}: see docker info; \"bramble restore --volume {volume} --board BOARD\" restores its last backup"
                );
            }
        }
    }
    Ok(())
}

async fn list(api_client: &ApiClient) -> anyhow::Result<DiskList> {
    Ok(api_client.call(api::disks()).await?)
}

/// The disk that a user means by `NAME`, `DEVICE` or `BOARD:DEVICE`.
fn find<'a>(all: &'a DiskList, text: &str) -> anyhow::Result<&'a DataDisk> {
    let (board, id) = text
        .split_once(':')
        .map_or((None, text), |(board, id)| (Some(board), id));
    let id = id.trim_start_matches("/dev/");
    let is_meant = |disk: &&DataDisk| disk.is_called(id) && board.is_none_or(|board| board == disk.board);
    let mut found: Vec<&DataDisk> = all.disks.iter().filter(is_meant).collect();
    // The board that had the disk before may not have noticed yet where it is.
    if found.iter().any(|disk| disk.device.is_some()) {
        found.retain(|disk| disk.device.is_some());
    }
    match found[..] {
        [disk] => Ok(disk),
        [] if all.unanswered.is_empty() => bail!("there is no disk {text}: see bramble disk ls"),
        [] => bail!("no board that answers has a disk {text}: see bramble disk ls"),
        [first, ..] => bail!(
            "several boards have a disk {id}: name the board, as in {}:{id}",
            first.board
        ),
    }
}

async fn act(
    api_client: &ApiClient,
    disk: &DataDisk,
    action: DiskAction,
    progress: &str,
) -> anyhow::Result<()> {
    // A board in no cluster knows no nodes.
    let own: Vec<DataDisk> = api_client.call(api::board_disks()).await?;
    let call = match own.iter().any(|own| own.node_id == disk.node_id) {
        true => api::change_disk(disk.id(), &action),
        false => api::change_node_disk(&disk.node_id, disk.id(), &action),
    };
    show_progress(&format!("{}: {progress} …", disk.id()));
    api_client.call(call).await?;
    show_progress("");
    Ok(())
}

async fn take_into_use(api_client: &ApiClient, disk: &DataDisk, asked: &Use) -> anyhow::Result<()> {
    let is_foreign = disk.name.is_none() || disk.state == DiskState::OtherCluster;
    let (action, progress) = match (&asked.erase, &disk.consent) {
        (Some(code), _) => (DiskAction::Erase(code.clone()), "checking and formatting"),
        (None, Some(code)) if is_foreign && !asked.adopt => {
            confirm(disk, code)?;
            (DiskAction::Erase(code.clone()), "checking and formatting")
        }
        _ if asked.adopt => (DiskAction::Adopt, "checking its file system"),
        // The board says why a disk without a code can't be erased.
        _ if is_foreign => (DiskAction::Erase(String::new()), "asking its board"),
        _ => (DiskAction::Use, "checking its file system"),
    };
    act(api_client, disk, action, progress).await?;
    let all = list(api_client).await?;
    let is_it = |other: &&DataDisk| (&other.node_id, &other.device) == (&disk.node_id, &disk.device);
    let disk = all
        .disks
        .iter()
        .find(is_it)
        .context("the disk is gone: see bramble disk ls")?;
    let (name, board, path) = (disk.id(), &disk.board, disk.path.as_deref().unwrap_or_default());
    if disk.has_backups {
        println!("{name} is in use on {board}. The disk has backups, so it gets no new volumes.");
        return Ok(());
    }
    println!("{name} is in use on {board}, and gets that board's new volumes.");
    println!("  Move a volume there:  bramble volume move VOLUME {board} --disk {name}");
    println!("  Keep backups there:   bramble backup init {board}:{path}/backups");
    Ok(())
}

pub(crate) fn confirm(disk: &DataDisk, code: &str) -> anyhow::Result<()> {
    eprint!("{}", warning(disk, code));
    match ask("Type \"erase\" to erase this disk: ")?.as_str() {
        "erase" => Ok(()),
        _ => bail!("nothing was changed"),
    }
}

/// What a user is about to lose.
pub(crate) fn warning(disk: &DataDisk, code: &str) -> String {
    let mut text = format!(
        "{}:{}: {}",
        disk.board,
        disk.device.as_deref().unwrap_or_default(),
        disk.summary()
    );
    if !disk.serial.is_empty() {
        text += &format!(", serial number {}", disk.serial);
    }
    text += &format!("\nHealth: {}\n", disk.health.summary());
    match disk.contents.is_empty() {
        true => text += "It looks blank.\n",
        false => text += &format!("This will be lost:\n  {}\n", disk.contents.join("\n  ")),
    }
    if disk.has_backups {
        text +=
            "It has backups, which may be the only ones. To restore from them, see bramble restore --help.\n";
    }
    if disk.state == DiskState::OtherCluster {
        text += "It has the volumes of another cluster. To keep them, run this command with --adopt.\n";
    }
    text + &format!("Scripts can confirm with --erase {code}\n")
}

fn show(all: &DiskList) -> String {
    let row = |disk: &DataDisk| {
        let or_dash = |text: &str| if text.is_empty() { "-" } else { text }.to_owned();
        let content = match disk.state {
            DiskState::Failed | DiskState::Busy => disk.message.clone(),
            _ if disk.path.is_some() => {
                let backups = disk.has_backups.then_some("backups");
                let volumes = disk.volumes.iter().map(String::as_str);
                Vec::from_iter(backups.into_iter().chain(volumes)).join(", ")
            }
            DiskState::Unused if disk.contents.is_empty() => "blank".to_owned(),
            _ => disk.contents.join("; "),
        };
        [
            disk.board.clone(),
            or_dash(disk.device.as_deref().unwrap_or_default()),
            or_dash(disk.name.as_deref().unwrap_or_default()),
            or_dash(&disk.model),
            size(disk.size),
            or_dash(&disk.free.map(size).unwrap_or_default()),
            disk.state.as_str().to_owned(),
            or_dash(
                &disk
                    .device
                    .as_ref()
                    .map(|_| disk.health.summary())
                    .unwrap_or_default(),
            ),
            or_dash(&content),
        ]
    };
    let head = [
        "BOARD", "DEVICE", "NAME", "MODEL", "SIZE", "FREE", "STATE", "HEALTH", "CONTENT",
    ];
    let mut lines = match all.disks.is_empty() {
        true => vec!["No board has a USB or NVMe disk.".to_owned()],
        false => table(head, all.disks.iter().map(row).collect()),
    };
    if !all.unanswered.is_empty() {
        lines.push(format!(
            "No answer, or an older release: {}",
            all.unanswered.join(", ")
        ));
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_found_only_if_its_name_is_unambiguous() {
        let disk = |board: &str, device: Option<&str>, name: Option<&str>| DataDisk {
            board: board.to_owned(),
            device: device.map(str::to_owned),
            name: name.map(str::to_owned),
            ..DataDisk::default()
        };
        let disks = vec![
            disk("a", None, Some("disk-1")),
            disk("a", Some("sda"), None),
            disk("b", Some("sda"), Some("disk-1")),
        ];
        let all = DiskList {
            disks,
            ..DiskList::default()
        };
        let board = |text| find(&all, text).map_or_else(|error| error.to_string(), |disk| disk.board.clone());
        assert_eq!(
            ["disk-1", "a:disk-1", "a:/dev/sda", "b:sda"].map(board),
            ["b", "a", "a", "b"]
        );
        assert!(board("sda").starts_with("several boards") && board("c:sda").starts_with("there is no disk"));
    }
}
