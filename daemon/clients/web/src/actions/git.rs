//! Apps that follow a compose file in a Git repository.

use super::{Context, compose};
use crate::form::{Fields, Reply};
use crate::html;
use crate::place::link;
use crate::refusal::{Refusal, by_reason};
use apps::{Choices, Source};
use management::{GitRepository, GitSettings, api};
use model::errdefs::{Error, Reason};
use model::{AccessRole, Hidden};

/// The phrases of errors that concern another field than the URL.
const FIELDS: [(Reason, &str); 4] = [
    (Reason::UnknownBranch, "branch"),
    (Reason::InvalidPath, "path"),
    (Reason::LoginRefused, "token"),
    (Reason::InvalidRoot, "root"),
];

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    match form.act() {
        "save" => Ok(save(context, form.required("name")?, form).await?),
        "unfollow" => {
            let name = form.required("name")?;
            context.engine.call(api::unfollow_git(name)).await?;
            Ok(format!("{} no longer follows its repository.", context.names.title(name)).into())
        }
        _ => Box::pin(follow(context, form)).await,
    }
}

/// Shows the plan for the branch's newest commit. Once the user has agreed to that plan, applies it and follows the branch.
async fn follow(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, loader) = (&context.engine, &context.page.loader);
    let mut settings = GitSettings {
        repository: GitRepository {
            url: form.required("url")?.to_owned(),
            branch: form.text("branch").to_owned(),
            path: form.text("path").to_owned(),
            root: form.text("root").to_owned(),
        },
        token: form.optional("token").map(Hidden::new),
        is_automatic: form.is_set("automatic"),
        ..GitSettings::default()
    };
    settings.repository.split_browser_url();

    let mut answers = Source::default();
    compose::set_variables(&mut answers, form);
    let fetched = Box::pin(apps::git::fetch_with(
        engine,
        loader,
        form.text("name"),
        &settings,
        answers,
    ))
    .await
    .map_err(|error| by_reason(error, &FIELDS, Some("url")))?;
    let choices = Choices {
        based_on: fetched.based_on,
        keeps_volumes: compose::keeps_volumes(form),
        ..Choices::default()
    };
    let mut check = apps::check_with(engine, loader, &fetched.name, fetched.source, choices).await?;
    if !compose::starts(form) || !check.is_ready() || !compose::is_agreed(&check, form) {
        let current = compose::current(engine, &check.name).await?;
        return Ok(Reply::Shown(html::git::checked(
            &check,
            current.as_ref(),
            &fetched.warnings,
            form,
        )));
    }
    let version = compose::apply(engine, &mut check, form).await?;
    let applied = format!(
        "Version {version} of {} is applied",
        context.names.title(&check.name)
    );
    let followed = engine.call(api::follow_git(&check.name, &settings)).await;
    followed.map_err(|error| {
        Error::Unavailable(format!(
            "{applied}, but the app does not follow the repository yet: {error}. Apply again."
        ))
    })?;
    Ok(Reply::Go(
        format!("{applied}, and the app follows the repository."),
        link(&["apps", &check.name]),
    ))
}

pub(super) async fn save(context: &Context, name: &str, form: &Fields) -> Result<Reply, Error> {
    let followed = apps::status(&context.engine, name)
        .await?
        .and_then(|status| status.app.git);
    let followed = followed.ok_or_else(|| Error::NotFound(format!("{name} follows no repository.")))?;
    let settings = GitSettings {
        token: form.optional("token").map(Hidden::new),
        is_automatic: form.is_set("automatic"),
        ..followed.settings
    };
    context.engine.call(api::follow_git(name, &settings)).await?;
    Ok(format!("The Git settings of {} are saved.", context.names.title(name)).into())
}
