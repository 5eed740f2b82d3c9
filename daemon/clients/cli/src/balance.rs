//! `bramble balance`: shows and makes the moves that the leader proposes.

use crate::Socket;
use crate::operation::carry_out;
use crate::question::confirm;
use crate::terminal::table;
use clap::Args;
use client::ApiClient;
use management::{BalanceProposal, ProposedMove, api};
use model::settings::BALANCE_WINDOW;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble balance
  bramble balance --dry-run
  bramble balance --window '03:00-05:00 Europe/Berlin'
  bramble balance --window off

Tasks without data leave a crowded board by themselves. An app with data runs while its files are copied, and
stops for the last changes.";

/// `bramble balance`
#[derive(Args)]
pub struct Balance {
    /// Do not ask for confirmation.
    #[arg(long, group = "mode")]
    yes: bool,
    /// Show the proposed moves, and make none.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Print the proposal as JSON, and make no move.
    #[arg(long, group = "mode")]
    json: bool,
    /// Let the cluster move apps with data at these times; off ends that.
    #[arg(long, value_name = "TIMES", group = "mode")]
    window: Option<String>,
    #[command(flatten)]
    socket: Socket,
}

pub(crate) async fn run(arguments: Balance) -> anyhow::Result<()> {
    let api_client = arguments.socket.client()?;
    if let Some(window) = &arguments.window {
        return set_window(&api_client, window).await;
    }
    let proposal = api_client.call(api::balance()).await?;
    if arguments.json {
        return crate::print_json(&proposal);
    }
    println!("{}", present(&proposal));
    let moves = proposal.awaiting_owner();
    if moves.is_empty() || arguments.dry_run {
        return Ok(());
    }
    if !arguments.yes {
        let apps: Vec<&str> = moves.iter().map(|one| one.app.as_str()).collect();
        confirm(&format!(
            "Move {}? An app stops briefly at the end of its move.",
            apps.join(", ")
        ))?;
    }
    let spec = management::Balance::operation(moves.iter().map(ProposedMove::spec).collect());
    let ended = Box::pin(carry_out(&api_client, &spec)).await?;
    println!("{}: {}", ended.title, ended.status.state);
    Ok(())
}

async fn set_window(api_client: &ApiClient, window: &str) -> anyhow::Result<()> {
    let window = if window == "off" { "" } else { window };
    crate::swarm::settings::set(api_client, &[(BALANCE_WINDOW.label, window)]).await?;
    match window {
        "" => println!("Apps with data move only when you ask for it."),
        _ => println!("The cluster makes the proposed moves in the window {window}."),
    }
    Ok(())
}

fn present(proposal: &BalanceProposal) -> String {
    let mut lines = Vec::new();
    for board in &proposal.crowded {
        let name = board.name.replace(char::is_control, " ");
        lines.push(format!("{name} is crowded: {}.", board.shortage()));
    }
    if proposal.is_moving {
        lines.push("A move is under way: see bramble operation ls.".to_owned());
    } else if !proposal.moves.is_empty() {
        let ready = proposal.awaiting_owner().len();
        let rows = proposal.moves.iter().enumerate().map(|(at, one)| {
            let when = match (one.has_data, at < ready) {
                (false, _) => "by itself",
                (true, true) => "if you agree",
                (true, false) => "later: run bramble balance again",
            };
            [
                one.app.clone(),
                model::size_in_words(one.memory),
                one.from.clone(),
                one.to.clone(),
                when.to_owned(),
            ]
        });
        lines.extend(table(["APP", "MEMORY", "FROM", "TO", "MOVES"], rows.collect()));
    } else if proposal.crowded.is_empty() {
        lines.push("No board is crowded, and nothing needs to move.".to_owned());
    } else {
        lines.push(
            "No move helps. Let an app sleep (bramble app sleep APP), stop an app, or add a board."
                .to_owned(),
        );
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn presented(proposal: Value) -> String {
        present(&serde_json::from_value(proposal).unwrap())
    }

    #[test]
    fn each_move_says_when_it_is_made() {
        let moves = [("films", true), ("cache", false), ("wiki", true)].map(|(app, has_data)| {
            json!({ "App": app, "From": "a", "To": "b", "Memory": 90_000_000, "HasData": has_data })
        });
        let crowded = json!({ "Name": "a", "Capacity": 700_000_000, "Needed": 900_000_000 });
        let expected = "\
a is crowded: its apps need up to 900 MB of memory, and it has 700 MB for them.
APP     MEMORY   FROM   TO   MOVES
films   90 MB    a      b    if you agree
cache   90 MB    a      b    by itself
wiki    90 MB    a      b    later: run bramble balance again";
        assert_eq!(
            presented(json!({ "Crowded": [crowded], "Moves": moves })),
            expected
        );
    }

    #[test]
    fn a_proposal_without_moves_gives_the_reason() {
        for (proposal, reason) in [
            (json!({}), "nothing needs to move"),
            (json!({ "Crowded": [{ "Name": "a\u{1b}" }] }), "No move helps"),
            (
                json!({ "Crowded": [{}], "IsMoving": true }),
                "A move is under way",
            ),
        ] {
            let text = presented(proposal);
            assert!(text.contains(reason) && !text.contains('\u{1b}'), "{text}");
        }
    }
}
