//! An app's compose file: its editor, the result of a check, and its versions.

use super::difference;
use super::forms::{Target, check_box, input};
use super::parts::{self, fold};
use crate::actions::compose::{
    EMPTY, FILE, FOLDER, KEEP, PLAN, PROFILE, SECRET, START_UNSAVED, VARIABLE, keeps_volumes, starts,
};
use crate::boards::Level;
use crate::form::Fields;
use crate::lookups::Query;
use crate::names::Names;
use crate::view::View;
use apps::{Action, Check, Content, Field, Outcome, Problem, Severity, Source, Value, Version};
use maud::{Html, html};

const NO_FILE: &str = "The cluster does not have this app's file, because the docker command has deployed it. Paste the file to keep and edit it here.";
const KEPT: &str = "Kept as a secret. Leave it empty to keep it.";

pub(super) fn tab(view: &View<'_>, name: &str) -> Html {
    html! {
        @match view.get::<Vec<Version>>(Query::Versions(name.to_owned())) {
            Ok(versions) => {
                @if versions.is_empty() { p.note.calm { (NO_FILE) } }
                (editor(Some(name), Version::current(&versions)))
            }
            Err(note) => (note),
        }
    }
}

/// The editor of a new app, or of the app with this name. The browser never redraws it, so it stays with the version that was opened.
pub(super) fn editor(name: Option<&str>, version: Option<&Version>) -> Html {
    let empty = Source::default();
    let source = version.map_or(&empty, |version| &version.source);
    html! {
        form.fields.wide #editor method="post" action="/stack" data-own {
            @match name {
                Some(name) => { input type="hidden" name="name" value=(name); }
                None => (input("Name", "name").example("the file's own name")),
            }
            @if let Some(version) = version { input type="hidden" name="version" value=(version.number); }
            div.title {
                label for="file" { "Compose file" @if let Some(version) = version { ", version " (version.number) } }
                label.button { "Choose files" input.unseen type="file" multiple; }
            }
            div.editor {
                div aria-hidden="true" {}
                textarea #file name="file" wrap="off" spellcheck="false" autocapitalize="none" autocomplete="off" required
                    placeholder="Paste a compose file, or drop it here with its .env" { "\n" (source.file) }
            }
            div data-result { (inputs(source, None, &Fields::default())) }
            button.first name="act" value="check" { "Check" }
        }
    }
}

/// The fields for a source's variables, files and profiles, and for those that a check has found missing. `form` has the typed secrets.
fn inputs(source: &Source, check: Option<&Check>, form: &Fields) -> Html {
    let mut variables: Vec<&str> = check
        .iter()
        .flat_map(|check| &check.variables)
        .map(|one| one.name.as_str())
        .collect();
    let mut files: Vec<&str> = check
        .iter()
        .flat_map(|check| &check.files)
        .map(|one| one.path.as_str())
        .collect();
    let mut profiles: Vec<&str> = check
        .iter()
        .flat_map(|check| &check.profiles)
        .map(String::as_str)
        .collect();
    let add = |all: &mut Vec<_>, name| {
        if !all.contains(&name) {
            all.push(name);
        }
    };
    source
        .variables
        .keys()
        .for_each(|name| add(&mut variables, name.as_str()));
    source
        .files
        .keys()
        .chain(&source.folders)
        .for_each(|path| add(&mut files, path.as_str()));
    source
        .profiles
        .iter()
        .for_each(|name| add(&mut profiles, name.as_str()));
    html! {
        @if !variables.is_empty() {
            fieldset.grid { legend { "Variables" } @for name in variables { (variable(source, check, form, name)) } }
        }
        @if !files.is_empty() {
            fieldset { legend { "Files beside it" } @for path in files { (named_file(source, check, form, path)) } }
        }
        @if !profiles.is_empty() {
            fieldset { legend { "Profiles" } @for name in profiles { (check_box(name, &format!("{PROFILE}{name}"), source.profiles.contains(name))) } }
        }
        (fold("env", "Paste a .env file …", html! { (input("Its variables become fields at the next check", "env").kind("lines")) }))
    }
}

