//! The leader's status of an app, and the requests that stop and start it.

use crate::api::{self, Api};
use http::Method;
use model::errdefs::Error;
use model::{APPS_ROUTE, AppStatus, AppWish};

/// The apps that a query asks for; none from a board or leader of an earlier release.
pub(crate) async fn query(api: &dyn Api, query: &str) -> Result<Vec<AppStatus>, Error> {
    match api::get(api, &format!("{APPS_ROUTE}?{query}")).await {
        // Unknown routes are for administrators, so other roles get 403.
        Err(error) if matches!(error.status(), 403 | 404) => Ok(Vec::new()),
        answer => answer,
    }
}

fn encoded(name: &str) -> String {
    form_urlencoded::byte_serialize(name.as_bytes())
        .collect::<String>()
        .replace('+', "%20")
}

/// An app's status; none if there is no such app, or the leader runs an earlier release.
///
/// # Errors
/// The API's error.
pub async fn status(api: &dyn Api, name: &str) -> Result<Option<AppStatus>, Error> {
    Ok(query(api, &format!("name={}", encoded(name))).await?.pop())
}

/// Starts or stops an app. Returns before its services' tasks have followed.
///
/// # Errors
/// The API's error.
pub async fn set_running(api: &dyn Api, app: &AppStatus, is_running: bool) -> Result<(), Error> {
    let verb = if is_running { AppWish::Start } else { AppWish::Stop }.as_str();
    if !app.services.is_empty() || app.containers.is_empty() {
        let path = format!("{APPS_ROUTE}/{}/{verb}", encoded(&app.app.name));
        api.call(Method::PUT, &path, None).await?;
    }
    // The boards, not the store, know whether a standalone container is to run.
    for name in &app.containers {
        let container: serde_json::Value = api::get(api, &format!("/containers/{name}/json")).await?;
        if container["State"]["Running"] != is_running {
            api.call(Method::POST, &format!("/containers/{name}/{verb}"), None)
                .await?;
        }
    }
    Ok(())
}
