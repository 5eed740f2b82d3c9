//! Apps, plans and the catalog as lines of text. Pure, but for [`print`].

use crate::terminal::{ago, table};
use apps::ready::{self, Ready};
use apps::{
    Action, App, AppKind, Change, Check, Content, Field, Kind, Outcome, Problem, Severity, Source, Value,
    Version, Waiting,
};
use management::catalog::Listing;
use management::{AppStatus, AppVolume, Entrance, ShareStatus};
use model::{AppFailure, Timestamp, first_names};
use std::collections::{BTreeMap, BTreeSet};

/// The longest value in a plan, in characters.
const MAX_VALUE: usize = 200;

/// Prints lines that have other users' text.
pub(super) fn print(lines: Vec<String>) {
    for line in lines {
        println!("{}", line.replace(char::is_control, " "));
    }
}

pub(super) fn plan(check: &Check) -> Vec<String> {
    let mut lines = Vec::new();
    for step in &check.plan {
        let folder = check
            .folders
            .iter()
            .find(|folder| step.kind == Kind::Volume && folder.volume == step.name);
        let folder = folder
            .map(|folder| format!(", for the folder {}", folder.path))
            .unwrap_or_default();
        lines.push(format!("{:9} {} {}{folder}", step.action, step.kind, step.name));
        for Change { what, old, new } in &step.changes {
            let short = |text: &Option<String>| match text {
                Some(text) if text.chars().count() > MAX_VALUE => {
                    text.chars().take(MAX_VALUE).chain(['…']).collect()
                }
                Some(text) => text.clone(),
                None => "(none)".to_owned(),
            };
            lines.push(match step.action {
                Action::Create => format!("            {what}: {}", short(new)),
                _ => format!("            {what}: {} → {}", short(old), short(new)),
            });
        }
    }
    lines
}

pub(super) fn problems(problems: &[Problem]) -> Vec<String> {
    let line = |problem: &Problem| match (problem.severity, &problem.field) {
        (Severity::Error, Field::Variable(name)) => {
            format!("error: {problem} Use --env {name}=VALUE, or the file .env.")
        }
        (Severity::Error, _) => format!("error: {problem}"),
        (Severity::Question, _) => format!("danger: {problem}"),
        (Severity::Caution | Severity::Warning, _) => format!("warning: {problem}"),
        (Severity::Note, _) => format!("note: {problem}"),
    };
    problems.iter().map(line).collect()
}

pub(super) fn all(apps: &[App]) -> Vec<String> {
    if apps.is_empty() {
        return vec!["The cluster has no apps. See bramble app --help.".to_owned()];
    }
    let row = |app: &App| {
        let from = match app.kind {
            AppKind::Managed if app.origin.is_some() => "the catalog",
            AppKind::Managed => "a compose file",
            AppKind::Stack => "docker stack",
            AppKind::Project => "docker compose",
            AppKind::Service => "docker service",
        };
        let (running, desired) = app
            .members
            .iter()
            .fold((0, 0), |sums, one| (sums.0 + one.running, sums.1 + one.desired));
        let status = app.status.as_ref().filter(|_| !app.members.is_empty());
        let running = match status {
            _ if app.members.is_empty() => "removed".to_owned(),
            Some(status) if status.app.unfinished_restore.is_some() => "half restored".to_owned(),
            Some(status) if status.app.spec.is_stopped => "stopped".to_owned(),
            Some(status) if status.is_asleep() && running >= desired => "sleeping".to_owned(),
            _ => format!("{running}/{desired}"),
        };
        let survives = status.map_or("-", |status| if status.survives() { "yes" } else { "no" });
        [
            app.name.clone(),
            running,
            app.version.map_or("-".to_owned(), |number| number.to_string()),
            from.to_owned(),
            survives.to_owned(),
        ]
    };
    table(
        ["APP", "RUNNING", "VERSION", "FROM", "SURVIVES A LOST BOARD"],
        apps.iter().map(row).collect(),
    )
}

