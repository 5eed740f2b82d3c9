//! Actions on the devices of the VPN, and on the password and the tokens for apps.

use super::Context;
use crate::form::{Fields, Reply};
use crate::html;
use crate::refusal::{Refusal, at, of_new_name};
use management::api;
use model::errdefs::Error;
use model::settings::{HostName, Value as _};
use model::{AccessRole, Hidden};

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
            Box::pin(context.page.access.set_routes_password(typed)).await?;
            Ok("The password for apps is set.".into())
        }
        "create-token" => {
            let creation =
                workflows::token::create(&context.engine, form.required("name")?, form.optional("app"));
            let token = Box::pin(creation).await.map_err(|error| match error.status() {
                404 => at("app")(error),
                _ => of_new_name(error),
            })?;
            Ok(Reply::Shown(html::tokens::created(&token)))
        }
        "revoke-token" => {
            Box::pin(workflows::token::revoke(&context.engine, form.required("name")?)).await?;
            Ok("The token is revoked.".into())
        }
        _ => Err(form.unknown().into()),
    }
}

async fn add(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let name = form.required("name")?;
    let invalid = || at("public-name")(Error::Invalid(format!("Enter {}.", HostName::ALLOWED)));
    let public_name = HostName::parse(form.required("public-name")?).ok_or_else(invalid)?;
    let options = workflows::device::Options {
        reaches_lan: form.is_set("lan"),
        keeps_own_dns: form.is_set("no-dns"),
    };
    let added = workflows::device::add(&context.engine, name, options, Some(public_name.0))
        .await
        .map_err(of_new_name)?;
    Ok(Reply::Shown(html::devices::added(name, &added)))
}
