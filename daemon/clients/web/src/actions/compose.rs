//! Apps from compose files: the page's forms as requests to the crate `apps`.

use super::Context;
use crate::consent;
use crate::form::{Fields, Reply};
use crate::html;
use crate::names::Names;
use crate::place::link;
use crate::refusal::Refusal;
use apps::{Check, Choices, Content, File, Source, Value, ready};
use client::ApiClient;
use model::errdefs::Error;
use model::{AccessRole, Hidden};

/// Enough for the largest source. Editing a source and showing its fields take quadratic time.
const MAX_FIELDS: usize = 2500;
/// The prefix of the fields with variables.
pub(crate) const VARIABLE: &str = "variable:";
/// The prefix of the fields that say that a variable's empty text is its value.
pub(crate) const EMPTY: &str = "empty:";
/// The prefix of the fields that keep a variable secret, though neither its name nor its text looks so.
pub(crate) const SECRET: &str = "secret:";
/// The prefix of the fields with the files that a compose file names.
pub(crate) const FILE: &str = "file:";
/// The prefix of the check boxes that declare such a path a folder.
pub(crate) const FOLDER: &str = "folder:";
/// The prefix of the check boxes that turn profiles on.
pub(crate) const PROFILE: &str = "profile:";
/// The field with the fingerprint of the plan that the user has seen.
pub(crate) const PLAN: &str = "plan";
/// The action, and then the field, that keeps existing volumes in place of new ones.
pub(crate) const KEEP: &str = "keep";
/// The field of a form that gives an app its newer file.
pub(crate) const UPGRADE: &str = "upgrade";
/// The action that applies a plan without a backup.
pub(crate) const START_UNSAVED: &str = "start-unsaved";

/// Shows the plan of a file or a ready app, or applies it if the action is `start`.
pub(super) async fn submit(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Deploy)?;
    if form.below("").nth(MAX_FIELDS).is_some() {
        return Err(Error::invalid("The form has more variables and files than an app can have.").into());
    }
    if form.is_set(UPGRADE) {
        return Box::pin(super::upgrade::submit(context, form)).await;
    }
    let api = context.engine.clone();
    if let Some(id) = form.optional("ready") {
        let missing = || Error::NotFound(format!("The catalog has no app {id}."));
        let ready = ready::lookup(&api, &id).await?.ok_or_else(missing)?;
        return Box::pin(install(context, &api, &ready, form)).await;
    }
    let mut source = Source::default();
    if let Ok(number) = form.text("version").parse::<u32>() {
        let versions = apps::versions(&api, form.text("name")).await?;
        let base = versions.into_iter().find(|version| version.number == number);
        let missing = || {
            Error::NotFound(format!(
                "The cluster no longer has version {number}: open the app's file again."
            ))
        };
        source = base.ok_or_else(missing)?.source;
    }
    // Without a file, the form goes back to a version as it was.
    if form.has("file") {
        edit(&mut source, form);
    }
    let choices = Choices {
        goes_back_to: form.text("version").parse().ok().filter(|_| !form.has("file")),
        based_on: form.text("version").parse().ok(),
        keeps_volumes: keeps_volumes(form),
        ..Choices::default()
    };
    let mut check = apps::check_with(&api, &context.page.loader, form.text("name"), source, choices).await?;
    if !starts(form) || !check.is_ready() || !is_agreed(&check, form) {
        let current = current(&api, &check.name).await?;
        return Ok(Reply::Shown(html::file::checked(&check, current.as_ref(), form)));
    }
    let version = apply(&api, &mut check, form).await?;
    let next = match check.is_update() {
        true => "The old images run until the update is ready, and return if the new ones fail.",
        false => "Pulling images may take a few minutes.",
    };
    let title = context.names.title(&check.name);
    let mut sentences = vec![format!("Version {version} of {title} is applied. {next}")];
    // A script has seen no plan.
    sentences.extend(risks(&check).into_iter().filter(|_| !form.has(PLAN)));
    Ok(Reply::Go(sentences.join(" "), link(&["apps", &check.name])))
}

