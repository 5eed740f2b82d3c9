//! `bramble board adopt`

use crate::question::ask;
use anyhow::bail;
use clap::Args;
use client::ApiClient;
use management::adoption::{Adoption, Arrival, Proof, READING_THE_CODE};
use management::api;
use model::{Hidden, Node, NodeState};
use std::time::Duration;

/// The time for an adopted board to join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// The interval between two looks at the cluster's boards.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble board                                 lists the boards that ask to join
  bramble board adopt home-3                    asks for the password that was typed into Imager
  bramble board adopt bramble-4f2a9c cellar     asks for the code that the board's green light flashes
  echo 31612 | bramble board adopt 192.168.1.23

A board asks to join if its card is new, or if it is alone in a cluster that nobody has used. It gets the
cluster's key only after it has proved the password or the code. It accepts five attempts until it restarts.";

/// `bramble board adopt`
#[derive(Args)]
pub struct Adopt {
    /// The board's name or address, as bramble board lists it.
    #[arg(value_name = "BOARD")]
    board: String,
    /// Its name in the cluster [default: the name from Imager, or else the next number].
    name: Option<String>,
}

pub(super) async fn run(api_client: &ApiClient, adopt: Adopt) -> anyhow::Result<()> {
    let arrivals = api_client.call(api::arrivals()).await?.boards;
    let arrival = find(&arrivals, &adopt.board)?;

    let before = super::nodes(api_client).await?;
    let members: Vec<&str> = before
        .iter()
        .map(|node| node.description.hostname.as_str())
        .collect();
    let name = adopt.name.unwrap_or_else(|| arrival.proposed_name(&members));

    // Before the owner has counted the flashes.
    management::adoption::check_name(&name, &before)?;

    let adoption = Adoption {
        name: name.clone(),
        secret: Hidden::new(ask_secret(api_client, arrival).await?),
    };
    let adopted = api_client.call(api::adopt(&arrival.id, &adoption)).await?;
    eprintln!("The board has the cluster's key. Waiting for it to join …");

    if tokio::time::timeout(JOIN_TIMEOUT, joined(api_client, &before, &name))
        .await
        .is_err()
    {
        bail!("{name} has not joined yet, and keeps trying: its screen and status.txt on its card say why");
    }
    println!("{name} has joined the cluster.");
    if let Some(note) = adopted.release_note {
        println!("{note}");
    }
    if members.contains(&name.as_str()) {
        println!("To bring back the apps of the former {name}, run: bramble board replace {name}");
    }
    Ok(())
}

fn find<'a>(arrivals: &'a [Arrival], board: &str) -> anyhow::Result<&'a Arrival> {
    let is_meant =
        |one: &&Arrival| one.name.eq_ignore_ascii_case(board) || one.address == board || one.id == board;
    match Vec::from_iter(arrivals.iter().filter(is_meant))[..] {
        [arrival] => Ok(arrival),
        [] => bail!(
            "no board {board} asks to join: see bramble board. A new board needs a few minutes to start, and must be on \
            the network of the board that is asked"
        ),
        _ => bail!(
            "several boards that ask to join are called {board}: use the address that bramble board lists"
        ),
    }
}

async fn ask_secret(api_client: &ApiClient, arrival: &Arrival) -> anyhow::Result<String> {
    let name = &arrival.name;
    if arrival.proof == Proof::Password {
        return ask(&format!("The password that was typed into Imager for {name}: "));
    }

    api_client.call(api::blink_code(&arrival.id)).await?;
    eprintln!("{name} shows its code now. {READING_THE_CODE}");
    ask("The five digits: ")
}

/// Returns once a new node of this name is ready. The leader may change as the board joins, so errors are retried.
async fn joined(api_client: &ApiClient, before: &[Node], name: &str) {
    let is_new = |node: &Node| {
        let is_ready = node.description.hostname == name && node.status.state == NodeState::Ready;
        is_ready
            && before
                .iter()
                .all(|old| old.id != node.id || old.status.state == NodeState::Down)
    };
    while !super::nodes(api_client)
        .await
        .is_ok_and(|nodes| nodes.iter().any(is_new))
    {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
