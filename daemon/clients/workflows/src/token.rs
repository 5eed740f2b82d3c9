//! Tokens, with which programs pass the sign-in before routes. The secret is generated here, and the cluster only gets its hash.

use client::ApiClient;
use management::api;
use model::errdefs::Error;
use model::settings::ROUTES_TOKENS;
use model::sign_in::{Token, Tokens};
use model::{ClusterSpec, Hidden, Timestamp};

/// Creates a token for one app or for all apps, and returns its secret.
///
/// # Errors
/// If the name is invalid or taken, the app does not exist, or the API refuses.
pub async fn create(
    api_client: &ApiClient,
    name: &str,
    app: Option<String>,
) -> Result<Hidden<String>, Error> {
    if let Some(app) = app.as_deref() {
        let apps = api_client.call(api::apps(None)).await?;
        if !apps.iter().any(|known| known.app.name == app) {
            return Err(Error::NotFound(format!(
                "there is no app {app:?}: bramble app ls lists the apps"
            )));
        }
    }
    let (token, secret) = Token::generate(name, app, Timestamp::now())?;
    let add = |spec: &mut ClusterSpec| change(spec, |tokens| tokens.add(token.clone()));
    api_client.try_change("/swarm", add).await?;
    Ok(secret)
}

/// Revokes a token.
///
/// # Errors
/// If no token has this name, or the API refuses.
pub async fn revoke(api_client: &ApiClient, name: &str) -> Result<(), Error> {
    let remove = |spec: &mut ClusterSpec| change(spec, |tokens| tokens.revoke(name));
    api_client.try_change("/swarm", remove).await.map(drop)
}

fn change(spec: &mut ClusterSpec, apply: impl FnOnce(&mut Tokens) -> Result<(), Error>) -> Result<(), Error> {
    let mut tokens = ROUTES_TOKENS.get(&*spec).unwrap_or_default();
    apply(&mut tokens)?;
    ROUTES_TOKENS.set(spec, (!tokens.is_empty()).then_some(tokens));
    Ok(())
}