pub(super) fn variable(source: &Source, check: Option<&Check>, form: &Fields, name: &str) -> Html {
    let found = check.and_then(|check| check.variables.iter().find(|one| one.name == name));
    let key = format!("{VARIABLE}{name}");
    let field = input(name, &key).example(found.and_then(|one| one.default.as_deref()).unwrap_or_default());
    let value = source.variables.get(name);
    let is_empty = matches!(value, Some(Value::Plain(text)) if text.is_empty());
    let is_unset_secret = found.map_or(is_empty && apps::is_secret_name(name), |one| {
        one.secret && !one.is_set
    });
    let may_stay_empty = found.is_none_or(|one| !one.required && one.default.is_none());
    let field = match value {
        _ if is_unset_secret => field.kind("password"),
        Some(Value::Plain(text)) if text.contains('\n') => field.kind("lines").value(text),
        Some(Value::Plain(text)) => field.value(text),
        // A field for passwords would drop the line breaks.
        Some(Value::Secret(text)) if text.reveal().contains('\n') => field.kind("lines").value(text.reveal()),
        Some(Value::Secret(text)) => field.kind("password").value(text.reveal()),
        Some(Value::Kept(_)) => field.kind("password").value(form.raw(&key)).hint(KEPT),
        None => field,
    };
    html! {
        div {
            (field)
            @if is_unset_secret && may_stay_empty {
                (check_box(&format!("Leave {name} empty"), &format!("{EMPTY}{name}"), is_empty))
            } @else if is_empty {
                input type="hidden" name={ (EMPTY) (name) } value="on";
            } @else if let Some(Value::Secret(_)) = value {
                input type="hidden" name={ (SECRET) (name) } value="on";
            }
        }
    }
}

fn named_file(source: &Source, check: Option<&Check>, form: &Fields, path: &str) -> Html {
    let key = format!("{FILE}{path}");
    let field = input(path, &key).kind("lines");
    let bytes = match source.files.get(path).map(|file| &file.content) {
        Some(Content::Plain(bytes)) => bytes.as_slice(),
        Some(Content::Secret(bytes)) => bytes.reveal().as_slice(),
        Some(Content::Kept(_)) => return html! { (field.value(form.raw(&key)).hint(KEPT)) },
        None => &[],
    };
    let is_folder = source.folders.contains(path);
    let may_be_folder = check.is_some_and(|check| {
        check
            .files
            .iter()
            .any(|one| one.path == path && one.may_be_folder)
    });
    html! {
        @match std::str::from_utf8(bytes) {
            Ok(_) if is_folder => {}
            Ok(text) => (field.value(text)),
            Err(_) => { p { (path) span.quiet { " is not text, and stays as it is." } } }
        }
        @if is_folder || may_be_folder { (check_box(&format!("{path} is a folder"), &format!("{FOLDER}{path}"), is_folder)) }
    }
}

/// Errors, warnings and notes. The browser moves each to its field. `prefix`: that of the fields with variables.
pub(crate) fn problems(problems: &[Problem], prefix: &str) -> Html {
    html! {
        @for problem in problems {
            @let field = match &problem.field {
                Field::Name => "name".to_owned(),
                Field::File | Field::EmptyFolder(_) => "file".to_owned(),
                Field::Variable(name) => format!("{prefix}{name}"),
                Field::NamedFile(path) => format!("{FILE}{path}"),
            };
            @let class = match problem.severity {
                Severity::Error | Severity::Question => "note bad",
                Severity::Caution | Severity::Warning => "note",
                Severity::Note => "note calm",
            };
            p class=(class) data-field=[(problem.severity == Severity::Error).then_some(field)] data-line=[problem.line.filter(|_| problem.field == Field::File)] {
                @if let Some(line) = problem.line { "Line " (line) ": " }
                (problem.text)
            }
        }
    }
}

/// The problems of a check, with its risks in the owner's words. The other problems quote the file.
pub(super) fn findings(check: &Check) -> Html {
    let (names, mut all) = (Names::of_plan(check), check.problems.clone());
    for problem in &mut all {
        if matches!(problem.severity, Severity::Question | Severity::Caution) {
            problem.text = names.say(&problem.notice());
            problem.mentions.clear();
        }
    }
    problems(&all, VARIABLE)
}

