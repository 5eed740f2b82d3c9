//! Actions on app stores. The list of stores shows the progress and the outcome of a fetch.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, by_phrase};
use management::api;
use management::catalog::StoreSpec;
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
        ("invalid name", "name"),
        ("invalid token", "token"),
        ("URL", "url"),
    ];
    let answer = context.engine.call(call).await;
    answer.map_err(|error| by_phrase(error, &fields, None))?;
    Ok(format!("The store {name} {outcome}.").into())
}
