//! `bramble console`: a board's status screen, on HDMI and on the serial line.
//!
//! ```text
//! GET /bramble/board ──→ view ──render (pure)──→ lines ──update (pure): what has changed──→ the terminal
//! ```
//! The screen is read-only, and any key redraws it. If the daemon is down, the screen says so and keeps polling.

mod page;
mod render;
mod screen;
mod view;

use crate::Socket;
use crate::password::JoinKeys;
use anyhow::Context as _;
use clap::Args;
use client::ApiClient;
use page::PageWatch;
use render::{Line, render};
use screen::{Kind, Terminal, update};
use std::io::Write as _;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::MissedTickBehavior;
use view::View;

/// How often the daemon is polled.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// After this time without a response, the daemon counts as down.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Examples for `--help`.
pub const EXAMPLES: &str = "\
Examples:
  bramble console           show the screen until Ctrl-C; any key redraws it
  bramble console --once    print it once, for a log or a script

The image shows this screen on HDMI and on the serial line. The screen is read-only. It shows the password of
the web page until that password is changed.";

/// Arguments of `bramble console`.
#[derive(Args)]
pub struct Console {
    /// Print the screen once and exit.
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    socket: Socket,
}

/// Draws the screen.
///
/// # Errors
/// If the terminal can't be written to.
pub fn run(console: Console, keys: JoinKeys) -> anyhow::Result<()> {
    let runtime = client::runtime()?;
    let done = runtime.block_on(draw(console, keys));
    // A blocked read of standard input must not keep the process alive.
    runtime.shutdown_background();
    done
}

async fn draw(console: Console, keys: JoinKeys) -> anyhow::Result<()> {
    let mut page = PageWatch::new(keys);
    let api_client = console.socket.local_client()?;
    if console.once {
        let (width, height) = screen::size();
        let mut view = view::look(&api_client, ANSWER_TIMEOUT).await;
        view.page = page.look(&api_client).await;
        let text: String = render(&view, width, height)
            .into_iter()
            .map(|line| line.text + "\n")
            .collect();
        return std::io::stdout().write_all(text.as_bytes()).context("writing");
    }
    show(&api_client, page).await
}

async fn show(api_client: &ApiClient, mut page: PageWatch) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let mut resized = signal(SignalKind::window_change())?;
    let terminal = Terminal::open();
    let kind = Kind::of(&std::env::var("TERM").unwrap_or_default());
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut keys = Some(tokio::io::stdin());
    let mut drawn: Option<Vec<Line>> = None;
    let mut last = screen::size();
    loop {
        tokio::select! {
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
            _ = resized.recv() => drawn = None,
            more = key(&mut keys) => match more {
                true => drawn = None,
                false => keys = None,
            },
            _ = ticks.tick() => {}
        }
        let mut view = view::look(api_client, ANSWER_TIMEOUT).await;
        view.page = page.look(api_client).await;
        let size = screen::size();
        if size != last {
            (last, drawn) = (size, None);
        }
        let lines = render(&steady(view, kind), size.0, size.1);
        terminal.write(&update(drawn.as_deref(), &lines, kind))?;
        drawn = Some(lines);
    }
    terminal.close(kind)
}

/// A dumb terminal reprints the whole screen on every change, so omit the temperature there.
fn steady(mut view: View, kind: Kind) -> View {
    if kind == Kind::Dumb
        && let Some(report) = &mut view.report
    {
        report.readings.clear();
    }
    view
}

/// Waits for a key. Returns false at the end of the input.
async fn key(keys: &mut Option<tokio::io::Stdin>) -> bool {
    let mut some = [0; 64];
    match keys {
        Some(keys) => keys.read(&mut some).await.is_ok_and(|read| read > 0),
        None => std::future::pending().await,
    }
}