/// The result of a check. `current`: the source of the app's current version.
pub(crate) fn checked(check: &Check, current: Option<&Source>, form: &Fields) -> Html {
    html! {
        @if form.has("file") { (inputs(&check.source, Some(check), form)) }
        div data-plan {
            @if starts(form) && check.is_ready() { p.note { "Nothing was applied, as you had not seen this plan. Read it, and apply again." } }
            (findings(check))
            @if check.is_ready() {
                @if !form.has("file") { h2 { "If you go back" } }
                (changes(check, current))
                @if keeps_volumes(form) { input type="hidden" name=(KEEP) value="on"; }
                (buttons(check, current.is_some()))
            }
        }
    }
}

/// The differences from the current source, the plan, and the field that ties a consent to this plan.
pub(super) fn changes(check: &Check, current: Option<&Source>) -> Html {
    html! {
        @if let Some(current) = current { (difference::of_sources(current, &check.source)) }
        h2 { "What happens" }
        (plan(check))
        input type="hidden" name=(PLAN) value=(check.fingerprint());
    }
}

pub(super) fn buttons(check: &Check, exists: bool) -> Html {
    let label = if exists {
        "Apply".to_owned()
    } else {
        format!("Start {}", check.name)
    };
    html! {
        div.buttons {
            @if check.risks().next().is_none() {
                button.first name="act" value="start" { (label) }
            } @else {
                @if check.can_keep_volumes { button.first name="act" value=(KEEP) { "Keep the present volumes" } }
                button.danger name="act" value="start" { (label) " all the same" }
            }
            @if check.is_update() { button.danger name="act" value=(START_UNSAVED) { (label) " without a backup" } }
        }
    }
}

fn plan(check: &Check) -> Html {
    let prefix = format!("{}_", check.name);
    let as_in_file =
        |name: &str| html! { b title=(name) { (name.strip_prefix(prefix.as_str()).unwrap_or(name)) } };
    html! {
        ul.rows.plan {
            @for step in check.plan.iter().filter(|step| step.action != Action::Keep) {
                li.row { div {
                    p {
                        @match step.action { Action::Create => "Creates", Action::Remove => "Removes", _ => "Updates" }
                        " the " (step.kind.to_string()) " " (as_in_file(&step.name))
                    }
                    @for change in &step.changes { (difference::of_value(&change.what, change.old.as_deref(), change.new.as_deref())) }
                } }
            }
            @for folder in check.folders.iter().filter(|folder| !folder.volume.is_empty()) { li.row { p { "Keeps the folder " (folder.path) " in the volume " (as_in_file(&folder.volume)) } } }
            @if !check.changes_anything() { li.row { p { "The app keeps running as it is." } } }
        }
    }
}

pub(super) fn versions(view: &View<'_>, name: &str) -> Html {
    let versions: Vec<Version> = match view.get(Query::Versions(name.to_owned())) {
        Ok(versions) => versions,
        Err(note) => return note,
    };
    let current = versions.iter().position(|version| !version.is_undone());
    let check = |version: &Version| {
        let label = if version.is_undone() {
            "Try this version again …"
        } else {
            "Go back to this version …"
        };
        html! { button name="act" value="check" { (label) } div data-result data-own {} }
    };
    html! {
        @if versions.is_empty() { p.none { (NO_FILE) } }
        @for (at, version) in versions.iter().enumerate() {
            @let number = version.number.to_string();
            section.card id={ "version-" (number) } {
                div.title {
                    h2 { "Version " (number) }
                    @if Some(at) == current { (parts::state(Level::Quiet, "current")) }
                    @if let Some(outcome) = version.outcome { (parts::state(if outcome == Outcome::Ran { Level::Well } else { Level::Bad }, outcome.as_str())) }
                    p.quiet { (view.time(version.created_at)) @if let Some(author) = &version.author { ", by " (author) } @if let Some(base) = &version.source.base { ", from " (base.title()) } }
                }
                @match Version::current(&versions[at + 1..]) {
                    Some(before) => (difference::of_sources(&before.source, &version.source)),
                    None => (fold(&format!("file-{number}"), "Its file", html! { pre.text { (version.source.file) } })),
                }
                @if Some(at) != current { (Target("/stack", &[("name", name), ("version", &number)]).form(&format!("back-{number}"), "fields wide", check(version))) }
            }
        }
    }
}
