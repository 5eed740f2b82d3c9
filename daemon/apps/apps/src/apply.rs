//! Carries out the plan of a check.

use crate::api;
use crate::check::Check;
use crate::deployment;
use crate::plan::{Action, Kind};
use client::ApiClient;
use management::AppStatus;
use model::errdefs::Error;

/// Deploys the source of a check, and returns the number of its version. The user has agreed to the check's questions. Returns before the
/// tasks have started.
///
/// # Errors
/// [`Error::Invalid`] unless the check is ready; [`Error::Conflict`] if the app has changed since the check; else the API's error.
pub async fn apply(api: &ApiClient, check: &Check) -> Result<u32, Error> {
    let cluster = &check.cluster;
    if !check.is_ready() {
        let first = check.problems.first().map(ToString::to_string);
        return Err(Error::Invalid(first.unwrap_or_default()));
    }
    if let Some(current) = cluster.current_version().filter(|_| !check.changes_anything()) {
        if check.choices.stops_app {
            api.call(management::api::stop_app(&check.name)).await?;
        }
        return Ok(current.number);
    }
    let deployment = deployment::of(check)?;
    api.call(management::api::deploy(&deployment)).await?;
    Box::pin(remove_networks(api, check)).await;
    Ok(cluster.next_version())
}

/// Removes the networks that the new version lacks, unless an update may go back to them.
async fn remove_networks(api: &ApiClient, check: &Check) {
    let unused: Vec<&String> = check.steps(Kind::Network, Action::Remove).collect();
    let is_updating = |status: &AppStatus| status.update.is_some();
    if unused.is_empty() || check.cluster.status.as_ref().is_some_and(is_updating) {
        return;
    }

    let may_go_back = match crate::status(api, &check.name).await {
        Ok(status) => status.as_ref().is_some_and(is_updating),
        Err(_) => true,
    };
    if may_go_back {
        return;
    }

    for name in unused {
        // A network that is still in use is removed by a later deployment.
        let _ = api::delete(api, "networks", name).await;
    }
}
