//! Actions on boards.

use super::{Context, new_board, path};
use crate::form::{Fields, Reply};
use crate::place::link;
use crate::refusal::Refusal;
use crate::removal;
use client::ApiClient;
use model::api;
use model::errdefs::Error;
use model::{Availability, NodeSpec};

pub(super) async fn on_board(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, path) = (&context.engine, path("nodes", id)?);
    let message = match form.act() {
        "blink" => {
            engine.call(api::blink(id)).await?;
            "Its light blinks for 30 seconds."
        }
        "restart" => {
            engine.call(api::restart(id)).await?;
            "The board is restarting. Meanwhile, its services run on other boards if possible."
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

async fn set_availability(engine: &ApiClient, path: &str, availability: Availability) -> Result<(), Error> {
    engine
        .change(path, |spec: &mut NodeSpec| spec.availability = availability)
        .await
}

pub(super) async fn on_cluster(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    match form.act() {
        "join-key" | "card" => new_board::download(context, form).await,
        "take-over" => {
            context
                .engine
                .call(api::take_over(false, form.is_set("outdated")))
                .await?;
            Ok(Reply::Go(
                "This board manages the cluster now.".to_owned(),
                link(&["boards"]),
            ))
        }
        _ => Err(form.unknown().into()),
    }
}
