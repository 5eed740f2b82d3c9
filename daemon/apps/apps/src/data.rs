//! Whether each program of an app keeps its files, and how it can. Pure.

use crate::cluster::Cluster;
use crate::translate::{Wanted, WantedService};
use management::{Consequence, ConsequenceKind, Verdict};
use model::NodeState;
use spec::{DataPlaces, OtherData};
use std::collections::{BTreeMap, BTreeSet};

/// The places at which an app's services have written, by the services' names.
pub(crate) type Places = BTreeMap<String, DataPlaces>;
/// Existing volumes, by the names of the new volumes that they stand in for.
pub(crate) type Substitutes = BTreeMap<String, String>;

/// The places of an app's services or, if it was removed, those of its last version that may still have files.
pub(crate) fn places(app: &str, cluster: &Cluster) -> Places {
    let running = cluster.services_of(app);
    let running: Places = running
        .map(|service| (service.spec.name.clone(), spec::data_places(&service.spec)))
        .collect();
    let Some(last) = cluster.current_version().filter(|_| running.is_empty()) else {
        return running;
    };
    // A board that is down lists no volumes.
    let is_whole = cluster
        .nodes
        .iter()
        .all(|node| node.status.state == NodeState::Ready);
    let mut all = last.record.data.clone();
    for places in all.values_mut().filter(|_| is_whole) {
        places.retain(|_, source| !is_plain_volume(source) || cluster.volumes.contains(source));
    }
    all
}

/// False of a folder, and of a template.
pub(crate) fn is_plain_volume(source: &str) -> bool {
    !source.starts_with('/') && !source.contains("{{")
}

fn mounted(wanted: &Wanted) -> BTreeSet<String> {
    wanted
        .services
        .iter()
        .flat_map(|service| spec::data_sources(&service.spec))
        .collect()
}

fn changes<'a>(
    before: &'a Places,
    wanted: &'a Wanted,
) -> impl Iterator<Item = (&'a WantedService, OtherData)> {
    wanted.services.iter().flat_map(|service| {
        let found = before
            .get(&service.spec.name)
            .map(|places| spec::other_data(places, &service.spec));
        found.into_iter().flatten().map(move |change| (service, change))
    })
}

/// The volumes with files that could stay in use in place of new, empty ones.
pub(crate) fn substitutes(before: &Places, wanted: &Wanted, cluster: &Cluster) -> Substitutes {
    let mounted = mounted(wanted);
    let pairs = changes(before, wanted).filter_map(|(_, change)| Some((change.after?, change.before)));
    let pairs = pairs.chain(crate::image_volumes::of_renamed(before, wanted, cluster));
    // A substitute is mounted whole.
    let current = before.keys().filter_map(|name| cluster.service(name));
    let parts: Vec<&String> = current
        .flat_map(|service| crate::cluster::mounts(&service.spec))
        .filter(|mount| {
            !crate::cluster::subpath(mount).is_empty()
                && crate::cluster::mount_label(mount, model::FOLDER_LABEL).is_some()
        })
        .filter_map(|mount| mount.source.as_ref())
        .collect();
    let is_possible = |(new, old): &(String, String)| {
        is_plain_volume(new)
            && is_plain_volume(old)
            && !cluster.volumes.contains(new)
            && !mounted.contains(old)
            && !parts.contains(&old)
    };
    pairs.filter(is_possible).collect()
}

/// Mounts the substitutes, and returns those that are used.
pub(crate) fn substitute(wanted: &mut Wanted, all: &Substitutes) -> Substitutes {
    let mut used = Substitutes::new();
    let containers = wanted
        .services
        .iter_mut()
        .flat_map(|service| &mut service.spec.task_template.container_spec);
    let mounts = containers.flat_map(|container| container.mounts.iter_mut().flatten());
    let sources = mounts.filter_map(|mount| mount.source.as_mut());
    for name in sources.chain(wanted.folders.values_mut()) {
        if let Some(existing) = all.get(name) {
            used.insert(std::mem::replace(name, existing.clone()), existing.clone());
        }
    }
    used
}

/// The volumes and folders with the app's data that no service would mount.
pub(crate) fn abandoned(before: &Places, wanted: &Wanted) -> Vec<String> {
    let written: BTreeSet<String> = before
        .values()
        .flat_map(|places| places.values().cloned())
        .collect();
    written.difference(&mounted(wanted)).cloned().collect()
}

/// The places that are in no spec, and that the leader has not `named`: running tasks' anonymous volumes.
pub(crate) fn unseen(before: &Places, named: &[Consequence], cluster: &Cluster) -> Places {
    let is_named = |source: &str| {
        named.iter().any(|one| {
            let is_abandoned = one.kind == ConsequenceKind::AbandonedData && one.subject == source;
            is_abandoned || one.lost_data.as_deref() == Some(source)
        })
    };

    let mut all = before.clone();
    all.retain(|service, _| cluster.service(service).is_some());
    for (service, places) in &mut all {
        let in_spec = cluster
            .service(service)
            .map(|service| spec::data_places(&service.spec))
            .unwrap_or_default();
        places.retain(|target, source| !in_spec.contains_key(target) && !is_named(source));
    }
    all
}

/// A question for each of these places whose files a program would no longer find.
pub(crate) fn left_behind(before: &Places, wanted: &Wanted) -> Vec<Consequence> {
    let (mut questions, mut unnamed) = (Vec::new(), abandoned(before, wanted));
    for (service, change) in changes(before, wanted) {
        unnamed.retain(|source| *source != change.before);
        let kind = ConsequenceKind::OtherData;
        questions.push(Consequence {
            service: Some(service.spec.name.clone()),
            lost_data: Some(change.before.clone()),
            ..Consequence::new(kind, Verdict::Question, &change.target, change.notice())
        });
    }

    questions.extend(unnamed.into_iter().map(|source| {
        let text = spec::abandoned_data(&source);
        Consequence::new(ConsequenceKind::AbandonedData, Verdict::Question, &source, text)
    }));
    questions
}
