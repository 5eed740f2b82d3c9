//! Backups: their state and schedule, and each volume's snapshots.

use super::forms::{Target, input, select};
use super::parts::{self, count, fact, fold, head, joined, section};
use super::put_back::{self, VolumeBackups};
use super::{activity, conditions, member, repository};
use crate::actions::files::snapshot_field;
use crate::app::Object;
use crate::boards::{Level, size};
use crate::lookups::Query;
use crate::place::link;
use crate::view::View;
use management::places::PlaceStatus;
use maud::{Html, html};
use model::settings::backup::{REPOSITORY, SCHEDULE, daily};
use model::{BackupPlace, ConditionKind, Keep, Labels, Secret, SubjectKind};
use std::collections::BTreeMap;
use workflows::backup::schedule::USUAL_TIME;
use workflows::backup::{Snapshot, without_login};

pub(super) const TO: &str = "/act/backups";
pub(super) const ABOVE: Option<(&str, &str)> = Some(("#/backups", "Backups"));

/// The settings of backups, as far as the role may see them; none until they are set up.
pub(super) fn settings(secrets: &[Secret]) -> Option<&Labels> {
    static NONE: Labels = Labels::new();
    let secret = secrets
        .iter()
        .find(|secret| secret.spec.name == BackupPlace::First.secret())?;
    Some(secret.spec.labels.as_ref().unwrap_or(&NONE))
}

pub(super) fn place(view: &View<'_>, rest: &[&str]) -> Option<Html> {
    Some(match rest {
        [] => html! {
            (head("Backups", None, html! {}))
            @match view.secrets().as_deref().map(settings) {
                Ok(Some(labels)) => (overview(view, labels)),
                Ok(None) => {
                    p.note { "No backups are set up. If a card fails, its files are lost." }
                    @if view.is_admin() { p { "Are these new boards, after the old ones were lost? Enter the old place and its key below." } }
                    @if view.is_admin() { (repository::choices(view, BackupPlace::First)) }
                }
                Err(note) => (note),
            }
        },
        _ if !view.is_admin() => return None,
        ["place"] => {
            html! { (head("Another place for backups", ABOVE, html! {})) (repository::choices(view, BackupPlace::First)) }
        }
        ["second"] => {
            html! {
                (head("A second place for backups", ABOVE, html! {}))
                p { "It gets all backups too, with the same key. A place outside your home survives a fire." }
                (repository::choices(view, BackupPlace::Second))
            }
        }
        ["key"] => repository::key(view, "#/backups"),
        // From the first steps, which go on at the first place.
        ["key", "first"] => repository::key(view, "#/apps"),
        ["volume", name, rest @ ..] => {
            html! { (head(&format!("Backups of {}", view.volume_name(name)), ABOVE, html! {})) (volume(view, name, rest)) }
        }
        _ => return None,
    })
}

