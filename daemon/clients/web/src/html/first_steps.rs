//! The first steps of a new cluster, on the first place: a name, a disk for backups, an app, and its first backup.

use super::forms::{Target, input, select};
use super::{backups, storage};
use crate::app::App;
use crate::boards::{Level, size};
use crate::first_steps::{self, Facts, Stage, Step};
use crate::lookups::Query;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::{DataDisk, DiskState, FileListing};
use workflows::backup::schedule::USUAL_TIME;

const TO: &str = "/act/first-steps";
/// The most names that are shown of one partition's files.
const MAX_NAMES: usize = 12;

/// None for other roles than admin, for clusters that were in use before, and after the last step.
pub(super) fn panel(view: &View<'_>, apps: &[App<'_>]) -> Option<Html> {
    if !view.is_admin() {
        return None;
    }
    let cluster: model::Cluster = view.get(Query::api("/swarm")).ok()?;
    let name = model::settings::NAME.get(&cluster.spec);
    let mut facts = Facts {
        has_name: name.is_some(),
        has_place: backups::settings(&view.secrets().ok()?).is_some(),
        has_app: !apps.is_empty(),
        has_backup: false,
    };
    if !first_steps::are_offered(&cluster.spec, facts) {
        return None;
    }

    if facts.has_place {
        let volumes = view.call(api::local_volumes()).unwrap_or_default();
        facts.has_backup = volumes.iter().any(|volume| volume.last_backup.is_some());
    }
    let stages = first_steps::stages(&cluster.spec, facts)?;

    Some(html! {
        section #first-steps {
            div.title {
                h2 { "Set up your cluster" }
                (Target(TO, &[]).form("close-steps", "buttons", html! { button.plain name="act" value="close" { "Don't show again" } }))
            }
            ol.rows {
                @for (step, stage) in stages {
                    li.row.step.done[stage == Stage::Done] id={ "step-" (step.word()) } aria-current=[(stage == Stage::Current).then_some("step")] {
                        div {
                            h3 { (title(step)) }
                            @match (stage, &name) {
                                (Stage::Current, _) => (current(view, apps, step)),
                                (Stage::Done, Some(name)) if step == Step::Name => p.quiet { "This page is also at " (name) ".local." },
                                (Stage::Done, _) => p.quiet { "Done." },
                                (Stage::Skipped, _) => p.quiet { "Skipped." },
                                (Stage::Later, _) => {}
                            }
                        }
                        @if stage == Stage::Current { (skip(step)) }
                    }
                }
            }
        }
    })
}

fn title(step: Step) -> &'static str {
    match step {
        Step::Name => "Name the cluster",
        Step::Disk => "Choose a disk for backups",
        Step::App => "Install your first app",
        Step::Backup => "Make the first backup",
    }
}

fn skip(step: Step) -> Html {
    let button =
        html! { button.plain name="act" value="skip" aria-label={ "Skip: " (title(step)) } { "Skip" } };
    Target(TO, &[("step", step.word())]).form(&format!("skip-{}", step.word()), "buttons", button)
}

fn current(view: &View<'_>, apps: &[App<'_>], step: Step) -> Html {
    match step {
        Step::Name => {
            let name = input("Name", "name")
                .example("home")
                .hint("The page then answers at NAME.local too. The address that you use now keeps working.")
                .required();
            Target(TO, &[]).fields("first-name", html! { (name) }, ("name", "Save the name"))
        }
        Step::Disk => disks(view).unwrap_or_else(|note| note),
        Step::App => {
            let button = html! { button.first name="act" value="app" { "Choose an app" } };
            html! {
                p.quiet { "Photos, films, home automation, an ad blocker, or your own compose file." }
                (Target(TO, &[]).form("first-app", "buttons", button))
            }
        }
        Step::Backup if apps.iter().any(|app| app.state().0 == Level::Well) => {
            let button = html! { button.first name="act" value="back-up" { "Back up now" } };
            html! {
                p.quiet { "This shows that backups work, before you need one." }
                (Target(TO, &[]).form("first-backup", "buttons", button))
            }
        }
        Step::Backup => html! { p.quiet { "You can do this as soon as the app runs." } },
    }
}

/// True of a disk that this step may use. Disks with backups or another cluster's volumes are never erased from here.
pub(crate) fn is_offered(disk: &DataDisk) -> bool {
    let is_erasable = disk.state == DiskState::Unused && disk.consent.is_some();
    !disk.has_backups && (is_erasable || disk.state == DiskState::InUse)
}

fn disks(view: &View<'_>) -> Result<Html, Html> {
    let all = storage::data_disks(view)?;
    let choice = |disk: &DataDisk| {
        let value = format!("{}/{}", disk.node_id, disk.id());
        (value, format!("{} on {}", disk.summary(), disk.board))
    };
    let choices: Vec<_> = all.iter().filter(|disk| is_offered(disk)).map(choice).collect();
    let choices: Vec<(&str, &str)> = choices.iter().map(|(value, text)| (&**value, &**text)).collect();

    Ok(html! {
        @if choices.is_empty() {
            p { "Cards wear out. Plug a USB disk into any board, and it appears here." }
        } @else {
            (Target(TO, &[("zone", view.zone)]).fields("first-disk", select("Disk", "disk", &choices, ""), ("disk", "Continue")))
        }
        @for disk in all.iter().filter(|disk| disk.has_backups) {
            p.note { (disk.summary()) " on " (disk.board) " has backups already. To restore or continue them, choose it in " a href="#/backups" { "Backups" } "." }
        }
        p.quiet { "For a NAS, a bucket, or the backups of lost boards, go to " a href="#/backups" { "Backups" } "." }
    })
}

/// The question before a disk is used. `files`: the name and the top folder of each readable partition, or why that can't be read.
pub(crate) fn question(disk: &DataDisk, files: &[(&str, Result<FileListing, String>)]) -> Html {
    let nightly = html! { p { "Everything is then backed up to it every night at " (USUAL_TIME) "." } };
    let Some(consent) = disk
        .consent
        .as_deref()
        .filter(|_| disk.state == DiskState::Unused)
    else {
        return html! {
            div data-plan {
                p { "The cluster uses this disk already. Nothing on it is erased." }
                @if !disk.volumes.is_empty() { p.note { "If it fails, its volumes are lost together with their backups." } }
                (nightly)
                div.buttons { button.first name="act" value="use-disk" { "Use it for backups" } }
            }
        };
    };

    html! {
        div data-plan {
            @if disk.contents.is_empty() {
                p { "This disk of " (size(disk.size)) " is blank, and will be formatted." }
            } @else {
                p.note.bad { "Everything on this disk of " (size(disk.size)) " will be erased. It has: " (disk.contents.join("; ")) "." }
            }
            @for (name, listing) in files { p { b { (name) } ": " (names(listing)) } }
            (nightly)
            input type="hidden" name="consent" value=(consent);
            div.buttons { button.danger name="act" value="use-disk" { "Erase it and use it for backups" } }
        }
    }
}

fn names(listing: &Result<FileListing, String>) -> String {
    let listing = match listing {
        Ok(listing) => listing,
        Err(cause) => return format!("its files can't be listed: {cause}"),
    };
    let all = listing.entries.iter().map(|entry| entry.name.as_str());
    let all: Vec<&str> = all.filter(|name| *name != "lost+found").collect();

    let shown = all[..all.len().min(MAX_NAMES)].join(", ");
    match listing
        .more
        .saturating_add(all.len().saturating_sub(MAX_NAMES) as u64)
    {
        0 if all.is_empty() => "no files".to_owned(),
        0 => shown,
        more => format!("{shown}, and {more} more"),
    }
}