pub(super) fn one(
    app: &App,
    version: Option<&Version>,
    waiting: &[Waiting],
    shares: &[ShareStatus],
) -> Vec<String> {
    let rows = app.members.iter().map(|member| {
        let reason = waiting
            .iter()
            .find(|one| one.service == member.name)
            .map(|one| one.text().to_owned());
        [
            member.name.clone(),
            format!("{}/{}", member.running, member.desired),
            member.image.clone(),
            reason.unwrap_or_default(),
        ]
    });
    let mut lines = table(["SERVICE", "RUNNING", "IMAGE", ""], rows.collect());
    lines.extend(update(app));
    lines.extend(app.status.iter().flat_map(entrances));
    if !shares.is_empty() {
        lines.push(String::new());
        lines.extend(crate::share::lines(shares));
    }
    lines.extend(
        app.status
            .iter()
            .filter(|_| !app.members.is_empty())
            .flat_map(data),
    );
    let Some(Version {
        number,
        created_at,
        source,
        ..
    }) = version
    else {
        return lines;
    };
    lines.extend([
        String::new(),
        format!(
            "Version {number}, deployed {}",
            ago(*created_at, Timestamp::now())
        ),
    ]);
    lines.extend(
        source
            .profiles
            .iter()
            .map(|profile| format!("  profile {profile}")),
    );
    lines.extend(source.variables.iter().map(|(name, value)| match value {
        Value::Plain(text) => format!("  variable {name}={text}"),
        _ => format!("  variable {name} (secret)"),
    }));
    lines.extend(source.files.iter().map(|(path, file)| match &file.content {
        Content::Plain(bytes) => format!("  file {path} ({} bytes)", bytes.len()),
        _ => format!("  file {path} (secret)"),
    }));
    lines
}

/// Who can reach an app.
fn entrances(status: &AppStatus) -> Vec<String> {
    if status.entrances.is_empty() {
        return Vec::new();
    }
    let row = |one: &Entrance| [one.title(), one.service.clone(), one.clients(), one.proof()];
    let mut lines = vec![String::new()];
    lines.extend(table(
        ["REACHED AT", "SERVICE", "FROM", "PROOF"],
        status.entrances.iter().map(row).collect(),
    ));
    lines
}

/// The newest failed update of an app's services, with the service's name.
fn failure(app: &App) -> Option<(&str, &AppFailure)> {
    let all = app
        .members
        .iter()
        .filter_map(|member| Some((member.name.as_str(), member.failure.as_ref()?)));
    all.max_by_key(|(_, failure)| failure.at)
}

/// The owner's ways to settle a failed update.
pub(super) fn choice_after_failure(app: &App) -> Option<String> {
    let name = &app.name;
    Some(match failure(app)?.1.snapshots.is_empty() {
        true => format!("The failed update made no backup. To clear its warning: bramble app dismiss {name}"),
        false => format!(
            "The failed update may have changed the data: \"bramble restore --before-update {name}\" goes back to the data from before, \
             \"bramble app dismiss {name}\" keeps the data as it is"
        ),
    })
}

/// An update that is under way, or has failed.
fn update(app: &App) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(status) = &app.status {
        let running = status.update.iter();
        lines.extend(running.map(|id| format!("An update is under way: see bramble operation follow {id}")));
        let undone = apps::undone_version(&status.app);
        lines.extend(undone.map(|number| format!("Version {number} was undone: see bramble operation ls")));
    }
    if let Some((service, AppFailure { at, error, .. })) = failure(app) {
        lines.push(format!(
            "The update of {service} failed {}: {error}",
            ago(*at, Timestamp::now())
        ));
    }
    lines.extend(choice_after_failure(app));
    if !lines.is_empty() {
        lines.insert(0, String::new());
    }
    lines
}

/// The place of an app's data, and what the loss of a board would mean.
fn data(status: &AppStatus) -> Vec<String> {
    let row = |(title, volume): (model::Notice, &AppVolume)| {
        let lost = if volume.is_lost { " (lost)" } else { "" };
        let saved = volume
            .last_backup
            .as_ref()
            .map(|backup| ago(backup.time, Timestamp::now()));
        let is_share = status.saved_shares.contains(volume);
        let boards = if is_share {
            "(a share)".to_owned()
        } else {
            volume.boards.join(", ")
        };
        [
            title.text,
            boards + lost,
            saved.unwrap_or_else(|| "never".to_owned()),
        ]
    };
    let mut lines = vec![String::new()];
    let rows = Vec::from_iter(status.titled_volumes().chain(status.titled_shares()).map(row));
    if !rows.is_empty() {
        lines.extend(table(["DATA", "BOARDS", "LAST BACKUP"], rows));
        lines.push(String::new());
    }
    let gaps = status.backup_gaps(&|time| ago(time, Timestamp::now()));
    lines.extend(gaps.into_iter().map(|gap| gap.text));
    if status
        .titled_volumes()
        .any(|(_, volume)| volume.last_backup.is_some())
    {
        lines.push(management::Rehearsals::summary(
            status.app.rehearsals.as_ref(),
            &|time| ago(time, Timestamp::now()),
        ));
    }
    let warnings = status.backup_warnings(Timestamp::now());
    lines.extend(warnings.iter().map(|warning| format!("Warning: {warning}")));
    let name = &status.app.name;
    if let Some(link) = &status.app.git {
        lines.push(super::git::describe(name, &link.settings));
        lines.push(format!("Git: {}.", link.summary()));
    }
    lines.extend(status.sleep_notice().map(|notice| notice.text));
    lines.extend(status.app.start_refusal());
    lines.extend(
        status
            .app
            .spec
            .is_stopped
            .then(|| format!("It is stopped. To start it: bramble app start {name}")),
    );
    lines.push(match &status.lost_boards[..] {
        [] => status.survival().text,
        lost => format!(
            "It needs {}. If that board is lost: bramble app continue {name} {}",
            lost.join(" and "),
            status.continue_on.as_deref().unwrap_or("BOARD")
        ),
    });
    lines
}