fn overview(view: &View<'_>, labels: &Labels) -> Html {
    let (cron, keep) = (SCHEDULE.get(labels), Keep::of(labels));
    let (daily, kept) = (cron.as_deref().and_then(daily), Keep::in_words(keep));
    let offered = keep.unwrap_or(Keep::DEFAULT);
    let [days, weeks, months] = [offered.days, offered.weeks, offered.months].map(|count| count.to_string());
    let schedule = match (&daily, &cron) {
        (Some((time, zone)), _) => format!("Daily at {time} ({zone}), {kept}"),
        (None, Some(cron)) => format!("{cron}, {kept}"),
        (None, None) => "None: backups are only made by hand".to_owned(),
    };
    let fields = html! {
        (input("Time", "time").kind("time").value(daily.as_ref().map_or(USUAL_TIME, |(time, _)| time)).hint(view.zone).required())
        (input("Daily backups to keep", "days").kind("number").value(&days).required())
        (input("Weekly backups to keep", "weeks").kind("number").value(&weeks).required())
        (input("Monthly backups to keep", "months").kind("number").value(&months).required())
    };
    let is_shown = |condition: &model::Condition| {
        condition.subject.kind == SubjectKind::Backups && condition.kind != ConditionKind::NoBackup
            || matches!(
                condition.kind,
                ConditionKind::VolumeShrunk | ConditionKind::FilesRotten
            )
    };
    let secrets = view.secrets().unwrap_or_default();
    let second = secrets
        .iter()
        .find(|secret| secret.spec.name == BackupPlace::Second.secret());
    let second_place = second.and_then(|secret| REPOSITORY.get(&secret.spec));
    let status = PlaceStatus::of_labels(labels);
    html! {
        (conditions::section(view, "attention", false, &is_shown))
        @if view.is_admin() && status.foreign_backup.is_some() && let Ok(mut all) = snapshots(view) {
            ({ all.reverse(); Target(TO, &[]).form("stranger-form", "card fields", repository::offer(&all, &|time| view.time(time))) })
        }
        div.card #facts {
            dl.facts {
                @if let Some(place) = REPOSITORY.get(labels).filter(|_| view.is_admin()) { (fact("Place", &without_login(&place))) }
                @if let Some(place) = second_place.filter(|_| view.is_admin()) { (fact("Second place", &without_login(&place))) }
                (fact("Schedule", &schedule))
            }
            @if status.is_append_only { p.note { (BackupPlace::First.append_only_advice()) } }
            @if second.is_some_and(|secret| PlaceStatus::of_labels(&secret.spec).is_append_only) { p.note { (BackupPlace::Second.append_only_advice()) } }
            @if view.is_admin() {
                (Target(TO, &[]).buttons("run", &[("run", "Back up now"), ("check", "Check the backups")]))
                (fold("schedule", "Change the schedule …", html! {
                    (Target(TO, &[("zone", view.zone)]).fields("schedule-form", fields, ("schedule", "Save")))
                    @if daily.is_some() { (Target(TO, &[]).buttons("unschedule", &[("unschedule", "Turn nightly backups off")])) }
                }))
                p.ports { a href="#/backups/key" { "Show the key" } a href="#/backups/place" { "Use another place" } @if second.is_none() { a href="#/backups/second" { "Add a second place" } } }
                @if second.is_some() { (Target(TO, &[]).buttons("second", &[("end-second", "Stop using the second place")])) }
            }
        }
        (activity::under_way(view))
        @if view.is_admin() { (section("saved", "What is saved", saved(view))) }
    }
}

fn snapshots(view: &View<'_>) -> Result<Vec<Snapshot>, Html> {
    snapshots_at(view, BackupPlace::First)
}

/// All snapshots of a place, the newest first.
pub(super) fn snapshots_at(view: &View<'_>, place: BackupPlace) -> Result<Vec<Snapshot>, Html> {
    let ended = view
        .state
        .operations
        .iter()
        .filter(|one| one.status.state.has_ended());
    let last = ended
        .max_by_key(|one| one.meta.updated_at)
        .map(|one| one.id.to_string());
    let mut all: Vec<Snapshot> = view.get(Query::Snapshots(place, last.unwrap_or_default()))?;
    all.reverse();
    Ok(all)
}

/// The same, and none while backups are not set up.
pub(super) fn all_snapshots(view: &View<'_>) -> Result<Vec<Snapshot>, Html> {
    match settings(&view.secrets()?) {
        Some(_) => snapshots(view),
        None => Ok(Vec::new()),
    }
}

/// The field that chooses among a volume's backups; none if it has no backup.
pub(super) fn choice(view: &View<'_>, volume: &str) -> Option<Html> {
    let mut all = all_snapshots(view).ok()?;
    all.retain(|one| one.volume() == Some(volume) && !one.twin);
    let times: Vec<String> = all
        .iter()
        .map(|one| joined(&[&time(view, one), one.defect().unwrap_or_default()]))
        .collect();
    let options: Vec<(&str, &str)> = all
        .iter()
        .zip(&times)
        .map(|(one, time)| (one.id.as_str(), time.as_str()))
        .collect();
    (!all.is_empty()).then(|| select("From the backup of", "snapshot", &options, ""))
}

pub(super) fn time(view: &View<'_>, snapshot: &Snapshot) -> String {
    snapshot
        .time
        .parse()
        .map_or(snapshot.time.clone(), |time| view.time(time))
}

/// The files that backups leave out, of one app or of all.
pub(super) fn unsaved(view: &View<'_>, app: Option<&str>) -> Html {
    let statuses = view.call(management::api::apps(None)).unwrap_or_default();
    let shown = statuses
        .iter()
        .filter(|status| app.is_none_or(|app| status.app.name == app));
    html! {
        @for status in shown {
            @if let Some(notice) = status.unsaved_notice() {
                p.note { (view.say(&notice)) " " a href=(link(&["apps", &status.app.name, "settings"])) { "Choose what is backed up" } }
            }
        }
    }
}