pub(super) async fn apply(api: &ApiClient, check: &mut Check, form: &Fields) -> Result<u32, Error> {
    if form.act() == START_UNSAVED {
        check.skip_backup();
    }
    Box::pin(apps::apply(api, check)).await
}

fn risks(check: &Check) -> Vec<String> {
    let names = Names::of_plan(check);
    check.risks().map(|risk| names.say(&risk.notice())).collect()
}

pub(crate) fn starts(form: &Fields) -> bool {
    ["start", START_UNSAVED].contains(&form.act())
}

pub(crate) fn keeps_volumes(form: &Fields) -> bool {
    form.act() == KEEP || form.is_set(KEEP)
}

/// True if the user has seen this very plan. A script may start a plan unseen, unless it has questions or removes a service.
pub(super) fn is_agreed(check: &Check, form: &Fields) -> bool {
    check.is_agreed(form.has(PLAN).then(|| form.text(PLAN)))
}

/// The source of an app's current version.
pub(super) async fn current(api: &ApiClient, name: &str) -> Result<Option<Source>, Error> {
    Ok(apps::current_version(api, name)
        .await?
        .map(|version| version.source))
}

/// Removes an app, or forgets the files of a removed app.
pub(super) async fn remove(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Deploy)?;
    let (api, name) = (context.engine.clone(), form.required("name")?);
    let title = context.names.title(name);
    match form.act() {
        "remove" => {
            let message = match &apps::remove(&api, name, &[]).await?[..] {
                [] => format!("{title} is removed."),
                volumes => format!(
                    "{title} is removed. Its volumes stay in Storage: {}.",
                    context.names.say(&model::Notice::volumes(volumes))
                ),
            };
            Ok(Reply::Go(message, link(&["apps"])))
        }
        "list-volumes" | "remove-with-volumes" => {
            context.require(AccessRole::Admin)?;
            let volumes = Box::pin(apps::volumes_of(&api, name)).await?;
            // Only volumes that the user has seen are deleted.
            if form.act() == "list-volumes" || form.text("volumes") != volumes.own.join(" ") {
                let outlook =
                    workflows::undo::outlook(&api, model::IntendedAction::Removal, &volumes.own).await?;
                return Ok(Reply::Shown(html::removal::question(
                    &context.names,
                    name,
                    &volumes,
                    &outlook,
                )));
            }
            Box::pin(apps::remove(&api, name, &volumes.own)).await?;
            Ok(Reply::Go(
                format!("{title} is removed, and its own volumes are deleted."),
                link(&["apps"]),
            ))
        }
        "forget" => {
            apps::forget(&api, name).await?;
            Ok(format!("The files and secrets of {title} are deleted.").into())
        }
        _ => Err(form.unknown().into()),
    }
}

/// An empty field keeps a secret, which the form never shows.
pub(super) fn set_variables(source: &mut Source, form: &Fields) {
    for (name, text) in form.below(VARIABLE) {
        let is_kept = matches!(source.variables.get(name), Some(Value::Kept(_)));
        let is = |prefix: &str| form.is_set(&format!("{prefix}{name}"));
        let value = match text {
            "" if is_kept => continue,
            "" if !is(EMPTY) => {
                source.variables.remove(name);
                continue;
            }
            _ if is_kept || is(SECRET) => Value::Secret(Hidden::new(text.to_owned())),
            _ => Value::guess(name, text.to_owned()),
        };
        source.variables.insert(name.to_owned(), value);
    }
}

