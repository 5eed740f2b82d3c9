//! `bramble backup check`

use super::request;
use super::settings::Settings;
use crate::api_client::{ApiClient, Upload};
use crate::terminal::{percent, show_progress, size};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};

pub(super) async fn run(api_client: &ApiClient) -> anyhow::Result<()> {
    let damage = damage(api_client, &Settings::read(api_client).await?, false).await?;
    ensure!(
        damage.is_empty(),
        "the backups are damaged. bramble backup saves again what the volumes still have:\n  {}",
        damage.join("\n  ")
    );
    Ok(())
}

/// Has this board check the repository, or today's share of it.
pub(super) async fn damage(
    api_client: &ApiClient,
    settings: &Settings,
    share: bool,
) -> anyhow::Result<Vec<String>> {
    let mut last = Value::Null;
    let upload = Upload::json(&request(settings, "check", json!({ "Share": share })));
    let on_line = |line: &[u8]| {
        last = serde_json::from_slice(line).unwrap_or_default();
        show_progress(&format!("checking {}", percent(&last["progressDetail"])));
    };
    api_client.post("/bramble/board/backup", upload, on_line).await?;
    show_progress("");
    let checked = last.get("result").with_context(|| {
        last["error"]
            .as_str()
            .unwrap_or("the board ended before the check did")
            .to_owned()
    })?;
    let bytes = |name: &str| size(checked[name].as_u64().unwrap_or_default());
    println!("{} of {} read back", bytes("Read"), bytes("Total"));
    Ok(serde_json::from_value(checked["Damage"].clone())?)
}