/// The keys whose values differ.
fn changed_keys<'a, T: PartialEq>(
    old: &'a BTreeMap<String, T>,
    new: &'a BTreeMap<String, T>,
) -> BTreeSet<&'a String> {
    old.keys()
        .chain(new.keys())
        .filter(|key| old.get(*key) != new.get(*key))
        .collect()
}

fn changed(old: &Source, new: &Source) -> String {
    let whole = [
        ("the compose file", old.file != new.file),
        ("profiles", old.profiles != new.profiles),
        ("volumes", old.volumes != new.volumes),
    ];
    let mut names: Vec<String> = whole
        .iter()
        .filter(|(_, differs)| *differs)
        .map(|(name, _)| (*name).to_owned())
        .collect();
    names.extend(
        changed_keys(&old.variables, &new.variables)
            .into_iter()
            .chain(changed_keys(&old.files, &new.files))
            .cloned(),
    );
    first_names(&names)
}

pub(super) fn versions(all: &[Version]) -> Vec<String> {
    let rows = all.iter().enumerate().map(|(at, version)| {
        let changed = Version::current(&all[at + 1..]).map(|before| changed(&before.source, &version.source));
        [
            version.number.to_string(),
            ago(version.created_at, Timestamp::now()),
            version.author.as_deref().unwrap_or("-").to_owned(),
            version.outcome.map_or("-", Outcome::as_str).to_owned(),
            changed.unwrap_or_default(),
            version
                .source
                .base
                .as_ref()
                .map(|base| base.title())
                .unwrap_or_default(),
        ]
    });
    table(
        ["VERSION", "DEPLOYED", "AUTHOR", "OUTCOME", "CHANGED", "FROM"],
        rows.collect(),
    )
}

pub(super) fn catalog(found: &[Listing]) -> Vec<String> {
    if found.is_empty() {
        return vec![
            "No ready app has these words. See bramble store for more apps. Any compose file runs with bramble app deploy.".to_owned(),
        ];
    }
    let rows = found.iter().map(|app| {
        [
            app.id(),
            match app.memory_mb {
                0 => "-".to_owned(),
                megabytes => format!("{megabytes} MiB"),
            },
            app.summary.clone(),
        ]
    });
    table(["APP", "MEMORY", "PURPOSE"], rows.collect())
}

pub(super) fn ready(app: &Ready) -> Vec<String> {
    let mut lines = vec![format!("{}: {}", app.title, app.summary)];
    lines.extend(app.description.lines().map(str::to_owned));
    let facts = [
        (app.memory_mb > 0).then(|| format!("Needs {} MiB of memory.", app.memory_mb)),
        (!app.docs.is_empty()).then(|| format!("Documentation: {}", app.docs)),
    ];
    lines.extend(
        facts
            .into_iter()
            .flatten()
            .reduce(|one, next| format!("{one} {next}")),
    );
    lines.extend(
        app.obstacle
            .iter()
            .map(|reason| format!("This cluster can't run the app: {reason}.")),
    );
    lines.extend(app.awake_notice());
    let has_library = app.fields.iter().any(ready::Field::is_library);
    let other_way = if has_library {
        ", or name a share as LIBRARY"
    } else {
        ""
    };
    lines.extend(
        app.needs
            .iter()
            .map(|other| format!("Install {other} first{other_way}.")),
    );
    let rows = app
        .fields
        .iter()
        .filter(|field| field.kind != ready::Kind::Generated)
        .map(|field| {
            let otherwise = match field.kind {
                _ if field.is_library() => "(its own volume)",
                ready::Kind::Board => "(any with room)",
                ready::Kind::Port | ready::Kind::Setting => "(none)",
                ready::Kind::Stick => "(none; see ls /dev/serial/by-id)",
                kind if kind.needs_answer() => "(required)",
                _ => "(generated)",
            };
            [
                field.name.clone(),
                field.default.as_deref().unwrap_or(otherwise).to_owned(),
                field.label.clone(),
            ]
        });
    lines.push(String::new());
    lines.extend(table(["SETTING", "DEFAULT", "MEANING"], rows.collect()));
    lines
}
