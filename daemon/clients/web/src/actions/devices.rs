//! Actions on the devices of the VPN, and on the password for apps.

use super::Context;
use crate::form::{Fields, Reply};
use crate::html;
use crate::refusal::{Refusal, at};
use management::api;
use model::errdefs::Error;
use model::settings::{HostName, ROUTES_PASSWORD, Value as _};
use model::{AccessRole, ClusterSpec, Hidden, password};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    match form.act() {
        "add" => add(context, form).await,
        "revoke" => {
            context
                .engine
                .call(api::revoke_device(form.required("name")?))
                .await?;
            Ok("The device is revoked.".into())
        }
        "password" => {
            let typed = Hidden::new(form.required("password")?.to_owned());
            let record = tokio::task::spawn_blocking(move || password::record(&typed)).await;
            let record = record
                .map_err(Error::internal)?
                .map_err(|why| at("password")(Error::Invalid(why)))?;
            let set = |spec: &mut ClusterSpec| ROUTES_PASSWORD.set(spec, Some(record.clone()));
            context.engine.change("/swarm", set).await?;
            Ok("The password for apps is set.".into())
        }
        _ => Err(form.unknown().into()),
    }
}

async fn add(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let name = form.required("name")?;
    let invalid = || at("public-name")(Error::Invalid(format!("Enter {}.", HostName::ALLOWED)));
    let public_name = HostName::parse(form.required("public-name")?).ok_or_else(invalid)?;
    let added =
        workflows::device::add(&context.engine, name, form.is_set("lan"), Some(public_name.0)).await?;
    Ok(Reply::Shown(html::devices::added(name, &added)))
}