fn saved(view: &View<'_>) -> Html {
    let all = match snapshots(view) {
        Ok(all) => all,
        Err(note) => return note,
    };
    let mut by_path: BTreeMap<&str, (&Snapshot, usize)> = BTreeMap::new();
    for one in &all {
        by_path.entry(&one.path).or_insert((one, 0)).1 += 1;
    }
    html! {
        (unsaved(view, None))
        @if all.is_empty() { p.none { "Nothing yet." } } @else {
            ul.rows {
                @for (newest, number) in by_path.into_values() {
                    li.row {
                        div {
                            h3 { @match (newest.volume(), newest.image()) {
                                (Some(name), _) => { a.name href=(link(&["backups", "volume", name])) { (view.volume_name(name)) } }
                                (_, Some(name)) => { "The image " (name) }
                                _ => "The cluster's apps, secrets and settings",
                            } }
                            p.quiet { "Last on " (time(view, newest)) " · " (count(number, "backup")) }
                            @if let Some(defect) = newest.defect() { (parts::state(Level::Warm, defect)) }
                        }
                        p.end { (size(newest.size)) }
                    }
                }
            }
        }
    }
}

/// `rest`: the ID of a snapshot, and the path of a folder in it. By default, the newest snapshot.
fn volume(view: &View<'_>, name: &str, rest: &[&str]) -> Html {
    let VolumeBackups { all, notes } = VolumeBackups::of(view, name);
    let chosen = all
        .iter()
        .find(|(_, one)| rest.first().map_or(!one.twin, |id| one.id == *id));
    let list = html! {
        ul.rows {
            @for (place, one) in &all {
                li.row {
                    div {
                        a.name href=(link(&["backups", "volume", name, &one.id])) { (time(view, one)) }
                        p.quiet { (joined(&[&one.host, place.suffix().trim(), if one.twin { "another board's copy" } else { "" }, one.defect().unwrap_or_default()])) }
                    }
                    p.end { (size(one.size)) }
                }
            }
        }
    };
    html! {
        @for note in &notes { (note) }
        @if let Some(chosen @ (place, snapshot)) = chosen {
            section.card #snapshot {
                h2 { (time(view, snapshot)) (place.suffix()) }
                (restore(view, name, chosen))
                (put_back::folder(view, name, chosen, rest.get(1..).unwrap_or_default()))
            }
        }
        @if !all.is_empty() { (section("snapshots", "All backups", list)) } @else if notes.is_empty() { p.none { "This volume has no backup." } }
        (Target(TO, &[("volume", name)]).buttons("run", &[("run", "Back up this volume now")]))
    }
}

fn restore(view: &View<'_>, name: &str, (place, snapshot): &(BackupPlace, Snapshot)) -> Html {
    let chosen = snapshot_field(*place, &snapshot.id);
    let hidden = [("volume", name), ("snapshot", chosen.as_str())];
    let target = Target(TO, &hidden);
    let names = view
        .state
        .nodes
        .iter()
        .map(|node| node.description.hostname.as_str());
    let boards: Vec<(&str, &str)> = [("", "The volume's board")]
        .into_iter()
        .chain(names.map(|name| (name, name)))
        .collect();
    let board = select("On", "board", &boards, "");
    let is_in_use = Object::all(view.state)
        .into_iter()
        .any(|object| object.uses(name) && object.is_alive(view.state));
    let replace = html! {
        p { "All changes to " (view.volume_name(name)) " since " (time(view, snapshot)) " are lost." }
        (member::users(view, name))
        @if is_in_use {
            p.note { "Stop what uses the volume first." }
        } @else {
            (target.question("replace-form", board.clone(), ("replace", &format!("Restore {}", view.volume_name(name)))))
        }
    };
    let copy = html! { (input("Name", "name").value(&format!("{}-restored", name.rsplit('/').next().unwrap_or(name))).required()) (board) };
    let held = view
        .secrets()
        .ok()
        .and_then(|secrets| Some(PlaceStatus::of_labels(settings(&secrets)?).held));
    let loss = held.and_then(|held| held.loss_notice(snapshot));
    html! {
        @if let Some(loss) = loss { p.note { (loss) } }
        (fold("replace", "Restore this backup …", replace))
        (fold("copy", "Restore it as a new volume …", target.fields("copy-form", copy, ("restore", "Restore"))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_shown_without_its_password() {
        assert_eq!(
            without_login("rest:http://me:pw@nas:8000/"),
            "rest:http://nas:8000/"
        );
        assert_eq!(without_login("sftp:me@nas:/backups"), "sftp:me@nas:/backups");
    }
}
