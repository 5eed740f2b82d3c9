//! Actions on the cluster's name, secrets, registry logins, certificates of routes, and client certificates.

use super::Context;
use crate::form::{Fields, Reply};
use crate::place::escape;
use crate::refusal::{Refusal, at, by_reason, mistake, of_new_name, of_workflow};
use axum::http::Method;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use management::api;
use model::AccessRole;
use model::errdefs::{Error, Reason};
use model::settings::login::RegistryLogin;
use model::settings::{ClusterName, NAME, Value as _};
use serde_json::{Value, json};
use workflows::context::{Wanted, file_name, issue};

pub(super) async fn rename_cluster(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let invalid = || at("name")(Error::invalid(format!("Enter {}.", ClusterName::ALLOWED)));
    let name = ClusterName::parse(form.required("name")?).ok_or_else(invalid)?;

    let set = |spec: &mut model::ClusterSpec| NAME.set(spec, Some(name.clone()));
    let changed = context.engine.change("/swarm", set).await;
    changed.map_err(|error| mistake(error, Some("name")))?;
    Ok(format!("The cluster is now {name}.local.").into())
}

pub(super) async fn on_secrets(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Deploy)?;
    let engine = &context.engine;
    match form.act() {
        "add" => {
            let name = form.required("name")?;
            form.required("value")?;
            // Browsers send the ends of lines as CRLF.
            let data = BASE64_STANDARD.encode(form.raw("value").replace("\r\n", "\n"));
            let created = create(engine, json!({ "Name": name, "Labels": {}, "Data": data })).await;
            created.map_err(of_new_name)?;
            Ok(format!("The secret {name} is saved.").into())
        }
        "remove" => {
            let name = form.required("name")?;
            remove(engine, name).await?;
            Ok("The secret is removed.".into())
        }
        "log-in" => log_in(engine, form).await,
        _ => Err(form.unknown().into()),
    }
}

async fn create(engine: &ApiClient, spec: Value) -> Result<(), Error> {
    engine
        .ask(Method::POST, "/secrets/create", Some(spec))
        .await
        .map(drop)
}

async fn remove(engine: &ApiClient, name: &str) -> Result<(), Error> {
    match engine
        .ask(Method::DELETE, &format!("/secrets/{}", escape(name)), None)
        .await
    {
        Err(error) if error.status() != 404 => Err(error),
        _ => Ok(()),
    }
}

/// The registry that an owner means by a host name, a URL or an image's name.
fn registry(typed: &str) -> String {
    let host = typed.split_once("://").map_or(typed, |(_, rest)| rest);
    match host.split('/').next().unwrap_or(host).to_ascii_lowercase() {
        host if host == "index.docker.io" => "docker.io".to_owned(),
        host => host,
    }
}

/// Tries a login, and stores it for the cluster.
async fn log_in(engine: &ApiClient, form: &Fields) -> Result<Reply, Refusal> {
    let registry = registry(form.required("registry")?);
    let login = RegistryLogin {
        user: form.required("user")?.to_owned(),
        password: model::Hidden::new(form.raw("password").to_owned()),
    };
    let tried = engine
        .ask(Method::POST, "/auth", Some(login.auth(&registry)))
        .await;
    tried.map_err(|error| match error.status() == 401 {
        true => at("password")(Error::Invalid(format!(
            "{registry} does not accept this user and password."
        ))),
        false => at("registry")(error),
    })?;
    engine.call(api::set_login(&registry, &login)).await?;
    Ok(format!("The cluster is logged in to {registry}.").into())
}

pub(super) async fn on_https(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let (call, done) = match form.act() {
        "acme" => {
            let dns = form.optional("domain").map(|domain| json!({ "Domain": domain, "Provider": form.text("provider"), "Secret": form.text("token") }));
            let settings = json!({ "Directory": model::https::LETS_ENCRYPT, "Email": form.optional("email"), "Dns": dns });
            let settings =
                model::json::from_value(&settings).map_err(|error| Error::Invalid(error.to_string()))?;
            (api::set_acme(&settings), "The cluster orders certificates now.")
        }
        "off" => (api::stop_acme(), "The cluster orders no more certificates."),
        "renew" => (
            api::renew_certificate(form.text("name")),
            "The certificate is ordered again.",
        ),
        _ => return Err(form.unknown().into()),
    };
    let fields = [
        (Reason::InvalidMailAddress, "email"),
        (Reason::InvalidDomain, "domain"),
        (Reason::InvalidSecret, "token"),
    ];
    let answer = context.engine.call(call).await;
    answer.map_err(|error| by_reason(error, &fields, None))?;
    Ok(done.into())
}

pub(super) async fn on_contexts(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    match form.act() {
        "create" => {
            let role = AccessRole::parse(form.text("role"))
                .ok_or_else(|| at("role")(Error::invalid("Choose a role.")))?;
            let (name, days) = (form.required("name")?, form.number("days", 1..=3650)?);
            let wanted = Wanted {
                name,
                role,
                days: days.into(),
                host: None,
            };
            let issued = issue(&context.engine, &wanted).await;
            let (_, file) = issued.map_err(|error| mistake(of_workflow(error), Some("name")))?;
            Ok(Reply::File(file_name(name), file.into()))
        }
        "revoke" => {
            context
                .engine
                .call(api::revoke_context(form.required("id")?))
                .await?;
            Ok("The certificate is revoked.".into())
        }
        _ => Err(form.unknown().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_registry_is_named_as_images_name_it() {
        for (typed, meant) in [
            ("https://index.docker.io/v1/", "docker.io"),
            ("GHCR.io/me/app:1", "ghcr.io"),
            ("nas.lan:5000", "nas.lan:5000"),
        ] {
            assert_eq!(registry(typed), meant);
        }
    }
}
