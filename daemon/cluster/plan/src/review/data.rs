//! Whether each program keeps its files, and has them to itself. The rules on single specs are in `spec`.

use super::existing_data::{data_of, is_plain_volume};
use super::{Places, Proposal, Way, Written, place_in_project};
use crate::apps::anonymous::mounts;
use management::ConsequenceKind::{AbandonedData, OtherData, SecondWriter};
use management::{Consequence, Verdict};
use model::{Mount, Notice, RestartName, Service, ServiceSpec, UpdateOrder, notice};
use spec::SHARED_VOLUMES_LABEL;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub(super) fn consequences(change: &Proposal<'_>, written: &[Written<'_>]) -> Vec<Consequence> {
    let before = places_before(change, written);
    let mut unnamed: BTreeSet<&String> = before.values().flat_map(|places| places.values()).collect();
    let mut all = Vec::new();
    for one in written {
        let new = &one.new.spec;
        let places = before.get(&new.name);
        for other in places
            .into_iter()
            .flat_map(|places| spec::other_data(places, new))
        {
            let is_new_path = places.is_some_and(|places| !places.contains_key(&other.target));
            // A plan names the anonymous volume that the tasks have had at this path all along.
            if !(is_new_path && other.after.as_deref().is_some_and(model::is_anonymous_name)) {
                unnamed.remove(&other.before);
                all.push(Consequence {
                    lost_data: Some(other.before.clone()),
                    ..one.consequence(OtherData, Verdict::Question, &other.target, other.notice())
                });
            }
        }
        all.extend(other_subpaths(change, one));
        all.extend(unnamed_volume(change, one));
        let replicas = spec::new_writers(one.old.map(|old| &old.spec), new);
        all.extend(replicas.map(|text| one.consequence(SecondWriter, Verdict::Question, "replicas", text)));
        all.extend(overlapping_tasks(one));
        all.extend(writers_of_other_apps(change, one));
    }
    all.extend(abandoned(change, unnamed));
    all
}

/// The places of the app's services, and those places of its removed services that may still have files.
fn places_before(change: &Proposal<'_>, written: &[Written<'_>]) -> Places {
    let mut all = change.recorded.clone();
    let had_none = change.had_no_services();
    // The docker command brings a stack back one service at a time.
    all.retain(|name, _| match change.provenance() {
        Some(_) => had_none,
        None => written.iter().any(|one| one.new.spec.name == *name),
    });
    for places in all.values_mut() {
        places.retain(|_, source| change.may_exist(source));
    }
    let members = change.before.members_of(change.app).map(|old| (old, old));
    let replaced = written.iter().filter_map(|one| Some((one.old?, one.new)));
    for (old, new) in members.chain(replaced) {
        all.insert(new.spec.name.clone(), spec::data_places(&old.spec));
    }
    all
}

/// Those of the `sources` that no member mounts afterwards, and the files that remain of a forgotten app.
fn abandoned(change: &Proposal<'_>, sources: BTreeSet<&String>) -> Vec<Consequence> {
    let members: Vec<&Service> = change.after.members_of(change.app).collect();
    if members.is_empty() {
        return Vec::new();
    }
    let is_forgotten =
        change.provenance().is_some() && change.had_no_services() && change.recorded.is_empty();
    let remembered = change.remembered_images().iter().flat_map(|image| &image.data);
    let remains: BTreeSet<&String> = remembered
        .filter(|source| is_forgotten && change.is_idle(source))
        .collect();
    let mounted: BTreeSet<String> = members
        .iter()
        .flat_map(|member| spec::data_sources(&member.spec))
        .collect();
    let unused = sources
        .union(&remains)
        .filter(|source| !mounted.contains(source.as_str()));
    let consequence = |source: &String| {
        let verdict = if sources.contains(source) {
            Verdict::Question
        } else {
            Verdict::Caution
        };
        Consequence::new(AbandonedData, verdict, source, spec::abandoned_data(source))
    };
    unused.copied().map(consequence).collect()
}

/// The target and the source of a mount, and the folder of the source that is mounted.
fn mounted_part(mount: &Mount) -> Option<((&str, &str), &Path)> {
    let subpath = mount
        .volume_options
        .as_ref()
        .and_then(|options| options.subpath.as_deref());
    Some((
        (mount.target.as_deref()?, mount.source.as_deref()?),
        Path::new(subpath.unwrap_or_default()),
    ))
}

