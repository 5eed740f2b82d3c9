//! Actions on backups.

use super::{Context, operation};
use crate::form::{Fields, Reply};
use crate::html;
use crate::place::link;
use crate::refusal::{Refusal, at, mistake, of_workflow};
use client::ApiClient;
use management::api;
use management::places::HoldRelease;
use management::{
    Backup, LostWish, OperationSpec, Rehearse, RepairFiles, RestoreNoticeKind, RestorePlan, RestoreSubject,
    RestoreWish, VolumeWish,
};
use model::errdefs::Error;
use model::{BackupPlace, Keep};
use serde_json::{Value, json};
use workflows::backup::disaster_recovery::{self, Choice};
use workflows::backup::{Settings, key, plan_restore, repository, schedule, snapshots};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(model::AccessRole::Admin)?;
    let client = &context.engine;
    let spec = match form.act() {
        "set-up" | "introduce" | "share" => return Box::pin(set_up(client, form)).await,
        "restore-cluster" => return Box::pin(restore_cluster(client, form)).await,
        "release" => {
            let wish = HoldRelease::PassedOver(vec![form.required("volume")?.to_owned()]);
            let released = workflows::backup::held::release(client, &wish).await;
            released.map_err(of_workflow)?;
            return Ok("Those backups now expire as all others do.".into());
        }
        "dismiss-loss" => {
            let wish = HoldRelease::Loss(form.required("volume")?.to_owned());
            let released = workflows::backup::held::release(client, &wish).await;
            released.map_err(of_workflow)?;
            return Ok("The backups from before the loss now expire as all others do.".into());
        }
        "dismiss-rotten" => {
            let wish = HoldRelease::Rotten(form.required("volume")?.to_owned());
            let released = workflows::backup::held::release(client, &wish).await;
            released.map_err(of_workflow)?;
            return Ok("Backups now save those files as they are.".into());
        }
        "repair" => OperationSpec::RepairFiles(RepairFiles::of(form.required("volume")?)),
        "end-second" => {
            let second = Settings::of(client, BackupPlace::Second)
                .await
                .map_err(of_workflow)?;
            second.remove(client).await.map_err(of_workflow)?;
            return Ok("No more backups go to the second place. Those that are there stay.".into());
        }
        "rehearse" => OperationSpec::Rehearse(Rehearse {
            app: form.required("volume")?.to_owned(),
            ..Rehearse::default()
        }),
        "schedule" => return schedule(client, form).await,
        "unschedule" => {
            schedule::set(client, None, None).await.map_err(of_workflow)?;
            return Ok("Nightly backups are off.".into());
        }
        "download" => {
            let (place, id) = super::files::chosen_snapshot(form.text("snapshot"));
            let (settings, path) = (
                Settings::of(client, place).await.map_err(of_workflow)?,
                form.raw("path"),
            );
            let request = snapshots::read_request(&settings, "file", (id, form.text("volume")), path);
            return Ok(context.download(path, api::backup_work(&request)));
        }
        "run" => return Box::pin(back_up(context, client, form)).await,
        "check" => OperationSpec::CheckBackups,
        "restore-app" | "restore-app-after-loss" | "restore-app-in-part" => {
            return Box::pin(restore_app(context, form)).await;
        }
        "repeat-restore" => return Box::pin(repeat_restore(context, form.required("app")?)).await,
        "restore-lost" | "restore-lost-in-part" => return Box::pin(restore_lost(context, form)).await,
        "restore" | "replace" | "replace-anyway" => return Box::pin(restore_volume(context, form)).await,
        _ => return Err(form.unknown().into()),
    };
    Ok(operation::start(context, spec).await?)
}

/// The leader's plan to restore the subject from the form's snapshot.
async fn plan_of_form(
    context: &Context,
    form: &Fields,
    subject: RestoreSubject,
) -> Result<RestorePlan, Refusal> {
    let (place, id) = super::files::chosen_snapshot(form.required("snapshot")?);
    let wish = RestoreWish {
        subject,
        snapshot: Some(id.to_owned()),
        place,
        without: form
            .below(html::app_data::SPARED)
            .map(|(name, _)| name.to_owned())
            .collect(),
    };
    Ok(plan_restore(&context.engine, &wish).await.map_err(of_workflow)?)
}

