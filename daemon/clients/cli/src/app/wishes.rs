//! The subcommands that act on a whole app, however it was deployed.

use super::rollout::{POLL_INTERVAL, wait_until_running};
use super::{EXAMPLES, name};
use crate::operation::carry_out;
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::Context as _;
use clap::Subcommand;
use client::ApiClient;
use management::{AppStatus, ContinueWish, MoveApp, OperationSpec, ProtectApp, RestoreSubject, RestoreWish};
use model::{BackupPlace, Node, NodeId};
use workflows::backup::plan_restore;

/// The subcommands.
#[derive(Subcommand)]
pub enum Command {
    /// Stop all of an app's programs. Its settings and volumes stay.
    #[command(after_help = EXAMPLES)]
    Stop {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
    },
    /// Start an app that was stopped.
    #[command(after_help = EXAMPLES)]
    Start {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
        /// After an unfinished restore: start although volumes may lack files, or not match.
        #[arg(long)]
        mixed: bool,
    },
    /// Let an app give its memory back while nobody uses it. The next request wakes it.
    #[command(after_help = EXAMPLES)]
    Sleep {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
        /// Time without requests, connections or work, such as 30m or 2h [default: 15m].
        #[arg(long, value_name = "TIME")]
        after: Option<String>,
        /// Wake the app, and keep it awake.
        #[arg(long, conflicts_with = "after")]
        off: bool,
    },
    /// Move an app with its volumes to a board or disk.
    #[command(after_help = EXAMPLES)]
    Move {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
        /// Destination board.
        board: String,
        /// Data disk of the destination, or "card" [default: where its new volumes go].
        #[arg(long, value_name = "DISK")]
        disk: Option<String>,
        /// Confirm that the destination has the same files in all folders that the app mounts.
        #[arg(long)]
        same_folders: bool,
    },
    /// Replicate all of an app's volumes, so that it survives the loss of a board.
    #[command(after_help = EXAMPLES)]
    Protect {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
        /// Size of a volume, such as shop_data=8g [default: 1.5 times its files].
        #[arg(long = "size", value_name = "VOLUME=SIZE", value_parser = size)]
        sizes: Vec<(String, String)>,
        /// Stop warning while the app would not survive. Its volumes stay replicated.
        #[arg(long, conflicts_with = "sizes")]
        off: bool,
    },
    /// After the loss of an app's board, continue on another board from its last backup.
    #[command(after_help = EXAMPLES)]
    Continue {
        /// The app.
        #[arg(value_parser = name)]
        app: String,
        /// The board that gets the lost volumes.
        board: String,
        /// Use the second place of backups, even if the first has the backups.
        #[arg(long)]
        second: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

fn size(text: &str) -> Result<(String, String), String> {
    let (volume, size) = text
        .split_once('=')
        .ok_or("expected VOLUME=SIZE, such as shop_data=8g")?;
    Ok((volume.to_owned(), size.to_owned()))
}

pub(super) async fn run(command: Command, api: &ApiClient) -> anyhow::Result<()> {
    match command {
        Command::Stop { app } => stop(api, &app).await,
        Command::Start { app, mixed } => {
            if mixed && status(api, &app).await?.app.unfinished_restore.is_some() {
                api.call(management::api::start_mixed_app(&app)).await?;
            }
            apps::set_running(api, &status(api, &app).await?, true).await?;
            Box::pin(wait_until_running(api, &app)).await
        }
        Command::Sleep { app, after, off } => {
            let value = (!off).then_some(after.as_deref().unwrap_or("true"));
            let outcome = Box::pin(apps::set_sleep(api, &app, value)).await?;
            println!("{outcome}");
            Ok(())
        }
        Command::Move {
            app,
            board,
            disk,
            same_folders,
        } => {
            let before = status(api, &app).await?;
            let to = board_id(api, &board).await?;
            let spec = MoveApp {
                app,
                to,
                disk,
                same_folders,
            };
            run_operation(api, &OperationSpec::MoveApp(spec)).await?;
            match before.running_tasks {
                0 => Ok(()),
                _ => Box::pin(wait_until_running(api, &before.app.name)).await,
            }
        }
        Command::Protect { app, off: true, .. } => {
            status(api, &app).await?;
            api.call(management::api::unprotect_app(&app)).await?;
            println!(
                "There are no more warnings about the protection of {app}. Its volumes stay as they are."
            );
            Ok(())
        }
        Command::Protect { app, sizes, .. } => {
            status(api, &app).await?;
            let spec = ProtectApp {
                app: app.clone(),
                sizes: sizes.into_iter().collect(),
            };
            run_operation(api, &OperationSpec::ProtectApp(spec)).await?;
            println!("{}", status(api, &app).await?.survival());
            Ok(())
        }
        Command::Continue {
            app,
            board,
            second,
            yes,
        } => Box::pin(recover(api, (&app, &board), second, yes)).await,
    }
}

async fn status(api: &ApiClient, app: &str) -> anyhow::Result<AppStatus> {
    let mut found = api.call(management::api::apps(Some(app))).await?;
    found
        .pop()
        .with_context(|| format!("app {app} not found: see bramble app ls"))
}

async fn board_id(api: &ApiClient, board: &str) -> anyhow::Result<NodeId> {
    let nodes: Vec<Node> = api.get("/nodes").await?;
    Ok(crate::volume::board(&nodes, board)?.id.clone())
}

async fn run_operation(api: &ApiClient, spec: &OperationSpec) -> anyhow::Result<()> {
    let ended = Box::pin(carry_out(api, spec)).await?;
    println!("{}: {}", ended.title, ended.status.state);
    Ok(())
}

async fn stop(api: &ApiClient, app: &str) -> anyhow::Result<()> {
    apps::set_running(api, &status(api, app).await?, false).await?;
    loop {
        let now = status(api, app).await?;
        if now.running_tasks == 0 {
            break;
        }
        anyhow::ensure!(now.app.spec.is_stopped, "{app} was started again meanwhile");
        show_progress(&format!("waiting for {} tasks to stop", now.running_tasks));
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    show_progress("");
    println!("{app} is stopped.");
    Ok(())
}

async fn recover(
    api: &ApiClient,
    (app, board): (&str, &str),
    from_second: bool,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let status = status(api, app).await?;
    let wish = RestoreWish {
        subject: RestoreSubject::Continue(ContinueWish {
            app: app.to_owned(),
            to: board_id(api, board).await?,
            snapshots: None,
        }),
        snapshot: None,
        place: BackupPlace::of_option(from_second),
        without: Vec::new(),
    };
    let plan = plan_restore(api, &wish).await?;

    if !plan.notices.is_empty() {
        let place = plan.place.title();
        let loss = format!(
            "The backups are from the {place}.\n{}",
            plan.sentences().join("\n")
        );
        if is_confirmed {
            println!("{loss}");
        } else {
            let boards = status.lost_boards.join(" and ");
            confirm(&format!(
                "{loss}\nIf {boards} can be repaired, wait for that instead. Continue?"
            ))?;
        }
    }

    for operation in &plan.operations {
        run_operation(api, operation).await?;
    }
    match status.app.spec.is_stopped {
        true => Ok(()),
        false => wait_until_running(api, app).await,
    }
}
