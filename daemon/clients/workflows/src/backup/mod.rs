//! The cluster's backup repository: its setup, its schedule, its snapshots, and the plans of restores.

pub mod choice;
pub mod disaster_recovery;
pub mod held;
pub mod key;
mod moment;
pub mod passed_over;
pub mod places;
pub mod repository;
pub mod restore;
pub mod restore_app;
pub mod schedule;
mod second_attempt;
mod settings;
pub mod sheet;
pub mod snapshots;

pub use model::Snapshot;
pub use settings::{Settings, without_login};

use anyhow::Context as _;
use client::ApiClient;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Has the client's board work on a repository, and returns the result. `request` is a [`Settings::request`].
async fn job<T: DeserializeOwned>(api_client: &ApiClient, request: &Value) -> anyhow::Result<T> {
    let answer = api_client.work(management::api::backup_work(request)).await?;
    model::json::from_value(&answer["aux"]).context("parsing the result of the work on the repository")
}