/// Starts the operations of a plan, and shows the last.
pub(super) async fn carry_out(context: &Context, plan: RestorePlan) -> Result<Reply, Error> {
    let mut reply = Reply::from("There is nothing to restore.");
    for spec in plan.operations {
        reply = operation::start(context, spec).await?;
    }
    Ok(reply)
}

async fn restore_app(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let subject = RestoreSubject::App(form.required("app")?.to_owned());
    let plan = plan_of_form(context, form, subject).await?;

    if let Some(app) = &plan.redeploy {
        return Err(Error::Conflict(format!(
            "{app} was removed: deploy it first, or run bramble restore --app {app}"
        ))
        .into());
    }

    if form.act() == "restore-app" {
        let names = &context.names;
        if plan.is_partial {
            let question = html::app_data::question(names, &plan, "restore-app-in-part");
            return Ok(Reply::Shown(question));
        }
        let is_doubtful = plan.has(RestoreNoticeKind::AfterLoss) || plan.has(RestoreNoticeKind::OtherSecrets);
        if is_doubtful || takes_files(&plan) {
            let question = html::app_data::loss_question(names, &plan.notices, "restore-app-after-loss");
            return Ok(Reply::Shown(question));
        }
    }
    Ok(carry_out(context, plan).await?)
}

/// True if the owner has yet to hear that files go, or that no undo is possible.
fn takes_files(plan: &RestorePlan) -> bool {
    plan.has(RestoreNoticeKind::FilesGo) || plan.has(RestoreNoticeKind::NoUndo)
}

async fn repeat_restore(context: &Context, app: &str) -> Result<Reply, Refusal> {
    // The button of a stale page must not discard the data of an app that runs again.
    let status = apps::status(&context.engine, app).await?;
    if status.is_none_or(|status| status.app.unfinished_restore.is_none()) {
        return Err(Error::Conflict(format!("{app} has no unfinished restore.")).into());
    }

    let wish = RestoreSubject::App(app.to_owned()).into();
    let plan = plan_restore(&context.engine, &wish).await.map_err(of_workflow)?;
    Ok(carry_out(context, plan).await?)
}

async fn restore_lost(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let subject = RestoreSubject::Lost(LostWish {
        volume: Some(form.required("volume")?.to_owned()),
        without: Vec::new(),
    });
    let plan = plan_of_form(context, form, subject).await?;

    let is_doubtful = plan.is_partial || plan.has(RestoreNoticeKind::Defect);
    if is_doubtful && form.act() == "restore-lost" {
        let names = &context.names;
        let question = html::app_data::question(names, &plan, "restore-lost-in-part");
        return Ok(Reply::Shown(question));
    }
    Ok(carry_out(context, plan).await?)
}

/// Starts a backup for each place, and shows the first.
pub(super) async fn back_up(context: &Context, client: &ApiClient, form: &Fields) -> Result<Reply, Refusal> {
    let backup = |place| {
        OperationSpec::Backup(Backup {
            volumes: form.optional("volume").into_iter().collect(),
            place,
            ..Backup::default()
        })
    };
    let reply = operation::start(context, backup(BackupPlace::First)).await?;
    if Settings::of(client, BackupPlace::Second).await.is_ok() {
        operation::start(context, backup(BackupPlace::Second)).await?;
    }
    Ok(reply)
}

async fn schedule(client: &ApiClient, form: &Fields) -> Result<Reply, Refusal> {
    let time = form.required("time")?;
    let keep = Keep {
        days: form.number("days", 1..=3650)?.into(),
        weeks: form.number("weeks", 0..=520)?.into(),
        months: form.number("months", 0..=1200)?.into(),
    };
    let set = schedule::set(client, Some((time, zone(form)?)), Some(keep)).await;
    set.map_err(|error| mistake(of_workflow(error), Some("time")))?;
    Ok(format!("Everything is backed up daily at {time}.").into())
}

fn zone(form: &Fields) -> Result<&str, Error> {
    let zone = form.text("zone");
    let known = model::Timestamp::UNIX_EPOCH.in_tz(zone);
    known
        .map(|_| zone)
        .map_err(|_| Error::Invalid(format!("\"{zone}\" is not a time zone.")))
}

