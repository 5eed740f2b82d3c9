//! Actions on boards.

use super::{Context, new_board, path};
use crate::form::{Fields, Reply};
use crate::object::change;
use crate::place::link;
use crate::refusal::Refusal;
use crate::removal;
use axum::http::Method;
use httpd::Engine;
use model::errdefs::Error;
use model::{Availability, NodeSpec, TAKEOVER_ROUTE};

pub(super) async fn on_board(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, path) = (&context.engine, path("nodes", id)?);
    let message = match form.act() {
        act @ ("blink" | "restart") => {
            engine
                .ask(Method::POST, &format!("/bramble{path}/{act}"), None)
                .await?;
            match act {
                "blink" => "Its light blinks for 30 seconds.",
                _ => "The board is restarting. Meanwhile, its services run on other boards if possible.",
            }
        }
        "remove" => return Ok(Reply::Go(removal::board(engine, &path).await?, link(&["boards"]))),
        "drain" => {
            set_availability(engine, &path, Availability::Drain).await?;
            "The board's services are moving to other boards. Services that can only run here wait until the board is active again."
        }
        "activate" => {
            set_availability(engine, &path, Availability::Active).await?;
            "The board accepts services again."
        }
        _ => return Err(form.unknown().into()),
    };
    Ok(message.into())
}

async fn set_availability(engine: &Engine, path: &str, availability: Availability) -> Result<(), Error> {
    let set = |spec: &mut NodeSpec| {
        spec.availability = availability;
        Ok(())
    };
    change(engine, path, set).await.map(drop)
}

pub(super) async fn on_cluster(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    match form.act() {
        "join-key" | "card" => new_board::download(context, form).await,
        "take-over" => {
            let path = format!("{TAKEOVER_ROUTE}?accept-outdated={}", form.is_set("outdated"));
            context.engine.ask(Method::POST, &path, None).await?;
            Ok(Reply::Go(
                "This board manages the cluster now.".to_owned(),
                link(&["boards"]),
            ))
        }
        _ => Err(form.unknown().into()),
    }
}
