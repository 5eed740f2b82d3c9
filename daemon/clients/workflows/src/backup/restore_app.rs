//! Plans the restore of an app: which moment, at which place, and into which volumes.

use super::moment::{self, Moment};
use super::{Snapshot, held, passed_over, places, second_attempt};
use anyhow::{Context as _, ensure};
use client::ApiClient;
use management::{AppStatus, RestoreApp, api};
use model::{
    AppSnapshot, BackupPlace, MountPoint, Node, NodeId, NodeState, Service, ServiceId, SnapshotTag, Task,
};
use serde_json::Value;

/// An app's restore, ready to be started.
pub struct Planned {
    /// The operation.
    pub spec: RestoreApp,
    /// One of its snapshots.
    pub saved: Snapshot,
    /// Newer backups that it passes over, and data that it leaves as it is, as sentences.
    pub notices: Vec<String>,
    /// True if an app's data will be of two moments: a volume keeps today's files, or another app shares a restored volume.
    pub is_partial: bool,
    /// True if a volume had lost much of its files before this backup.
    pub is_after_loss: bool,
}

/// The restore of all volumes of an app to one moment: that of the snapshot with this ID, or else that of its unfinished restore, or else
/// the last complete one.
///
/// # Errors
/// If the app has no such backup, or has lost a board.
pub async fn plan(
    api_client: &ApiClient,
    name: &str,
    snapshot: Option<&str>,
    place: BackupPlace,
) -> anyhow::Result<Planned> {
    let apps: Vec<AppStatus> = api_client.call(api::apps(None)).await?;
    let app = apps
        .iter()
        .find(|status| status.app.name == name)
        .with_context(|| format!("app {name} not found: see bramble app ls"))?;
    ensure!(
        app.lost_boards.is_empty(),
        "{name} has lost a board: bramble app continue {name} BOARD restores it on another"
    );
    let members = [app.services.as_slice(), app.container_services.as_slice()].concat();
    let service = members
        .first()
        .cloned()
        .with_context(|| format!("{name} was removed: deploy it first"))?;
    // Asking for the second place is a choice of another backup, unless the restore was from there.
    if let Some(unfinished) = &app.app.unfinished_restore
        && snapshot.is_none()
        && (place.is_first() || place == unfinished.place)
    {
        let mut spec = unfinished.clone();
        // The app may have been deployed anew.
        if !members.contains(&spec.service) {
            spec.service = service;
        }
        return Box::pin(repeat(api_client, spec)).await;
    }
    // The old backups of a folder that is no longer included must not take the app back to their time.
    let saved = app.volumes.iter().filter(|volume| !volume.is_left_out);
    let volumes: Vec<String> = saved.map(|volume| volume.name.clone()).collect();
    let found = places::search(api_client, place, |listing| {
        moment::choose(listing, name, &volumes, snapshot)
    });
    let found = Box::pin(found).await?;
    if let Some(last) = found.backup.snapshots.first().filter(|_| snapshot.is_none()) {
        second_attempt::check(api_client, last).await?;
    }
    let mut planned = Box::pin(assign(api_client, app, service, &found.backup)).await?;
    planned.spec.place = found.settings.place;
    planned.notices.extend(found.notices);
    let losses = held::loss_notices(api_client, &found.backup.snapshots).await;
    planned.is_after_loss = !losses.is_empty();
    planned.notices.extend(losses);
    planned
        .notices
        .extend(newer_at_second_place(app).filter(|_| snapshot.is_none() && planned.spec.place.is_first()));
    Ok(planned)
}

async fn repeat(api_client: &ApiClient, spec: RestoreApp) -> anyhow::Result<Planned> {
    let found = places::search(api_client, spec.place, |listing| {
        let find = |wanted: &AppSnapshot| {
            listing
                .snapshots
                .iter()
                .find(|one| one.id.starts_with(&wanted.snapshot))
        };
        spec.snapshots.first().and_then(find).cloned().context(
            "the backup of the unfinished restore is gone: see bramble backup ls, and choose another with --snapshot ID",
        )
    });
    let found = Box::pin(found).await?;
    Ok(Planned {
        spec,
        saved: found.backup,
        notices: found.notices,
        is_partial: false,
        is_after_loss: false,
    })
}

fn newer_at_second_place(app: &AppStatus) -> Option<String> {
    let saved = |place| {
        app.volumes
            .iter()
            .filter_map(|volume| Some(volume.backup_at(place)?.time))
            .min()
    };
    places::newer_notice(saved(BackupPlace::First), saved(BackupPlace::Second))
}

