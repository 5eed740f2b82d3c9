//! Every request that the daemon makes to another node, with its reply.
//!
//! A node that is asked by another node answers for itself only: its list of containers, images or volumes has no entries of other nodes.

use super::Call;
use super::failover::Retry;
use crate::backend::backups::BackupRequest;
use crate::backend::{RegistryAuth, Stream};
use crate::routes::diagnostics::BOARD_HISTORY;
use crate::routes::images::{ListedImage, PrunedImages};
use crate::routes::operations::STEPS;
use crate::routes::outlook::BOARD_OUTLOOK;
use crate::routes::restores::CHOOSE_BACKUPS;
use crate::routes::undo::{AsideOrder, BOARD_SET_ASIDE};
use crate::routes::usage_history::BOARD_USAGE_HISTORY;
use crate::routes::volumes::REPLICATED_VOLUMES;
use axum::http::Method;
use bytes::Bytes;
use containers::volumes::{NewVolume, ReplicatedVolumeState};
use containers::{BoardContainer, BoardImage, ClusterContainer, ContainerCreateConfig, CreatedContainer};
use management::api;
use management::{BACKUP_WORK_ROUTE, Operation, StepRequest};
use model::usage_history::{UsageFilter, UsageHistory};
use model::{
    BoardReport, Cluster, Condition, HistoryFilter, HistoryPage, ImageNames, LocalVolume, NameChange, Node,
    ServiceId, Timestamp, Volume,
};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};
use spec::ServiceReferences;

/// Longest list of the cluster's objects, in bytes.
const MAX_LIST: usize = 64 << 20;
/// Longest line of an event or a progress report, in bytes.
pub const MAX_LINE: usize = 1 << 20;

/// The route of [`create_container`].
pub const CREATE_CONTAINER: &str = "/bramble/containers/create";
/// The route of [`discard_containers`].
pub const DISCARD_CONTAINERS: &str = "/bramble/containers/discard";
/// The route of [`container_status`].
pub const CONTAINER_STATUS: &str = "/bramble/board/container-status";
/// The route of [`try_share`].
pub const SHARE_TRIAL: &str = "/bramble/board/share-trial";
/// The route of [`store_copy`].
pub const STORE_COPY: &str = "/bramble/board/store-copies/{revision}";
/// The prefix of the requests that every member may make to the leader. They are no routes of the Engine API, so clients can't make them.
pub const FOR_MEMBERS: &str = "/members/";
/// The path of [`references`].
pub const REFERENCES: &str = "/members/references";
/// The path of [`image_names`].
pub const IMAGE_NAMES: &str = "/members/image-names";

// === To the leader, from any member ===

/// The images and volumes that services refer to.
pub fn references() -> Call<ServiceReferences> {
    Call::new(Method::GET, REFERENCES).json()
}

/// The image names that users gave, after a change if there is one. An untrusted worker's change has no effect.
pub fn image_names(change: Option<&NameChange>) -> Call<ImageNames> {
    let method = if change.is_some() {
        Method::PUT
    } else {
        Method::GET
    };
    Call::new(method, IMAGE_NAMES).body(&change).json()
}

// === To the leader ===

/// All nodes.
pub fn nodes() -> Call<Vec<Node>> {
    Call::new(Method::GET, "/nodes").list(MAX_LIST)
}

/// The reply to [`cluster_info`].
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Info {
    /// The part about the cluster.
    pub swarm: ClusterInfo,
}

/// What `docker info` shows of the cluster.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ClusterInfo {
    /// The number of nodes.
    pub nodes: usize,
    /// The number of managers.
    pub managers: usize,
    /// The cluster's settings.
    pub cluster: Option<Cluster>,
}

/// The leader's `docker info`.
pub fn cluster_info() -> Call<Info> {
    Call::new(Method::GET, "/info").json()
}

/// The conditions of the whole cluster.
pub fn conditions() -> Call<Vec<Condition>> {
    Call::list_of(api::conditions(), MAX_LIST)
}

/// The resources that boards and apps use now.
pub fn usage() -> Call<management::ClusterUsage> {
    Call::new(Method::GET, &api::usage().uri).json()
}

/// The entries of the history that follow the one with this id.
pub fn shared_history(after: &str) -> Call<HistoryPage> {
    Call::new(Method::GET, BOARD_HISTORY).query("after", after).json()
}