/// The repository's location as restic writes it, and the server's credentials.
fn repository(form: &Fields) -> Result<(String, Value), Refusal> {
    if form.text("kind") == "share" {
        let share = form.required("share")?;
        let folder = form.text("place").trim_matches('/');
        return Ok((model::ShareLocation { share, folder }.to_string(), Value::Null));
    }

    let (kind, place) = (form.text("kind"), form.required("place")?);
    let remote = || {
        format!(
            "{kind}:{}",
            place.strip_prefix(&format!("{kind}:")).unwrap_or(place)
        )
    };
    Ok(match kind {
        "s3" => {
            let (id, secret) = (form.required("id")?, form.required("secret")?);
            (
                remote(),
                json!({ "AccessKey": id, "SecretKey": secret, "Region": "" }),
            )
        }
        "sftp" => (
            remote(),
            serde_json::from_str(form.raw("access")).unwrap_or_default(),
        ),
        "rest" => (
            with_login(&remote(), form.text("user"), form.raw("password")),
            Value::Null,
        ),
        // The sheet names the board with the folder.
        "folder" if !place.starts_with('/') && place.contains(":/") => (place.to_owned(), Value::Null),
        "folder" => (format!("{}:{place}", form.required("board")?), Value::Null),
        _ => (place.to_owned(), Value::Null),
    })
}

/// A REST server's login is part of its URL.
fn with_login(url: &str, user: &str, password: &str) -> String {
    match url.split_once("://").filter(|_| !user.is_empty()) {
        Some((scheme, rest)) => format!(
            "{scheme}://{}:{}@{rest}",
            model::percent_encoded(user),
            model::percent_encoded(password)
        ),
        None => url.to_owned(),
    }
}

/// Shows a server's refusal at the credential that the server has rejected. The codes are those of S3 and HTTP,
/// which the job's error quotes.
fn place_refusal(error: Error) -> Refusal {
    const CREDENTIALS: [(&str, &str); 5] = [
        ("SignatureDoesNotMatch", "secret"),
        // Garage's words, with the code AccessDenied.
        ("Invalid signature", "secret"),
        ("InvalidAccessKeyId", "id"),
        ("AccessDenied", "id"),
        ("401 Unauthorized", "password"),
    ];

    let text = error.to_string();
    match CREDENTIALS.into_iter().find(|(code, _)| text.contains(code)) {
        Some((_, field)) => at(field)(error),
        None => mistake(error, Some("place")),
    }
}

pub(super) async fn set_up(client: &ApiClient, form: &Fields) -> Result<Reply, Refusal> {
    let (repository, access) = repository(form)?;
    let refusal = |error| place_refusal(of_workflow(error));
    if form.act() == "introduce" {
        let known = repository::introduce(client, &repository)
            .await
            .map_err(refusal)?;
        return Ok(Reply::Shown(html::repository::introduction(
            &known.access,
            &known.fingerprint,
        )));
    }
    let zone = zone(form)?;
    let place = BackupPlace::of_secret(form.text("secret-name")).unwrap_or_default();
    let repository = located(client, form, &repository).await.map_err(refusal)?;
    let mut settings = repository::settings_for(client, place, repository)
        .await
        .map_err(refusal)?;
    settings.access = access;
    let opened = repository::open(client, &mut settings, || Ok(form.text("key").to_owned())).await;
    let opened = opened.map_err(refusal)?;
    let opened = opened.ok_or_else(|| {
        at("key")(Error::invalid(match form.is_set("key") {
            true => "This key does not open the backups at this place. Enter their key.",
            false => "This place already has backups. Enter their key.",
        }))
    })?;
    if let Some(listing) = opened.of_others.as_ref().filter(|_| form.act() != "share") {
        return Ok(Reply::Shown(html::repository::choice_of_cluster(
            &listing.snapshots,
            &settings.access,
            zone,
        )));
    }
    let cleared = Box::pin(repository::attach(client, &settings, &opened))
        .await
        .map_err(refusal)?;
    let (message, next) = match (opened.is_new, opened.is_on_system_disk) {
        (false, _) if cleared.is_some() => (
            "Backups are set up, with those that were there. All are kept until you save the schedule again.",
            link(&["backups"]),
        ),
        (false, _) => (
            "Backups are set up, with those that were there.",
            link(&["backups"]),
        ),
        (true, false) => ("Backups are set up.", link(&["backups", "key"])),
        (true, true) => (
            "Backups are set up, but on the board's own card: if the card fails, they are lost too.",
            link(&["backups", "key"]),
        ),
    };
    if form.is_set("nightly") {
        schedule::set_up(client, zone, &opened)
            .await
            .map_err(of_workflow)?;
    }
    Ok(Reply::Go(message.to_owned(), next))
}