/// Changes a source as the form says.
fn edit(source: &mut Source, form: &Fields) {
    form.raw("file").clone_into(&mut source.file);
    set_variables(source, form);
    for (path, text) in form.below(FILE) {
        if text.is_empty() {
            // A file that was emptied is removed. The field of a secret is always empty.
            source
                .files
                .retain(|known, file| known != path || file.text().is_none_or(str::is_empty));
            continue;
        }
        let mut file = File::new(text.replace("\r\n", "\n"));
        if let Some(old) = source.files.get(path) {
            file.executable |= old.executable;
            if let (Content::Kept(_), Content::Plain(bytes)) = (&old.content, &file.content) {
                file.content = Content::Secret(Hidden::new(bytes.clone()));
            }
        }
        source.files.insert(path.to_owned(), file);
    }
    // After the files: an empty field for `.env` would remove it again.
    if form.is_set("env") {
        source.files.insert(".env".to_owned(), File::new(form.raw("env")));
    }
    let ticked = |prefix| form.below(prefix).map(|(name, _)| name.to_owned()).collect();
    (source.folders, source.profiles) = (ticked(FOLDER), ticked(PROFILE));
}

async fn install(
    context: &Context,
    api: &ApiClient,
    ready: &ready::Ready,
    form: &Fields,
) -> Result<Reply, Refusal> {
    let answer = |field: &ready::Field| (field.name.clone(), form.raw(&field.name).to_owned());
    let installed = apps::current_version(api, &ready.name).await?;
    let (number, previous) = installed.map(|version| (version.number, version.source)).unzip();
    let filled = match ready.fill(&ready.fields.iter().map(answer).collect(), previous.as_ref()) {
        Ok(filled) => filled,
        Err(problems) => return Ok(Reply::Shown(html::file::problems(&problems, ""))),
    };
    let choices = Choices {
        based_on: number.filter(|_| !ready.is_unedited(&filled.source)),
        ..Choices::default()
    };
    let (loader, source) = (&context.page.loader, filled.source.clone());
    let mut check = apps::check_with(api, loader, &ready.name, source, choices).await?;
    check.refuse_abandoning_data();
    if !check.is_ready() {
        return Ok(Reply::Shown(html::file::problems(&check.problems, "")));
    }
    let stops_scripts = check.questions().next().is_some();
    if let Some(question) = consent::ask(&risks(&check), stops_scripts, form.agreed()) {
        return Ok(question);
    }
    // Nothing may fail after the deployment, or the generated passwords would never be shown.
    let host = ready::host_name(api).await?;
    apps::apply(api, &check).await?;
    Ok(Reply::Shown(html::add::installed(
        ready,
        &filled,
        &host,
        &check.problems,
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_field_keeps_a_secret_and_unsets_any_other_variable() {
        let mut source = Source::default();
        for name in ["KEPT", "CHANGED"] {
            source
                .variables
                .insert(name.to_owned(), Value::Kept("s".to_owned()));
        }
        source
            .variables
            .insert("TZ".to_owned(), Value::Plain("UTC".to_owned()));
        let form = "variable:KEPT=&variable:CHANGED=x&variable:TZ=&variable:DB_PASSWORD=y&profile:debug=on";
        edit(&mut source, &Fields::parse(form.as_bytes()));
        let get = |name: &str| source.variables.get(name);
        assert!(matches!(get("KEPT"), Some(Value::Kept(_))) && get("TZ").is_none());
        for name in ["CHANGED", "DB_PASSWORD"] {
            assert!(matches!(get(name), Some(Value::Secret(_))), "{name}");
        }
        assert!(source.profiles.contains("debug"));
    }

    #[test]
    fn a_pasted_env_file_wins_over_its_empty_field() {
        let mut source = Source::default();
        edit(&mut source, &Fields::parse(b"file:.env=&env=COLOUR%3Dpurple"));
        assert_eq!(source.files[".env"].text(), Some("COLOUR=purple"));
    }

    #[test]
    fn an_emptied_file_is_removed_unless_it_is_secret() {
        let secret = File {
            content: Content::Kept("s".to_owned()),
            executable: false,
            private_to: None,
        };
        let mut source = Source {
            files: [
                ("a.conf".to_owned(), File::new("old")),
                ("key".to_owned(), secret),
            ]
            .into(),
            ..Source::default()
        };
        edit(&mut source, &Fields::parse(b"file:a.conf=&file:key="));
        assert_eq!(source.files.keys().collect::<Vec<_>>(), ["key"]);
    }
}
