//! Actions on app stores. The list of stores shows the progress and the outcome of a fetch.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, by_reason};
use management::api;
use management::catalog::StoreSpec;
use model::errdefs::Reason;
use model::{AccessRole, Hidden};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let name = form.required("name")?;
    let (call, outcome) = match form.act() {
        "add" => {
            let spec = StoreSpec {
                url: form.text("url").to_owned(),
                token: form.optional("token").map(Hidden::new),
            };
            (
                api::set_store(name, &spec),
                "is added. Its apps appear once it is fetched",
            )
        }
        "refresh" => (api::refresh_store(name), "is being fetched"),
        "remove" => (
            api::remove_store(name),
            "is removed. Its installed apps keep running",
        ),
        _ => return Err(form.unknown().into()),
    };
    let fields = [
        (Reason::InvalidName, "name"),
        (Reason::InvalidSecret, "token"),
        (Reason::InvalidUrl, "url"),
    ];
    let answer = context.engine.call(call).await;
    answer.map_err(|error| by_reason(error, &fields, None))?;
    Ok(format!("The store {name} {outcome}.").into())
}
