//! `bramble volume move` and `bramble volume replicate`: each finds the volumes that the user means, and starts an operation.

use super::{Move, Replicate, board, find, show};
use crate::operation::carry_out;
use crate::terminal::size;
use anyhow::bail;
use client::ApiClient;
use management::{MoveReplicated, OperationSpec};
use model::{Node, REPLICATED};

pub(super) async fn run(api_client: &ApiClient, asked: &Move) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let to = board(&nodes, &asked.board)?;
    if asked.from.is_none() && are_replicated(api_client, &asked.volumes).await? {
        return move_replicated(api_client, asked, to).await;
    }
    let named = asked.from.as_ref().map(|from| board(&nodes, from)).transpose()?;
    let named = named.map(|from| from.description.hostname.as_str());
    let (mut volumes, old) = find(api_client, &asked.volumes, named).await?;
    let from = board(&nodes, &old)?;
    let (all, mut new) = (volumes.join(", "), to.description.hostname.clone());
    if let Some(disk) = &asked.disk {
        new = format!("{disk} of {new}");
    }
    if from.id == to.id {
        volumes = not_on_disk(api_client, volumes, &old, asked.disk.as_deref()).await?;
    }
    if volumes.is_empty() {
        println!("{all}: on {new} already");
        return Ok(());
    }
    let spec = OperationSpec::Move(management::Move {
        volumes,
        from: from.id.clone(),
        to: to.id.clone(),
        same_folders: asked.same_folders,
        disk: asked.disk.clone(),
    });
    let done = carry_out(api_client, &spec).await?;
    println!("{all}: on {new}, {}", size(done.status.bytes));
    print_old_files(&old);
    Ok(())
}

/// Those of a board's volumes that are not on this disk yet; none if no disk is named.
async fn not_on_disk(
    api_client: &ApiClient,
    volumes: Vec<String>,
    board: &str,
    disk: Option<&str>,
) -> anyhow::Result<Vec<String>> {
    let mut others = Vec::new();
    for name in volumes {
        let status = show(api_client, &format!("{board}/{name}"))
            .await?
            .status
            .unwrap_or_default();
        if disk.is_some_and(|disk| disk != status.disk.as_deref().unwrap_or(model::CARD)) {
            others.push(name);
        }
    }
    Ok(others)
}

async fn move_replicated(api_client: &ApiClient, asked: &Move, to: &Node) -> anyhow::Result<()> {
    let mut volumes = asked.volumes.clone();
    volumes.sort();
    volumes.dedup();
    let spec = OperationSpec::MoveReplicated(MoveReplicated {
        volumes: volumes.clone(),
        to: to.id.clone(),
        same_folders: asked.same_folders,
        disk: asked.disk.clone(),
    });
    carry_out(api_client, &spec).await?;
    let board = &to.description.hostname;
    for name in &volumes {
        let copies = show(api_client, name).await?.status.unwrap_or_default().copies;
        match copies.iter().find(|copy| copy.board != *board) {
            Some(other) => println!("{name}: on {board}; the other copy is on {}", other.board),
            None => println!("{name}: on {board}"),
        }
    }
    Ok(())
}

/// True if all these volumes are replicated.
///
/// # Errors
/// If only some of them are.
async fn are_replicated(api_client: &ApiClient, names: &[String]) -> anyhow::Result<bool> {
    let (mut replicated, mut others) = (Vec::new(), Vec::new());
    for name in names {
        match show(api_client, name).await?.driver == REPLICATED {
            true => replicated.push(name),
            false => others.push(name),
        }
    }
    if let (Some(one), Some(other)) = (replicated.first(), others.first()) {
        bail!("{one} is a replicated volume and {other} is not: move them separately");
    }
    Ok(!replicated.is_empty())
}

pub(super) async fn replicate(api_client: &ApiClient, asked: &Replicate) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let (mut volumes, hostname) = find(api_client, std::slice::from_ref(&asked.volume), None).await?;
    let name = volumes.pop().unwrap_or_default();
    let spec = OperationSpec::Replicate(management::Replicate {
        volume: name.clone(),
        node: board(&nodes, &hostname)?.id.clone(),
        size: asked.size.clone(),
    });
    carry_out(api_client, &spec).await?;
    println!("{name}: replicated. The second board gets its copy now: docker volume inspect {name}");
    print_old_files(&hostname);
    Ok(())
}

fn print_old_files(board: &str) {
    println!(
        "The old files stay on {board} for a day, in /var/lib/bramble/moved-volumes or on their data disk."
    );
}