/// Gives each snapshot of a moment its volume and board.
async fn assign(
    api_client: &ApiClient,
    app: &AppStatus,
    service: ServiceId,
    moment: &Moment,
) -> anyhow::Result<Planned> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let (mut snapshots, mut notices) = (Vec::new(), Vec::new());
    for snapshot in &moment.snapshots {
        let saved = AppSnapshot {
            node: Node::named(&nodes, &snapshot.host)
                .map(|node| node.id.clone())
                .unwrap_or_default(),
            ..passed_over::as_record(snapshot)
        };
        let tag = snapshot.tag(SnapshotTag::Anonymous);
        // Of several replicas' volumes, none is the service's.
        let is_single = moment
            .snapshots
            .iter()
            .filter(|one| one.tag(SnapshotTag::Anonymous) == tag)
            .count()
            == 1;
        let is_named = app.volumes.iter().any(|volume| volume.name == saved.volume);
        let assigned = match tag.and_then(MountPoint::parse).filter(|_| is_single) {
            _ if is_named => Some(saved),
            Some(point) => Box::pin(successor(api_client, (app, &nodes), saved, point)).await?,
            None => Box::pin(in_container(api_client, app, saved, None)).await?,
        };
        notices.extend(assigned.is_none().then(|| {
            let (name, id) = (snapshot.subject(), snapshot.short_id());
            format!("An anonymous volume has no place in the app. To get its files: bramble restore --volume {name} --snapshot {id} --as NAME")
        }));
        snapshots.extend(assigned);
    }
    ensure!(!snapshots.is_empty(), "{}", notices.join("\n"));
    for volume in &app.volumes {
        let board = volume.boards.first().and_then(|board| Node::named(&nodes, board));
        match snapshots.iter_mut().find(|one| one.volume == volume.name) {
            Some(one) => one.node = board.map(|node| node.id.clone()).unwrap_or_default(),
            None if volume.name.starts_with('/') && volume.last_backup.is_none() => {}
            None => notices.push(format!(
                "The backup does not have {}, which stays as it is.",
                volume.name
            )),
        }
    }
    notices.extend(moment.unmounted.iter().map(unmounted_notice));
    // Each notice so far names a volume that is not restored.
    let is_partial = !notices.is_empty() || !app.shared_volumes.is_empty();
    notices.extend(app.backup_gaps(&|time| time.strftime("on %Y-%m-%d %H:%M UTC").to_string()));
    notices.extend(passed_over::notices(&moment.passed_over));
    let spec = RestoreApp {
        service,
        volumes: snapshots.iter().map(|one| one.volume.clone()).collect(),
        snapshots,
        passed_over: moment.passed_over.clone(),
        ..RestoreApp::default()
    };
    let saved = moment.snapshots.first().cloned().unwrap_or_default();
    Ok(Planned {
        spec,
        saved,
        notices,
        is_partial,
        is_after_loss: false,
    })
}

fn unmounted_notice(snapshot: &Snapshot) -> String {
    let (name, id) = (snapshot.subject(), snapshot.short_id());
    format!(
        "{name} is not among the app's data now, and stays as it is. To take it back too: bramble restore --volume {name} --snapshot {id} --replace"
    )
}

/// The restore of an anonymous volume into the volume that its user has at that path today. A service gets a named volume there.
async fn successor(
    api_client: &ApiClient,
    (app, nodes): (&AppStatus, &[Node]),
    saved: AppSnapshot,
    point: MountPoint,
) -> anyhow::Result<Option<AppSnapshot>> {
    if app.containers.contains(&point.member) {
        return in_container(api_client, app, saved, Some(&point)).await;
    }
    let services: Vec<Service> = api_client.get("/services").await?;
    let is_user =
        |service: &&Service| service.spec.name == point.member && app.services.contains(&service.id);
    let Some(service) = services.iter().find(is_user) else {
        return Ok(None);
    };
    let containers = service.spec.task_template.container_spec.iter();
    let mut mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    let today = mounts.find(|mount| mount.target.as_ref() == Some(&point.target) && !mount.is_anonymous());
    let source = Some(saved.volume.clone());
    if let Some(mount) = today {
        let is_volume =
            |name: &String| !name.starts_with('/') && app.volumes.iter().any(|one| one.name == *name);
        let volume = mount.source.clone().filter(is_volume);
        return Ok(volume.map(|volume| AppSnapshot {
            volume,
            source,
            ..saved
        }));
    }
    let tasks: Vec<Task> = api_client.get("/tasks").await?;
    let wanted = tasks
        .into_iter()
        .filter(|task| task.service_id == service.id && task.is_wanted());
    let mut boards = wanted.filter_map(|task| task.node_id).chain([saved.node.clone()]);
    let is_ready = |id: &NodeId| {
        nodes
            .iter()
            .any(|node| node.id == *id && node.status.state == NodeState::Ready)
    };
    Ok(boards.find(is_ready).map(|node| AppSnapshot {
        volume: point.volume_name(),
        mounted: Some(point),
        source,
        node,
        ..saved
    }))
}

/// The same for standalone containers. Without a mount point, as in the backups of earlier releases, a container must still have the volume.
async fn in_container(
    api_client: &ApiClient,
    app: &AppStatus,
    saved: AppSnapshot,
    point: Option<&MountPoint>,
) -> anyhow::Result<Option<AppSnapshot>> {
    for name in app
        .containers
        .iter()
        .filter(|name| point.is_none_or(|point| point.member == **name))
    {
        let container: Value = api_client.get(&format!("/containers/{name}/json")).await?;
        let mut mounts = container["Mounts"].as_array().into_iter().flatten();
        let found = mounts.find(|mount| match point {
            Some(point) => mount["Type"] == "volume" && mount["Destination"] == point.target,
            None => mount["Name"] == saved.volume,
        });
        let volume = found.and_then(|mount| mount["Name"].as_str());
        if let Some((volume, node)) = volume.zip(container["Node"]["ID"].as_str()) {
            return Ok(Some(AppSnapshot {
                source: (volume != saved.volume).then(|| saved.volume.clone()),
                volume: volume.to_owned(),
                node: node.into(),
                ..saved
            }));
        }
    }
    Ok(None)
}
