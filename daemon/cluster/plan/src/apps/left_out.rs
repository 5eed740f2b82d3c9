//! What an app mounts, but a restore does not bring back.

use super::data::AppData;
use super::{anonymous, scope};
use crate::draft::Draft;
use crate::new_task;
use management::App;
use model::{Contents, Mount, Notice, Service, Task, notice};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A mount that is not among an app's saved data.
pub(crate) struct LeftOut {
    /// Such as `the folder /srv/photos`.
    pub phrase: Notice,
    /// False if every new task may start without these files, as with a cache.
    pub is_needed: bool,
}

impl LeftOut {
    fn needed(phrase: impl Into<Notice>) -> Self {
        Self {
            phrase: phrase.into(),
            is_needed: true,
        }
    }

    fn dispensable(phrase: impl Into<Notice>) -> Self {
        Self {
            phrase: phrase.into(),
            is_needed: false,
        }
    }
}

/// The phrases for all members, sorted.
pub(super) fn phrases(draft: &Draft<'_>, app: &App, members: &[Arc<Service>], data: &AppData) -> Vec<Notice> {
    let all = members
        .iter()
        .flat_map(|member| of_member(draft, app, member, data));
    let all = all.map(|one| one.phrase).chain(excluded(draft, members, data));
    Vec::from_iter(all.collect::<BTreeSet<_>>())
}

/// The phrases for the files that an app writes and no backup has, sorted. Caches and the volumes of each board are saved, though a restore
/// of the app leaves them alone.
pub(crate) fn unsaved(draft: &Draft<'_>, members: &[Arc<Service>], data: &AppData) -> Vec<Notice> {
    let mut all = BTreeSet::from_iter(excluded(draft, members, data));
    let shares = scope::shares_of(draft, members);
    for member in members {
        let sample = new_task::sample(draft, member);
        let written = anonymous::mounts(member).filter(|mount| {
            mount.read_only != Some(true) && mount.source.as_ref().is_none_or(|name| !shares.contains(name))
        });
        let outside = written.filter_map(|mount| of_mount(draft, (member.as_ref(), &sample), mount, data));
        all.extend(outside.filter(|one| one.is_needed).map(|one| one.phrase));
    }
    Vec::from_iter(all)
}

/// The phrases for the excluded paths of saved volumes and folders.
fn excluded(draft: &Draft<'_>, members: &[Arc<Service>], data: &AppData) -> Vec<Notice> {
    let wanted = members.iter().flat_map(|member| scope::choice(member).excluded);
    let applied = wanted.filter(|(name, pattern)| {
        data.local
            .iter()
            .all(|local| local.is_saved || local.name != *name)
            && scope::excluded(draft, name)
                .patterns()
                .any(|agreed| agreed == pattern)
    });
    applied
        .map(|(name, pattern)| match pattern.as_str() {
            "*" => notice!["all files in ", Notice::volume(&name), " (excluded)"],
            _ => notice![&pattern, " in ", Notice::volume(&name), " (excluded)"],
        })
        .collect()
}

/// What one member mounts beside its app's saved data.
pub(crate) fn of_member(draft: &Draft<'_>, app: &App, member: &Service, data: &AppData) -> Vec<LeftOut> {
    let (sample, name) = (new_task::sample(draft, member), &member.spec.name);
    let mounts =
        anonymous::mounts(member).filter_map(|mount| of_mount(draft, (member, &sample), mount, data));
    let mut all: Vec<LeftOut> = mounts.collect();
    if member.spec.is_job() {
        return all;
    }
    if !anonymous::are_data(draft, member) {
        let phrase = |target| {
            let tasks = Notice::member(name).with_noun("the tasks of");
            LeftOut::dispensable(notice![format!("the anonymous volumes at {target} of "), tasks])
        };
        all.extend(anonymous::targets(app, member).into_iter().map(phrase));
    }
    all
}

fn of_mount(
    draft: &Draft<'_>,
    (member, task): (&Service, &Task),
    mount: &Mount,
    data: &AppData,
) -> Option<LeftOut> {
    let tracked = spec::data_mount(task, mount).map(|data| data.name);
    if mount.kind.as_deref() != Some("volume") {
        let path = tracked?;
        if data
            .local
            .iter()
            .any(|local| local.is_saved && local.name == path)
        {
            return None;
        }
        return Some(match scope::choice(member).included.contains(&path) {
            true => LeftOut::dispensable(format!("the folder {path} (one for each board)")),
            false => LeftOut::needed(format!("the folder {path}")),
        });
    }
    let source = mount.source.as_deref().filter(|source| !source.is_empty());
    let name = tracked.as_deref().or(source);
    let title = name.or(mount.target.as_deref())?;
    let driver = mount
        .volume_options
        .as_ref()
        .and_then(|options| options.driver_config.as_ref());
    let is_replicated = driver.is_some_and(|driver| driver.name.as_deref() == Some(model::REPLICATED));
    let options = driver
        .and_then(|driver| driver.options.as_ref())
        .filter(|options| !options.is_empty());
    let is_in_memory = options
        .and_then(|options| options.get("type"))
        .is_some_and(|kind| kind == "tmpfs");
    if is_in_memory || is_replicated || draft.volume_named(title).is_some() {
        return None;
    }
    if draft.share(title).is_some() {
        return Some(LeftOut::needed(Notice::volume(title).with_noun("the share")));
    }

    let own = data.local.iter().find(|local| local.name == title);
    // An existing volume keeps its options, whatever a mount asks for.
    let copy = own
        .and_then(|local| local.copy.as_ref())
        .or_else(|| draft.local_volume(title)?.copies.first());
    let volume = Notice::volume(title).with_noun("the volume");
    match copy
        .map(|copy| copy.contents)
        .or(options.map(Contents::of_options))
    {
        Some(Contents::Device) if own.is_some() && scope::included(draft).contains(title) => None,
        Some(Contents::Device) => Some(LeftOut::needed(volume.and(" (on a device)"))),
        Some(Contents::Remote) => Some(LeftOut::needed(volume.and(" (on a server)"))),
        _ if own.is_some() || mount.is_anonymous() => None,
        _ if member.spec.is_global() || tracked.is_none() => {
            Some(LeftOut::dispensable(volume.and(" (one for each board or task)")))
        }
        _ => Some(LeftOut::dispensable(notice!["the cache ", Notice::volume(title)])),
    }
}