/// The paths that get another folder of the same volume. The translation of a file chooses the subpaths of shared folders, and asks itself.
fn other_subpaths(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let writable = one
        .old
        .into_iter()
        .flat_map(mounts)
        .filter(|mount| mount.read_only != Some(true));
    let before: BTreeMap<(&str, &str), &Path> = writable.filter_map(mounted_part).collect();
    let mut all = Vec::new();
    for ((target, volume), part) in mounts(one.new).filter_map(mounted_part) {
        let is_other = before.get(&(target, volume)).is_some_and(|old| *old != part);
        if is_other && (change.provenance().is_none() || !change.is_shared_folder(volume)) {
            let text = notice![
                format!("the program no longer finds its files at {target}: it gets another folder of "),
                Notice::volume(volume).with_noun("the volume")
            ];
            all.push(one.consequence(OtherData, Verdict::Question, target, text));
        }
    }
    all
}

/// A program with data that gets an anonymous volume has moved its files there, or has its old files hidden by that volume.
fn unnamed_volume(change: &Proposal<'_>, one: &Written<'_>) -> Option<Consequence> {
    let Way::Automatic(declared) = &change.origin.way else {
        return None;
    };
    let targets = mounts(one.new).filter_map(|mount| mount.target.as_deref());
    let targets: Vec<&str> = targets.map(|target| target.trim_end_matches('/')).collect();
    let path = declared
        .iter()
        .find(|path| !targets.contains(&path.trim_end_matches('/')))?;
    let text = format!(
        "the new image keeps files at {path}, where each task would get an empty volume without a name: mount a volume or a tmpfs there"
    );
    (!data_of(one.new).is_empty()).then(|| one.consequence(OtherData, Verdict::Question, path, text))
}

fn shares_files(spec: &ServiceSpec) -> bool {
    spec.labels
        .get(SHARED_VOLUMES_LABEL)
        .is_some_and(|value| value == "true")
}

/// The data that a new task writes to while the task that it replaces still runs. Several replicas have a question of their own.
fn overlapped_data(service: &Service) -> Vec<String> {
    let wanted = &service.spec;
    let mut configs = wanted.update_config.iter().chain(&wanted.rollback_config);
    let starts_first = configs.any(|config| config.order == Some(UpdateOrder::StartFirst));
    if !starts_first || wanted.is_job() || shares_files(wanted) || !spec::shared_volumes(wanted).is_empty() {
        return Vec::new();
    }
    let is_of_task = |source: &str| source.contains(".Task.ID") || source.contains(".Task.Name");
    data_of(service)
        .into_iter()
        .filter(|source| !is_of_task(source))
        .collect()
}

fn overlapping_tasks(one: &Written<'_>) -> Option<Consequence> {
    let data = overlapped_data(one.new);
    let is_as_before =
        |old: &Service| overlapped_data(old) == data && !spec::touches_tasks(&old.spec, &one.new.spec);
    if data.is_empty() || one.old.is_some_and(is_as_before) {
        return None;
    }
    let text = notice![
        "with the order start-first, the old and the new ",
        Notice::term("task", "program"),
        " write to ",
        Notice::volumes(&data),
        " at once, so a database would lose or corrupt data; use stop-first for updates and rollbacks, ",
        format!("or give the service the label {SHARED_VOLUMES_LABEL}=true"),
    ];
    Some(one.consequence(SecondWriter, Verdict::Caution, "start-first", text))
}

/// False of jobs and of containers that are run once, as for a look at a volume.
pub(super) fn keeps_running(service: &Service) -> bool {
    match &service.standalone {
        Some(container) => container.restart.name != RestartName::No || place_in_project(service).is_some(),
        None => !service.spec.is_job() && service.spec.replicas() != Some(0),
    }
}

/// Only services count as the other writer: the store does not know whether a container runs.
fn writers_of_other_apps(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let needs_own = |service: &Service| keeps_running(service) && !shares_files(&service.spec);
    if !needs_own(one.new) {
        return Vec::new();
    }
    let had = one
        .old
        .filter(|old| keeps_running(old))
        .map(data_of)
        .unwrap_or_default();
    let mut all = Vec::new();
    for volume in data_of(one.new)
        .difference(&had)
        .filter(|source| is_plain_volume(source) && !change.is_shared_folder(source))
    {
        let other = change.after.users_of_volume(volume).find(|other| {
            other.app() != change.app
                && other.standalone.is_none()
                && needs_own(other)
                && data_of(other).contains(volume)
        });
        if let Some(other) = other {
            let writer = Notice::member(&other.spec.name);
            let text = notice![
                writer.clone().with_noun("the service"),
                " writes to ",
                Notice::volume(volume).with_noun("the volume"),
                " too, so a database would lose or corrupt data; mount the volume read-only, or give ",
                writer,
                format!(" the label {SHARED_VOLUMES_LABEL}=true"),
            ];
            all.push(one.consequence(SecondWriter, Verdict::Caution, volume, text));
        }
    }
    all
}
