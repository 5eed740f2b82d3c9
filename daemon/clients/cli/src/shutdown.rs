//! `bramble shutdown`: switches all boards off together.

use crate::Socket;
use crate::question::confirm;
use anyhow::ensure;
use clap::Args;

pub(crate) const EXAMPLES: &str = "\
Example:
  bramble shutdown

All boards stop their containers in order, close their volumes and disks, and switch off. Unplug them when
their green lights have stopped blinking. With power, the cluster and its apps start again by themselves.";

/// `bramble shutdown`
#[derive(Args)]
pub struct Shutdown {
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    socket: Socket,
}

pub(crate) async fn run(arguments: Shutdown) -> anyhow::Result<()> {
    let api_client = arguments.socket.client()?;
    let shutdown = workflows::shutdown::Shutdown::of(api_client.get("/nodes").await?)?;
    shutdown.notes.iter().for_each(|note| println!("{note}"));
    if !arguments.yes {
        let names: Vec<&str> = shutdown.boards.iter().map(|(name, _)| name.as_str()).collect();
        confirm(&format!(
            "Shut down {}? They only start again when their power is reconnected.",
            names.join(", ")
        ))?;
    }
    crate::terminal::show_progress("stopping the services that span boards");
    let answers = shutdown.perform(&api_client).await;
    crate::terminal::show_progress("");
    for (name, answer) in &answers {
        match answer {
            Ok(_) => println!("{name} is shutting down"),
            Err(error) => eprintln!("{name}: {error:#}"),
        }
    }
    ensure!(
        answers.iter().all(|(_, answer)| answer.is_ok()),
        "some boards stay on: run poweroff on them"
    );
    Ok(())
}
