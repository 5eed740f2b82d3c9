//! Actions on the UPS.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, by_reason};
use management::api;
use model::errdefs::Reason;
use model::ups::{UpsLogin, UpsRequest};
use model::{AccessRole, Hidden};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let engine = &context.engine;
    let reply = match form.act() {
        "set" => {
            let password = Hidden::new(form.raw("secret").to_owned());
            let request = UpsRequest {
                address: form.required("address")?.to_owned(),
                login: form.optional("user").map(|user| UpsLogin { user, password }),
            };
            let saved = engine.call(api::set_ups(&request)).await;
            saved.map_err(|error| by_reason(error, &[(Reason::LoginRefused, "secret")], Some("address")))?;
            "The boards watch the UPS."
        }
        "resume" => {
            engine.call(api::resume_after_outage()).await?;
            "The apps start, unless the UPS says that it is still on a low battery."
        }
        "remove" => {
            engine.call(api::remove_ups()).await?;
            "The cluster watches no UPS any more."
        }
        _ => return Err(form.unknown().into()),
    };
    Ok(reply.to_owned().into())
}
