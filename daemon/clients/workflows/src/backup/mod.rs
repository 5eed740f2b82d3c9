//! The cluster's backup repository: its setup, its schedule and its snapshots.

pub mod disaster_recovery;
pub mod held;
pub mod key;
mod previous_release;
pub mod repository;
pub mod schedule;
mod settings;
pub mod sheet;
pub mod snapshots;

pub use model::Snapshot;
pub use settings::{Settings, without_login};

use anyhow::Context as _;
use client::ApiClient;
use management::{RestorePlan, RestoreWish};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Asks the leader which backups a restore would take. A call would time out while a repository is listed.
///
/// # Errors
/// The leader's refusal.
pub async fn plan_restore(api_client: &ApiClient, wish: &RestoreWish) -> anyhow::Result<RestorePlan> {
    Box::pin(api_client.work(management::api::plan_restore(wish))).await
}

/// Has the client's board work on a repository, and returns the result. `request` is a [`Settings::request`].
async fn job<T: DeserializeOwned>(api_client: &ApiClient, request: &Value) -> anyhow::Result<T> {
    let answer = api_client.work(management::api::backup_work(request)).await?;
    model::json::from_value(&answer["aux"]).context("parsing the result of the work on the repository")
}
