//! Docker's volume options become shares, whether a service's mount has them or a board's volume.
//!
//! Options that an app newly declares change the share. Its files are only exchanged for others if no other app uses them.

use crate::draft::Draft;
use crate::local_volumes::inventory;
use model::{
    Contents, Labels, LocalCopy, MAX_SHARES, Mount, NodeState, Protocol, Service, Share, ShareSource,
};
use state::{Format, View};
use std::collections::BTreeMap;

/// What the services say of one name.
#[derive(Default)]
struct Declarations {
    by_app: BTreeMap<String, Vec<ShareSource>>,
    labels: Labels,
}

/// The shares that a service's mounts define by their options.
pub(crate) fn declared_by(service: &Service) -> impl Iterator<Item = (&str, ShareSource, &Mount)> {
    let container = service.spec.task_template.container_spec.iter();
    let mounts = container.flat_map(|container| container.mounts.iter().flatten());
    mounts.filter_map(|mount| {
        let options = mount
            .volume_options
            .as_ref()?
            .driver_config
            .as_ref()?
            .options
            .as_ref()?;
        // A template is no valid name: each task has a volume of its own.
        let name = mount
            .source
            .as_deref()
            .filter(|name| model::check_volume_name(name).is_ok())?;
        let is_volume = mount.kind.as_deref() == Some("volume") && !mount.is_anonymous();
        Some((
            name,
            ShareSource::of_options(options).filter(|_| is_volume)?,
            mount,
        ))
    })
}

/// Another app than `app` that mounts a volume.
pub fn other_user<'v>(view: &'v View, name: &str, app: &str) -> Option<&'v str> {
    view.users_of_volume(name)
        .map(Service::app)
        .find(|other| *other != app)
}

/// Gives a share the source of new volume options. Options without a password keep the one that the owner has given for their user.
pub fn redeclare(share: &mut Share, mut source: ShareSource) {
    let is_same_login = (source.user(), source.server()) == (share.source.user(), share.source.server());
    if source.password.is_none() && is_same_login {
        source.password.clone_from(&share.source.password);
    }
    share.set_source(source);
}

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let is_swarm = draft
        .cluster()
        .and_then(|cluster| cluster.spec.name.as_deref())
        .is_some_and(|name| !name.is_empty());
    if !is_swarm || draft.manager_before(Format::Facts).is_some() {
        return;
    }

    for (name, declarations) in declarations(draft) {
        let share = match draft.share(&name) {
            Some(share) => Some(updated(draft.stored_view(), share, declarations)),
            None => adopted(draft, &name, declarations),
        };
        if let Some(share) = share {
            draft.set_share(share);
        }
    }
}

/// An entry for each name that is a share, or may become one.
fn declarations(draft: &Draft<'_>) -> BTreeMap<String, Declarations> {
    let inventories = draft.reports.inventories.values();
    let names = inventories
        .flat_map(|inventory| inventory.unshared.keys())
        .chain(draft.shares().map(|share| &share.name));
    let mut all: BTreeMap<String, Declarations> = names
        .map(|name| (name.clone(), Declarations::default()))
        .collect();

    for service in draft
        .services()
        .iter()
        .filter(|service| !management::is_of_rehearsal(&service.spec.name))
    {
        for (name, source, mount) in declared_by(service) {
            let declarations = all.entry(name.to_owned()).or_default();
            let sources = declarations.by_app.entry(service.app().to_owned()).or_default();
            if !sources.contains(&source) {
                sources.push(source);
            }
            declarations.labels.extend(
                mount
                    .volume_options
                    .iter()
                    .flat_map(|options| options.labels.clone())
                    .flatten(),
            );
        }
    }
    all
}

fn updated(view: &View, old: &Share, declarations: Declarations) -> Share {
    let mut share = old.clone();
    for (app, sources) in &declarations.by_app {
        let before = old.declared.get(app);
        let Some(new) = sources
            .iter()
            .find(|source| before.is_none_or(|before| !before.contains(source)))
        else {
            continue;
        };
        // An app that joins others takes the share as it is. Later it may renew a password that all have.
        let is_renewal = before.is_some() && new.address() == share.source.address();
        if is_renewal || other_user(view, &share.name, app).is_none() {
            redeclare(&mut share, new.clone());
        }
    }
    Share {
        declared: declarations.by_app,
        ..share
    }
}

/// The share for a name that has none. There is none while the name means different files on different boards, or a board has yet to say
/// what it means there.
fn adopted(draft: &Draft<'_>, name: &str, declarations: Declarations) -> Option<Share> {
    let copies = draft.local_volume(name).map_or(&[][..], |volume| &volume.copies);
    let is_taken = draft.volume_named(name).is_some() || copies.iter().any(LocalCopy::has_data);
    if is_taken || draft.shares().len() >= MAX_SHARES || model::check_volume_name(name).is_err() {
        return None;
    }

    // Boards have ignored later options for a volume that they had, so the volumes tell which files programs use.
    let mut in_use = Vec::new();
    for copy in copies.iter().filter(|copy| copy.contents == Contents::Remote) {
        let Some(node) = draft
            .node(&copy.node)
            .filter(|node| node.status.state != NodeState::Down)
        else {
            continue;
        };
        let inventory = inventory(draft, node).filter(|_| node.protocol() >= Protocol::V5)?;
        // An untrusted worker could name any folder of the other boards.
        if node.is_trusted_by(draft.cluster().map(AsRef::as_ref)) {
            in_use.extend(inventory.unshared.get(name).cloned());
        }
    }
    if in_use.is_empty() {
        let declared = declarations.by_app.values().flatten();
        in_use.extend(declared.map(|source| (source.clone(), declarations.labels.clone())));
    }

    let (source, labels) = in_use.first()?.clone();
    let is_unanimous = in_use
        .iter()
        .all(|(other, _)| other.address() == source.address());
    is_unanimous.then(|| Share {
        declared: declarations.by_app,
        ..Share::new(name, source, labels, draft.now)
    })
}
