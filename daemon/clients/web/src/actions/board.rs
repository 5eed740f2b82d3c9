//! Actions on boards.

use super::{Context, new_board, operation, path};
use crate::form::{Fields, Reply};
use crate::place::link;
use crate::refusal::{Refusal, at, by_reason, of_workflow};
use crate::removal;
use client::ApiClient;
use management::{BoardAction, OperationSpec, api};
use model::errdefs::{Error, Reason};
use model::settings::{TIME_ZONE, TimeZoneName, Value as _};
use model::{AccessRole, Availability, ClusterSpec, Hidden, Node, NodeSpec, Protocol, WifiSettings};
use workflows::shutdown::Shutdown;

pub(super) async fn on_board(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, path) = (&context.engine, path("nodes", id)?);
    let message = match form.act() {
        "blink" => {
            engine.call(api::blink(id)).await?;
            "Its light blinks for 30 seconds."
        }
        "restart" if !has_operations(engine, &path).await => {
            engine.call(api::restart(id)).await?;
            "The board is restarting. Meanwhile, its services run on other boards if possible."
        }
        "repair" => {
            engine.call(api::repair_board(id)).await?;
            "The board is repaired, and fetches its images again."
        }
        "restart" => return Ok(operation::start(context, BoardAction::Restart.on(&id.into())).await?),
        "switch-off" => return Ok(operation::start(context, BoardAction::SwitchOff.on(&id.into())).await?),
        "rename" => {
            let spec = BoardAction::Rename(form.required("name")?.to_owned()).on(&id.into());
            return operation::start(context, spec).await.map_err(at("name"));
        }
        "move-system" => {
            let disk = management::SystemDisk {
                device: form.required("device")?.to_owned(),
                consent: form.text("consent").to_owned(),
            };
            return Ok(operation::start(context, BoardAction::MoveSystem(disk).on(&id.into())).await?);
        }
        "leave" => {
            let spec = serde_json::from_str(form.raw("operation")).ok();
            let spec = spec
                .filter(|spec| matches!(spec, OperationSpec::Board(change) if change.node.as_str() == id));
            let spec = spec.ok_or_else(|| Error::invalid("The plan is missing. Load the page again."))?;
            return Ok(operation::start(context, spec).await?);
        }
        "reset" => {
            engine.call(api::reset_board(id)).await?;
            let message = "The board is being reset. It then joins as a board with a new card.";
            return Ok(Reply::Go(message.to_owned(), link(&["boards"])));
        }
        "wifi" => {
            let wifi = WifiSettings {
                ssid: form.required("ssid")?.to_owned(),
                passphrase: form
                    .is_set("passphrase")
                    .then(|| Hidden::new(form.raw("passphrase").to_owned())),
                country: form.optional("country"),
            };
            engine.call(api::set_wifi(id, &wifi)).await.map_err(|error| {
                by_reason(
                    error,
                    &[(Reason::InvalidCountry, "country"), (Reason::InvalidName, "ssid")],
                    Some("passphrase"),
                )
            })?;
            "The network is on the board's card. The board uses it from its next restart."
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

/// True if the leader can restart this board by an operation: the board runs the image, and no board has an older release.
async fn has_operations(engine: &ApiClient, path: &str) -> bool {
    let runs_image = engine.get::<Node>(path).await.is_ok_and(|node| node.runs_image());
    let is_current = |node: &Node| node.protocol() >= Protocol::V5 && !node.description.is_on_trial();
    runs_image
        && engine
            .get::<Vec<Node>>("/nodes")
            .await
            .is_ok_and(|nodes| nodes.iter().all(is_current))
}

async fn set_availability(engine: &ApiClient, path: &str, availability: Availability) -> Result<(), Error> {
    engine
        .change(path, |spec: &mut NodeSpec| spec.availability = availability)
        .await
}

pub(super) async fn on_cluster(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    match form.act() {
        "join-key" | "card" => new_board::download(context, form).await,
        "adopt" => new_board::adopt(context, form).await,
        "blink-code" => new_board::blink_code(context, form).await,
        act if act.starts_with("settings-") => super::board_settings::act(context, form).await,
        "shut-down" => shut_down(context).await,
        "cluster-name" => super::settings::rename_cluster(context, form).await,
        "time-zone" => {
            let invalid = || at("zone")(Error::invalid("Enter a time zone such as Europe/Berlin."));
            let zone = form
                .optional("zone")
                .map(|zone| TimeZoneName::parse(&zone).ok_or_else(invalid))
                .transpose()?;
            context
                .engine
                .change("/swarm", |spec: &mut ClusterSpec| {
                    TIME_ZONE.set(spec, zone.clone())
                })
                .await?;
            Ok("The time zone is saved.".into())
        }
        "set-clock" => {
            context.engine.call(api::set_clock(form.text("now"))).await?;
            Ok("The clock is set. The other boards follow within seconds.".into())
        }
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

async fn shut_down(context: &Context) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let shutdown = Shutdown::of(context.engine.get("/nodes").await?).map_err(of_workflow)?;
    let answers = shutdown.perform(&context.engine).await.into_iter();
    let failures: Vec<String> = answers
        .filter_map(|(board, answer)| Some(format!("{board} stays on: {}", answer.err()?)))
        .collect();
    if !failures.is_empty() {
        return Err(Error::Conflict(failures.join("; ")).into());
    }
    let notes: String = shutdown.notes.iter().map(|note| format!(" {note}.")).collect();
    Ok(format!(
        "The boards are shutting down. Unplug them when their green lights have stopped blinking.{notes}"
    )
    .into())
}
