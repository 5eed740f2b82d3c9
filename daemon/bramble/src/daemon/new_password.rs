//! Resets the web page's password by the line `new-password` of the card. A person who can write to the card has the board anyway.

use appliance::card_file;
use appliance::conditions::Source;
use card::CardSecret;
use client::ApiClient;
use controllers::Backend;
use model::{AccessRole, Backoff, Condition, ConditionKind, Hidden, HistoryEntry, Timestamp};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The delays after failures.
const RETRY: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(120));

/// Sets the password once the board has reached its cluster, and takes the line out of `file`.
pub async fn apply(backend: Arc<Backend>, socket: PathBuf, (file, password): (PathBuf, Hidden<String>)) {
    let node = &backend.node;
    let report = |message: String, advice: &str| {
        let condition = Condition::new(ConditionKind::Settings, message).advise(advice);
        node.conditions.set(Source::NewPassword, [condition]);
    };

    let mut session = node.session_state.clone();
    let mut retry = RETRY;
    loop {
        if session.wait_for(|session| session.connected).await.is_err() {
            return;
        }
        let (socket, password) = (socket.clone(), password.clone());
        let Err(error) = blocking(move || set(socket, &password)).await else {
            break;
        };
        report(
            format!("new-password has not changed the page's password: {error:#}"),
            "choose another password, or write the line to the card of a manager",
        );
        tokio::time::sleep(retry.advance()).await;
    }

    let message = "the page's password was reset by new-password in the board's settings".to_owned();
    let entry = HistoryEntry::event(
        Timestamp::now(),
        "board",
        &node.config.hostname,
        "password",
        message,
    );
    backend.history.add(entry);

    match blocking(move || take_off(&file, &password)).await {
        Ok(()) => node.conditions.set(Source::NewPassword, None),
        Err(error) => report(
            format!("the page has its new password, but the line new-password stays: {error:#}"),
            "remove the line: it resets the password at each start",
        ),
    }
}

async fn blocking(work: impl FnOnce() -> anyhow::Result<()> + Send + 'static) -> anyhow::Result<()> {
    tokio::task::spawn_blocking(work).await?
}

/// Blocks: the password is hashed, and compared with those of the other roles.
fn set(socket: PathBuf, password: &Hidden<String>) -> anyhow::Result<()> {
    let api_client = ApiClient::new(socket);
    client::runtime()?.block_on(cli::password::choose(
        &api_client,
        Some(AccessRole::Admin),
        password,
        crate::join_key,
    ))
}

fn take_off(file: &Path, password: &Hidden<String>) -> anyhow::Result<()> {
    let note = format!(
        "taken off on {}; the web page has this password now",
        Timestamp::now().strftime("%Y-%m-%d")
    );
    card_file::take_off(file, CardSecret::NewPassword, password.reveal(), &note).map(drop)
}
