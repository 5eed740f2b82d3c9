//! The leader's status of an app, and the requests that stop and start it.

use client::ApiClient;
use http::Method;
use management::{AppStatus, AppWish};
use model::errdefs::Error;

/// All apps, or the one with this name; none from a board or leader of an earlier release.
pub(crate) async fn query(api: &ApiClient, name: Option<&str>) -> Result<Vec<AppStatus>, Error> {
    match api.call(management::api::apps(name)).await {
        // Unknown routes are for administrators, so other roles get 403.
        Err(error) if matches!(error.status(), 403 | 404) => Ok(Vec::new()),
        answer => answer,
    }
}

/// An app's status; none if there is no such app, or the leader runs an earlier release.
///
/// # Errors
/// The API's error.
pub async fn status(api: &ApiClient, name: &str) -> Result<Option<AppStatus>, Error> {
    Ok(query(api, Some(name)).await?.pop())
}

/// Starts or stops an app. Returns before its services' tasks have followed.
///
/// # Errors
/// The API's error.
pub async fn set_running(api: &ApiClient, app: &AppStatus, is_running: bool) -> Result<(), Error> {
    // The leader refuses too, but is not asked about standalone containers.
    if let Some(refusal) = app.app.start_refusal().filter(|_| is_running) {
        return Err(Error::Conflict(refusal));
    }
    let verb = if is_running { AppWish::Start } else { AppWish::Stop }.as_str();
    if !app.services.is_empty() || app.containers.is_empty() {
        let call = if is_running {
            management::api::start_app
        } else {
            management::api::stop_app
        };
        api.call(call(&app.app.name)).await?;
    }
    // The boards, not the store, know whether a standalone container is to run.
    for name in &app.containers {
        let container: serde_json::Value = api.get(&format!("/containers/{name}/json")).await?;
        if container["State"]["Running"] != is_running {
            api.ask(Method::POST, &format!("/containers/{name}/{verb}"), None)
                .await?;
        }
    }
    Ok(())
}