/// All operations.
pub fn operations() -> Call<Vec<Operation>> {
    Call::list_of(api::operations(), MAX_LIST)
}

/// The secret of a place of backups.
pub fn backup_place(place: model::BackupPlace) -> Call<model::Secret> {
    let call = api::backup_place((!place.is_first()).then_some("second"));
    Call::new(Method::GET, &call.uri).json()
}

/// The plan for a restore.
pub fn plan_restore(wish: &management::RestoreWish) -> Call<management::RestorePlan> {
    Call::new(Method::PUT, CHOOSE_BACKUPS).body(wish).json()
}

/// The cluster's own object.
pub fn cluster() -> Call<Cluster> {
    Call::new(Method::GET, "/swarm").json()
}

/// All apps.
pub fn apps() -> Call<Vec<management::AppStatus>> {
    Call::list_of(api::apps(None), MAX_LIST)
}

/// All services, but those of standalone containers.
pub fn services() -> Call<Vec<model::Service>> {
    Call::new(Method::GET, "/services").list(MAX_LIST)
}

/// The tasks of those services.
pub fn tasks() -> Call<Vec<model::Task>> {
    Call::new(Method::GET, "/tasks").list(MAX_LIST)
}

/// The local volumes and folders of all nodes.
pub fn local_volumes() -> Call<Vec<LocalVolume>> {
    Call::list_of(api::local_volumes(), MAX_LIST)
}

/// All replicated volumes, with the reports of their nodes.
pub fn replicated_volumes() -> Call<Vec<ReplicatedVolumeState>> {
    Call::new(Method::GET, REPLICATED_VOLUMES).list(MAX_LIST)
}

/// Removes a replicated volume.
pub fn remove_replicated_volume(name: &str) -> Call<()> {
    Call::new(Method::DELETE, "/bramble/volumes/{name}").arg(name)
}

/// Removes a share.
pub fn remove_share(name: &str) -> Call<()> {
    Call::new(Method::DELETE, "/bramble/shares/{name}").arg(name)
}

/// The standalone containers that match a name or an id prefix, or all of them.
pub fn standalone_containers(wanted: Option<&str>) -> Call<Vec<ClusterContainer>> {
    Call::new(Method::GET, "/bramble/containers")
        .query_if("container", wanted)
        .list(MAX_LIST)
}

/// Creates a container, and waits until it is ready to start.
pub fn create_container(
    config: &ContainerCreateConfig,
    auth: Option<&RegistryAuth>,
) -> Call<CreatedContainer> {
    Call::new(Method::POST, CREATE_CONTAINER)
        .header_if("x-registry-auth", auth.map(|auth| auth.reveal().clone()))
        .body(config)
        .retry(Retry::Idempotent)
        .json()
}

/// Removes the containers of abandoned attempts at [`create_container`].
pub fn discard_containers(services: &[ServiceId]) -> Call<()> {
    Call::new(Method::POST, DISCARD_CONTAINERS)
        .body(services)
        .retry(Retry::Persistent)
}

/// Connects a container to a network.
pub fn connect_container(network: &str, id: &str) -> Call<()> {
    Call::new(Method::POST, "/networks/{id}/connect")
        .arg(network)
        .body(&json!({ "Container": id }))
}

// === To a node ===

/// The report on a node's board.
pub fn board_report() -> Call<BoardReport> {
    Call::new(Method::GET, "/bramble/board").json()
}

/// The events of a node's standalone containers; with `of_cluster`, the cluster's events from the leader. An empty line separates past
/// events from new ones.
pub fn events(
    filters: Option<&str>,
    since: Option<Timestamp>,
    until: Option<Timestamp>,
    of_cluster: bool,
) -> Call<Stream<String>> {
    let seconds = |at: Timestamp| format!("{}.{:09}", at.as_second(), at.subsec_nanosecond());
    Call::new(Method::GET, "/events")
        .query_if("filters", filters)
        .query_if("since", since.map(seconds))
        .query_if("until", until.map(seconds))
        .query("of-cluster", of_cluster)
        .lines(MAX_LINE)
}

/// The parameters of [`containers`], as in `docker ps`.
#[derive(Debug, Default, PartialEq)]
pub struct ContainerQuery {
    /// Also lists containers that don't run.
    pub all: bool,
    /// Lists only the newest containers.
    pub limit: Option<i64>,
    /// Adds the containers' sizes.
    pub size: bool,
    /// Docker's filters.
    pub filters: Map<String, Value>,
}