/// An owner who enters a key means an existing repository, whose disk may be in another board now.
async fn located(client: &ApiClient, form: &Fields, repository: &str) -> anyhow::Result<String> {
    if form.optional("key").is_some()
        && let Ok(found) = Box::pin(disaster_recovery::find(client, repository)).await
    {
        return Ok(found);
    }
    disaster_recovery::locate(client, repository).await
}

/// The form has the repository, unless that is the cluster's place already.
async fn restore_cluster(client: &ApiClient, form: &Fields) -> Result<Reply, Refusal> {
    let typed = form.optional("kind").map(|_| repository(form)).transpose()?;
    let planned = async {
        let settings = match typed {
            Some((location, access)) => {
                let mut settings = Settings::new(
                    disaster_recovery::find(client, &location).await?,
                    key::typed(form.text("key")),
                );
                settings.access = access;
                settings
            }
            None => Settings::read(client).await?,
        };
        let listing = snapshots::list(client, &settings).await?;
        let id = form
            .optional("state")
            .unwrap_or_else(|| form.text("confirmed").to_owned());
        let state = disaster_recovery::choose(&listing.snapshots, Some(&id))?;
        let choice = Choice {
            state,
            is_default: false,
            without: &[],
            start_over: false,
        };
        let request = disaster_recovery::request(client, &settings, choice, listing.cluster.as_ref()).await?;
        anyhow::Ok((disaster_recovery::plan(client, &request).await?, request))
    };
    let (plan, request) = Box::pin(planned).await.map_err(of_workflow)?;
    if plan.needs_consent && !plan.notes.is_empty() && form.text("confirmed") != request.snapshot {
        return Ok(Reply::Shown(html::repository::plan_of_restore(
            &plan.notes,
            &request,
        )));
    }
    let id = disaster_recovery::begin(client, &request)
        .await
        .map_err(of_workflow)?;
    let message = match plan.replaces_store {
        true => {
            "The cluster is coming back. This board restarts its service first, and you may have to sign in with the old cluster's password."
        }
        false => "This cluster is running already. Only what is missing comes back.",
    };
    Ok(Reply::Go(
        message.to_owned(),
        link(&["activity", "operation", id.as_str()]),
    ))
}

async fn restore_volume(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let volume = form.required("volume")?;
    let replace = form.act() != "restore";
    let name = if replace { volume } else { form.required("name")? };
    model::check_data_name(name)
        .map_err(Error::Invalid)
        .map_err(at("name"))?;

    let subject = RestoreSubject::Volume(VolumeWish {
        volume: volume.to_owned(),
        new_name: Some(name.to_owned()),
        replace,
        board: form.optional("board"),
        ..VolumeWish::default()
    });
    let plan = plan_of_form(context, form, subject).await?;

    if form.act() == "replace" && takes_files(&plan) {
        let question = html::app_data::loss_question(&context.names, &plan.notices, "replace-anyway");
        return Ok(Reply::Shown(question));
    }
    Ok(carry_out(context, plan).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_login_is_shown_at_its_field() {
        for (text, field) in [
            ("no match (SignatureDoesNotMatch)", "secret"),
            ("rejected (AccessDenied: Forbidden: Invalid signature)", "secret"),
            ("unknown (InvalidAccessKeyId)", "id"),
            ("401 Unauthorized; check the name", "password"),
            ("no bucket b (NoSuchBucket)", "place"),
        ] {
            assert_eq!(place_refusal(Error::invalid(text)).field, Some(field), "{text}");
        }
    }

    #[test]
    fn a_place_is_taken_with_or_without_its_prefix() {
        for (form, expected) in [
            ("kind=share&share=nas&place=/pi/", "share:nas/pi"),
            ("kind=sftp&place=me@nas:/b", "sftp:me@nas:/b"),
            ("kind=rest&place=rest:http://nas/", "rest:http://nas/"),
            ("kind=folder&board=home-2&place=/mnt/b", "home-2:/mnt/b"),
        ] {
            assert_eq!(repository(&Fields::parse(form.as_bytes())).unwrap().0, expected);
        }
    }
}