/// A node's standalone containers, in a list of at most `max_bytes`.
pub fn containers(query: &ContainerQuery, max_bytes: usize) -> Call<Vec<Value>> {
    let mut filters = query.filters.clone();
    filters.insert("is-task".to_owned(), json!(["false"]));
    Call::new(Method::GET, "/containers/json")
        .query("all", query.all)
        .query_if("limit", query.limit)
        .query("size", query.size)
        .query("filters", Value::Object(filters))
        .list(max_bytes)
}

/// A container's status, as soon as its node has applied the change `edition`.
pub fn container_status(id: &str, edition: u64) -> Call<BoardContainer> {
    Call::new(Method::GET, CONTAINER_STATUS)
        .query("id", id)
        .query("edition", edition)
        .json()
}

/// The reply to [`container_size`].
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ContainerSize {
    /// The bytes that the container has written to its root file system.
    pub size_rw: Option<u64>,
}

/// A container's size.
pub fn container_size(id: &str) -> Call<ContainerSize> {
    Call::new(Method::GET, "/containers/{id}/json")
        .arg(id)
        .query("size", true)
        .json()
}

/// Kills a container's process.
pub fn kill_container(id: &str) -> Call<()> {
    Call::new(Method::POST, "/containers/{id}/kill").arg(id)
}

/// Waits until a container is removed. The head of the answer comes at once, and the body after the removal.
pub fn wait_until_removed(id: &str) -> Call<IgnoredAny> {
    Call::new(Method::POST, "/containers/{id}/wait")
        .arg(id)
        .query("condition", "removed")
        .json()
}

/// The image that a node has under a name or an id.
pub fn image(name: &str) -> Call<BoardImage> {
    Call::new(Method::GET, "/bramble/images/{*name}").arg(name).json()
}

/// A node's images, with its own records of their names.
pub(crate) fn images() -> Call<Vec<ListedImage>> {
    Call::new(Method::GET, "/images/json").list(MAX_LIST)
}

/// Checks that no container of a node keeps an image from being removed.
pub fn check_image_removal(name: &str, force: bool) -> Call<BoardImage> {
    let call = Call::new(Method::GET, "/bramble/images/{*name}").arg(name);
    call.query("remove", 1).query("force", force).json()
}

/// Removes an image from a node. The reply has the lines of `docker rmi`.
pub fn remove_image(name: &str, force: bool) -> Call<Vec<Value>> {
    let call = Call::new(Method::DELETE, "/images/{*name}").arg(name);
    call.query("force", force).json()
}

/// Removes a node's unused images that pass Docker's filters.
pub(crate) fn prune_images(filters: &str) -> Call<PrunedImages> {
    Call::new(Method::POST, "/images/prune")
        .query("filters", filters)
        .json()
}

/// The reply to [`volumes`] and [`volume_usage`].
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeList {
    /// The node's volumes.
    pub volumes: Vec<Volume>,
}

/// A node's volumes.
pub fn volumes() -> Call<VolumeList> {
    Call::new(Method::GET, "/volumes").json()
}

/// A node's volumes with their sizes.
pub fn volume_usage() -> Call<VolumeList> {
    Call::new(Method::GET, "/system/df")
        .query("type", "volume")
        .json()
}

/// A node's `docker system df` for images and containers.
pub fn disk_usage() -> Call<Value> {
    Call::new(Method::GET, "/system/df")
        .query("type", "image")
        .query("type", "container")
        .json()
}

/// Creates a local volume, unless it exists.
pub fn create_volume(volume: &NewVolume) -> Call<Volume> {
    let body = json!({ "Name": volume.name, "Driver": "local", "DriverOpts": volume.options, "Labels": volume.labels });
    Call::new(Method::POST, "/volumes/create").body(&body).json()
}

/// Removes a local volume. With `force`, a missing volume is no error.
pub fn remove_volume(name: &str, force: bool) -> Call<()> {
    Call::new(Method::DELETE, "/volumes/{*name}")
        .arg(name)
        .query("force", force)
}

/// Has a node mount a share for a moment.
pub fn try_share(source: &model::ShareSource) -> Call<model::ShareTrial> {
    Call::new(Method::POST, SHARE_TRIAL).body(source).json()
}

/// The reply to [`prune_volumes`].
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PrunedVolumes {
    /// The names of the removed volumes.
    pub volumes_deleted: Option<Vec<String>>,
    /// The freed space, in bytes.
    pub space_reclaimed: i64,
}

/// Removes a node's unused volumes that pass Docker's filters.
pub fn prune_volumes(filters: Map<String, Value>) -> Call<PrunedVolumes> {
    Call::new(Method::POST, "/volumes/prune")
        .query("filters", Value::Object(filters))
        .json()
}

/// The files of a volume that differ from `known`, which lists what the caller already has.
pub fn volume_changes(volume: &str, known: Bytes) -> Call<Stream<Bytes>> {
    Call::new(Method::POST, "/bramble/board/changes/{volume}")
        .arg(volume)
        .bytes(known)
        .stream()
}

/// The bundle that a node keeps for a system update.
pub fn kept_bundle() -> Call<Stream<Bytes>> {
    Call::new(Method::GET, "/bramble/board/bundle").stream()
}

/// The manifest of the bundle at a URL, whose signature the node verifies.
pub fn bundle_manifest(url: &str) -> Call<management::BundleManifest> {
    Call::new(Method::GET, "/bramble/board/update")
        .query("remote", url)
        .json()
}

/// The entries on a node's card.
pub fn history(filter: &HistoryFilter) -> Call<HistoryPage> {
    Call::new(Method::GET, BOARD_HISTORY)
        .query_if("since", filter.since)
        .query_if("until", filter.until)
        .query_if("board", filter.board.as_ref())
        .query_if("service", filter.service.as_ref())
        .query("logs", filter.logs)
        .query("limit", filter.limit)
        .json()
}

/// The usage figures that a node has recorded.
pub fn usage_history(filter: &UsageFilter) -> Call<UsageHistory> {
    Call::new(Method::GET, BOARD_USAGE_HISTORY)
        .query("period", filter.period.as_str())
        .query_if("board", filter.board.as_ref())
        .query_if("app", filter.app.as_ref())
        .json()
}

/// Has a node perform a step of an operation. Each line is a [`management::StepEvent`].
pub fn perform_step(step: &StepRequest) -> Call<Stream<String>> {
    Call::new(Method::POST, STEPS).body(step).lines(MAX_LINE)
}

/// Has a node work on the backup repository. The lines report progress and results.
pub fn backup_work(request: &BackupRequest) -> Call<Stream<String>> {
    Call::new(Method::POST, BACKUP_WORK_ROUTE)
        .body(request)
        .lines(MAX_LINE)
}

/// Asks the leader of a running cluster what that cluster's restore would do.
pub fn plan_cluster_restore(
    request: &management::RestoreClusterRequest,
) -> Call<management::RestoreClusterPlan> {
    Call::new(Method::POST, "/bramble/board/restore-cluster/plan")
        .body(request)
        .json()
}

/// Has that leader begin the restore.
pub fn restore_cluster(request: &management::RestoreClusterRequest) -> Call<model::OperationId> {
    Call::new(Method::POST, "/bramble/board/restore-cluster")
        .body(request)
        .json()
}

/// Has a board give up its cluster for the restored one that has this manager.
pub fn rejoin(manager: &model::NodeId) -> Call<()> {
    Call::new(Method::POST, "/bramble/board/rejoin").body(manager)
}

/// What an action would take out of a node's volume.
pub(crate) fn outlook(volume: &str, action: model::IntendedAction) -> Call<model::VolumeOutlook> {
    Call::new(Method::PUT, BOARD_OUTLOOK)
        .body(&(volume, action))
        .json()
}

/// Has a node bring back files that it has set aside, or delete them.
pub(crate) fn order_set_aside(order: &AsideOrder) -> Call<()> {
    Call::new(Method::POST, BOARD_SET_ASIDE).body(order)
}

/// A board's disks.
pub fn disks() -> Call<Vec<model::DataDisk>> {
    Call::list_of(api::board_disks(), MAX_LIST)
}

/// A manager's copy of an app store.
pub fn store_copy(revision: &str) -> Call<Stream<Bytes>> {
    Call::new(Method::GET, STORE_COPY).arg(revision).stream()
}
